// SPDX-License-Identifier: Apache-2.0
// Defines the members of Endpoint and Endpoints. Included at the end of endpoint.hpp.
#pragma once

#include <cstddef>
#include <initializer_list>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "redlock/detail/api/node_list.hpp"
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
    // Braces around one string do not make it one node.
    const std::string_view text = list.size() == 1 ? list.begin()->uri : "";
    if (!text.empty() && (!text.contains("://") || text.find("://") != text.rfind("://"))) {
        split(text);
        return;
    }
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

REDLOCK_INLINE Endpoints detail::settings::nodes_in(const Input& input) { return NodesParser{input}.parse(); }

REDLOCK_INLINE void Endpoints::split(std::string_view uris) {
    *this = detail::settings::nodes_in({"", uris});
}

REDLOCK_INLINE void Endpoints::add(const Item& item, std::size_t count) try {
    const std::string_view text = detail::settings::trimmed(item.uri);
    const bool is_address = detail::settings::is_address(text);
    addresses_ += is_address ? 1 : 0;
    list_.push_back(item.endpoint != nullptr
                        ? *item.endpoint
                        : Endpoint{detail::joined({is_address ? "redis://" : "", text})});
} catch (const std::invalid_argument& error) {
    if (count == 1) throw;
    throw std::invalid_argument{
        detail::joined({"redlock: node ", list_.size() + 1, " of ", count, ": ", detail::words_for(error)})};
}

REDLOCK_INLINE void Endpoints::check() const {
    if (list_.empty()) throw std::invalid_argument{"redlock: the list of nodes is empty"};
    if (addresses_ != 0 && addresses_ != list_.size())
        throw std::invalid_argument{detail::joined({"redlock: ", detail::settings::mixed_schemes})};
    for (auto node = list_.begin(); node != list_.end(); ++node) {
        for (auto earlier = list_.begin(); earlier != node; ++earlier)
            detail::settings::check_pair(*earlier, *node);
    }
}

}}  // namespace redlock
