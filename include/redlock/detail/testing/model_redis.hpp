// SPDX-License-Identifier: Apache-2.0
// A model of one Redis server, limited to the commands and scripts that the library uses. The test nodes and
// the simulators run it. The test ModelAgainstRedis compares it with a real server.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/protocol/every_script.hpp"
#include "redlock/detail/protocol/mark.hpp"
#include "redlock/detail/protocol/meta_scripts.hpp"
#include "redlock/detail/testing/model_bundle.hpp"
#include "redlock/detail/testing/model_channels.hpp"
#include "redlock/detail/testing/model_meta.hpp"
#include "redlock/detail/testing/model_scripts.hpp"
#include "redlock/detail/testing/model_store.hpp"
#include "redlock/detail/testing/resp.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class ModelRedis {
   public:
    using Words = std::span<const std::string_view>;

    struct Permissions {
        bool channels = true;  ///< PUBLISH and SUBSCRIBE
        bool queues = true;    ///< keys that end in "queue"
    };

    /// Runs one command at the given wall-clock time. A script whose first write is refused has no effect.
    ModelReply execute(Words words, std::int64_t wall_us, std::string_view write_refusal = {}) {
        store_.set_time(wall_us);
        store_.refuse_writes(write_refusal);
        if (!is_bundle(words) || !known_[bundle_script.index]) return execute_one(words);
        ModelReply reply{ModelReply::Kind::array};
        for (const auto& member : members_of(words)) reply.members.push_back(execute_one(member));
        return reply;
    }

    /// What INFO shows of the server's past.
    struct History {
        bool may_evict = false;
        std::int64_t evictions = 0;
        std::string promotion{};  ///< the replication ID, once it has been a replica
        bool is_replica = false;
    };
    History history;

    /// Returns those lines of INFO.
    [[nodiscard]] std::string info() const {
        return joined({"role:", history.is_replica ? "slave" : "master", "\r\nmaster_replid:",
                       history.promotion, "\r\nsecond_repl_offset:", history.promotion.empty() ? "-1" : "1",
                       "\r\nmaxmemory_policy:", history.may_evict ? "volatile-lru" : "noeviction",
                       "\r\nevicted_keys:", history.evictions, "\r\n"});
    }

    /// Writes the mark of a server that has forgotten nothing since 1970.
    void put_old_mark(std::string_view key, std::string_view run_id) {
        store_.put(key,
                   joined({"0 ", run_id, " ", history.evictions, " ",
                           history.promotion.empty() ? "-" : history.promotion}),
                   ModelStore::forever_ms);
    }
    /// While this is on, the server has such a mark under whatever name a client asks for.
    void set_has_old_marks(bool has_them) noexcept { has_old_marks_ = has_them; }

    // ---- faults ------------------------------------------------------------------------------------

    void permit(Permissions permissions) noexcept {
        channels_.permit(permissions.channels);
        may_use_queues_ = permissions.queues;
    }
    /// Loads the scripts that a login loads.
    void learn_scripts() noexcept {
        for (const Script* script : loaded_scripts) known_[script->index] = true;
    }
    void forget_scripts() noexcept { known_.fill(false); }
    [[nodiscard]] bool knows(std::string_view sha1) const {
        for (std::size_t i = 0; i < every_script.size(); ++i) {
            if (known_[i] && sha1 == sha1_of(*every_script[i])) return true;
        }
        return false;
    }
    [[nodiscard]] ModelChannels& channels() noexcept { return channels_; }
    [[nodiscard]] ModelStore& store() noexcept { return store_; }

    /// Returns the keys that have not expired.
    [[nodiscard]] const ModelStore::Entries& entries_at(std::int64_t wall_us) {
        store_.set_time(wall_us);
        return store_.entries();
    }

   private:
    using Entry = ModelStore::Entry;

    ModelReply execute_one(Words words) try {
        if (is_write(words[0]) && !store_.write_refusal().empty()) throw ModelStore::WriteRefused{};
        return dispatch(words);
    } catch (const ModelStore::WriteRefused&) {
        return ModelReply::error(store_.write_refusal());
    }

    ModelReply dispatch(Words words) {
        if (!may_use_queues_ && names_queue(words)) return not_permitted();
        const std::string_view name = words[0];
        if ((name == "EVALSHA" || name == member_command) && words.size() >= 3) return evalsha(words);
        if (name == "EVAL" && words.size() >= 3) return eval(words);
        if (name == "SCRIPT" && words.size() == 3 && words[1] == "LOAD") return load(words[2]);
        if (name == "SET" && words.size() >= 3) return set(words);
        if (name == "GET" && words.size() == 2) return get(words[1]);
        if (name == "EXISTS" && words.size() == 2) return ModelReply::number(store_.exists(words[1]) ? 1 : 0);
        if (name == "DEL" && words.size() == 2) return ModelReply::number(store_.del(words[1]));
        if (name == "DELEX" && words.size() == 2) return ModelReply::number(store_.del(words[1]));
        if (name == "DELEX" && words.size() == 4 && words[2] == "IFEQ") return delete_if_equal(words);
        if (name == "DELIFEQ" && words.size() == 3) return delete_if_equal(words);
        if (name == "PTTL" && words.size() == 2) return ModelReply::number(store_.pttl(words[1]));
        if (name == "PEXPIRE" && words.size() == 3)
            return ModelStore::is_time(words[2]) ? ModelReply::number(pexpire(words[1], words[2]))
                                                 : bad_time();
        if (name == "PERSIST" && words.size() == 2) return ModelReply::number(persist(words[1]));
        if (name == "ZADD" && words.size() == 4) return zadd(words);
        if (name == "ZCARD" && words.size() == 2) return zcard(words[1]);
        if (name == "HSET" && words.size() == 4) return hset(words[1]);
        if (name == "TIME" && words.size() == 1) return time();
        if (name == "INFO") return ModelReply::words(info());
        return ModelReply::unsupported(std::string{"this form of "}.append(name));
    }

    // ---- plain commands ----------------------------------------------------------------------------

    [[nodiscard]] ModelReply time() const {
        constexpr std::int64_t second = 1'000'000;
        return {ModelReply::Kind::array, 0, {}, {store_.now_us() / second, store_.now_us() % second}, true};
    }
    [[nodiscard]] static bool is_write(std::string_view name) noexcept {
        constexpr std::array writes{"SET", "DEL", "DELEX", "DELIFEQ", "PEXPIRE", "PERSIST", "ZADD", "HSET"};
        return std::ranges::contains(writes, name);
    }
    [[nodiscard]] static ModelReply bad_time() {
        return ModelReply::unsupported("a time that is not a whole number of milliseconds below 2^53");
    }
    ModelReply get(std::string_view key) {
        const Entry* entry = store_.find(key);
        if (entry == nullptr) return {};
        if (!ModelStore::is_string(*entry)) return ModelReply::wrong_type();
        return ModelReply::words(entry->value);
    }

    /// Runs DELEX key IFEQ value (Redis 8.4) or DELIFEQ key value (Valkey 9).
    ModelReply delete_if_equal(Words words) {
        const Entry* entry = store_.find(words[1]);
        if (entry != nullptr && !ModelStore::is_string(*entry)) {
            if (words[0] == "DELIFEQ") return ModelReply::wrong_type();
            return ModelReply::error("ERR Key should be of string type if conditions are specified");
        }
        return ModelReply::number(store_.has(words[1], words.back()) ? store_.del(words[1]) : 0);
    }

    std::int64_t pexpire(std::string_view key, std::string_view ttl_ms) {
        Entry* entry = store_.find(key);
        if (entry == nullptr) return 0;
        if (ModelStore::number(ttl_ms) <= 0) return store_.del(key);
        store_.before_write();
        store_.expire(key, store_.in_ms(ttl_ms));
        return 1;
    }

    std::int64_t persist(std::string_view key) {
        Entry* entry = store_.find(key);
        if (entry == nullptr || entry->expires_ms == ModelStore::forever_ms) return 0;
        store_.before_write();
        store_.expire(key, ModelStore::forever_ms);
        return 1;
    }

    ModelReply zadd(Words words) {
        const Entry* entry = store_.find(words[1]);
        if (entry != nullptr && !ModelStore::is_queue(*entry)) return ModelReply::wrong_type();
        store_.before_write();
        const std::size_t before = entry == nullptr ? 0 : entry->members.size();
        store_.add_member(words[1], ModelStore::number(words[2]), words[3]);
        return ModelReply::number(store_.find(words[1])->members.size() > before ? 1 : 0);
    }

    ModelReply zcard(std::string_view key) {
        const Entry* entry = store_.find(key);
        if (entry == nullptr) return ModelReply::number(0);
        if (!ModelStore::is_queue(*entry)) return ModelReply::wrong_type();
        return ModelReply::number(static_cast<std::int64_t>(entry->members.size()));
    }

    /// Always sets the same field, since no test depends on the contents of a hash.
    ModelReply hset(std::string_view key) {
        const Entry* entry = store_.find(key);
        if (entry != nullptr) return entry->is_other ? ModelReply::number(0) : ModelReply::wrong_type();
        store_.before_write();
        store_.put_other(key);
        return ModelReply::number(1);
    }

    ModelReply set(Words words) {
        bool only_if_absent = false;
        std::int64_t expires_ms = ModelStore::forever_ms;
        for (std::size_t i = 3; i < words.size(); ++i) {
            if (words[i] == "NX") {
                only_if_absent = true;
            } else if (words[i] == "PX" && i + 1 < words.size()) {
                if (!ModelStore::is_time(words[++i])) return bad_time();
                if (ModelStore::number(words[i]) <= 0)
                    return ModelReply::error("ERR invalid expire time in 'set' command");
                expires_ms = store_.in_ms(words[i]);
            } else {
                return ModelReply::unsupported("SET with options other than NX and PX");
            }
        }
        if (only_if_absent && store_.exists(words[1])) return {};
        store_.before_write();
        store_.put(words[1], words[2], expires_ms);
        return ModelReply::ok();
    }

    // ---- scripts -----------------------------------------------------------------------------------

    ModelReply evalsha(Words words) {
        for (std::size_t i = 0; i < every_script.size(); ++i) {
            if (words[1] != sha1_of(*every_script[i]) || (!known_[i] && words[0] != member_command)) continue;
            return ModelScripts{store_, channels_, may_use_queues_}.run(*every_script[i], words.subspan(2));
        }
        return ModelReply::error("NOSCRIPT No matching script. Please use EVAL.");
    }

    ModelReply eval(Words words) {
        if (words.size() >= 5 && words[2] == "1") {
            ModelMeta meta{store_, words[3]};
            if (words[1] == mark_text && words.size() == 10) {
                if (has_old_marks_ && !store_.exists(words[3])) put_old_mark(words[3], words[4]);
                return meta.mark(words.subspan(4));
            }
            if (words[1] == lists_text) return meta.lists(words.subspan(4));
        }
        for (std::size_t i = 0; i < every_script.size(); ++i) {
            if (words[1] != text_of(*every_script[i]) || every_script[i] == &bundle_script) continue;
            known_[i] = true;
            return ModelScripts{store_, channels_, may_use_queues_}.run(*every_script[i], words.subspan(2));
        }
        return ModelReply::unsupported("this script");
    }

    ModelReply load(std::string_view text) {
        for (std::size_t i = 0; i < every_script.size(); ++i) {
            if (text != text_of(*every_script[i])) continue;
            known_[i] = true;
            return ModelReply::words(std::string{sha1_of(*every_script[i])});
        }
        return ModelReply::unsupported("this script");
    }

    /// Returns true if a queue is among the request's keys. A key that a script gets only as an argument is
    /// checked when the script uses it.
    [[nodiscard]] static bool names_queue(Words words) {
        const auto is_queue = [](std::string_view word) { return word.ends_with("queue"); };
        if (!words[0].starts_with("EVAL")) return words.size() > 1 && is_queue(words[1]);
        const Words keys = words.subspan(3, static_cast<std::size_t>(ModelStore::number(words[2])));
        return std::ranges::any_of(keys, is_queue);
    }
    [[nodiscard]] static ModelReply not_permitted() {
        return ModelReply::error("NOPERM this user has no permissions");
    }

    ModelStore store_;
    std::array<bool, every_script.size()> known_{};
    ModelChannels channels_;
    bool may_use_queues_ = true;
    bool has_old_marks_ = false;
};

}}}  // namespace redlock::detail
