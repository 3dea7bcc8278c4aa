// SPDX-License-Identifier: Apache-2.0
// One server: its data, its wall clock, and its faults.
#pragma once

#include <algorithm>
#include <array>
#include <bit>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "redlock/detail/nodes/transport.hpp"
#include "sim/clock.hpp"
#include "sim/counter_watch.hpp"
#include "sim/disk.hpp"
#include "sim/mishaps.hpp"
#include "sim/model.hpp"
#include "sim/plan.hpp"
#include "sim/timeline.hpp"

namespace redlock::sim {

[[nodiscard]] inline bool is_native_delete(std::string_view name) noexcept {
    return name == "DELEX" || name == "DELIFEQ";
}

/// Builds the error for an unknown command, which echoes the command as Redis does.
[[nodiscard]] inline std::string unknown(ModelRedis::Words words) {
    std::string text = "ERR unknown command '" + std::string{words[0]} + "', with args beginning with: ";
    for (const std::string_view word : words.subspan(1)) {
        text.append("'").append(word.substr(0, 128)).append("' ");
    }
    std::replace(text.begin(), text.end(), '\n', ' ');  // an error is one line
    return text;
}

/// Returns true for the keys that describe a node.
[[nodiscard]] inline bool is_meta_key(std::string_view key) noexcept {
    return key.ends_with("redlock-since") || key.ends_with("redlock-epoch") || key.ends_with("redlock-lists");
}

/// Returns true for the mark's script, the INFO that follows it, and a witness.
[[nodiscard]] inline bool is_about_mark(ModelRedis::Words words) noexcept {
    return words[0] == "INFO" ||
           (words.size() > 1 && (words[1] == detail::mark_text || is_meta_key(words[1])));
}

[[nodiscard]] inline bool needs_memory(ModelRedis::Words words) noexcept;

inline constexpr std::string_view out_of_memory_error =
    "OOM command not allowed when used memory > 'maxmemory'.";

class SimNode {
   public:
    SimNode(std::uint32_t index, Pace pace, const Instant& now, NativeDelete native = {})
        : native_{native}, now_{&now}, index_{index} {
        time_.pace = pace;
        started_us_ = time_.wall_us(*now_) - old_us;
    }

    [[nodiscard]] ModelRedis& redis() noexcept { return redis_; }
    [[nodiscard]] std::int64_t wall_us() const noexcept { return time_.wall_us(*now_); }
    [[nodiscard]] std::int64_t wall_us(Instant at) const noexcept { return time_.wall_us(at); }
    [[nodiscard]] bool is_up() const noexcept { return down_ == 0; }
    /// Returns the earliest time at which the process can run a request that is there now.
    [[nodiscard]] Instant free_at() const noexcept { return std::max(hung_until_, disk_.next_batch(*now_)); }
    [[nodiscard]] Disk& disk() noexcept { return disk_; }
    [[nodiscard]] Instant replica_until() const noexcept { return replica_until_; }

    /// Counts the conditional deletes that removed a key, and those that the node did not permit.
    [[nodiscard]] std::size_t native_deletes() const noexcept { return native_deletes_; }
    [[nodiscard]] std::size_t native_refusals() const noexcept { return native_refusals_; }

    /// Returns a time by which all current locks will have expired.
    [[nodiscard]] Instant last_expiry() {
        Instant last = *now_;
        for (const auto& [key, entry] : redis_.entries_at(wall_us())) {
            if (ModelStore::is_counter(entry) || ModelStore::is_queue(entry) || is_meta_key(key)) continue;
            const std::int64_t left_us = (entry.expires_ms + 1) * 1000 - wall_us();
            last = std::max(last, *now_ + std::chrono::microseconds{left_us + left_us / 8});
        }
        return last;
    }

    /// Gives the node the settings and the mark that it starts with.
    void set_up(const Plan& plan, std::string_view tag = {}, std::string_view run_id_suffix = {}) {
        redis_.history.may_evict = plan.may_evict;
        refuses_bundles_ = plan.refuses_bundles[index_];
        if (plan.has(Fault::Kind::crash_undo) || plan.has(Fault::Kind::failover))
            redis_.store().keep_journal();
        if (!plan.has_old_marks || !plan.has_quarantine()) return;
        redis_.put_old_mark(detail::mark_key(tag, plan.options.meta_prefix),
                            plan.hides_run_ids ? "-" : info().run_id.append(run_id_suffix));
        save_snapshot();
    }

