// SPDX-License-Identifier: Apache-2.0
// The keys of the Redis model: strings, sorted sets and other types. They expire by the node's wall clock.
#pragma once

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/base/sha1.hpp"
#include "redlock/detail/protocol/counter_ttl.hpp"
#include "redlock/detail/protocol/lua.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class ModelStore {
   public:
    static constexpr std::int64_t forever_ms = INT64_MAX;

    struct Member {
        std::int64_t score = 0;
        std::string name;
    };
    [[nodiscard]] static bool is_before(const Member& a, const Member& b) noexcept {
        return a.score != b.score ? a.score < b.score : a.name < b.name;
    }
    struct Entry {
        std::string key;
        std::string value{};
        std::int64_t expires_ms = forever_ms;  ///< set it with put() or expire()
        std::vector<Member> members{};         ///< for a sorted set, which is never empty
        bool is_other = false;                 ///< has a type that the library never uses
    };
    using Entries = std::map<std::string, Entry, std::less<>>;

    /// Advances the time and removes expired keys.
    void set_time(std::int64_t wall_us) {
        now_us_ = wall_us;
        const std::int64_t last_ms = now_ms() - (expires_early_ ? 0 : 1);
        if (last_ms < next_expiry_ms_) return;
        next_expiry_ms_ = forever_ms;
        for (auto at = entries_.begin(); at != entries_.end();) {
            const Entry& entry = at->second;
            if (last_ms < entry.expires_ms) {
                next_expiry_ms_ = std::min(next_expiry_ms_, entry.expires_ms);
                ++at;
            } else {
                at = entries_.erase(at);
            }
        }
    }

    /// Makes keys expire in their last millisecond, as in Redis 8, instead of after it.
    void expire_early() noexcept { expires_early_ = true; }

    [[nodiscard]] std::int64_t now_us() const noexcept { return now_us_; }
    [[nodiscard]] std::int64_t now_ms() const noexcept { return now_us_ / 1000; }
    [[nodiscard]] const Entries& entries() const noexcept { return entries_; }
    [[nodiscard]] static bool is_counter(const Entry& entry) noexcept { return entry.key.ends_with("fence"); }
    [[nodiscard]] static bool is_queue(const Entry& entry) noexcept { return !entry.members.empty(); }
    [[nodiscard]] static bool is_string(const Entry& entry) noexcept {
        return entry.members.empty() && !entry.is_other;
    }
    [[nodiscard]] static bool is_digits(std::string_view text) noexcept {
        return !text.empty() && text.find_first_not_of("0123456789") == std::string_view::npos;
    }
    static constexpr std::int64_t largest_counter = 9'007'199'254'740'991;

    // ---- reading -----------------------------------------------------------------------------------

    [[nodiscard]] Entry* find(std::string_view key) {
        const auto found = entries_.find(key);
        return found == entries_.end() ? nullptr : &found->second;
    }

    [[nodiscard]] bool exists(std::string_view key) { return find(key) != nullptr; }

    [[nodiscard]] bool has(std::string_view key, std::string_view value) {
        const Entry* entry = find(key);
        return entry != nullptr && is_string(*entry) && entry->value == value;
    }

    /// Returns a counter's value: 0 if the key does not exist, nullopt if the value is not in our format.
    [[nodiscard]] std::optional<std::int64_t> counter_at(std::string_view key) {
        const Entry* entry = find(key);
        if (entry == nullptr) return 0;
        if (!is_string(*entry) || !is_digits(entry->value)) return std::nullopt;
        std::int64_t value = 0;
        const char* end = entry->value.data() + entry->value.size();
        if (std::from_chars(entry->value.data(), end, value).ec != std::errc{}) return std::nullopt;
        return value <= largest_counter ? std::optional{value} : std::nullopt;
    }

    /// Returns a queue's PTTL: -2 if the key does not exist, nullopt if the value is not one of our queues.
    [[nodiscard]] std::optional<std::int64_t> queue_left(std::string_view key) {
        const std::int64_t left = pttl(key);
        if (left == -2) return left;
        if (left < 0 || !is_waiter(first_member(key))) return std::nullopt;
        return left;
    }

    /// Returns the number of members ahead of `name` in the queue.
    [[nodiscard]] std::int64_t rank_of(std::string_view key, std::string_view name) {
        const auto& members = find(key)->members;
        const auto self =
            std::ranges::find_if(members, [&](const Member& member) { return member.name == name; });
        return std::ranges::count_if(members, [&](const Member& member) { return is_before(member, *self); });
    }

    /// Returns the members of a sorted set, in order.
    [[nodiscard]] std::vector<Member> members_of(std::string_view key) {
        const Entry* entry = find(key);
        std::vector<Member> members = entry == nullptr ? std::vector<Member>{} : entry->members;
        std::ranges::sort(members, is_before);
        return members;
    }

    /// What a resource's value says about its readers.
    struct Reading {
        std::int64_t floor = 0;
        std::string sole{};  ///< the only reader's token; empty if the readers are in their sorted set
    };

    [[nodiscard]] static std::optional<Reading> reading_in(const Entry* entry) {
        constexpr std::string_view prefix = "redlock:readers ";
        if (entry == nullptr || !entry->value.starts_with(prefix)) return std::nullopt;
        const std::string_view rest = std::string_view{entry->value}.substr(prefix.size());
        const std::string_view floor = rest.substr(0, rest.find(' '));
        if (!is_digits(floor)) return std::nullopt;
        return Reading{number(floor), std::string{rest.substr(std::min(floor.size() + 1, rest.size()))}};
    }
    [[nodiscard]] std::optional<Reading> reading_at(std::string_view key) { return reading_in(find(key)); }

    /// Appends what lua::owner_in returns.
    static void append_owner(std::string& text, std::string_view token) {
        constexpr std::size_t random_size = 40;  // a token with an owner is "<owner>:<random>"
        if (token.size() < random_size + 2) return;
        const std::size_t colon = token.size() - random_size - 1;
        const bool has_owner =
            token[colon] == ':' && token.find_first_of(" \t\n\v\f\r") == std::string_view::npos &&
            token.find_first_not_of("0123456789abcdefABCDEF", colon + 1) == std::string_view::npos;
        if (has_owner) text.append(" ").append(token.substr(0, colon));
    }

    /// Returns the next value of a fencing counter, as lua::next_values does.
    [[nodiscard]] std::optional<std::int64_t> next_value(std::string_view key, std::string_view proposed,
                                                         std::int64_t numbers = 1) {
        constexpr std::int64_t day_us = 86'400'000'000;
        const auto counter = counter_at(key);
        if (!counter || *counter + numbers > largest_counter) return std::nullopt;
        std::int64_t proposal = std::min(number(proposed), largest_counter);
        if (!exists(key) || proposal > *counter + day_us) proposal = std::min(proposal, now_us_ + day_us);
        return std::max(*counter + numbers, proposal);
    }

    /// Returns the first 12 digits of the text's SHA-1.
    [[nodiscard]] static std::int64_t digest_of(std::string_view text) {
        const auto sha1 = sha1_hex(text);
        std::int64_t digest = 0;
        std::from_chars(sha1.data(), sha1.data() + 12, digest, 16);
        return digest;
    }

    /// Returns the number that identifies the key's holder in a denial. Precondition: the key exists.
    [[nodiscard]] std::int64_t holder_of(std::string_view key) {
        return reading_at(key) ? held_by_readers : digest_of(find(key)->value);
    }

    /// Returns the member with the lowest score, or an empty string if there is none.
    [[nodiscard]] std::string first_member(std::string_view key) {
        const Entry* entry = find(key);
        if (entry == nullptr || entry->members.empty()) return {};
        return std::ranges::min_element(entry->members, is_before)->name;
    }

    /// A waiter has the form "redlock:<40 hex digits> <number>".
    [[nodiscard]] static bool is_waiter(std::string_view member) {
        constexpr std::string_view prefix = "redlock:";
        constexpr std::size_t space_at = prefix.size() + 40;
        if (!member.starts_with(prefix) || member.size() < space_at + 2 || member[space_at] != ' ')
            return false;
        const std::string_view channel = member.substr(prefix.size(), 40);
        return channel.find_first_not_of("0123456789abcdef") == std::string_view::npos &&
               is_digits(member.substr(space_at + 1));
    }

    [[nodiscard]] std::int64_t pttl(std::string_view key) {
        const Entry* entry = find(key);
        if (entry == nullptr) return -2;
        return entry->expires_ms == forever_ms ? -1 : entry->expires_ms - now_ms();
    }

    [[nodiscard]] static std::int64_t number(std::string_view digits) noexcept {
        std::int64_t value = 0;
        std::from_chars(digits.data(), digits.data() + digits.size(), value);
        return value;
    }

    /// Returns true if Redis reads the text as a number, and if in_ms() is exact for it.
    [[nodiscard]] static bool is_time(std::string_view text) {
        return std::to_string(number(text)) == text && number(text) <= largest_counter;
    }

    /// Returns when a key with this ttl expires.
    [[nodiscard]] std::int64_t in_ms(std::string_view ttl_ms) const noexcept {
        return now_ms() + std::min(number(ttl_ms), largest_counter);
    }

    // ---- writing -----------------------------------------------------------------------------------

    void put(std::string_view key, std::string_view value, std::int64_t expires_ms) {
        Entry& entry = find_or_add(key);
        entry.value = value;
        entry.members.clear();
        entry.is_other = false;
        expire(key, expires_ms);
    }

    /// Precondition: the key exists.
    void expire(std::string_view key, std::int64_t expires_ms) {
        find(key)->expires_ms = expires_ms;
        next_expiry_ms_ = std::min(next_expiry_ms_, expires_ms);
    }

    /// Does what lua::set_counter does. Call it before the request changes the resource's ttl.
    void put_counter(std::string_view key, std::string_view value, std::string_view ttl_ms,
                     std::string_view resource) {
        auto end = std::max<std::int64_t>(in_ms(ttl_ms), now_ms() + pttl(resource) + counter_margin.count());
        if (const Entry* counter = find(key)) end = std::max(end, counter->expires_ms);
        put(key, value, end);
    }

    void put_other(std::string_view key) {
        put(key, {}, forever_ms);
        find(key)->is_other = true;
    }

    std::int64_t erase(std::string_view key) {
        const auto found = entries_.find(key);
        if (found == entries_.end()) return 0;
        entries_.erase(found);
        return 1;
    }

    /// Like erase(), but counts as a client's write: it can be refused, and undone by a crash.
    std::int64_t del(std::string_view key) {
        before_write();
        return erase(key);
    }

    void add_member(std::string_view key, std::int64_t score, std::string_view name) {
        auto& members = find_or_add(key).members;
        std::erase_if(members, [&](const Member& member) { return member.name == name; });
        members.push_back({score, std::string{name}});
    }

    /// Returns true if the member existed.
    bool erase_member(std::string_view key, std::string_view name) {
        Entry* entry = find(key);
        if (entry == nullptr) return false;
        const auto count =
            std::erase_if(entry->members, [&](const Member& member) { return member.name == name; });
        if (entry->members.empty()) erase(key);
        return count > 0;
    }

    /// Sets the error that writes fail with. An empty text allows writes.
    void refuse_writes(std::string_view text) { write_refusal_ = text; }
    [[nodiscard]] const std::string& write_refusal() const noexcept { return write_refusal_; }
    struct WriteRefused {};

    // ---- crashes -----------------------------------------------------------------------------------

    void keep_journal() noexcept { keeps_journal_ = true; }

    /// Call before a command's first write. Throws if writes are refused. Otherwise saves the keys in the
    /// journal, if one is kept, so that a simulated crash undoes whole commands.
    void before_write() {
        if (!write_refusal_.empty()) throw WriteRefused{};
        constexpr std::size_t longest = 8;
        if (!keeps_journal_) return;
        if (journal_.size() == longest) journal_.erase(journal_.begin());
        journal_.push_back(entries_);
    }

    void forget_all() { entries_.clear(); }

    void undo_last_writes(std::size_t count) {
        if (journal_.empty()) return;
        count = std::min(count, journal_.size());
        entries_ = journal_[journal_.size() - count];
        journal_.clear();
        next_expiry_ms_ = 0;
    }

   private:
    Entry& find_or_add(std::string_view key) {
        if (Entry* entry = find(key)) return *entry;
        return entries_.emplace(key, Entry{std::string{key}}).first->second;
    }

    Entries entries_;
    std::vector<Entries> journal_;
    std::int64_t now_us_ = 0;
    std::int64_t next_expiry_ms_ = forever_ms;  ///< no key expires earlier
    std::string write_refusal_;
    bool expires_early_ = false;
    bool keeps_journal_ = false;
};

}}}  // namespace redlock::detail
