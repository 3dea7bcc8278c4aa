// SPDX-License-Identifier: Apache-2.0
// The commands that nodes receive: their encoding, their traits, and a builder for each. The scripts are in
// scripts.hpp, the replies in reply.hpp.
#pragma once

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/small_vector.hpp"
#include "redlock/detail/protocol/claim.hpp"
#include "redlock/detail/protocol/every_script.hpp"
#include "redlock/detail/protocol/meta_scripts.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// Encodes one request in RESP.
class RequestWriter {
   public:
    explicit RequestWriter(std::size_t argument_count) { header('*', argument_count); }

    [[gnu::noinline]] RequestWriter& arg(std::string_view text) {
        header('$', text.size());
        bytes_.append(text);
        bytes_.append(line_end);
        return *this;
    }

    RequestWriter& arg(std::int64_t number) { return arg(Part{number}.text()); }

    RequestWriter& arg(std::chrono::milliseconds duration) { return arg(std::int64_t{duration.count()}); }

    /// Writes each resource's companion_key(), unless the suffix is empty.
    [[gnu::noinline]] void companion_keys(const Claim& claim, std::string_view suffix) {
        if (suffix.empty()) return;
        for (const std::string& resource : claim.resources) {
            const auto pieces = companion_key(resource, suffix);
            header('$', pieces[0].size() + pieces[1].size() + pieces[2].size() + pieces[3].size());
            for (const std::string_view piece : pieces) bytes_.append(piece);
            bytes_.append(line_end);
        }
    }

    [[nodiscard]] std::string_view bytes() const noexcept { return {bytes_.begin(), bytes_.size()}; }

   private:
    static constexpr std::array<char, 2> line_end{'\r', '\n'};

    void header(char kind, std::size_t value) {
        constexpr std::size_t two_digits_max = 99;
        if (value <= two_digits_max) {  // nearly always, and several times as fast
            const char tens = static_cast<char>('0' + value / 10);
            const char ones = static_cast<char>('0' + value % 10);
            if (value < 10) return bytes_.append(std::array{kind, ones, '\r', '\n'});
            return bytes_.append(std::array{kind, tens, ones, '\r', '\n'});
        }
        bytes_.push_back(kind);
        bytes_.append(Part{value}.text());
        bytes_.append(line_end);
    }

    SmallVector<char, 320> bytes_;  ///< enough for one resource with a name of 40 bytes
};

/// One request, the same for every node.
class Command {
   public:
    enum class Kind : std::uint8_t {
        acquire,
        adopt,
        commit,
        extend,
        put_back,
        release,
        peek,
        enlist,
        delist,
        load,
        time,
        question,
        probe,
        announce,
        share,
        vacancies
    };

    /// If `script` is set, the request is an EVALSHA of it.
    Command(Kind kind, RequestWriter&& request, const Script* script = nullptr)
        : kind_{kind}, script_{script}, request_{std::move(request)} {}

    [[nodiscard]] Kind kind() const noexcept { return kind_; }
    [[nodiscard]] std::string_view bytes() const noexcept { return request_.bytes(); }
    [[nodiscard]] const Script* script() const noexcept { return script_; }

    /// Returns the request as an EVAL with the script's text, for a node that does not know the SHA.
    [[nodiscard]] std::string with_script_text() const {
        const std::string_view sha = sha1_of(*script_);
        return joined({bytes().substr(0, bytes().find('$')), "$4\r\nEVAL\r\n$", text_of(*script_).size(),
                       "\r\n", text_of(*script_), bytes().substr(bytes().find(sha) + sha.size())});
    }

    /// Returns the command's name and arguments, as views of its bytes.
    [[nodiscard]] SmallVector<std::string_view, 6> arguments() const {
        std::string_view rest = bytes();
        const auto number = [&rest]() -> std::size_t {
            const std::size_t end = rest.find("\r\n");
            std::uint64_t value = 0;
            static_cast<void>(read_number(rest.substr(1, end - 1), value));
            rest.remove_prefix(end + 2);
            return std::min<std::uint64_t>(value, rest.size());
        };
        SmallVector<std::string_view, 6> list(number());
        for (std::string_view& argument : list) {
            const std::size_t size = number();
            argument = rest.substr(0, size);
            rest.remove_prefix(size + 2);
        }
        return list;
    }

