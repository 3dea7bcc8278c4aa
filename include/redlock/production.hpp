// SPDX-License-Identifier: Apache-2.0
// Settings from the environment or from your configuration. No other header includes this one.
//
//     redlock::Redlock locks{redlock::Settings::from_environment()};
//     redlock::Redlock locks{redlock::Settings::from({{"host", host}, {"password", password}})};
#pragma once

#include <functional>
#include <initializer_list>
#include <iterator>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/lazy.hpp"
#include "redlock/endpoint.hpp"
#include "redlock/observer.hpp"
#include "redlock/options.hpp"
#include "redlock/redlock.hpp"
#include "redlock/tls/options.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

namespace detail {

/// See Settings::Entries.
class SettingEntries {
   public:
    struct Entry {
        template <detail::StringLike Name, detail::StringLike Value>
        Entry(const Name& its_name, const Value& its_value)
            : name{text_of(its_name)}, value{text_of(its_value)} {}
        std::string name;
        std::string value;
    };

    SettingEntries(std::initializer_list<Entry> entries) : list_{entries} {}
    template <class Range>
        requires requires(const Range& range) { Entry{std::begin(range)->first, std::begin(range)->second}; }
    SettingEntries(const Range& pairs) {  // NOLINT(google-explicit-constructor)
        for (const auto& pair : pairs) list_.emplace_back(pair.first, pair.second);
    }

    [[nodiscard]] const std::vector<Entry>& list() const noexcept { return list_; }

   private:
    template <class String>
    [[nodiscard]] static std::string_view text_of(const String& text) {
        if constexpr (detail::CString<String>) {
            const char* const pointer = text;
            return pointer != nullptr ? pointer : "";
        } else {
            return std::string_view{text};
        }
    }

    std::vector<Entry> list_;
};

}  // namespace detail

/// The same as `Options{}`. The next release removes it.
[[nodiscard]] inline Options production_options() { return {}; }

/// The nodes and the options of a Redlock: pass it to the constructor. You may change any field first.
struct Settings {
    Endpoints nodes;  ///< the nodes of the Redlock
    Options options;  ///< its options

    /// The type of openssl_tls().
    using MakeTls = std::function<std::shared_ptr<const Tls>(TlsOptions)>;

    /// Receives a line of the log. Calls for different Redlocks may overlap.
    using Log = std::function<void(Level level, std::string_view text)>;

    /// Names and values for from(). It converts from a brace list of pairs of strings, or from a range of
    /// pairs such as a std::map, and copies them. A null pointer, as from std::getenv(), counts as an empty
    /// string.
    using Entries = detail::SettingEntries;

    /// Starts from the default options, and reads the variables that the redlock command reads:
    /// - REDLOCK_NODES, or the file that REDLOCK_NODES_FILE names, or /etc/redlock/nodes;
    /// - REDLOCK_USER, and REDLOCK_PASSWORD or REDLOCK_PASSWORD_FILE;
    /// - REDLOCK_SENTINEL_USER, and REDLOCK_SENTINEL_PASSWORD or REDLOCK_SENTINEL_PASSWORD_FILE;
    /// - REDLOCK_QUARANTINE, REDLOCK_FENCE_TTL, REDLOCK_FENCE_SUFFIX, REDLOCK_QUEUE_SUFFIX and
    ///   REDLOCK_META_PREFIX;
    /// - REDLOCK_CA, REDLOCK_CERT, REDLOCK_KEY, REDLOCK_SERVER_NAME and REDLOCK_TLS_VERIFY.
    ///
    /// For rediss:// nodes, include <redlock/tls.hpp> and pass `redlock::openssl_tls`. An empty variable
    /// counts as unset. A program with setuid, setgid or file capabilities reads no variable.
    ///
    /// Throws std::invalid_argument for a bad or missing value, and std::runtime_error for a file that cannot
    /// be read. The message names the variable, and never shows a secret. Does not connect, but waits for a
    /// file that is a pipe. Thread-safe, unless another thread changes the environment.
    template <class = detail::Lazy>
    [[nodiscard]] static Settings from_environment(const MakeTls& make_tls = {});

    /// Like from_environment(), but your settings come first. Their names are those of the variables, in
    /// lower case and without REDLOCK_, and these six, which have no variable:
    /// - `host`, `port` (6379) and `db` (0) name one server, in place of `nodes`. A host that begins
    ///   with '/' is a socket.
    /// - `tls`: "yes" or "no". For "yes", pass `redlock::openssl_tls` too.
    /// - `owner`: see Options::owner.
    /// - `environment`: "no" keeps all variables and /etc/redlock/nodes out.
    ///
    /// A password is taken literally, and an empty one means none. If you give `host`, `nodes` or
    /// `nodes_file`, no variable applies to the login or to TLS. Any other setting that is missing or empty
    /// falls back on its variable.
    ///
    /// If you pass `log`, it gets the lines in place of standard error. It may run inside this call, and on a
    /// thread of each Redlock with these options, even after that is destroyed.
    ///
    /// Also throws std::invalid_argument for an unknown or repeated name, an empty address, `host`, `port` or
    /// `db` beside `nodes`, a user without a password, and a `host` without a `db` if the environment's nodes
    /// name another database of that server.
    template <class = detail::Lazy>
    [[nodiscard]] static Settings from(const Entries& entries, const MakeTls& make_tls = {},
                                       const Log& log = {});
};

namespace detail {
template <>
inline constexpr bool is_settings<Settings> = true;
}  // namespace detail

}}  // namespace redlock

#ifndef REDLOCK_COMPILED
#include "redlock/detail/api/production.hpp"
#endif
