// SPDX-License-Identifier: Apache-2.0
// What is wrong with one node, by what it said.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/check.hpp"
#include "redlock/check/missing_rights.hpp"
#include "redlock/check/node_facts.hpp"
#include "redlock/check/questions.hpp"
#include "redlock/check/remedies.hpp"
#include "redlock/nodes/clock_watch.hpp"
#include "redlock/nodes/eligibility.hpp"
#include "redlock/nodes/transport.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/text/info.hpp"
#include "redlock/text/printable.hpp"
#include "redlock/text/times.hpp"
#include "redlock/text/tls_faults.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// The findings on one node.
class NodeExamination {
   public:
    using Code = Finding::Code;

    NodeExamination(const std::vector<NodeFacts>& all, std::size_t index,
                    const std::vector<RightProbe>& probes, const Options& options,
                    std::vector<Finding>& findings)
        : all_{all},
          facts_{all[index]},
          index_{index},
          probes_{probes},
          options_{options},
          findings_{findings} {}

    /// `true_offset`: of the wall clocks of most nodes to ours. `is_quorum_lost`: so many nodes are in
    /// quarantine or not usable that nothing can be locked.
    void run(std::chrono::microseconds true_offset, bool is_quorum_lost) {
        if (!facts_.has_answered) return examine_absence();
        examine_vote(is_quorum_lost);
        examine_server();
        examine_memory();
        examine_persistence();
        examine_replication();
        examine_rights();
        examine_latency();
        examine_clock(true_offset);
    }

   private:
    void found(Severity severity, Code code, std::string what, std::string_view why, std::string remedy) {
        findings_.push_back(
            {severity, code, index_, facts_.endpoint, std::move(what), std::string{why}, std::move(remedy)});
    }

    // ---- no answer ---------------------------------------------------------------------------------

    static constexpr std::string_view no_vote =
        "it has no vote; where a majority of the nodes is in such a state, nothing is locked";
    static constexpr std::string_view no_descriptors = "Too many open files";  // EMFILE

    void examine_absence() {
        const std::string_view fault = facts_.fault;
        if (fault.starts_with(not_a_master.text) || fault.starts_with("READONLY")) return found_replica();
        if (fault.starts_with(a_sentinel.text)) return found_sentinel();
        if (facts_.same_server_as && fault == same_server.text) return found_same_server();
        if (is_of_cluster(fault)) return found_cluster();
        if (fault.starts_with(no_release) || fault.starts_with(no_scripts)) return found_no_scripts();
        if (facts_.cause == Cause::tls) return lost(Code::tls_failed, tls_remedy(fault));
        if (facts_.cause == Cause::credentials) {
            return lost(
                Code::login_refused,
                "see why Options::credentials gives none: it is called for each login, with the node, "
                "and has connect_timeout");
        }
        if (facts_.vote == Vote::refused)
            return lost(Code::login_refused, login_remedy(fault, facts_.cause == Cause::sentinels));
        if (fault.find(tls_fault::silent_end) != std::string_view::npos)
            return lost(Code::unreachable, silent_end_remedy);
        if (facts_.cause == Cause::sentinels) {
            return lost(facts_.vote == Vote::timeout ? Code::no_answer : Code::unreachable,
                        "start the sentinels, or correct their hosts and ports in the URI, or the firewall");
        }
        if (fault.starts_with(backlog_full)) {
            return lost(Code::no_answer, "raise Options::backlog, or call less at once");
        }
        if (fault.starts_with(no_descriptors)) {
            return lost(Code::unreachable,
                        "raise the limit of this process (ulimit -n), or see what it leaves open");
        }
        if (facts_.vote == Vote::timeout) {
            return lost(Code::no_answer,
                        "see whether the server hangs or runs slow commands (SLOWLOG GET), or whether the "
                        "network drops what is sent; then raise connect_timeout and node_timeout");
        }
        if (facts_.endpoint.starts_with("unix:")) {
            return lost(Code::unreachable,
                        "start the server, or correct the URI or the server's unixsocket and unixsocketperm");
        }
        lost(Code::unreachable,
             "start the server, or correct the URI, the server's bind and protected-mode, or the firewall");
    }

