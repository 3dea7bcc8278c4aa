// SPDX-License-Identifier: Apache-2.0
// Does in C++ what the Lua scripts in protocol/queue_scripts.hpp do.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/protocol/queue_scripts.hpp"
#include "redlock/detail/testing/model_channels.hpp"
#include "redlock/detail/testing/model_store.hpp"
#include "redlock/detail/testing/resp.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Runs one call of a queue script.
class ModelQueues {
   public:
    using Words = std::span<const std::string_view>;

    ModelQueues(ModelStore& store, ModelChannels& channels, Words keys, Words arguments) noexcept
        : store_{store}, channels_{channels}, keys_{keys}, arguments_{arguments} {}

    [[nodiscard]] static bool runs(const Script& script) noexcept {
        return &script == &enlist_script || &script == &delist_script || &script == &vacancies_script ||
               &script == &permit_delist_script;
    }

    ModelReply run(const Script& script) {
        const bool is_of_permits = &script == &vacancies_script || &script == &permit_delist_script;
        const bool enlists =
            &script == &enlist_script || (&script == &vacancies_script && !arguments_.empty());
        const std::size_t needed = enlists ? 3 : &script == &vacancies_script ? 0 : 1;
        if (arguments_.size() < needed ||
            (is_of_permits ? keys_.empty() : keys_.size() != 2 * count() + counters()))
            return ModelReply::wrong_arguments();
        if (is_of_permits) return &script == &vacancies_script ? vacancies() : permit_delist();
        return enlists ? enlist() : delist();
    }

   private:
    [[nodiscard]] std::size_t counters() const noexcept {
        return std::max<std::size_t>(arguments_.size(), 5) - 5;
    }
    [[nodiscard]] std::size_t count() const noexcept { return keys_.size() / (counters() > 0 ? 3 : 2); }
    [[nodiscard]] std::string_view queue_of(std::size_t i) const noexcept { return keys_[count() + i]; }
    [[nodiscard]] std::string_view waiter() const noexcept { return arguments_[0]; }

    [[nodiscard]] bool has_risen(std::size_t key_at, std::size_t value_at) {
        const ModelStore::Entry* entry = store_.find(keys_[key_at]);
        return entry != nullptr && ModelStore::is_digits(entry->value) &&
               store_.counter_at(keys_[key_at]).value_or(INT64_MAX) >
                   ModelStore::number(arguments_[value_at]);
    }

    [[nodiscard]] bool has_other_first(std::string_view queue) {
        const auto members = store_.members_of(queue);
        return !members.empty() && members.front().name != waiter();
    }

    /// Returns the waiter's rank.
    std::int64_t join(std::string_view queue, bool prolongs) {
        store_.add_member(queue, ModelStore::number(arguments_[1]), waiter());
        if (prolongs && store_.pttl(queue) < ModelStore::number(arguments_[2]))
            store_.expire(queue, store_.in_ms(arguments_[2]));
        return store_.rank_of(queue, waiter());
    }

    void note_owner(const ModelStore::Entry* entry) {
        if (entry == nullptr) return;
        const auto reading = ModelStore::reading_in(entry);
        const std::string& token = reading && !reading->sole.empty() ? reading->sole : entry->value;
        if (token.size() > 41 && token.size() <= 128 && named_++ < 3)
            ModelStore::append_owner(owners_, token);
    }

    [[nodiscard]] ModelReply with_owners(ModelReply reply) const {
        reply.text = owners_;
        reply.has_text = !owners_.empty();
        return reply;
    }