    /// Returns the keys, tokens and waiter names in the request, which no message may show (R31).
    [[nodiscard]] std::vector<std::string_view> secrets() const {
        const auto all = arguments();
        std::vector<std::string_view> list{all.begin(), all.end()};
        if (kind_ == Kind::load || kind_ == Kind::question || kind_ == Kind::announce || list.size() < 3)
            return {};
        if (script_ == nullptr && kind_ == Kind::release)
            return {list[1], list.back()};                  // DELEX key IFEQ token
        if (script_ == nullptr) return {list[1], list[2]};  // SET key token
        // EVALSHA sha count keys... token-or-waiter..., then numbers and flags
        std::uint64_t key_count = 0;
        static_cast<void>(read_number(list[2], key_count));
        list.erase(list.begin(), list.begin() + 3);
        const std::size_t first_known = std::min<std::uint64_t>(key_count + 1, list.size());
        const auto is_known = [](std::string_view argument) {
            const bool is_number = argument.find_first_not_of("-0123456789") == std::string_view::npos;
            return is_number || argument == "exactly" || argument == "above" || argument == "restore";
        };
        list.erase(
            std::remove_if(list.begin() + static_cast<std::ptrdiff_t>(first_known), list.end(), is_known),
            list.end());
        return list;
    }

   private:
    Kind kind_;
    const Script* script_ = nullptr;
    RequestWriter request_;
};

/// Tells a node how to treat a kind of command.
struct CommandTraits {
    Command::Kind kind{};
    /// It may create a lease's keys, so it is not sent once their release has started.
    bool makes_keys = false;
    /// A node that may have forgotten earlier locks must not run it (R25).
    bool obeys_quarantine = false;
    /// It deletes the keys of a lease: it stays pending until the node confirms it.
    bool is_release = false;
    /// It is harmless however late it runs.
    bool may_run_late = false;
    /// It may be sent to test for a refusal, so a refusal says nothing new about the connection.
    bool may_be_refused = false;
    /// If a quarantine is configured, role_request follows it (R25).
    bool checks_role = false;
};

/// Has one row per kind, in the order of Command::Kind.
inline constexpr std::array<CommandTraits, 16> command_traits{{
    {.kind = Command::Kind::acquire, .makes_keys = true, .obeys_quarantine = true, .checks_role = true},
    {.kind = Command::Kind::adopt, .obeys_quarantine = true, .checks_role = true},
    {.kind = Command::Kind::commit},
    {.kind = Command::Kind::extend},
    {.kind = Command::Kind::put_back, .makes_keys = true},
    {.kind = Command::Kind::release, .is_release = true, .may_run_late = true},
    {.kind = Command::Kind::peek, .checks_role = true},
    {.kind = Command::Kind::enlist},
    {.kind = Command::Kind::delist, .may_run_late = true},
    {.kind = Command::Kind::load},
    {.kind = Command::Kind::time, .checks_role = true},
    {.kind = Command::Kind::question, .may_be_refused = true},
    {.kind = Command::Kind::probe, .obeys_quarantine = true},
    {.kind = Command::Kind::announce, .may_be_refused = true},
    {.kind = Command::Kind::share, .obeys_quarantine = true, .checks_role = true},
    {.kind = Command::Kind::vacancies, .obeys_quarantine = true},
}};

static_assert([] {
    for (std::size_t i = 0; i < command_traits.size(); ++i) {
        if (static_cast<std::size_t>(command_traits[i].kind) != i) return false;
    }
    return true;
}());

[[nodiscard]] constexpr const CommandTraits& traits_of(Command::Kind kind) noexcept {
    return command_traits[static_cast<std::size_t>(kind)];
}

/// Returns true for the requests whose answers show whether a node is usable for locking.
[[nodiscard]] inline bool asks_for_lease(const Command& command) noexcept {
    return command.kind() == Command::Kind::acquire || command.kind() == Command::Kind::extend;
}

/// Writes the start of an EVALSHA: SHA, key count and keys. The keys are the resources and, if there is a
/// suffix, their companion keys.
[[nodiscard]] inline RequestWriter begin_script(const Script& script, const Claim& claim,
                                                std::string_view suffix, std::size_t argument_count) {
    const std::size_t key_count = claim.resources.size() * (suffix.empty() ? 1 : 2);
    RequestWriter writer{3 + key_count + argument_count};
    writer.arg("EVALSHA").arg(sha1_of(script)).arg(static_cast<std::int64_t>(key_count));
    for (const std::string& resource : claim.resources) writer.arg(resource);
    writer.companion_keys(claim, suffix);
    return writer;
}

