// SPDX-License-Identifier: Apache-2.0
// Does in C++ what the Lua scripts in protocol/scripts.hpp do.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/sha1.hpp"
#include "redlock/detail/protocol/every_script.hpp"
#include "redlock/detail/testing/model_channels.hpp"
#include "redlock/detail/testing/model_queues.hpp"
#include "redlock/detail/testing/model_readers.hpp"
#include "redlock/detail/testing/model_store.hpp"
#include "redlock/detail/testing/resp.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class ModelScripts {
   public:
    using Words = std::span<const std::string_view>;

    ModelScripts(ModelStore& store, ModelChannels& channels, bool may_use_queues) noexcept
        : store_{store}, channels_{channels}, may_use_queues_{may_use_queues} {}

    /// `words` are the number of keys, the keys and the arguments.
    ModelReply run(const Script& script, Words words) {
        const auto key_count = static_cast<std::size_t>(ModelStore::number(words[0]));
        if (key_count >= words.size()) return ModelReply::error("ERR wrong number of keys");
        Scope scope{words.subspan(1, key_count), {}, words.subspan(1 + key_count)};
        if (ModelQueues::runs(script))
            return ModelQueues{store_, channels_, scope.resources, scope.arguments}.run(script);
        if (&script == &will_script) return execute_will(scope.resources, scope.arguments);
        if (script.index >= read_script.index) {
            return ModelReaders{store_, may_use_queues_ ? &channels_ : nullptr, scope.resources,
                                scope.arguments}
                .run(script);
        }
        const bool is_extend = &script == &extend_script;
        const std::string_view last = scope.arguments.empty() ? "" : scope.arguments.back();
        scope.is_exact = is_extend && last == "exactly";
        scope.is_above = &script == &commit_script && last == "above";
        if (scope.is_exact || scope.is_above) {
            scope.arguments = scope.arguments.first(scope.arguments.size() - 1);
        }

        // For an extend or a restore, the number of arguments shows whether there are counters.
        const bool holds = is_extend || &script == &restore_script;
        const bool is_adopt = &script == &adopt_script;
        if (&script == &fenced_acquire_script || &script == &commit_script || is_adopt ||
            &script == &peek_script || (holds && scope.arguments.size() > 2)) {
            scope.companions = scope.resources.subspan(key_count / 2);
            scope.resources = scope.resources.first(key_count / 2);
        }
        if (!is_complete(script, scope)) return ModelReply::wrong_arguments();
        if (&script == &peek_script) return peek(scope);
        if (is_adopt) return adopt(scope);
        if (&script == &commit_script) return commit(scope);
        if (is_extend) return extend(scope);
        if (&script == &restore_script) return restore(scope);
        return &script == &release_script ? release(scope) : acquire(scope);
    }

   private:
    using Entry = ModelStore::Entry;

    /// The inputs of a script call. `companions` are the resources' fencing counters.
    struct Scope {
        Words resources;
        Words companions;
        Words arguments;
        bool is_exact = false;  ///< the extension may shorten the ttl
        bool is_above = false;  ///< the commit must exceed the counters
    };

    /// Returns true if the script has all the keys and arguments that it reads.
    [[nodiscard]] static bool is_complete(const Script& script, const Scope& scope) noexcept {
        const std::size_t count = scope.arguments.size();
        const std::size_t k = scope.companions.size();
        if (k != 0 && k != scope.resources.size()) return false;
        if (&script == &acquire_script) return count != 1;
        if (&script == &fenced_acquire_script) return count >= 3 + k;
        if (&script == &adopt_script || &script == &commit_script) return count >= 2 + k;
        if (&script == &extend_script || &script == &restore_script) return count >= (k == 0 ? 2 : 3 + k);
        if (&script == &peek_script) return k == 1 && count == 1;
        return count >= 1;
    }

    ModelReply acquire(const Scope& scope) {
        for (std::size_t i = 0; i < scope.resources.size(); ++i) {
            if (!store_.exists(scope.resources[i])) continue;
            const auto place = static_cast<std::int64_t>(i) + 1;
            const std::int64_t holder = store_.holder_of(scope.resources[i]);
            return {ModelReply::Kind::array, 0, {}, {0, place, store_.pttl(scope.resources[i]), holder}};
        }
        if (scope.arguments.empty()) return {ModelReply::Kind::array, 0, {}, {1}};  // a probe
        store_.before_write();
        const std::size_t numbers_at = 3 + scope.resources.size();
        ModelReply reply = count_on(
            scope, 2,
            numbers_at < scope.arguments.size() ? ModelStore::number(scope.arguments[numbers_at]) : 1);
        if (reply.kind == ModelReply::Kind::error) return reply;
        for (const std::string_view resource : scope.resources) {
            store_.put(resource, scope.arguments[0], store_.in_ms(scope.arguments[1]));
        }
        return reply;
    }

    ModelReply adopt(const Scope& scope) {
        for (std::size_t i = 0; i < scope.resources.size(); ++i) {
            if (store_.has(scope.resources[i], scope.arguments[0])) continue;
            const auto place = static_cast<std::int64_t>(i) + 1;
            return {ModelReply::Kind::array, 0, {}, {0, place, store_.pttl(scope.resources[i])}};
        }
        store_.before_write();
        return count_on(scope, 1, 1);
    }

    /// Advances each counter by at least `numbers` and returns the new values. `ttl` is the index of the
    /// argument that holds the counters' ttl. The proposals follow that argument.
    ModelReply count_on(const Scope& scope, std::size_t ttl, std::int64_t numbers) {
        ModelReply reply{ModelReply::Kind::array, 0, {}, {1}};
        for (std::size_t i = 0; i < scope.companions.size(); ++i) {
            const auto value = store_.next_value(scope.companions[i], scope.arguments[ttl + 1 + i], numbers);
            if (!value) return ModelReply::foreign();
            reply.elements.push_back(*value);
        }
        for (std::size_t i = 0; i < scope.companions.size(); ++i) {
            const std::string value = std::to_string(reply.elements[1 + i]);
            store_.put_counter(scope.companions[i], value, scope.arguments[ttl], scope.resources[i]);
        }
        return reply;
    }

    ModelReply commit(const Scope& scope) {
        for (std::size_t i = 0; i < scope.resources.size(); ++i) {
            if (!store_.has(scope.resources[i], scope.arguments[0])) return ModelReply::number(0);
            const auto counter = store_.counter_at(scope.companions[i]);
            const std::int64_t fence = ModelStore::number(scope.arguments[2 + i]);
            if (!counter || fence > ModelStore::largest_counter) return ModelReply::foreign();
            if (*counter + (scope.is_above ? 1 : 0) > fence) return ModelReply::number(0);
        }
        store_.before_write();
        for (std::size_t i = 0; i < scope.companions.size(); ++i) {
            store_.put_counter(scope.companions[i], scope.arguments[2 + i], scope.arguments[1],
                               scope.resources[i]);
        }
        return ModelReply::number(1);
    }

    /// Returns the text that the request writes into the counters if it raises the ceiling (R52), or nothing.
    [[nodiscard]] static std::optional<std::string> raised_to(const Scope& scope) {
        const std::size_t at = 3 + scope.companions.size();
        if (at >= scope.arguments.size()) return std::nullopt;
        return joined({"0", scope.arguments[at]});
    }

    /// If the key belongs to another client or its counter is above the ceiling, returns that refusal in the
    /// format of the reply to a restore.
    [[nodiscard]] std::optional<ModelReply> refusal(const Scope& scope, std::size_t i) {
        const std::string_view key = scope.resources[i];
        if (!store_.has(key, scope.arguments[0]) && store_.exists(key))
            return ModelReply::numbers({0, static_cast<std::int64_t>(i) + 1, store_.pttl(key)});
        if (scope.companions.empty()) return std::nullopt;
        const auto counter = store_.counter_at(scope.companions[i]);
        const std::int64_t fence = ModelStore::number(scope.arguments[3 + i]);
        if (!counter || fence > ModelStore::largest_counter) return ModelReply::foreign();
        if (*counter <= fence) return std::nullopt;
        const auto raised = raised_to(scope);
        if (raised && store_.has(scope.companions[i], *raised)) return std::nullopt;
        return ModelReply::numbers({-1, *counter});
    }

    void raise_counter(const Scope& scope, std::size_t i) {
        if (scope.companions.empty()) return;
        const std::string text = raised_to(scope).value_or(std::string{scope.arguments[3 + i]});
        store_.put_counter(scope.companions[i], text, scope.arguments[2], scope.resources[i]);
    }

    ModelReply extend(const Scope& scope) {
        for (std::size_t i = 0; i < scope.resources.size(); ++i) {
            const auto refused = refusal(scope, i);
            if (refused) return refused->kind == ModelReply::Kind::error ? *refused : ModelReply::number(0);
        }
        for (const std::string_view resource : scope.resources) {
            if (!store_.exists(resource)) return ModelReply::number(-1);
        }
        store_.before_write();
        for (std::size_t i = 0; i < scope.resources.size(); ++i) raise_counter(scope, i);
        std::int64_t longest = 0;
        for (const std::string_view resource : scope.resources) {
            const std::int64_t left = store_.pttl(resource);
            if (scope.is_exact || left < ModelStore::number(scope.arguments[1])) {
                store_.expire(resource, store_.in_ms(scope.arguments[1]));
            } else {
                longest = std::max(longest, left);
            }
        }
        if (longest > 0) return {ModelReply::Kind::array, 0, {}, {1, longest}};
        return ModelReply::number(1);
    }

    ModelReply restore(const Scope& scope) {
        ModelReply reply = ModelReply::number(1);
        std::vector<std::size_t> open;
        for (std::size_t i = 0; i < scope.resources.size(); ++i) {
            const auto refused = refusal(scope, i);
            if (refused && refused->kind == ModelReply::Kind::error) return *refused;
            if (refused) {
                reply.add_obstacle(*refused);
            } else {
                open.push_back(i);
            }
        }
        if (!open.empty()) store_.before_write();
        for (const std::size_t i : open) {
            raise_counter(scope, i);
            if (store_.pttl(scope.resources[i]) >= ModelStore::number(scope.arguments[1])) continue;
            store_.put(scope.resources[i], scope.arguments[0], store_.in_ms(scope.arguments[1]));
        }
        return reply;
    }

    ModelReply release(const Scope& scope) {
        std::size_t freed = 0;
        ModelReply reply = ModelReply::number(1);
        for (std::size_t i = 0; i < scope.resources.size(); ++i) {
            if (!store_.has(scope.resources[i], scope.arguments[0])) continue;
            freed += static_cast<std::size_t>(store_.del(scope.resources[i]));
            if (scope.arguments.size() <= 1 + i || !may_use_queues_) continue;
            reply.add_notified(i, channels_.notify_next(store_, scope.arguments[1 + i], scope.resources[i]));
        }
        if (freed < scope.resources.size()) return ModelReply::number(0);
        return reply;
    }

    ModelReply execute_will(Words keys, Words arguments) {
        if (keys.size() != 2 || arguments.size() < 2) return ModelReply::wrong_arguments();
        const auto reply = [](KeyFate fate) {
            return ModelReply::numbers({1, static_cast<std::int64_t>(fate)});
        };
        const auto counter = store_.counter_at(keys[1]);
        const std::int64_t ceiling = ModelStore::number(arguments[1]);
        if (!store_.has(keys[0], arguments[0]))
            return reply(counter == ceiling ? KeyFate::gone : KeyFate::unknown);
        if (!counter || !store_.exists(keys[1]) || *counter > ceiling) return reply(KeyFate::kept);
        store_.del(keys[0]);
        if (arguments.size() > 2 && may_use_queues_)
            static_cast<void>(channels_.notify_next(store_, arguments[2], keys[0]));
        return reply(KeyFate::deleted);
    }

    ModelReply peek(const Scope& scope) {
        const Entry* holder = store_.find(scope.resources[0]);
        if (holder != nullptr && !ModelStore::is_string(*holder)) return ModelReply::wrong_type();
        const std::int64_t counter = store_.counter_at(scope.companions[0]).value_or(-1);
        ModelReply reply{ModelReply::Kind::array, 0, {}, {store_.pttl(scope.resources[0]), counter}};
        reply.has_text = true;
        if (holder == nullptr) return reply;
        if (const auto reading = ModelStore::reading_in(holder)) {
            std::vector<std::string> readers;
            if (!reading->sole.empty()) readers.emplace_back(reading->sole);
            for (const auto& reader : store_.members_of(scope.arguments[0])) {
                if (reading->sole.empty() && reader.score * 1000 > store_.now_us())
                    readers.push_back(reader.name);
            }
            if (readers.size() > 1000) readers.erase(readers.begin(), readers.end() - 1000);
            reply.text = "readers " + std::to_string(std::max<std::size_t>(readers.size(), 1));
            for (const std::string& reader : readers) {
                if (reader.size() <= 128) ModelStore::append_owner(reply.text, reader);
            }
            return reply;
        }
        const std::string_view token = std::string_view{holder->value}.substr(0, 1024);
        reply.text.assign(sha1_hex(token).data(), 8);
        ModelStore::append_owner(reply.text, token);
        return reply;
    }

    ModelStore& store_;
    ModelChannels& channels_;
    const bool may_use_queues_;
};

}}}  // namespace redlock::detail
