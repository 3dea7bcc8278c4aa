// SPDX-License-Identifier: Apache-2.0
// Fills in the names that depend on where each setting comes from.
#pragma once

#include <forward_list>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/wording.hpp"
#include "redlock/detail/settings/sources.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

/// A Wording that owns its texts.
class Names : public Wording {
   public:
    /// `fixed` is the table of the front end.
    Names(const Wording& fixed, const Sources& sources) : Wording{fixed} {
        for (const auto& [name, place] : {std::pair{"ca", &ca},
                                          {"cert", &cert},
                                          {"key", &key},
                                          {"server_name", &server_name},
                                          {"quarantine", &quarantine},
                                          {"fence_ttl", &fence_ttl},
                                          {"fence_suffix", &fence_suffix},
                                          {"queue_suffix", &queue_suffix},
                                          {"meta_prefix", &meta_prefix},
                                          {"owner", &owner}}) {
            *place = keep(sources.called(name));
        }
        no_quarantine = keep(assignment(sources.raw("quarantine"), "0"));
        no_verify = keep(assignment(sources.raw("tls_verify"), "no"));
        if (!sources.has("host")) return;
        const bool is_whole = !sources.has("port") && sources["host"].text.find_first_of("/:") != npos;
        address = is_whole ? "the setting host" : "the settings host and port";
        database = "the setting db";
        uri = "the setting nodes";
        tls_on = "the setting tls = yes";
        tls_off = "the setting tls = no";
    }
    Names(const Names&) = delete;
    Names& operator=(const Names&) = delete;

    [[nodiscard]] std::string_view keep(std::string text) { return texts_.emplace_front(std::move(text)); }

   private:
    [[nodiscard]] static std::string assignment(const Setting& setting, std::string_view value) {
        return joined({setting.source, setting.is_flag() ? " " : setting.is_entry() ? " to " : "=", value});
    }

    std::forward_list<std::string> texts_;
};

}}}  // namespace redlock::detail::settings
