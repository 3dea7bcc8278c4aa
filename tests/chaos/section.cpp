// SPDX-License-Identifier: Apache-2.0
#include "chaos/section.hpp"

#include <algorithm>
#include <cstdio>
#include <limits>
#include <stdexcept>

namespace redlock::chaos {

std::string resource_name(std::size_t index) {
    if (index < ordinary_count) return "resource " + std::to_string(index);
    return std::string{pool_name} + "/" + std::to_string(index - ordinary_count);
}

std::size_t resource_index(std::string_view name) {
    for (std::size_t i = 0; i < resource_count; ++i) {
        if (resource_name(i) == name) return i;
    }
    throw std::runtime_error{"got a lock on '" + std::string{name} + "', which nobody asked for"};
}

Section::Section(SharedMemory& shared, std::size_t worker, const Defects& defects, const Lock& lock,
                 std::uint64_t token)
    : shared_{shared}, slot_{shared->workers.at(worker)}, worker_{worker}, defects_{defects}, lock_{lock} {
    for (const std::string& name : lock.resources()) {
        holds_.push_back({resource_index(name), lock.fencing_token(name),
                          lock.is_shared(name) ? Access::read : Access::write});
    }
    if (token != 0) holds_.front().token = token;
    const Nanoseconds now = time_now();
    const Nanoseconds left = ns(lock.remaining());
    if (left <= 0) return;
    is_open_ = true;
    valid_at_ = now;
    lock.token().str().copy(slot_.token.data(), slot_.token.size() - 1);
    for (std::size_t i = 0; i < holds_.size(); ++i) {
        OpenHold& open = slot_.holds.at(i);
        open.resource = static_cast<std::uint32_t>(holds_[i].resource);
        open.from = now;
        open.until = now + left;
        open.token = holds_[i].token;
        open.access = holds_[i].access;
        open.id = shared_->next_hold++;
    }
}

bool Section::is_valid() {
    if (!is_open_) return false;
    // Read the clock before the remaining time, so that the computed end errs on the early side.
    const Nanoseconds now = time_now();
    const Nanoseconds left = ns(lock_.remaining());
    slot_.active_at = now;
    if (defects_.validity) return true;
    if (left <= 0) return false;
    valid_at_ = now;
    for (std::size_t i = 0; i < holds_.size(); ++i) slot_.holds[i].until = now + left;
    return true;
}

bool Section::read() {
    for (Hold& hold : holds_) {
        const auto value = shared_->counters.at(hold.resource).read(token_for_fence(hold), hold.access);
        if (!value) {
            note_refusal(hold);
            return false;
        }
        hold.value = *value;
    }
    return true;
}

void Section::write() {
    for (const Hold& hold : holds_) {
        GuardedCounter& counter = shared_->counters.at(hold.resource);
        const std::uint64_t token = token_for_fence(hold);
        const bool is_admitted = hold.access == Access::read ? counter.read(token, Access::read).has_value()
                                                             : counter.write(token, hold.value + 1);
        if (!is_admitted) return note_refusal(hold);
    }
}

std::uint64_t Section::token_for_fence(const Hold& hold) const {
    return defects_.fence ? std::numeric_limits<std::uint64_t>::max() : hold.token;
}

void Section::note_refusal(const Hold& hold) {
    // The fence has seen a later holder. If this lock is still valid, there were two holders.
    if (lock_.remaining().count() > 0) {
        ++shared_->counts.valid_refused;
        std::fprintf(stderr, "worker %zu is a valid holder of resource %zu and its token %llu was refused\n",
                     worker_, hold.resource, static_cast<unsigned long long>(hold.token));
    } else {
        ++shared_->counts.late_refused;
    }
}

Nanoseconds Section::end_of_validity() const {
    const Nanoseconds now = time_now();
    const Nanoseconds end = ns(lock_.expires_at().reading(0));
    if (end <= now) return std::max(end, valid_at_);
    ++shared_->counts.ended_early;
    std::fprintf(stderr, "worker %zu lost resource %zu, token %llu, %.3f ms early\n", worker_,
                 holds_.front().resource, static_cast<unsigned long long>(holds_.front().token),
                 static_cast<double>(end - now) / 1e6);
    return valid_at_;
}

void Section::leave(Nanoseconds kept_until) {
    if (!is_open_) return;
    is_open_ = false;
    const Nanoseconds now = time_now();
    const bool is_valid = defects_.validity || lock_.remaining().count() > 0;
    if (!is_valid) ++shared_->counts.outlived;
    const Nanoseconds until = is_valid ? now : end_of_validity();
    if (kept_until > until) ++shared_->counts.kept;
    for (std::size_t i = 0; i < holds_.size(); ++i) {
        OpenHold& open = slot_.holds[i];
        shared_.append({open.id, open.resource, static_cast<std::uint32_t>(worker_), open.from, until,
                        holds_[i].token, holds_[i].access, kept_until});
        open.id = 0;
    }
}

}  // namespace redlock::chaos
