// SPDX-License-Identifier: Apache-2.0
// Remembers the resources for which this process's failed attempts block a holder's restore (R12).
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <new>
#include <optional>
#include <string>
#include <utility>

#include "redlock/detail/base/hash.hpp"
#include "redlock/detail/nodes/round.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Says who has denied an attempt for which resources.
struct DeniedAttempt {
    std::uint64_t resources = 0;         ///< see ProbeCache::digest_of()
    std::optional<std::int64_t> holder;  ///< see Ballot::holder()
};

/// If a node lacks a holder's key, each failed attempt occupies that key for a round trip, and many pollers
/// never leave it free. So after doing that twice to one holder, a process probes first. Thread-safe.
class ProbeCache {
   public:
    explicit ProbeCache(std::size_t capacity) : capacity_{capacity} {}

    [[nodiscard]] static std::uint64_t digest_of(const LockSpec& spec) noexcept {
        std::uint64_t digest = hash_of(spec.modes);
        for (const std::string& resource : spec.resources) digest = hash_of(resource, digest);
        return digest;
    }

    /// Call it when a node has deleted the key of a denied attempt.
    void note(const DeniedAttempt& attempt) noexcept try {
        const std::lock_guard lock{mutex_};
        if (entries_.size() == capacity_) entries_.clear();
        const auto [entry, is_new] = entries_.try_emplace(attempt.resources);
        Entry& known = entry->second;
        const bool may_be_same = !known.holder || !attempt.holder || known.holder == attempt.holder;
        known = {attempt.holder, !is_new && may_be_same};
        is_empty_ = false;
    } catch (const std::bad_alloc&) {  // the next attempt is noted instead
    }

    [[nodiscard]] bool calls_for_probe(const LockSpec& spec) const {
        if (is_empty_) return false;
        const std::lock_guard lock{mutex_};
        const auto entry = entries_.find(digest_of(spec));
        return entry != entries_.end() && entry->second.is_repeated;
    }

    /// Call it when the holder is gone.
    void forget(const LockSpec& spec) {
        if (is_empty_) return;
        const std::lock_guard lock{mutex_};
        entries_.erase(digest_of(spec));
        is_empty_ = entries_.empty();
    }

   private:
    struct Entry {
        std::optional<std::int64_t> holder;
        bool is_repeated = false;
    };

    const std::size_t capacity_;
    mutable std::mutex mutex_;
    std::map<std::uint64_t, Entry> entries_;
    std::atomic<bool> is_empty_{true};
};

/// Releases the keys of a failed attempt.
class UndoRound final : public Round {
   public:
    using Round::Round;

    /// If one holder has denied the attempt, `cache` learns of it once a node has deleted a key.
    void note_denial(const LockSpec& spec, const Ballots& votes, ProbeCache& cache) noexcept {
        const auto [count, holder] = most_named_holder(votes);
        if (count <= ballots.size() - tally.quorum()) return;
        attempt_ = {ProbeCache::digest_of(spec), holder};
        cache_ = &cache;
    }

    void on_vote(Vote vote, bool /*is_connected*/) override {
        if (cache_ != nullptr && vote == Vote::granted) std::exchange(cache_, nullptr)->note(attempt_);
    }

   private:
    DeniedAttempt attempt_;
    ProbeCache* cache_ = nullptr;  ///< null once the attempt is noted there
};

}}}  // namespace redlock::detail