    ModelReply enlist() {
        const std::string_view modes = arguments_.size() > 3 ? arguments_[3] : "";
        std::vector<std::pair<std::size_t, std::optional<std::int64_t>>> held;
        bool is_yielding = false;
        const std::string_view yielded = arguments_.size() > 4 ? arguments_[4] : "";
        for (std::size_t i = 0; i < count(); ++i) {
            bool is_held = store_.exists(keys_[i]);
            std::optional<std::int64_t> behind_writer;
            const bool was_served = i < counters() && has_risen(2 * count() + i, 5 + i);
            const bool yields = i < yielded.size() && yielded[i] == '1' && !is_held &&
                                (!was_served || has_other_first(queue_of(i)));
            is_yielding = is_yielding || yields;
            if (!yields && i < modes.size() && modes[i] == '1' && (!is_held || store_.reading_at(keys_[i]))) {
                behind_writer =
                    channels_.writer_ahead(store_, queue_of(i), keys_[i], ModelStore::number(arguments_[1]));
                is_held = behind_writer.has_value();
            }
            if (!is_held && !yields) continue;
            if (!store_.queue_left(queue_of(i))) return ModelReply::foreign();
            held.emplace_back(i, behind_writer);
        }
        if (held.empty()) return ModelReply::number(0);
        store_.before_write();
        std::int64_t longest = 0;
        std::int64_t rank = 0;
        std::string holders;
        for (const auto& [i, behind_writer] : held) {
            rank = std::max(rank, join(queue_of(i), !behind_writer));
            const std::int64_t left = behind_writer.value_or(store_.pttl(keys_[i]));
            longest = std::max(longest, left == -1 ? ModelStore::largest_counter : left);
            const ModelStore::Entry* holder = store_.find(keys_[i]);
            note_owner(holder);
            if (holder != nullptr && !ModelStore::reading_in(holder)) holders += holder->value;
        }
        if (is_yielding) longest = 0;
        return with_owners(ModelReply::numbers({1, longest, rank, ModelStore::digest_of(holders)}));
    }

    ModelReply delist() {
        bool has_begun = false;
        for (std::size_t i = 0; i < count(); ++i) {
            const std::string_view queue = queue_of(i);
            if (store_.queue_left(queue).value_or(-2) < 0) continue;
            if (!std::exchange(has_begun, true)) store_.before_write();
            const ModelStore::Member last = store_.members_of(queue).back();
            const bool was_called = last.name == waiter() && last.score >= ModelChannels::called;
            const bool was_notified = !store_.erase_member(queue, waiter()) || was_called;
            const bool is_read = store_.reading_at(keys_[i]).has_value();
            if (!is_read && (!was_notified || store_.exists(keys_[i]))) continue;
            if (!channels_.writer_ahead(store_, queue))
                channels_.notify_next(store_, queue, keys_[i], is_read);
        }
        return ModelReply::number(1);
    }

    ModelReply vacancies() {
        ModelReply reply = ModelReply::numbers({1, 0});
        const auto index_at = [&](std::size_t i) {
            return static_cast<std::size_t>(ModelStore::number(arguments_[i]));
        };
        std::size_t permits = keys_.size() - (arguments_.empty() ? 0 : 1);
        if (arguments_.size() > 3) permits = std::min(permits, index_at(3));
        for (const std::string_view permit : keys_.first(permits)) {
            const std::int64_t left = store_.pttl(permit);
            reply.elements.push_back(left == -2   ? 0
                                     : left == -1 ? ModelStore::largest_counter
                                                  : std::max<std::int64_t>(left, 1));
        }
        if (arguments_.empty()) return reply;
        for (std::size_t i = 0; 5 + 2 * i < arguments_.size() && index_at(4 + 2 * i) < permits; ++i) {
            std::int64_t& left = reply.elements[2 + index_at(4 + 2 * i)];
            if (left == 0 && !(permits + i + 1 < keys_.size() && has_risen(permits + i, 5 + 2 * i)))
                left = ModelStore::largest_counter;
        }
        if (!store_.queue_left(keys_.back())) return ModelReply::foreign();
        store_.before_write();
        reply.elements[1] = join(keys_.back(), true);
        for (std::size_t i = 0; i < permits && i < 3; ++i) note_owner(store_.find(keys_[i]));
        return with_owners(std::move(reply));
    }

    ModelReply permit_delist() {
        const std::string_view queue = keys_.back();
        if (store_.queue_left(queue).value_or(-2) < 0) return ModelReply::number(1);
        store_.before_write();
        if (store_.erase_member(queue, waiter())) return ModelReply::number(1);
        std::size_t skipped = 0;
        for (const ModelStore::Member& member : store_.members_of(queue)) {
            if (arguments_.size() > 1 && member.score <= ModelStore::number(arguments_[1])) ++skipped;
        }
        for (const std::string_view permit : keys_.first(keys_.size() - 1)) {
            if (store_.exists(permit)) continue;
            channels_.notify_next(store_, queue, permit, false, false, std::min<std::size_t>(skipped, 1024));
            break;
        }
        return ModelReply::number(1);
    }

    ModelStore& store_;
    ModelChannels& channels_;
    const Words keys_;
    const Words arguments_;
    std::string owners_;
    std::size_t named_ = 0;
};

}}}  // namespace redlock::detail