    /// Returns what a login learns. If INFO is forbidden, the role is unknown too.
    [[nodiscard]] detail::NodeInfo info_for(const Plan& plan) const {
        detail::NodeInfo shown = plan.forbids_info() ? detail::NodeInfo{} : info();
        if (plan.hides_run_ids) shown.run_id.clear();
        shown.runs_bundles = !plan.hides_run_ids;
        return shown;
    }

    [[nodiscard]] detail::NodeInfo info() const {
        detail::NodeInfo info;
        info.is_master = !is_replica();
        info.conditional_delete = native_.command;
        info.run_id = "node" + std::to_string(index_) + "run" + std::to_string(run_);
        // Like a real server, report the difference of two times that are each truncated to seconds.
        info.uptime = std::chrono::seconds{in_seconds(wall_us()) - in_seconds(started_us_)};
        return info;
    }

    /// If `write_refusal` is not empty, writes fail with that error. It only admits a bundle: unless that
    /// gives an error, execute each member.
    ModelReply execute(ModelRedis::Words words, std::string_view write_refusal = {}) {
        constexpr std::string_view read_only = "READONLY You can't write against a read only replica.";
        redis_.permit({*now_ >= no_channels_until_, *now_ >= no_queues_until_});
        if (is_native_delete(words[0]) && !permits_native(words[0])) return refuse_native(words);
        if (*now_ < refuses_until_) {
            const Refusal& refusal = refusals[refusal_count_++ % refusals.size()];
            if (!refusal.is_of_writes) return ModelReply::error(std::string{refusal.text});
            write_refusal = refusal.text;
        }
        if (is_bundle(words)) return admit_bundle(words);
        if (*now_ < full_until_ && needs_memory(words)) write_refusal = out_of_memory_error;
        if (is_replica()) write_refusal = read_only;
        redis_.history.is_replica = is_replica();
        if (disk_.is_slow(*now_) && write_refusal.empty() && would_write(words)) disk_.on_write(*now_);
        redis_.store().set_time(wall_us());
        const CounterWatch counters{redis_.store(), words, counters_};
        ModelReply reply = redis_.execute(words, wall_us(), write_refusal);
        if (is_native_delete(words[0]) && reply.integer == 1) ++native_deletes_;
        if (const std::string_view fault = counters.finish(); counter_fault_.empty()) counter_fault_ = fault;
        if (words.size() == 6 && words[0] == "SET" && words[4] == "PX" && words[5] == "1")
            write_tests_.emplace(words[2]);
        if (on_answered && reply.kind != ModelReply::Kind::error) on_answered(words);
        return reply;
    }
    /// If set, it sees each request that has run without an error.
    std::function<void(ModelRedis::Words)> on_answered;

    /// Returns true if the token was set for a millisecond, to see whether the node accepts keys again.
    [[nodiscard]] bool is_write_test(const std::string& token) const { return write_tests_.contains(token); }

    /// Returns the first thing that a request did wrong to a counter, or nothing.
    [[nodiscard]] std::string_view counter_fault() const noexcept { return counter_fault_; }
    /// Returns false if subscribing is not permitted.
    bool subscribe(std::uint32_t subscriber, std::string_view channel) {
        redis_.permit({*now_ >= no_channels_until_, *now_ >= no_queues_until_});
        return redis_.channels().subscribe(subscriber, channel);
    }

    // ---- what has happened to its data -------------------------------------------------------------

