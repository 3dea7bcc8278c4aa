// SPDX-License-Identifier: Apache-2.0
// Parses a list of nodes, in the forms in which people write one, in linear time. Included by
// api/endpoint.hpp, after Endpoint is declared.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/base/uri.hpp"
#include "redlock/detail/settings/input.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail::settings {

inline constexpr std::size_t nodes_max = 1000;
inline constexpr std::size_t hosts_max = 5000;  ///< with the seeds, because each is compared with each
/// In rediss://a:1,b:2 the second node would silently go without TLS.
inline constexpr const char* mixed_schemes =
    "only some nodes have a scheme such as redis://; give each node one";

[[nodiscard]] inline std::string_view first_word(std::string_view text) {
    return text.substr(0, text.find_first_of(" \t\n"));
}

[[nodiscard]] inline bool is_number(std::string_view text) {
    return !text.empty() && text.find_first_not_of("0123456789") == npos;
}

/// Accepts host:port, localhost and IPv4 addresses. Any other lone word could be a heading.
[[nodiscard]] inline bool is_address(std::string_view word) {
    if (word.find_first_of("/@=") != npos) return false;
    const std::size_t colon = word.rfind(':');
    if (colon != word.find(':') && !word.starts_with('[')) return false;
    if (colon != npos) return is_number(word.substr(colon + 1)) && !is_number(word.substr(0, colon));
    return word == "localhost" ||
           (std::ranges::count(word, '.') == 3 && word.find_first_not_of(".0123456789") == npos);
}

/// Counts the words of a comment that look like nodes.
[[nodiscard]] inline std::size_t count_nodes(std::string_view comment) {
    std::size_t count = 0;
    while (!comment.empty()) {
        const std::string_view word = comment.substr(0, comment.find_first_of("#; \t"));
        if (is_address(word) || (word.contains("://") && !word.starts_with("http"))) ++count;
        comment.remove_prefix(std::min(word.size() + 1, comment.size()));
    }
    return count;
}

[[nodiscard]] inline bool starts_with_ipv6(std::string_view text) {
    const std::size_t end = text.find_first_not_of(":.0123456789abcdefABCDEF", 1);
    return text.starts_with('[') && end != npos && text.substr(end).starts_with("]:");
}

[[nodiscard]] inline bool is_bullet(std::string_view word) {
    return word == "-" || word == "*" || (word.ends_with('.') && is_number(word.substr(0, word.size() - 1)));
}

/// Removes `nodes:`, `"nodes":` or `nodes =` from the front. Other keys may list other servers.
[[nodiscard]] inline bool take_key(std::string_view& text) {
    std::string_view rest = text;
    auto name = take_quoted(rest);
    if (!name) {
        name = rest.substr(0, rest.find_first_of(":= \t\n"));
        rest.remove_prefix(name->size());
    }
    const std::string key = lower_case(*name);
    if (key != "nodes" && key != "redlock" && key != "redlock_nodes") return false;
    rest = trimmed_front(rest);
    if (!rest.starts_with(':') && !rest.starts_with('=')) return false;
    if (rest.starts_with(':') && is_number(rest.substr(1, 1))) return false;  // a host with its port
    text = rest.substr(1);
    return true;
}

/// Returns where the unquoted node at the front ends. A password may contain semicolons.
[[nodiscard]] inline std::size_t end_of_node(std::string_view text) {
    const std::size_t end = text.find_first_of(",; \t\n");
    const std::size_t slashes = text.substr(0, end).find("://");
    if (slashes == npos) return end;
    const std::string_view own = text.substr(0, text.find("://", slashes + 3));
    std::size_t name = has_seeds(own) ? own.find_first_of("/#", slashes + 3) : npos;
    while (name != npos && own[name] == '#') name = own.find_first_of("/#", own.find('\n', name));
    const std::size_t gap = own.find_first_of(", \t\n", name == npos ? slashes : name);
    if (gap != npos || own.size() == text.size()) return gap;
    return own.contains(';') ? own.rfind(';') : text.find_first_of(", \t\n", own.size());
}

/// Returns the unquoted node at the front, without the punctuation behind it.
[[nodiscard]] inline std::string_view first_uri(std::string_view text, bool is_in_brackets) {
    std::string_view uri = trimmed(text.substr(0, end_of_node(text)));
    const std::string_view after = trimmed_front(text.substr(uri.size()));
    if (uri.contains("sentinel_password=") && !is_in_brackets && (after.empty() || after.starts_with(',')))
        return uri;  // a final ';' separates nothing here
    // A tag may have braces of its own.
    auto braces = std::ranges::count(uri, '}') - (is_cluster_uri(uri) ? std::ranges::count(uri, '{') : 0);
    while (uri.ends_with(';') || (is_in_brackets && uri.ends_with('}') && braces-- > 0)) uri.remove_suffix(1);
    const std::string_view host = uri.substr(uri.rfind('@') + 1);
    const bool closes = host.ends_with(']') && std::ranges::count(host, ']') > std::ranges::count(host, '[');
    return uri.substr(0, uri.size() - (is_in_brackets && closes ? 1 : 0));
}

