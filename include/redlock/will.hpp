// SPDX-License-Identifier: Apache-2.0
// A will is a local file that lists a process's locks. After a crash, another process executes the will: it
// releases those locks, so that nobody has to wait for their ttl. Linux only.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <memory>
#include <system_error>
#include <utility>

#include "redlock/detail/api/will.hpp"
#include "redlock/detail/will/directory.hpp"
#include "redlock/detail/will/names.hpp"
#include "redlock/redlock.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

/// The options of will_in().
struct WillOptions {
    /// How many resources the will of one Redlock can list at a time. Each takes 512 bytes of its file. 1 to
    /// 131,072.
    std::uint32_t capacity = 1024;
};

/// Creates the value for Options::will, and the directory if it is missing. Use one directory for each list
/// of nodes. Any number of Redlocks and processes may share it; Shards makes a directory in it for each
/// shard.
///
///     redlock::Redlock locks{nodes, {.will = redlock::will_in("/run/orders")}};
///
/// Each Redlock then lists its locks in a file there, and holds a file lock on that file until the Redlock
/// and its Locks are destroyed. If the process dies, execute_wills() or `redlock wills` gets that file lock,
/// and frees the locks. The directory must outlive the process, so in a container it must be a volume. If the
/// file is removed, the Redlock recreates it when it takes its first lock or, after that, within about a
/// second. If it cannot, Observer::on_will() says why.
///
/// Prefer tmpfs, where the will adds no system call to a lock. A lock that is listed in the will is
/// *covered*. If the will is on a disk that stalls, a call that acquires or detaches a covered lock blocks
/// until the disk responds, but never returns a lock that has expired meanwhile. Renewals and lost() go on.
///
/// **A covered lock's validity ends when its process dies.** A write that the process has already sent may
/// arrive after the next holder has begun, and only the fencing token stops it. A successful exec() counts as
/// a death. After a fork, the will cannot be executed until the child has also exited, called exec(), or
/// destroyed its copies of the Redlock and its Locks.
///
/// A will does not cover readers, or locks with LockOptions::at_least. Nor does it cover a lock that exceeds
/// WillOptions::capacity or has a name of more than 360 bytes; Observer::on_not_covered() reports that. A
/// lock that is handed over from or to this Redlock always gets a new fencing token, so adopt() may block as
/// long as the overload that takes a Token.
///
/// Throws:
/// - std::invalid_argument: the directory is not on tmpfs, ext4 or XFS, or the capacity is out of range.
/// - std::system_error: the directory cannot be created. The constructor of a Redlock throws that too if it
///   cannot create its file, as on a full disk. But if the wills of dead processes use up the space, the
///   constructor succeeds, and the Redlock creates its file later.
[[nodiscard]] inline std::shared_ptr<const Will> will_in(const std::filesystem::path& directory,
                                                         const WillOptions& options = {}) {
    return std::make_shared<const detail::WillDirectory>(directory, options.capacity);
}

/// Frees the locks of all dead processes that have a will in the directory, and removes their files. Returns
/// how many resources it has freed. Call it when your service starts. `locks` needs no will of its own.
///
/// It never executes the will of a live process, however slow that process is. It leaves a lock that another
/// client has adopted; docs/start/guarantees.md lists the exceptions. It skips another user's wills unless it
/// may read them, as root may. It removes wills with another boot ID without executing them.
/// Observer::on_will() reports the skipped and the removed wills. Thread-safe; several processes may call it
/// at once.
///
/// If there is nothing to free, it asks no node. Otherwise it blocks at most for connect_timeout, plus
/// Options::quorum_timeout (1 s by default, and at least node_timeout) for each batch of resources. A batch
/// has 256 resources, or a quarter of Options::backlog if that is less. If it fails for one file, it still
/// executes the others:
/// - errc::unreachable: no quorum answered. The will stays, so you can call this again.
/// - errc::invalid_argument: the directory is unusable, or a file in it is damaged, a copy, unreadable or for
///   other nodes. That file stays. If the holder used different URIs, its file is accepted only if a quorum
///   still has one of its keys, or the last fencing counter that it wrote.
template <class Transport, class Clock>
[[nodiscard]] Result<std::size_t> execute_wills(BasicRedlock<Transport, Clock>& locks,
                                                const std::filesystem::path& directory) {
    detail::WillTotals totals;
    totals.execute(detail::Inside::client_of(locks), directory);
    return std::move(totals).result();
}

/// Executes the wills of each shard in turn. It connects only to the shards that have locks to free.
template <std::same_as<Shards> AllShards>
[[nodiscard]] Result<std::size_t> execute_wills(AllShards& shards, const std::filesystem::path& directory) {
    if (shards.size() == 0) return Failure{errc::invalid_argument, "this Shards was moved from"};
    if (const auto listed = detail::wills_in(directory); !listed) return listed.error();
    detail::WillTotals totals;
    for (std::size_t i = 0; i < shards.size(); ++i) {
        const std::filesystem::path own = directory / detail::directory_name_of(shards.name(i));
        if (std::error_code error; !std::filesystem::exists(own, error) && !error) continue;
        totals.execute(detail::Inside::client_of(shards[i]), own);
    }
    return std::move(totals).result();
}

}}  // namespace redlock