    void lost(Code code, std::string_view remedy) {
        found(Severity::error, code, facts_.fault, no_vote, std::string{remedy});
    }

    void found_replica() {
        const bool is_told = facts_.fault.starts_with(not_a_master.text);  // and where it is
        found(Severity::error, Code::not_a_master, is_told ? facts_.fault : std::string{not_a_master.text},
              no_vote,
              "name its master in the URI, or redis+sentinel:// where sentinels look after it; promote it "
              "only after it has been a replica for the longest ttl");
    }
    void found_sentinel() {
        found(Severity::error, Code::not_a_master, std::string{a_sentinel.text}, no_vote,
              "redis+sentinel:// and all sentinels of that master in the URI, with the master's name; or the "
              "host and the port of a server");
    }
    void found_no_scripts() {
        const bool is_right = denial_of(facts_.fault) != Denial::unknown_command;
        found(Severity::error, is_right ? Code::missing_rights : Code::login_refused, facts_.fault, no_vote,
              is_right ? "ACL SETUSER <user> +eval +evalsha"
                       : "do not rename or disable EVAL and EVALSHA; is it a Redis server?");
    }
    void found_same_server() {
        found(Severity::error, Code::same_server,
              joined({"it is the same server as ", all_[*facts_.same_server_as].endpoint}),
              "one server has one vote: when it is down, two nodes are",
              "let each URI lead to a server of its own");
    }
    void found_cluster() {
        found(Severity::error, Code::cluster_mode, "it is a node of a Redis Cluster",
              "a cluster has keys on some of its servers only, and fails over to replicas that may not have "
              "them",
              "cluster-enabled no, on a server of its own");
    }

    // ---- what INFO says ----------------------------------------------------------------------------

    [[nodiscard]] bool is_cluster() const { return mode_of(facts_.server.text) == "cluster"; }

    void examine_server() {
        if (is_cluster()) found_cluster();
        if (mode_of(facts_.server.text) == "sentinel") found_sentinel();
        const std::string version{info_field(facts_.server.text, "redis_version")};
        const std::uint64_t number = number_of(version);
        if (number != 0 && number < 5'00) {
            found(Severity::error, Code::too_old, joined({"it is Redis ", version}),
                  "the library is made for Redis 5 and later; before, a script may not write after it has "
                  "read the time",
                  "upgrade the server");
        } else if (number != 0 && number < 6'02) {
            found(Severity::note, Code::too_old, joined({"it is Redis ", version}),
                  "it has no rights for channels, and gets no security fixes any more", "upgrade the server");
        }
        if (!is_cluster()) examine_writes();
    }

    /// The reasons to refuse writes that INFO shows.
    [[nodiscard]] std::string_view refusal_in_info() const {
        const std::string_view memory = facts_.memory.text;
        const auto bytes = [memory](std::string_view field) {
            std::uint64_t number = 0;
            return read_number(info_field(memory, field), number) ? number : 0;
        };
        if (info_field(memory, "maxmemory_policy") == "noeviction" && bytes("maxmemory") > 0 &&
            bytes("used_memory") > bytes("maxmemory") + bytes("mem_not_counted_for_evict")) {
            return "it uses more memory than maxmemory";
        }
        const bool lacks_replicas = info_field(facts_.replication.text, "min_slaves_good_slaves") == "0";
        return lacks_replicas ? "it has fewer replicas than min-replicas-to-write" : "";
    }

    void examine_writes() {
        const std::string_view refusal = facts_.is_write_unknown ? refusal_in_info() : facts_.write_refusal;
        constexpr std::string_view why = "it gives no locks while it refuses writes";
        if (facts_.is_write_unknown) {
            found(Severity::note, Code::writes_unknown,
                  "whether it accepts writes is not known: the user may not write to the key that check() "
                  "takes",
                  why, "check(name), with the name of a resource");
        }
        if (refusal.empty()) return;
        if (refusal.starts_with("READONLY")) return found_replica();  // where INFO may not be asked
        if (is_of_cluster(refusal)) return found_cluster();
        found(Severity::error, Code::writes_refused, std::string{refusal}, why,
              "remove the reason that it gives; see also the server's log");
    }

    [[nodiscard]] static bool is_of_cluster(std::string_view error) noexcept {
        return error.starts_with("MOVED") || error.starts_with("ASK") || error.starts_with("CLUSTERDOWN");
    }