    /// Runs `event`, and records how it changes the keys among `words`, or all keys if there are no words.
    template <class Event>
    void record(Blame blame, ModelRedis::Words words, Event event) {
        if (!blame.longer && !blame.shorter) return event();
        Lifetimes before = lifetimes_in(redis_.store(), words, time_.set_by.count());
        event();
        Lifetimes after = lifetimes_in(redis_.store(), words, time_.set_by.count());
        for (const auto& [name, end] : after) before.try_emplace(name, 0);
        for (const auto& [name, should_end] : before) {
            const std::int64_t ends = after[name];
            const auto excuse = ends > should_end   ? blame.longer
                                : ends < should_end ? blame.shorter
                                                    : std::nullopt;
            if (excuse) mishaps_.emplace(name, Mishap{*excuse, *now_, should_end, ends});
        }
    }
    [[nodiscard]] bool has(const std::string& token) {
        return lifetimes_in(redis_.store(), {}, 0)[token] > wall_us();
    }
    /// Records that the request to remove a token or a waiter did not run here, and will not be repeated.
    void miss_removal(std::string_view name, Excuse excuse) {
        if (!name.empty()) mishaps_.emplace(name, Mishap{excuse, *now_, 0, Mishap::endless});
    }
    /// Records that a former server has had a request with this token, whose holder may trust it for so long.
    void note_former_server(std::string_view token, milliseconds trust) {
        const std::int64_t until = wall_us() - (time_.set_by - trust).count();
        if (!token.empty()) mishaps_.emplace(token, Mishap{Excuse::former_server, *now_, until, 0});
    }
    /// Returns the excuse of a suitable mishap that is in effect for `name` now, or so much later.
    template <class Suits>
    [[nodiscard]] std::optional<Excuse> excuse_for(std::string_view name, Suits suits,
                                                   milliseconds later = {}) const {
        const std::int64_t time = wall_us() - (time_.set_by - later).count();
        for (auto [at, end] = mishaps_.equal_range(name); at != end; ++at) {
            if (at->second.covers(time) && suits(at->second)) return at->second.excuse;
        }
        return std::nullopt;
    }

    void lose_counter(std::string_view key, CounterRecord::Fall fall) {
        counters_[std::string{key}].falls.push_back(fall);
    }
    /// Returns true if the counter had reached this value, and then fell below it.
    [[nodiscard]] bool has_lost(std::string_view counter, std::int64_t value) const {
        const auto found = counters_.find(counter);
        return found != counters_.end() && std::ranges::any_of(found->second.falls, [=](const auto& fall) {
                   return fall.to < value && value <= fall.from;
               });
    }

    // ---- faults ------------------------------------------------------------------------------------

    void hang(Instant until) noexcept { hung_until_ = std::max(hung_until_, until); }
    void refuse(Instant until) noexcept { refuses_until_ = std::max(refuses_until_, until); }
    void fill(Instant until) noexcept { full_until_ = std::max(full_until_, until); }
    void demote(Instant until) {
        replica_until_ = std::max(replica_until_, until);
        redis_.history.promotion = std::to_string(replica_until_.count());
    }
    void forbid_channels(Instant until) noexcept { no_channels_until_ = std::max(no_channels_until_, until); }
    void forbid_queues(Instant until) noexcept { no_queues_until_ = std::max(no_queues_until_, until); }
    void set_clock_by(std::chrono::microseconds amount) noexcept { time_.set_by += amount; }

    /// Replaces its locks with those of a holder that is gone, as an old snapshot would.
    void take_stale_keys(Instant lasts) {
        ModelStore& store = redis_.store();
        const ModelStore::Entries before = redis_.entries_at(wall_us());
        const std::int64_t expires_ms = store.now_ms() + std::chrono::ceil<milliseconds>(lasts).count();
        const std::string token(40, 'd');
        for (const auto& [key, entry] : before) {
            if (is_meta_key(key)) continue;
            store.erase(key);
            if (ModelStore::is_string(entry) && !ModelStore::is_counter(entry))
                store.put(key, token, expires_ms);
        }
    }

    /// Evicts the keys that the bits of `picks` choose. Only an `allkeys` policy takes those without a ttl.
    void evict(std::uint64_t picks, bool takes_all_keys) {
        std::vector<std::string> keys;
        for (const auto& [key, entry] : redis_.entries_at(wall_us())) {
            picks = std::rotr(picks, 1);
            if ((picks & 1U) != 0 && (takes_all_keys || entry.expires_ms != ModelStore::forever_ms))
                keys.push_back(key);
        }
        for (const std::string& key : keys) redis_.store().erase(key);
        redis_.history.evictions += 1 + std::ssize(keys);  // one was somebody else's
        for (const std::string& key : keys) {
            const std::string set = detail::fence_key(key, detail::readers_suffix);
            for (const ModelStore::Member& reader : redis_.store().members_of(set))
                stranded_readers_.emplace(set, reader.name, reader.score);
        }
    }
    /// Returns true if an eviction took the resource's key, and left this entry in its set of readers.
    [[nodiscard]] bool is_stranded(const std::string& set, const ModelStore::Member& reader) const {
        return stranded_readers_.contains({set, reader.name, reader.score});
    }

    void save_snapshot() { snapshot_ = redis_.store(); }
    void load_snapshot() {
        redis_.store().forget_all();
        if (snapshot_) redis_.store() = *snapshot_;
    }