/// Throws if one list cannot have both nodes.
inline void check_pair(const Endpoint& earlier, const Endpoint& node) {
    const bool are_clusters = !earlier.tag().empty() && !node.tag().empty();
    const bool is_same = earlier.same_server(node);
    if (is_same && !are_clusters)
        throw std::invalid_argument{joined({"redlock: the node ", node.display(), " is listed twice"})};
    if (!are_clusters || (!is_same && earlier.tag() == node.tag())) return;
    throw std::invalid_argument{
        joined({"redlock: the nodes ", earlier.display(), " and ", node.display(),
                is_same ? " share a host, so they are one cluster; each node needs a cluster of its own"
                        : " have different tags, but a name can have only one"})};
}

/// The seeds of one URI may be on several lines, with comment lines between them.
[[nodiscard]] inline std::string on_one_line(std::string_view uri) {
    std::string joined;
    while (!uri.empty()) {
        const std::string_view line = first_line(uri);
        uri = trimmed_front(uri.substr(line.size()));
        if (line.starts_with('#')) continue;
        if (!joined.empty() && !joined.ends_with(',')) joined.push_back(',');
        joined.append(trimmed(line));
    }
    return joined;
}

/// Clients that disagree about the nodes can hold a lock at the same time. So this skips only punctuation and
/// comments, and refuses every other word that is not a node.
class NodesParser {
   public:
    explicit NodesParser(const Input& input) : input_{input} {}

    [[nodiscard]] std::vector<Endpoint> parse() && {
        const std::string_view text = input_.text;
        if (text.contains('\0')) throw input_.error(text.substr(text.find('\0')), not_text);
        const auto value = input_.variable("REDLOCK_NODES");
        if (value && !value->starts_with('\'') && value->substr(0, value->rfind(" #")).contains('$')) {
            throw input_.error(*value, "variables are not expanded; write a literal '$' as %24");
        }
        read_list(value.value_or(text), false);
        if (nodes_.empty())
            throw std::invalid_argument{input_.subject() +
                                        (input_.source.empty() ? " is empty" : " names no nodes")};
        return std::move(nodes_);
    }

   private:
    // NOLINTNEXTLINE(misc-no-recursion): quotes of one kind do not nest
    void read_list(std::string_view rest, bool has_escapes) {
        std::vector<std::string_view> brackets;
        bool follows_node = false;
        for (rest = trimmed_front(rest); !rest.empty(); rest = trimmed_front(rest)) {
            const std::string_view start = rest;
            if (take_comment(rest) || take_bracket(rest, brackets) || take_layout(rest)) continue;
            if (rest.starts_with(',') || rest.starts_with(';')) {
                if (!std::exchange(follows_node, false)) throw input_.error(rest, empty_entry);
                rest.remove_prefix(1);
                continue;
            }
            if (const auto inside = take_quoted(rest)) {
                if (trimmed(*inside).empty()) throw input_.error(start, empty_entry);
                if (trimmed_front(rest).starts_with(':')) throw input_.error(start, other_key);
                read_list(*inside, start.starts_with('"'));
            } else {
                take_node(rest, !brackets.empty(), has_escapes);
            }
            follows_node = true;
        }
        if (!brackets.empty())
            throw input_.error(brackets.back(), "a bracket is not closed; is the list cut off?");
    }

    [[nodiscard]] std::string_view before(std::string_view rest) const {
        return {input_.text.data(), rest.data()};
    }

    [[nodiscard]] bool starts_line(std::string_view rest) const {
        const std::size_t last = before(rest).find_last_not_of(" \t");
        return last == npos || input_.text[last] == '\n';
    }

    bool take_comment(std::string_view& rest) const {
        if (!rest.starts_with('#') && !rest.starts_with("//") &&
            !(rest.starts_with(';') && starts_line(rest)))
            return false;
        const std::string_view comment = first_line(rest);
        const std::string_view word = first_word(comment);
        if (comment.starts_with("//") && word != "//" && !word.contains("://")) return false;
        if (comment.contains(has_schemes_.value_or(true) ? "://" : ":")) {
            const bool is_list = comment.contains(',') || count_nodes(comment) > 1;
            // In "a, #b, c", or in a file whose lines a shell has joined, the comment would swallow nodes.
            const bool may_hide = !starts_line(rest) && (is_list || is_one_line_);
            if (may_hide || comment.starts_with(';')) {
                throw input_.error(
                    rest, "a comment may hide a node; put it on a line of its own that begins with #");
            }
        }
        rest.remove_prefix(comment.size());
        return true;
    }