    /// "7.0.15" is 700, "6.2.1" is 602; 0: it is not known.
    [[nodiscard]] static std::uint64_t number_of(std::string_view version) {
        const std::size_t dot = version.find('.');
        if (dot == std::string_view::npos) return 0;
        std::uint64_t major = 0;
        std::uint64_t minor = 0;
        const std::string_view rest = version.substr(dot + 1);
        const bool is_number = read_number(version.substr(0, dot), major) && major < 1000 &&
                               read_number(rest.substr(0, rest.find('.')), minor);
        return is_number ? major * 100 + std::min<std::uint64_t>(minor, 99) : 0;
    }

    void examine_memory() {
        const std::string_view info = facts_.memory.text;
        const std::string_view policy = info_field(info, "maxmemory_policy");
        std::uint64_t most = 0;
        std::uint64_t used = 0;
        if (!read_number(info_field(info, "maxmemory"), most) || most == 0) return;
        const std::string limit{info_field(info, "maxmemory_human")};
        if (!policy.empty() && policy != "noeviction") {
            return found(
                Severity::error, Code::evicts,
                joined({"maxmemory is ", limit, ", maxmemory-policy ", policy}),
                "when its memory is full it evicts keys, and may give a lock that is held to another",
                "maxmemory-policy noeviction");
        }
        const bool is_known = read_number(info_field(info, "used_memory"), used);
        if (is_known && used >= most / 10 * 9) {
            found(Severity::warning, Code::memory_nearly_full,
                  joined({"it uses ", info_field(info, "used_memory_human"), " of ", limit}),
                  "when its memory is full it refuses locks (OOM)",
                  "raise maxmemory, or lower fence_ttl, for which a counter stays after its last use");
        }
    }

    [[nodiscard]] bool has_quarantine() const noexcept { return quarantine_of(options_).count() > 0; }

    void examine_persistence() {
        if (has_quarantine()) return;
        constexpr std::string_view why =
            "after a restart it may have forgotten a lock that is held, and give it to another";
        const std::string remedy =
            "appendonly yes and appendfsync always; or Options::restart_quarantine, at least the longest ttl";
        const std::string_view aof = info_field(facts_.persistence.text, "aof_enabled");
        const std::string_view lines = facts_.fsync.text;  // "appendfsync\nalways\n"
        const std::size_t first = lines.find('\n');
        const std::string_view fsync = facts_.fsync.is_error || first == std::string_view::npos
                                           ? std::string_view{}
                                           : lines.substr(first + 1, lines.find('\n', first + 1) - first - 1);
        if (aof == "0") return found(Severity::warning, Code::not_durable, "appendonly is no", why, remedy);
        if (!fsync.empty() && fsync != "always") {
            return found(Severity::warning, Code::not_durable, joined({"appendfsync is ", fsync}), why,
                         remedy);
        }
        if (aof.empty() || fsync.empty()) {
            found(Severity::note, Code::durability_unknown,
                  aof.empty() ? "INFO does not say whether it has an append-only file"
                              : "CONFIG GET appendfsync is not permitted",
                  why, joined({"see that it has ", remedy}));
        }
    }

    void examine_replication() {
        // Without sentinels a new client may miss that the name leads to a promoted replica.
        const bool is_followed = facts_.endpoint.find("+sentinel://") != std::string::npos;
        std::uint64_t replicas = 0;
        if (!(is_followed && has_quarantine()) && !is_cluster() &&
            read_number(info_field(facts_.replication.text, "connected_slaves"), replicas) && replicas > 0) {
            found(Severity::warning, Code::replicated,
                  joined({"it has ", replicas, replicas == 1 ? " replica" : " replicas"}),
                  "a replica that is promoted may lack the newest locks, and give them to others",
                  "no automatic failover; or redis+sentinel:// and Options::restart_quarantine "
                  "(docs/sentinel.md)");
        }
    }