    /// Crashes may overlap. The node comes back when the last one ends.
    void go_down() noexcept {
        ++down_;
        hung_until_ = Instant{0};
        disk_.on_crash();
    }
    void come_back() noexcept {
        if (--down_ == 0) be_replaced();
    }
    /// The next process will have been running for a long time.
    void expect_old_process() noexcept { is_next_old_ = true; }
    /// The next process will have been a replica.
    void expect_promoted_process() noexcept { is_next_promoted_ = true; }
    /// Starts a new process that serves the same data.
    void be_replaced() noexcept {
        ++run_;
        started_us_ = wall_us() - (std::exchange(is_next_old_, false) ? old_us : 0);
        redis_.forget_scripts();
        redis_.history.evictions = 0;
        if (std::exchange(is_next_promoted_, false)) demote(*now_);
        if (replica_until_ < *now_) redis_.history.promotion.clear();
    }

   private:
    static constexpr std::int64_t old_us = std::int64_t{400} * 86'400'000'000;

    [[nodiscard]] bool is_replica() const noexcept { return *now_ < replica_until_; }

    [[nodiscard]] ModelReply admit_bundle(ModelRedis::Words words) const {
        if (refuses_bundles_)
            return ModelReply::error("CROSSSLOT Keys in request don't hash to the same slot");
        if (!redis_.knows(words[1]))
            return ModelReply::error("NOSCRIPT No matching script. Please use EVAL.");
        return {ModelReply::Kind::array};
    }

    /// Runs the request up to its first write, which has no effect.
    [[nodiscard]] bool would_write(ModelRedis::Words words) {
        constexpr std::string_view stop = "ERR this is a rehearsal";
        const bool writes = redis_.execute(words, wall_us(), stop).text == stop;
        static_cast<void>(redis_.channels().take_notices());
        return writes;
    }

    [[nodiscard]] bool has_native(std::string_view name) const noexcept {
        using detail::ConditionalDelete;
        return native_.command == (name == "DELEX" ? ConditionalDelete::delex : ConditionalDelete::delifeq);
    }
    [[nodiscard]] bool permits_native(std::string_view name) const noexcept {
        return has_native(name) && *now_ < native_.refused_from;
    }
    [[nodiscard]] ModelReply refuse_native(ModelRedis::Words words) {
        ++native_refusals_;
        if (native_.is_unknown || !has_native(words[0])) return ModelReply::error(unknown(words));
        const std::string name = words[0] == "DELEX" ? "delex" : "delifeq";
        return ModelReply::error("NOPERM User worker has no permissions to run the '" + name + "' command");
    }

    /// Temporary errors, used in turn. Some affect only writes, so a script runs up to its first write.
    struct Refusal {
        std::string_view text;
        bool is_of_writes;
    };
    static constexpr std::array<Refusal, 4> refusals{
        {{"LOADING Redis is loading the dataset in memory", false},
         {"BUSY Redis is busy running a script", false},
         {"NOREPLICAS Not enough good replicas to write.", true},
         {"MISCONF Errors writing to the AOF file", true}}};

    [[nodiscard]] static std::int64_t in_seconds(std::int64_t wall_us) noexcept {
        return wall_us / 1'000'000;  // the time is never before 1970
    }

