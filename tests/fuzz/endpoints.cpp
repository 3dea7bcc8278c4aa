// SPDX-License-Identifier: Apache-2.0
// Fuzzes the node lists that Endpoint and Endpoints parse. Byte values 1 to 7 in the input stand for known
// passwords.
#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "fuzz/fuzz.hpp"
#include "redlock/detail/api/shown_uri.hpp"
#include "redlock/endpoint.hpp"

namespace redlock::test {
namespace {

/// A password, and the parts of it that no message may show. It appears between ':' and '@', or after '?'.
struct Secret {
    std::string_view text;
    std::vector<std::string_view> parts;
};

const std::array<Secret, 7>& secrets() {
    static const std::array<Secret, 7> all{{{":Pa55w0rd77@", {"Pa55w0rd77"}},
                                            {":Zebra,Yacht@", {"Zebra", "Yacht"}},
                                            {":Quilt/Vixen@", {"Quilt", "Vixen"}},
                                            {":Jumbo@Kiosk@", {"Jumbo", "Kiosk"}},
                                            {":Fjord?Gizmo#Waltz@", {"Fjord", "Gizmo", "Waltz"}},
                                            {":Nymph%21Oxide:Pygmy@", {"Nymph", "Oxide", "Pygmy"}},
                                            {"?auth=Whisky@Tango", {"Whisky", "Tango"}}}};
    return all;
}

/// The parsed nodes, or the reason why parsing failed.
struct Outcome {
    std::optional<Endpoints> nodes;
    std::string error;
};

template <class List>
[[nodiscard]] Outcome read(const List& list) {
    try {
        return {Endpoints(list), {}};
    } catch (const std::invalid_argument& error) {
        return {{}, error.what()};
    }
}

[[nodiscard]] bool tells_a_secret(std::string_view shown) {
    for (const Secret& secret : secrets()) {
        for (const std::string_view part : secret.parts) {
            if (shown.find(part) != std::string_view::npos) return true;
        }
    }
    return false;
}

/// Returns true if the parser treats a secret as part of an address, as in unix:///path:password@, in which
/// '@' is an ordinary path character.
[[nodiscard]] bool has_secret_for_address(const std::vector<std::string>& items) {
    return std::any_of(items.begin(), items.end(), [](const std::string& item) {
        const Outcome outcome = read(item);
        if (!outcome.nodes) return false;
        const Endpoint& node = outcome.nodes->list().front();
        return tells_a_secret(node.path()) || tells_a_secret(node.host()) ||
               tells_a_secret(node.master_name());
    });
}

[[nodiscard]] bool is_plain(std::string_view text) {
    return std::all_of(text.begin(), text.end(), [](char letter) {
        return (letter >= 'a' && letter <= 'z') || (letter >= '0' && letter <= '9') || letter == '/' ||
               letter == '.' || letter == '-' || letter == '_';
    });
}

void must_be_stable(const Endpoint& node) {
    const std::string shown = node.display();
    must(node.port() != 0, "a port is at least 1", shown);
    must(node.user().empty() || !node.password().empty(), "a node with a user also has a password", shown);
    const bool is_socket = node.scheme() == Endpoint::Scheme::unix_socket;
    const bool has_sentinels = node.scheme() == Endpoint::Scheme::sentinel;
    must(node.sentinels().empty() != has_sentinels,
         "a node lists sentinels if and only if it is a sentinel node", shown);
    must(node.tag().empty() != (node.scheme() == Endpoint::Scheme::cluster), "only a cluster node has a tag",
         shown);
    const std::string& address = !node.tag().empty() ? node.tag()
                                 : has_sentinels     ? node.master_name()
                                 : is_socket         ? node.path()
                                                     : node.host();
    must(!address.empty(), "a node has an address", shown);
    // display() shows the path without escapes, so only a plain path can be parsed again.
    if (!is_plain(address) || (!node.seeds().empty() && address.find('/') != std::string::npos)) return;
    for (const Endpoint::Seed& seed : node.seeds()) {
        if (!is_plain(seed.host)) return;
    }
    const Outcome again = read(shown);
    must(again.nodes && again.nodes->list().size() == 1, "the output of display() can be parsed", shown);
    const Endpoint& read_again = again.nodes->list().front();
    must(read_again.display() == shown, "the output of display() is the same after a round trip", shown);
    must(read_again.same_server(node) && read_again.db() == node.db(),
         "parsing the output of display() gives the same node", shown);
}

constexpr std::string_view padding = " \t\r\n";

/// Returns true if a comma after `item` separates seeds and so belongs to the same URI.
[[nodiscard]] bool is_among_seeds(std::string_view item) {
    item.remove_prefix(std::min(item.find_first_not_of(padding), item.size()));
    const std::string lower = detail::lower_case(item.substr(0, 20));
    for (const std::string_view scheme :
         {"redis+sentinel://", "rediss+sentinel://", "valkey+sentinel://", "valkeys+sentinel://",
          "redis+cluster://", "rediss+cluster://", "valkey+cluster://", "valkeys+cluster://"}) {
        if (lower.starts_with(scheme)) return item.find('/', scheme.size()) == std::string_view::npos;
    }
    return false;
}

/// Splits the simplest kind of list: commas separate URIs, and padding around them is ignored. A comma
/// between seeds does not separate URIs, unless another URI begins before the master's name or the tag.
[[nodiscard]] std::vector<std::string> split(std::string_view text) {
    std::vector<std::string> items{1};
    for (std::size_t i = 0; i < text.size(); ++i) {
        std::string& item = items.back();
        if (text[i] == '/' && text.substr(i - std::min<std::size_t>(i, 1), 3) == "://" &&
            is_among_seeds(item)) {
            const std::size_t comma = item.rfind(',');
            if (comma != std::string::npos) {
                std::string rest = item.substr(comma + 1);
                item.resize(comma);
                items.push_back(std::move(rest));
            }
        }
        if (text[i] == ',' && !is_among_seeds(items.back())) {
            items.emplace_back();
        } else {
            items.back().push_back(text[i]);
        }
    }
    for (std::string& item : items) {
        const std::size_t first = item.find_first_not_of(padding);
        const std::size_t last = item.find_last_not_of(padding);
        item = first == std::string::npos ? "" : item.substr(first, last - first + 1);
    }
    return items;
}

void must_be_alike(const Outcome& text, const Outcome& range) {
    if (!range.nodes) return;
    must(text.nodes.has_value(), "URIs with commas between them are a list", text.error);
    const auto& nodes = text.nodes->list();
    must(nodes.size() == range.nodes->list().size(), "a string and a range give the same number of nodes");
    for (std::size_t i = 0; i < nodes.size(); ++i) {
        must(nodes[i].display() == range.nodes->list()[i].display(),
             "a string and a range give the same nodes", nodes[i].display());
    }
}

}  // namespace

void try_input(std::string_view input) {
    if (tells_a_secret(input)) return;  // the fuzzer found it by tracing comparisons, so it is no secret
    std::string text{input};
    for (std::size_t i = 0; i < secrets().size(); ++i) {
        text = with_text_for(static_cast<char>(i + 1), secrets()[i].text, text);
    }
    const std::vector<std::string> items = split(text);
    const Outcome outcome = read(text);
    const bool has_other_separators =
        text.find_first_of("; \t\r\n\"'[{\\\xC2\xE2\xE3\xEF") != std::string::npos;
    const bool may_tell = has_secret_for_address(items) ||
                          (has_other_separators && detail::lower_case(text).contains("unix://"));
    must(may_tell || !tells_a_secret(outcome.error), "no error shows a part of a password", outcome.error);
    must(outcome.error.empty() || outcome.error.starts_with("redlock: "),
         "every error begins with 'redlock: '", outcome.error);
    if (outcome.nodes) {
        for (const Endpoint& node : outcome.nodes->list()) {
            must(may_tell || !tells_a_secret(node.display()), "no node shows a part of its password",
                 node.display());
            must_be_stable(node);
        }
    }
    must(!text.contains(",,") || text.find_first_of("#;/=") != std::string::npos || !outcome.nodes,
         "a list with an empty entry is rejected", text);
    // In a path or a master's name, a ';' may end the URI, and "password=" is refused.
    const auto is_doubtful = [](const std::string& item) {
        return item.ends_with(';') || item.contains(";password=") || item.contains("&password=");
    };
    if (std::ranges::none_of(items, is_doubtful)) must_be_alike(outcome, read(items));
}

}  // namespace redlock::test