/// The fencing arguments of an acquire.
struct FenceRequest {
    static constexpr std::int64_t never = fencing_token_max;

    std::chrono::milliseconds ttl{0};           ///< the counters' ttl
    std::span<const std::int64_t> proposals{};  ///< one per resource; empty without fencing
    std::int64_t numbers = 1;                   ///< how many numbers to take from each counter
    /// A counter between this value and the proposal had its ttl renewed recently.
    std::int64_t renewed_since = never;
};

/// Builds SET resource token NX PX ttl, or a script for fencing or several resources. Only a script's denial
/// names the holder, so `by_script` forces a script even if SET would do.
[[nodiscard]] inline Command acquire_command(const Claim& claim, const Token& token,
                                             std::chrono::milliseconds ttl, const FenceRequest& fence = {},
                                             bool by_script = false) {
    constexpr auto kind = Command::Kind::acquire;
    if (!claim.is_fenced() && claim.resources.size() == 1 && !by_script) {
        RequestWriter writer{6};
        writer.arg("SET").arg(claim.resources.front()).arg(token.str()).arg("NX").arg("PX").arg(ttl);
        return {kind, std::move(writer)};
    }
    if (!claim.is_fenced()) {
        RequestWriter writer = begin_script(acquire_script, claim, {}, 2);
        writer.arg(token.str()).arg(ttl);
        return {kind, std::move(writer), &acquire_script};
    }
    RequestWriter writer =
        begin_script(fenced_acquire_script, claim, claim.fence_suffix, 5 + fence.proposals.size());
    writer.arg(token.str()).arg(ttl).arg(fence.ttl);
    for (const std::int64_t proposal : fence.proposals) writer.arg(proposal);
    writer.arg(fence.numbers).arg(fence.renewed_since);
    return {kind, std::move(writer), &fenced_acquire_script};
}

/// Asks whether the resources are free, and who holds them if not.
[[nodiscard]] inline Command probe_command(const Claim& claim) {
    RequestWriter writer = begin_script(acquire_script, claim, {}, 0);
    return {Command::Kind::probe, std::move(writer), &acquire_script};
}

[[nodiscard]] inline Command adopt_command(const Claim& claim, const Token& token,
                                           std::chrono::milliseconds fence_ttl,
                                           std::span<const std::int64_t> proposals) {
    RequestWriter writer = begin_script(adopt_script, claim, claim.fence_suffix, 2 + proposals.size());
    writer.arg(token.str()).arg(fence_ttl);
    for (const std::int64_t proposal : proposals) writer.arg(proposal);
    return {Command::Kind::adopt, std::move(writer), &adopt_script};
}

[[nodiscard]] inline Command commit_command(const Claim& claim, const Token& token,
                                            std::chrono::milliseconds fence_ttl,
                                            std::span<const std::int64_t> fences, bool above = false) {
    const std::size_t count = 2 + fences.size() + (above ? 1 : 0);
    RequestWriter writer = begin_script(commit_script, claim, claim.fence_suffix, count);
    writer.arg(token.str()).arg(fence_ttl);
    for (const std::int64_t fence : fences) writer.arg(fence);
    if (above) writer.arg("above");
    return {Command::Kind::commit, std::move(writer), &commit_script};
}

/// Builds an extend or a put_back, which take the same arguments. With `exactly`, an extension may shorten
/// the lease. `fences` are the ceilings, and an extension raises them to `raise_to` unless that is 0.
[[nodiscard]] inline Command hold_command(Command::Kind kind, const Claim& claim, const Token& token,
                                          std::chrono::milliseconds ttl, std::chrono::milliseconds fence_ttl,
                                          std::span<const std::int64_t> fences, bool exactly = false,
                                          std::int64_t raise_to = 0) {
    const Script& script = kind == Command::Kind::put_back ? put_back_script : extend_script;
    const std::size_t count =
        (claim.is_fenced() ? 3 + fences.size() : 2) + (raise_to != 0 ? 1 : 0) + (exactly ? 1 : 0);
    RequestWriter writer = begin_script(script, claim, claim.fence_suffix, count);
    writer.arg(token.str()).arg(ttl);
    if (claim.is_fenced()) writer.arg(fence_ttl);
    for (const std::int64_t fence : fences) writer.arg(fence);
    if (raise_to != 0) writer.arg(raise_to);
    if (exactly) writer.arg("exactly");
    return {kind, std::move(writer), &script};
}

