// SPDX-License-Identifier: Apache-2.0
// Defines the functions of Settings. Included at the end of production.hpp.
#pragma once

#include <memory>
#include <stdexcept>
#include <string>

#include "redlock/detail/api/standard_error.hpp"
#include "redlock/detail/api/summing_log.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/settings/environment.hpp"
#include "redlock/observer.hpp"
#include "redlock/production.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

namespace detail {

inline std::shared_ptr<const Tls> refuse_tls(const TlsOptions& /*options*/) {
    throw std::invalid_argument{
        "a node uses TLS, so include <redlock/tls.hpp>, link redlock::tls, and pass redlock::openssl_tls to "
        "Settings::from_environment() or Settings::from()"};
}

/// `wording` is the table of the front end.
template <class = Lazy>
[[nodiscard]] Settings settings_from(const Settings::Entries& entries, const Wording& wording,
                                     const Settings::MakeTls& make_tls, const Settings::Log& log) try {
    const settings::Sources sources = settings::sources_of(entries.list());
    Settings found{settings::nodes_from(sources), {}};
    found.options.observer = std::make_shared<SummingLog>(log);
    if (const std::string why = sources.ignored_variable(); !why.empty()) log(Level::warning, printable(why));
    settings::add_settings(found.options, sources, found.nodes, wording, make_tls);
    return found;
} catch (const std::invalid_argument& error) {
    throw std::invalid_argument{"redlock: " + printable(words_for(error))};
} catch (const std::runtime_error& error) {
    throw std::runtime_error{"redlock: " + printable(words_for(error))};
}

}  // namespace detail

template <class L>
Settings Settings::from(const Entries& entries, const MakeTls& make_tls, const Log& log) {
    return detail::settings_from<L>(entries, {.tls = "pass redlock::openssl_tls to Settings"},
                                    make_tls ? make_tls : detail::refuse_tls,
                                    log ? log : detail::StandardError{});
}

template <class L>
Settings Settings::from_environment(const MakeTls& make_tls) {
    return from<L>({}, make_tls);
}

}}  // namespace redlock