    bool take_bracket(std::string_view& rest, std::vector<std::string_view>& open) const {
        if (rest.starts_with('{') || (rest.starts_with('[') && !starts_with_ipv6(rest))) {
            if (!nodes_.empty()) throw input_.error(rest, "a second list begins; put all nodes in one");
            if (open.size() >= 8) throw input_.error(rest, "the brackets are nested too deeply");
            open.push_back(rest);
        } else if (rest.starts_with(']') || rest.starts_with('}')) {
            if (open.empty() || open.back().starts_with('[') != rest.starts_with(']')) {
                throw input_.error(rest, "a closing bracket has no opening one");
            }
            open.pop_back();
        } else {
            return false;
        }
        rest.remove_prefix(1);
        return true;
    }

    /// Skips the list's key, a bullet, a line continuation or the start of a YAML document.
    bool take_layout(std::string_view& rest) const {
        if (nodes_.empty() && take_key(rest)) return true;
        const std::string_view word = first_word(rest.substr(0, 8));
        if (is_bullet(word) && starts_line(rest)) {
            if (trimmed(first_line(rest)) == word) throw input_.error(rest, empty_entry);
        } else if (!rest.starts_with("\\\n") && !(word == "---" && nodes_.empty())) {
            return false;
        }
        rest.remove_prefix(word.size());
        return true;
    }

    void take_node(std::string_view& rest, bool is_in_brackets, bool has_escapes) {
        const std::string_view start = rest;
        const std::string_view word = first_uri(rest, is_in_brackets);
        rest.remove_prefix(word.size());
        std::string uri;
        for (const char character : on_one_line(word)) {
            if (has_escapes && character == '/' && uri.ends_with('\\')) uri.pop_back();
            uri.push_back(character);
        }
        if (has_escapes && uri.contains('\\'))
            throw input_.error(start, "write %XX in place of a backslash escape");
        refuse_other_text(start, uri);
        refuse_cut_password(start, rest);
        add(start, uri);
    }

    /// A password that was cut at a separator leaves its '@' before the next URI, comment or line.
    void refuse_cut_password(std::string_view start, std::string_view rest) {
        if (before(rest).size() < checked_until_) return;
        const auto is_next = [&rest](std::string_view text) { return rest.starts_with(text); };
        for (; !rest.empty() && std::ranges::none_of(std::array{"\n", "://", "# ", "// "}, is_next);
             rest.remove_prefix(1)) {
            if (is_next("@"))
                throw input_.error(start, "in a user or password, write a comma as %2C and a space as %20");
        }
        checked_until_ = before(rest).size();
    }

    /// Never shows the word, which may be a password.
    void refuse_other_text(std::string_view start, std::string_view word) const {
        if (word.starts_with('"') || word.starts_with('\''))
            throw input_.error(start, "a quote is not closed");
        if (std::string_view rest = start; take_assignment(rest) || word.find(':') + 1 == word.size()) {
            throw input_.error(start, other_key);
        }
        if (word.contains("://") || is_address(word)) return;
        if (word.contains("：")) throw input_.error(start, "replace the full-width colon with ':'");
        throw input_.error(start,
                           "expected a URI such as redis://:PASSWORD@host:6379 or unix:///run/redis.sock; "
                           "begin a comment with #");
    }

    void add(std::string_view start, const std::string& uri) {
        hosts_ += 1 + static_cast<std::size_t>(std::ranges::count(uri, ','));
        if (nodes_.size() == nodes_max || hosts_ > hosts_max)
            throw input_.error(start, "there are more than 1000 nodes or 5000 hosts");
        const bool has_scheme = !is_address(uri);
        if (has_schemes_.value_or(has_scheme) != has_scheme) throw input_.error(start, mixed_schemes);
        has_schemes_ = has_scheme;
        try {
            Endpoint node{has_scheme ? uri : "redis://" + uri};
            if (node.display().contains(";password=") || node.display().contains("&password="))
                throw std::invalid_argument{
                    "the password goes before the path, as in unix://:PASSWORD@/run/redis.sock"};
            for (const Endpoint& earlier : nodes_) check_pair(earlier, node);
            nodes_.push_back(std::move(node));
        } catch (const std::invalid_argument& error) {
            const std::string number = nodes_.empty() ? "" : joined({"node ", nodes_.size() + 1, ": "});
            throw input_.error(start, joined({number, words_for(error)}));
        }
    }

    static constexpr const char* empty_entry = "the list has an empty entry; is a node missing?";
    static constexpr const char* other_key =
        "unexpected key; list only the URIs, or put them all under one key, 'nodes' or REDLOCK_NODES";

    const Input& input_;
    const bool is_one_line_ = !input_.text.contains('\n');
    std::vector<Endpoint> nodes_;
    std::size_t hosts_ = 0;
    std::optional<bool> has_schemes_;
    std::size_t checked_until_ = 0;  ///< by refuse_cut_password()
};

}}}  // namespace redlock::detail::settings