    /// Whether it is in quarantine.
    void examine_vote(bool is_quorum_lost) {
        if (!facts_.quarantine) return;
        const bool is_lasting = facts_.quarantine->left.count() <= 0;
        const Severity severity = is_lasting || is_quorum_lost ? Severity::error : Severity::note;
        found(severity, Code::quarantined, facts_.quarantine->text(),
              is_quorum_lost
                  ? "it does not vote in acquires meanwhile, and too few nodes are left: nothing is locked"
                  : "it does not vote in acquires meanwhile",
              is_lasting ? "permit INFO, which it is asked for again every few seconds; without "
                           "restart_quarantine it would vote, and might give a lock that it has forgotten to "
                           "another"
                         : "wait until it is over");
    }

    // ---- rights ------------------------------------------------------------------------------------

    void examine_rights() {
        MissingRights rights;
        for (std::size_t i = 0; i < facts_.rights.size(); ++i) {
            const RightProbe& probe = probes_[i];
            const bool is_needed = probe.need == Need::locks;
            rights.lacks(probe.right, facts_.rights[i], is_needed ? Severity::error : Severity::warning,
                         probe.loss);
        }
        rights.lacks("time", facts_.time, options_.fencing ? Severity::error : Severity::warning,
                     options_.fencing ? "nothing is locked there, as fencing tokens need it"
                                      : "jumps of its clock are not noticed");
        const Denial info = facts_.server.is_error ? denial_of(facts_.server.text) : Denial::none;
        rights.lacks("info", info, has_quarantine() ? Severity::error : Severity::warning,
                     has_quarantine()
                         ? "restarts are not noticed, and it does not vote in acquires"
                         : "two URIs that lead to one server have two votes, and a replica is noticed late");
        for (const std::string& key : facts_.no_keys) rights.lacks_key(key);
        if (rights.empty()) return;
        found(rights.worst(), Code::missing_rights, rights.what(), rights.why(), rights.remedy());
    }

    // ---- time --------------------------------------------------------------------------------------

    void examine_latency() {
        const std::chrono::microseconds limit = options_.node_timeout;
        if (facts_.latency <= limit / 2) return;
        const bool is_late = facts_.latency >= limit;
        found(is_late ? Severity::error : Severity::warning, Code::slow,
              joined({"it answered after ", facts_.latency.count() / 1000, " ms; node_timeout is ",
                      options_.node_timeout.count(), " ms"}),
              is_late ? "an answer that comes after node_timeout is no vote"
                      : "a slower moment makes its answer come after node_timeout, and then it is no vote",
              "raise Options::node_timeout, or use a node that is nearer or less loaded");
    }

    void examine_clock(std::chrono::microseconds true_offset) {
        if (facts_.clock_offset && is_wrong(*facts_.clock_offset - true_offset, facts_.latency)) {
            found(Severity::warning, Code::clock_offset,
                  joined({"its wall clock is ", signed_time(*facts_.clock_offset - true_offset),
                          all_.size() > 1 ? " from that of most nodes" : " from ours"}),
                  "when it is corrected by a step, the locks there end early or late",
                  "synchronise the clock (NTP), by slewing and not by steps while locks are held");
        }
        if (!facts_.jump) return;
        const auto age = std::chrono::duration_cast<std::chrono::seconds>(facts_.jump_age);
        constexpr std::chrono::hours old{1};
        found(age < old ? Severity::warning : Severity::note, Code::clock_jumped,
              joined({words_of_jump(*facts_.jump, facts_.jump_is_of_another_server), ", noticed ",
                      age.count(), " s ago"}),
              "ttls are counted on that clock: locks may have ended early there; the node does not count in "
              "extensions of leases from before",
              facts_.jump_is_of_another_server
                  ? "synchronise the clocks of the servers (NTP), so that a failover changes none"
                  : "let the clock be slewed and not stepped while locks are held");
    }

   public:
    /// Whether a clock is so far from another that somebody has to see to it.
    [[nodiscard]] static bool is_wrong(std::chrono::microseconds offset, std::chrono::microseconds latency) {
        constexpr std::chrono::microseconds limit = std::chrono::seconds{1};
        return offset > limit + latency || offset < -limit - latency;
    }

   private:
    const std::vector<NodeFacts>& all_;
    const NodeFacts& facts_;
    std::size_t index_;
    const std::vector<RightProbe>& probes_;
    const Options& options_;
    std::vector<Finding>& findings_;
};

}}}  // namespace redlock::detail
