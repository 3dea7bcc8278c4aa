// SPDX-License-Identifier: Apache-2.0
// The interface to a will. <redlock/will.hpp> implements it, so programs without a will compile only this.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>

#include "redlock/detail/base/ref.hpp"
#include "redlock/detail/protocol/lock_spec.hpp"
#include "redlock/events.hpp"
#include "redlock/fwd.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

namespace detail {

class Context;

/// Lists the locks of one Redlock. Thread-safe. Only save() may wait for a disk (R70).
class WillWriter : public Counted {
   public:
    using Refusal = std::optional<NotCoveredEvent::Reason>;
    /// Says where a lock is listed, or is 0. Only the writer reads and changes it.
    using SlotId = std::uint32_t;

    /// Lists all resources or none. Does nothing if the lock already has a slot ID.
    [[nodiscard]] virtual Refusal add(SlotId& id, const LockSpec& spec, const Token& token,
                                      std::span<const std::int64_t> fences) noexcept = 0;
    virtual void raise(const SlotId& id, std::int64_t ceiling) noexcept = 0;
    virtual void erase(SlotId& id) noexcept = 0;
    /// Blocks until the file has all changes. Call it after add(), outside the engine, holding no mutex.
    virtual void save() noexcept = 0;
    /// For a forked child: gives up its reference to the file lock, and leaves the file to the parent.
    virtual void abandon() noexcept = 0;
};

/// A token's entry in a will, if it has one. If the lease is passed on, the entry goes with it (R62).
class WillEntry {
   public:
    WillEntry() = default;
    WillEntry(const WillEntry&) = delete;
    WillEntry& operator=(const WillEntry&) = delete;
    ~WillEntry() { erase(); }

    /// Call it before other threads can see the lease. Any thread may call the other functions.
    [[nodiscard]] WillWriter::Refusal write(const Ref<WillWriter>& will, const LockSpec& spec,
                                            const Token& token,
                                            std::span<const std::int64_t> fences) noexcept {
        if (!will_) will_ = will;
        return will_->add(id_, spec, token, fences);
    }

    void raise(std::int64_t ceiling) noexcept {
        if (will_ && ceiling != 0) will_->raise(id_, ceiling);
    }

    void erase() noexcept {
        if (will_) will_->erase(id_);
    }

   private:
    Ref<WillWriter> will_;
    WillWriter::SlotId id_ = 0;
};

}  // namespace detail

/// What will_in() returns. Its functions are internal.
class Will {
   public:
    Will() = default;
    Will(const Will&) = delete;
    Will& operator=(const Will&) = delete;
    virtual ~Will() = default;

    /// Creates the file of one Redlock. `digest` identifies the Redlock's list of nodes.
    [[nodiscard]] virtual detail::Ref<detail::WillWriter> open(const detail::Context& context,
                                                               std::string_view digest) const = 0;
    [[nodiscard]] virtual std::shared_ptr<const Will> for_shard(std::string_view name) const = 0;
};

}}  // namespace redlock
