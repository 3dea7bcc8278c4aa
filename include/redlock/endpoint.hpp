// SPDX-License-Identifier: Apache-2.0
// Where one node is: redis://, rediss://, unix://, redis+sentinel:// and rediss+sentinel:// URIs.
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/fwd.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace v0_3 {

namespace detail {

template <class T>
concept StringLike = std::convertible_to<const T&, std::string_view>;

/// A range of values that an Element can be made of. A string does not count as a range.
template <class T, class Element>
concept RangeOf =
    !StringLike<T> && std::constructible_from<Element, decltype(*std::begin(std::declval<const T&>()))>;

/// Redis rejects a longer user or password from a client that is not logged in yet.
inline constexpr std::size_t credential_max = 16'384;

class UriParser;

}  // namespace detail

/// The address of one node and how to log in to it.
///
///   redis://[[user]:password@]host[:port][/db]      port 6379, db 0 by default; [::1] for IPv6
///   rediss://[[user]:password@]host[:port][/db]     the same over TLS: Options::tls says how
///   unix://[[user]:password@]/path/to.sock[?db=n]
///   redis+sentinel://[[user]:password@]host[:port][,host[:port]…]/master-name[/db]
///       [?sentinel_user=…&sentinel_password=…]
///   rediss+sentinel://…                             the same with TLS to the sentinels and to the master
///
/// The last two are the master of that name, wherever it is: the sentinels at these addresses (port 26379 by
/// default) are asked, and it is followed through failovers. `user:password@` logs in at the master, the
/// values behind the '?' at the sentinels. In this form a comma, a '/', a '?', a '#' or an '&' in a secret is
/// written %XX.
///
/// The scheme may be in any case, and may have `valkey` in place of `redis`, as in valkeys://.
///
/// Without a user the password is the default user's; a user without a password is refused. User, password
/// and path may hold %XX escapes, and must where they have a blank, a control character or `://`; a user or a
/// password of TCP also where it has a '#' or a '?'. Converts from any string, and throws
/// std::invalid_argument where the URI is bad. Its message says what is wrong, and shows no more of the URI
/// than the scheme, the (first) host and the path of a unix socket, since the rest may be a secret. Looks up
/// no name. A value: copies are independent.
class Endpoint {
   public:
    /// How the node is reached; `sentinel`: through the sentinels that name it.
    enum class Scheme : std::uint8_t { tcp, tls, unix_socket, sentinel };

    /// Where a sentinel listens.
    struct Sentinel {
        std::string host;
        std::uint16_t port = 26379;
        bool operator==(const Sentinel&) const = default;
    };

    /// From a URI, see above.
    template <detail::StringLike String>
    // NOLINTNEXTLINE(google-explicit-constructor): lists of URIs are lists of endpoints
    Endpoint(const String& uri) {
        parse(std::string_view{uri});
    }

    /// What stands before the `://`.
    [[nodiscard]] Scheme scheme() const noexcept { return scheme_; }
    /// Whether it is reached over TLS: `tls`, and `sentinel` where the URI says so.
    [[nodiscard]] bool uses_tls() const noexcept { return uses_tls_; }
    /// Empty for unix:// and masters of sentinels.
    [[nodiscard]] const std::string& host() const noexcept { return host_; }
    [[nodiscard]] std::uint16_t port() const noexcept { return port_; }
    [[nodiscard]] const std::string& path() const noexcept { return path_; }  ///< of the unix socket
    [[nodiscard]] const std::string& user() const noexcept { return user_; }
    [[nodiscard]] const std::string& password() const noexcept { return password_; }
    [[nodiscard]] std::uint32_t db() const noexcept { return db_; }

    /// Of a master of sentinels, else empty.
    [[nodiscard]] const std::vector<Sentinel>& sentinels() const noexcept { return sentinels_; }
    [[nodiscard]] const std::string& master_name() const noexcept { return master_name_; }
    [[nodiscard]] const std::string& sentinel_user() const noexcept { return sentinel_user_; }
    [[nodiscard]] const std::string& sentinel_password() const noexcept { return sentinel_password_; }

    /// The URI without users and passwords, printable: for logs and reports.
    [[nodiscard]] std::string display() const;

    /// Whether both name one server, by what is written (a server has one quorum vote, whatever the db, with
    /// TLS or without). Two masters of sentinels are one where their names and one of the sentinels are the
    /// same.
    [[nodiscard]] bool same_server(const Endpoint& other) const noexcept {
        return without_dot(host_) == without_dot(other.host_) && port_ == other.port_ &&
               path_ == other.path_ && master_name_ == other.master_name_ &&
               (scheme_ != Scheme::sentinel || has_sentinel_of(other));
    }

   private:
    friend class detail::UriParser;

    void parse(std::string_view uri);

    [[nodiscard]] bool has_sentinel_of(const Endpoint& other) const noexcept {
        for (const Sentinel& one : sentinels_) {
            for (const Sentinel& another : other.sentinels_) {
                if (one.port == another.port && without_dot(one.host) == without_dot(another.host))
                    return true;
            }
        }
        return false;
    }

    /// A dot at the end says that a name is a full one.
    [[nodiscard]] static std::string_view without_dot(std::string_view host) noexcept {
        if (host.ends_with('.')) host.remove_suffix(1);
        return host;
    }

    Scheme scheme_ = Scheme::tcp;
    bool uses_tls_ = false;
    std::uint16_t port_ = 6379;
    std::uint32_t db_ = 0;
    std::string host_;
    std::string path_;
    std::string user_;
    std::string password_;
    std::vector<Sentinel> sentinels_;
    std::string master_name_;
    std::string sentinel_user_;
    std::string sentinel_password_;
};

/// The nodes of a Redlock. Converts from a string of URIs with commas between them (a comma within a URI
/// is written %2C, except those between …+sentinel:// and the next '/'), a brace list of URIs, and any
/// range of URIs. Throws std::invalid_argument when there are none, when a URI is bad (and says which), and
/// when a node is there twice.
class Endpoints {
   public:
    /// An item of a brace list. Its URI is read when its place in the list is known.
    struct Item {
        template <detail::StringLike String>
        Item(const String& text) : uri{text} {}          // NOLINT(google-explicit-constructor)
        Item(const Endpoint& made) : endpoint{&made} {}  // NOLINT(google-explicit-constructor)
        [[nodiscard]] explicit operator Endpoint() const { return endpoint ? *endpoint : Endpoint{uri}; }
        std::string_view uri{};
        const Endpoint* endpoint = nullptr;
    };

    /// From a string, a brace list or a range, see above.
    template <detail::StringLike String>
    // NOLINTNEXTLINE(google-explicit-constructor)
    Endpoints(const String& comma_separated_uris) {
        split(std::string_view{comma_separated_uris});
    }

    /// The same.
    Endpoints(std::initializer_list<Item> list);

    /// The same.
    template <detail::RangeOf<Endpoint> Range>
    // NOLINTNEXTLINE(google-explicit-constructor)
    Endpoints(const Range& uris) {
        const auto count = static_cast<std::size_t>(std::distance(std::begin(uris), std::end(uris)));
        for (const auto& uri : uris) {
            if constexpr (std::constructible_from<Item, decltype(uri)>) {
                add(Item{uri}, count);
            } else {
                add(Item{Endpoint(uri)}, count);
            }
        }
        check();
    }

    /// All nodes of several lists, as one list.
    [[nodiscard]] static Endpoints all_of(std::initializer_list<Endpoints> lists);

    /// The nodes, in order.
    [[nodiscard]] const std::vector<Endpoint>& list() const noexcept { return list_; }

   private:
    void split(std::string_view uris);

    /// `count`: how many nodes the list will have.
    void add(const Item& item, std::size_t count);
    void check() const;

    std::vector<Endpoint> list_;
};

namespace detail {

/// What can only name nodes: a string, a range of URIs, or an Endpoints.
template <class T>
concept NodesLike = StringLike<T> || RangeOf<T, Endpoint> || std::same_as<T, Endpoints>;

}  // namespace detail

}}  // namespace redlock

#ifndef REDLOCK_COMPILED
#include "redlock/impl/endpoint.hpp"
#endif
