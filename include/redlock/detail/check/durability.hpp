// SPDX-License-Identifier: Apache-2.0
// Finds out whether a node keeps its locks through a restart.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/check.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/check/questions.hpp"
#include "redlock/detail/nodes/remedies.hpp"
#include "redlock/detail/protocol/info.hpp"
#include "redlock/detail/protocol/products.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class DurabilityExamination {
   public:
    DurabilityExamination(const NodeFacts& facts, std::size_t index, std::vector<Finding>& findings)
        : facts_{facts}, index_{index}, findings_{findings} {}

    void run(bool has_quarantine) {
        if (is_loading(facts_.persistence)) return;
        examine_rewrite(has_quarantine);
        if (!has_quarantine) examine_settings();
    }

   private:
    using Code = Finding::Code;

    static constexpr std::string_view may_forget =
        "after a restart it may forget a held lock and grant it to a second client";

    void found(Severity severity, Code code, std::string_view what, std::string_view why,
               std::string_view remedy) {
        findings_.push_back({severity, code, index_, facts_.endpoint, std::string{what}, std::string{why},
                             std::string{remedy}});
    }

    void warn(std::string_view what, std::string_view remedy) {
        found(Severity::warning, Code::not_durable, what, may_forget, remedy);
    }

    /// A quarantine protects the locks, but not the other data. So it excuses a rewrite only if the server
    /// has had a file before.
    void examine_rewrite(bool has_quarantine) {
        const std::string_view info = facts_.persistence;
        const std::string_view sign = unfinished_rewrite(info);
        if (sign.empty()) return;
        const bool is_excused =
            is_routine_rewrite(info) || (has_quarantine && info_field(info, "aof_base_size") != "0");
        found(is_excused ? Severity::note : Severity::warning, Code::not_durable,
              joined({"its append-only file may be incomplete until a rewrite has succeeded (", sign, ")"}),
              "if appendonly has just been turned on, a restart loses its locks and its other data",
              rewrite_remedy);
    }

    void examine_settings() {
        if (!config_value(facts_.preload).empty()) {
            warn("preload-file is set, so each start loads that file in place of its newer data",
                 preload_remedy);
        }
        const Product product = product_of(facts_.server);
        const std::string_view remedy = product.against_forgetting;
        const bool has_field = !info_field(facts_.persistence, "aof_enabled").empty();
        if (lacks_append_only_file(product, facts_.persistence))
            return warn(has_field ? "appendonly is no" : "it has no append-only file", remedy);
        const std::string_view sync = config_value(facts_.kvrocks_sync);
        if (sync == "yes") return;
        if (sync == "no") return warn("rocksdb.write_options.sync is no", remedy);
        const std::string_view fsync = config_value(facts_.fsync);
        if (config_value(facts_.fsync_pause) == "yes") {
            warn("no-appendfsync-on-rewrite is yes, so it syncs nothing during a snapshot or a rewrite",
                 "no-appendfsync-on-rewrite no, which slows every client's writes at those times; or "
                 "do not turn the quarantine off");
        }
        if (!fsync.empty() && fsync != "always") {
            return warn(
                joined({"appendfsync is ", fsync}),
                "CONFIG SET appendfsync always, which slows every client's writes, and then the same in "
                "redis.conf (docs/operate/nodes.md); or leave the server as it is, and do not turn the "
                "quarantine off");
        }
        if (!has_field || fsync.empty()) found_unknown(has_field, remedy);
    }

    /// The recommended user may not read the settings, but an administrator can. If the server hides them,
    /// nobody can.
    void found_unknown(bool has_field, std::string_view remedy) {
        if (has_field ? facts_.config == Denial::command : denial_of(facts_.persistence) == Denial::command) {
            return found(Severity::note, Code::durability_unknown,
                         "the user may not read whether it syncs each write and loads them all at a start",
                         may_forget, "check it once as a user with +info and +config|get");
        }
        found(Severity::warning, Code::durability_unknown,
              has_field ? "CONFIG GET does not say whether it syncs each write"
                        : "INFO does not say whether it syncs each write",
              may_forget, joined({"nothing if it syncs each write; otherwise ", remedy}));
    }

    const NodeFacts& facts_;
    std::size_t index_;
    std::vector<Finding>& findings_;
};

}}}  // namespace redlock::detail
