// SPDX-License-Identifier: Apache-2.0
// Defines the members of Endpoint and Endpoints. Included at the end of endpoint.hpp.
#pragma once

#include <algorithm>
#include <cstddef>
#include <initializer_list>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/api/uri_parser.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/inline.hpp"
#include "redlock/detail/base/uri.hpp"

namespace redlock { inline namespace REDLOCK_ABI {

REDLOCK_INLINE std::string Endpoint::display() const {
    const bool is_socket = scheme_ == Scheme::unix_socket;
    std::string shown = is_socket ? "unix://" : uses_tls_ ? "rediss://" : "redis://";
    if (!seeds().empty()) {
        const bool is_cluster = scheme_ == Scheme::cluster;
        shown.insert(shown.find(':'), is_cluster ? "+cluster" : "+sentinel");
        for (const Seed& seed : seeds()) {
            if (&seed != &seeds().front()) shown.append(",");
            shown.append(detail::host_and_port(seed.host, seed.port));
        }
        shown.append("/").append(is_cluster ? tag_ : master_name_);
    } else {
        shown.append(is_socket ? path_ : detail::host_and_port(host_, port_));
    }
    if (db_ != 0) shown.append(detail::joined({is_socket ? "?db=" : "/", db_}));
    return detail::printable(shown);
}

REDLOCK_INLINE Endpoint Endpoint::with_tag(std::string_view tag) const {
    const std::string_view problem =
        scheme_ == Scheme::cluster ? detail::problem_with_tag(tag) : "only a redis+cluster:// URI has a tag";
    if (!problem.empty())
        throw std::invalid_argument{detail::joined({"redlock: ", display(), ": ", problem})};
    Endpoint other = *this;
    other.tag_ = tag;
    return other;
}

REDLOCK_INLINE void Endpoint::parse(std::string_view uri) { detail::UriParser{*this}.parse(uri); }

REDLOCK_INLINE Endpoints::Endpoints(std::initializer_list<Item> list) {
    for (const Item& item : list) add(item, list.size());
    check();
}

REDLOCK_INLINE Endpoints Endpoints::all_of(std::initializer_list<Endpoints> lists) {
    std::vector<Endpoint> all;
    for (const Endpoints& some : lists) {
        for (const Endpoint& endpoint : some.list_) all.push_back(endpoint);
    }
    return Endpoints{all};
}

namespace detail {

inline constexpr std::string_view white_space = " \t\r\n";

[[nodiscard]] inline std::string_view without_padding(std::string_view text) noexcept {
    text.remove_prefix(std::min(text.find_first_not_of(white_space), text.size()));
    return text.empty() ? text : text.substr(0, text.find_last_not_of(white_space) + 1);
}

/// Returns the position of the comma that ends the first URI of a list, skipping commas between its seeds.
/// The seeds end at the next '/', unless the name is missing and that '/' belongs to the next URI's "://".
[[nodiscard]] inline std::size_t end_of_first(std::string_view uris) {
    constexpr auto none = std::string_view::npos;
    const std::size_t first = std::min(uris.find_first_not_of(white_space), uris.size());
    const std::size_t colon = uris.find("://", first);
    if (!has_seeds(uris.substr(first, uris.find(',') - first))) return uris.find(',');
    const std::size_t slash = uris.find('/', colon + 3);
    if (slash == none) return none;
    if (uris.substr(slash - 1, 3) != "://") return uris.find(',', slash);
    const std::size_t comma = uris.rfind(',', slash);
    return comma != none && comma > colon ? comma : uris.find(',', slash);
}

/// Throws if one list cannot have both nodes.
inline void check_pair(const Endpoint& earlier, const Endpoint& node) {
    const bool are_clusters = !earlier.tag().empty() && !node.tag().empty();
    const auto refuse = [&](std::string_view why) {
        throw std::invalid_argument{
            joined({"redlock: the nodes ", earlier.display(), " and ", node.display(), why})};
    };
    if (earlier.same_server(node)) {
        if (are_clusters)
            refuse(" share a host, so they are one cluster; each node needs a cluster of its own");
        throw std::invalid_argument{joined({"redlock: the node ", node.display(), " is listed twice"})};
    }
    if (are_clusters && earlier.tag() != node.tag())
        refuse(" have different tags, but a name can have only one");
}

}  // namespace detail

REDLOCK_INLINE void Endpoints::split(std::string_view uris) {
    std::vector<std::string_view> parts;
    for (bool is_last = uris.empty(); !is_last;) {
        const std::size_t comma = detail::end_of_first(uris);
        is_last = comma == std::string_view::npos;
        const std::string_view uri = detail::without_padding(uris.substr(0, comma));
        if (!is_last) uris.remove_prefix(comma + 1);
        if (uri.empty()) {
            throw std::invalid_argument{"redlock: there is an empty URI in the list of nodes"};
        }
        parts.push_back(uri);
    }
    for (const std::string_view part : parts) add(part, parts.size());
    check();
}

REDLOCK_INLINE void Endpoints::add(const Item& item, std::size_t count) try {
    list_.push_back(item.endpoint != nullptr ? *item.endpoint : Endpoint{detail::without_padding(item.uri)});
} catch (const std::invalid_argument& error) {
    if (count == 1) throw;
    constexpr std::string_view prefix = "redlock: ";
    const std::string_view why = std::string_view{error.what()}.substr(prefix.size());
    throw std::invalid_argument{
        detail::joined({prefix, "node ", list_.size() + 1, " of ", count, ": ", why})};
}

REDLOCK_INLINE void Endpoints::check() const {
    if (list_.empty()) throw std::invalid_argument{"redlock: the list of nodes is empty"};
    for (auto node = list_.begin(); node != list_.end(); ++node) {
        for (auto earlier = list_.begin(); earlier != node; ++earlier) {
            detail::check_pair(*earlier, *node);
        }
    }
}

}}  // namespace redlock