    ModelRedis redis_;
    std::optional<ModelStore> snapshot_;
    Disk disk_;
    std::multimap<std::string, Mishap, std::less<>> mishaps_;
    std::set<std::tuple<std::string, std::string, std::int64_t>> stranded_readers_;  ///< set, token, score
    CounterRecords counters_;
    NodeTime time_;
    NativeDelete native_;
    const Instant* now_;
    std::uint32_t index_;
    std::uint32_t run_ = 0;
    int down_ = 0;
    bool refuses_bundles_ = false;
    bool is_next_old_ = false;
    bool is_next_promoted_ = false;
    std::int64_t started_us_ = 0;
    Instant hung_until_{0};
    Instant refuses_until_{0};
    Instant full_until_{0};
    Instant no_channels_until_{0};
    Instant no_queues_until_{0};
    Instant replica_until_{0};
    std::size_t refusal_count_ = 0;
    std::size_t native_deletes_ = 0;
    std::string_view counter_fault_;
    std::set<std::string> write_tests_;
    std::size_t native_refusals_ = 0;
};

/// Returns the first node that lacks this key and value, or -1. Ignores nodes that never vote.
[[nodiscard]] inline std::int64_t first_without(std::vector<SimNode>& nodes, const Wiring& wiring,
                                                std::string_view key, std::string_view value) {
    for (std::size_t n = 0; n < nodes.size(); ++n) {
        if (wiring.is_useless(n)) continue;
        const auto& entries = nodes[n].redis().entries_at(nodes[n].wall_us());
        const auto found = entries.find(key);
        if (found == entries.end() || found->second.value != value) return static_cast<std::int64_t>(n);
    }
    return -1;
}

/// Returns a request's name for the timeline, such as "extend".
[[nodiscard]] inline std::string_view name_of(ModelRedis::Words words) noexcept {
    if (!words[0].starts_with("EVAL") || words.size() < 2) return words[0];
    if (words[1] == detail::mark_text) return "mark";
    if (words[1] == detail::lists_text) return "announce";
    const auto is = [&](const detail::Script& script) {
        return words[1] == text_of(script) || words[1] == detail::sha1_of(script);
    };
    const bool has_only_keys = words.size() > 2 && std::ssize(words) == 3 + ModelStore::number(words[2]);
    if (is(detail::acquire_script) && has_only_keys) return "probe";
    if (is(detail::acquire_script) || is(detail::fenced_acquire_script)) return "acquire";
    if (is(detail::bundle_script)) return "bundle";
    if (is(detail::read_script)) return "read";
    if (is(detail::share_script)) return "share";
    if (is(detail::leave_script)) return "leave";
    if (is(detail::will_script)) return "will";
    if (is(detail::watch_script)) return "watch";
    if (is(detail::vacancies_script)) return "vacancies";
    if (is(detail::reader_extend_script)) return words.back() == "restore" ? "restore" : "extend";
    if (is(detail::commit_script) || is(detail::reader_commit_script)) return "commit";
    if (is(detail::adopt_script) || is(detail::reader_adopt_script)) return "adopt";
    if (is(detail::extend_script)) return "extend";
    if (is(detail::restore_script)) return "restore";
    if (is(detail::enlist_script)) return "enlist";
    if (is(detail::delist_script) || is(detail::permit_delist_script)) return "delist";
    return is(detail::release_script) ? "release" : "unknown script";
}

/// Returns true if a full node refuses the request. It lets a script finish if the first write takes no
/// memory.
[[nodiscard]] inline bool needs_memory(ModelRedis::Words words) noexcept {
    const std::string_view what = name_of(words);
    if (what == "commit")
        return words[1] == detail::text_of(detail::commit_script) ||
               words[1] == detail::sha1_of(detail::commit_script);
    return what != "release" && what != "leave" && what != "extend" && what != "share" && what != "delist" &&
           what != "will" && !is_native_delete(what);
}

[[nodiscard]] inline std::string_view token_of(ModelRedis::Words words) noexcept {
    if (is_about_mark(words) || is_bundle(words)) return "";
    if (words[0] == "SET") return words[2];
    for (const std::string_view word : words.subspan(std::min<std::size_t>(2, words.size()))) {
        if (word.size() == 40 || word.starts_with("a:")) return word;  // see Plan::options_of()
    }
    return "";
}

[[nodiscard]] inline std::string_view waiter_of(ModelRedis::Words words) noexcept {
    const auto found = std::find_if(words.begin(), words.end(), ModelStore::is_waiter);
    return found == words.end() ? "" : *found;
}

/// Returns the token or the waiter that a request removes, if it does.
[[nodiscard]] inline std::string_view removed_by(ModelRedis::Words words) noexcept {
    const std::string_view what = name_of(words);
    if (what == "delist") return waiter_of(words);
    return what == "release" || what == "leave" || is_native_delete(what) ? token_of(words) : "";
}

/// Returns the excuse for a request that runs after the client has closed its connection.
[[nodiscard]] inline Blame blame_for_late(const Plan& plan) {
    return {plan.hides_run_ids ? Excuse::unkillable_request : Excuse::late_request};
}

[[nodiscard]] inline std::string text_of(const ModelReply& reply) {
    using Kind = ModelReply::Kind;
    if (reply.kind == Kind::nil) return "nil";
    if (reply.kind == Kind::integer) return std::to_string(reply.integer);
    if (reply.kind != Kind::array) {
        std::string text = reply.text;
        std::ranges::replace(text, '\n', '|');
        return text;
    }
    std::string text = "[";
    for (const std::int64_t element : reply.elements) text.append(" ").append(std::to_string(element));
    return text.append(" ]");
}

}  // namespace redlock::sim
