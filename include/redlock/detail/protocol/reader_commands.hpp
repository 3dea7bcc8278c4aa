// SPDX-License-Identifier: Apache-2.0
// Builds the commands of locks that read some of their resources. reader_scripts.hpp describes the arguments.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/small_vector.hpp"
#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// The start of the wait for a call that is in no queue. Every waiting writer began earlier.
inline constexpr std::int64_t never_waited = fencing_token_max;

/// Writes the start of an EVALSHA, up to the modes.
[[nodiscard]] inline RequestWriter begin_reader_script(const Script& script, const LockSpec& spec,
                                                       std::string_view token, bool with_counters = true,
                                                       bool with_sets = true) {
    const std::size_t count = spec.resources.size();
    const std::size_t key_count =
        count + (with_counters ? spec.counter_count() : 0) + (with_sets ? count : 0);
    RequestWriter writer;
    writer.arg("EVALSHA").arg(sha1_of(script)).arg(static_cast<std::int64_t>(key_count));
    for (const std::string& resource : spec.resources) writer.secret(resource);
    if (with_counters) writer.companion_keys(spec, spec.fence_suffix);
    if (with_sets) writer.companion_keys(spec, readers_suffix);
    writer.secret(token).arg(spec.has_readers() ? spec.modes : std::string(count, '0'));
    return writer;
}

/// Builds an acquire or, if `ttl` is 0, a probe.
[[nodiscard]] inline Command read_command(const LockSpec& spec, std::string_view token,
                                          std::chrono::milliseconds ttl, const FenceRequest& fence,
                                          std::int64_t since_us) {
    RequestWriter writer = begin_reader_script(read_script, spec, token);
    writer.arg(ttl).arg(outliving(ttl, fence.ttl)).arg(since_us);
    for (const std::int64_t proposal : fence.proposals) writer.arg(proposal);
    writer.companion_keys(spec, spec.queue_suffix);
    return {ttl.count() == 0 ? Command::Kind::probe : Command::Kind::acquire, std::move(writer),
            &read_script};
}

/// Like probe_command(), for a lock that reads.
[[nodiscard]] inline Command reader_probe_command(const LockSpec& spec, std::int64_t since_us) {
    const SmallVector<std::int64_t, 3> proposals(spec.counter_count(), 0);
    return read_command(spec, "0", {}, {{}, proposals}, since_us);
}

[[nodiscard]] inline Command reader_adopt_command(const LockSpec& spec, const Token& token,
                                                  std::chrono::milliseconds fence_ttl,
                                                  std::span<const std::int64_t> proposals) {
    RequestWriter writer = begin_reader_script(reader_adopt_script, spec, token.str());
    writer.arg(fence_ttl);
    for (const std::int64_t proposal : proposals) writer.arg(proposal);
    return {Command::Kind::adopt, std::move(writer), &reader_adopt_script};
}

/// `spec` has the modes that the lock had before share().
[[nodiscard]] inline Command share_command(const LockSpec& spec, const Token& token,
                                           std::chrono::milliseconds fence_ttl, std::int64_t proposal,
                                           std::span<const std::int64_t> fences) {
    RequestWriter writer = begin_reader_script(share_script, spec, token.str());
    writer.arg(fence_ttl);
    for (std::size_t i = 0; i < fences.size(); ++i) writer.arg(proposal);
    for (const std::int64_t fence : fences) writer.arg(fence);
    writer.companion_keys(spec, spec.queue_suffix);
    return {Command::Kind::share, std::move(writer), &share_script};
}

[[nodiscard]] inline Command reader_commit_command(const LockSpec& spec, const Token& token,
                                                   std::chrono::milliseconds fence_ttl,
                                                   std::span<const std::int64_t> fences, bool above) {
    RequestWriter writer = begin_reader_script(reader_commit_script, spec, token.str());
    writer.arg(fence_ttl);
    for (const std::int64_t fence : fences) writer.arg(fence);
    if (above) writer.arg("above");
    return {Command::Kind::commit, std::move(writer), &reader_commit_script};
}

/// See hold_command().
[[nodiscard]] inline Command reader_hold_command(Command::Kind kind, const LockSpec& spec, const Token& token,
                                                 std::chrono::milliseconds ttl,
                                                 std::chrono::milliseconds fence_ttl,
                                                 std::span<const std::int64_t> fences, bool exactly,
                                                 std::int64_t raise_to = 0) {
    const std::string_view how = kind == Command::Kind::restore ? "restore" : exactly ? "exactly" : "";
    RequestWriter writer = begin_reader_script(reader_extend_script, spec, token.str());
    writer.arg(ttl).arg(outliving(ttl, fence_ttl));
    for (const std::int64_t fence : fences) writer.arg(fence);
    if (raise_to != 0) writer.arg(raise_to);
    if (!how.empty()) writer.arg(how);
    return {kind, std::move(writer), &reader_extend_script};
}

/// Asks whether the token still holds every resource, as a reader or a writer.
[[nodiscard]] inline Command watch_command(const LockSpec& spec, const Token& token) {
    return {Command::Kind::watch,
            begin_reader_script(watch_script, spec, token.str(), /*with_counters=*/false,
                                /*with_sets=*/spec.has_readers()),
            &watch_script};
}

/// Builds the release of a lock that reads, or whose keys must stay for `rest` more (R49).
[[nodiscard]] inline Command leave_command(const LockSpec& spec, const Token& token,
                                           std::chrono::milliseconds rest = {}) {
    RequestWriter writer = begin_reader_script(leave_script, spec, token.str(),
                                               /*with_counters=*/false, /*with_sets=*/spec.has_readers());
    writer.arg(rest);
    writer.companion_keys(spec.awaited(), spec.queue_suffix);
    return {Command::Kind::release, std::move(writer), &leave_script};
}

}}}  // namespace redlock::detail