[[nodiscard]] inline Command release_command(const Claim& claim, const Token& token, bool notifies = true) {
    const std::size_t queues = notifies && claim.has_queues() ? claim.resources.size() : 0;
    RequestWriter writer = begin_script(release_script, claim, {}, 1 + queues);
    writer.arg(token.str());
    if (notifies) writer.companion_keys(claim.awaited(), claim.queue_suffix);
    return {Command::Kind::release, std::move(writer), &release_script};
}

/// A command with which a server deletes a key only if it has a given value.
enum class ConditionalDelete : std::uint8_t {
    none,
    delex,    ///< Redis 8.4
    delifeq,  ///< Valkey 9
};

/// Returns true for the release of one resource that notifies nobody. A conditional delete does the same.
[[nodiscard]] inline bool is_simple_release(const Command& command) noexcept {
    return command.script() == &release_script && command.bytes().starts_with("*5\r\n");
}

/// Builds the equivalent of a simple release. Its reply is the same, except for a key of the wrong type.
[[nodiscard]] inline Command conditional_delete_command(const Command& release, ConditionalDelete how,
                                                        std::string_view token_suffix = {}) {
    const auto arguments = release.arguments();  // EVALSHA sha 1 resource token
    const bool is_delex = how == ConditionalDelete::delex;
    RequestWriter writer{is_delex ? 4U : 3U};
    writer.arg(is_delex ? "DELEX" : "DELIFEQ").arg(arguments[3]);
    if (is_delex) writer.arg("IFEQ");
    token_suffix.empty() ? writer.arg(arguments[4]) : writer.arg(joined({arguments[4], token_suffix}));
    return {Command::Kind::release, std::move(writer)};
}

[[nodiscard]] inline Command enlist_command(const Claim& claim, std::string_view waiter, std::int64_t since,
                                            std::chrono::milliseconds life) {
    RequestWriter writer =
        begin_script(enlist_script, claim, claim.queue_suffix, claim.has_readers() ? 4 : 3);
    writer.arg(waiter).arg(since).arg(life);
    if (claim.has_readers()) writer.arg(claim.modes);
    return {Command::Kind::enlist, std::move(writer), &enlist_script};
}

[[nodiscard]] inline Command delist_command(const Claim& claim, std::string_view waiter) {
    RequestWriter writer = begin_script(delist_script, claim, claim.queue_suffix, 1);
    writer.arg(waiter);
    return {Command::Kind::delist, std::move(writer), &delist_script};
}

[[nodiscard]] inline Command peek_command(const Claim& claim) {
    RequestWriter writer = begin_script(peek_script, claim, claim.fence_suffix, 1);
    writer.companion_keys(claim, readers_suffix);
    return {Command::Kind::peek, std::move(writer), &peek_script};
}

/// Loads a script without running it.
[[nodiscard]] inline Command load_command(const Script& script) {
    RequestWriter writer{3};
    writer.arg("SCRIPT").arg("LOAD").arg(text_of(script));
    return {Command::Kind::load, std::move(writer)};
}

/// Reads the node's wall clock.
[[nodiscard]] inline Command time_command() {
    RequestWriter writer{1};
    writer.arg("TIME");
    return {Command::Kind::time, std::move(writer)};
}

/// Announces our list of nodes for `time`, and returns the other lists in use.
[[nodiscard]] inline Command announce_command(std::string_view key, std::string_view list,
                                              std::chrono::milliseconds time, std::string_view description) {
    RequestWriter writer{7};
    writer.arg("EVAL").arg(lists_text).arg("1").arg(key).arg(list).arg(time).arg(description);
    return {Command::Kind::announce, std::move(writer)};
}

/// Shows whether the node is a replica, or was one.
inline constexpr std::string_view role_request = "*2\r\n$4\r\nINFO\r\n$11\r\nreplication\r\n";

/// Builds a command that changes nothing and whose reply is read as text. Its words are not secret.
[[nodiscard]] inline Command question_command(std::span<const std::string> words) {
    RequestWriter writer{words.size()};
    for (const std::string& word : words) writer.arg(word);
    return {Command::Kind::question, std::move(writer)};
}

}}}  // namespace redlock::detail
