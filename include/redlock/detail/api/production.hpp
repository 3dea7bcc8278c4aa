// SPDX-License-Identifier: Apache-2.0
// Defines the functions of Settings. Included at the end of production.hpp.
#pragma once

#include <memory>
#include <stdexcept>
#include <string>
#include <utility>

#include "redlock/detail/api/binding.hpp"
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

template <class Locks>
[[nodiscard]] Settings settings_from(const settings::Sources& sources, const Settings::MakeTls& make_tls,
                                     const Settings::Log& log) {
    const auto warn = [log](const std::string& text) { log(Level::warning, printable(text)); };
    Settings found{settings::nodes_from(sources), {}};
    Options& options = found.options;
    options.observer = std::make_shared<SummingLog>(log);
    if (const std::string why = sources.ignored_variable(); !why.empty()) warn(why);
    if (settings::Setting owner = sources["owner"]; owner.is_set()) options.owner = std::move(owner.text);
    auto hints = settings::add_settings<Locks>(options, sources, found.nodes, make_tls);
    if (!hints.of_nodes.empty() || !hints.of_sentinels.empty())
        options.observer = combine_observers(
            {options.observer, std::make_shared<settings::LoginHint>(std::move(hints), warn)});
    try {
        validated(found.nodes.list(), options);
    } catch (const std::invalid_argument& error) {
        throw settings::naming_variables(error, sources);
    }
    return found;
}

}  // namespace detail

template <class>
Settings Settings::from(const Entries& entries, const MakeTls& make_tls, const Log& log) try {
    return detail::settings_from<BasicRedlock<hiredis::Transport, LeaseClock>>(
        detail::settings::sources_of(entries.list()), make_tls ? make_tls : detail::refuse_tls,
        log ? log : detail::StandardError{});
} catch (const std::invalid_argument& error) {
    throw std::invalid_argument{"redlock: " + detail::printable(detail::words_for(error))};
} catch (const std::runtime_error& error) {
    throw std::runtime_error{"redlock: " + detail::printable(detail::words_for(error))};
}

template <class L>
Settings Settings::from_environment(const MakeTls& make_tls) {
    return from<L>({}, make_tls);
}

}}  // namespace redlock
