// SPDX-License-Identifier: Apache-2.0
#include "reports/variables.hpp"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <cstddef>
#include <numeric>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include <redlock/detail/base/format.hpp>
#include <redlock/detail/settings/sources.hpp>

#include "run/job.hpp"

namespace command {
namespace {

using redlock::detail::settings::names_with_variable;
using redlock::detail::settings::variable_of;
using NameParts = std::vector<std::string>;

constexpr std::size_t not_close = std::string::npos;
/// A name with this many letters is no accident, even among other words. "key" and "user" may mean anything.
constexpr std::size_t distinctive_length = 8;

constexpr auto synonyms =
    std::to_array<std::pair<std::string_view, std::string_view>>({{"pass", "password"},
                                                                  {"pwd", "password"},
                                                                  {"username", "user"},
                                                                  {"certificate", "cert"},
                                                                  {"database", "db"},
                                                                  {"fencing", "fence"}});

/// Kubernetes sets REDLOCK_PORT and REDLOCK_NODES_SERVICE_HOST for services with such names.
constexpr auto foreign_words = std::to_array<std::string_view>({"port", "service", "test", "build", "bench"});

/// Returns the words of a name, in lower case.
NameParts parts_of(std::string_view name) {
    NameParts parts(1);
    for (const char c : name) {
        const auto byte = static_cast<unsigned char>(c);
        if (std::isalnum(byte) != 0) {
            parts.back().push_back(static_cast<char>(std::tolower(byte)));
        } else if (!parts.back().empty()) {
            parts.emplace_back();
        }
    }
    for (const auto& [theirs, ours] : synonyms) std::ranges::replace(parts, theirs, ours);
    return parts;
}

std::string letters_of(const NameParts& parts) {
    return std::accumulate(parts.begin(), parts.end(), std::string{});
}

/// Counts the letters that were added, dropped, replaced, or swapped with the next one.
std::size_t typos_between(std::string_view one, std::string_view other) {
    std::vector<std::vector<std::size_t>> cost(one.size() + 1, std::vector<std::size_t>(other.size() + 1));
    for (std::size_t i = 0; i <= one.size(); ++i) {
        for (std::size_t j = 0; j <= other.size(); ++j) {
            cost[i][j] = i == 0 || j == 0
                             ? i + j
                             : std::min({cost[i - 1][j] + 1, cost[i][j - 1] + 1,
                                         cost[i - 1][j - 1] + (one[i - 1] == other[j - 1] ? 0 : 1)});
            if (i > 1 && j > 1 && one[i - 1] == other[j - 2] && one[i - 2] == other[j - 1])
                cost[i][j] = std::min(cost[i][j], cost[i - 2][j - 2] + 1);
        }
    }
    return cost.back().back();
}

/// Returns the number of typos and extra letters that set a name apart from a setting, or not_close.
std::size_t distance_to(std::string_view setting, const NameParts& parts, bool may_have_extra_words) {
    const std::string known = letters_of(parts_of(setting));
    const std::string typed = letters_of(parts);
    const std::size_t typos_max = std::min<std::size_t>(known.size() / 4, 2);
    std::size_t least = not_close;
    const auto compare = [&](std::string_view core) {
        const std::size_t typos = typos_between(core, known);
        if (typos <= typos_max) least = std::min(least, typos + typed.size() - core.size());
    };
    for (const std::string_view before : {"", "redis", "tls", "ssl"}) {
        for (const std::string_view after : {"", "file", "path", "cert", "list", "uri", "url"}) {
            const std::size_t extra = before.size() + after.size();
            if (typed.size() > extra && typed.starts_with(before) && typed.ends_with(after))
                compare(std::string_view{typed}.substr(before.size(), typed.size() - extra));
        }
    }
    if (!may_have_extra_words || known.size() < distinctive_length) return least;
    for (auto first = parts.begin(); first != parts.end(); ++first) {
        std::string core;
        for (auto last = first; last != parts.end(); ++last) compare(core += *last);
    }
    return least;
}

/// Returns the variable that a name was meant to be, which may be that name itself.
std::optional<std::string> variable_meant_by(std::string_view name) {
    constexpr std::string_view prefix = "redlock";
    constexpr std::size_t length_max = 80;
    if (name.size() > length_max || is_set_for_job(name)) return std::nullopt;
    if (letters_of(parts_of(name.substr(0, prefix.size()))) != prefix) return std::nullopt;
    const NameParts parts = parts_of(name.substr(prefix.size()));
    if (std::ranges::find_first_of(parts, foreign_words) != parts.end()) return std::nullopt;
    // In "REDLOCK_PASSWORD: c2VjcmV0=", the extra word is a value.
    const bool is_plain =
        std::ranges::all_of(name, [](unsigned char c) { return c == '_' || std::isalnum(c) != 0; });
    const auto distance = [&](std::string_view setting) { return distance_to(setting, parts, is_plain); };
    const std::string_view closest = std::ranges::min(names_with_variable, {}, distance);
    return distance(closest) == not_close ? std::nullopt : std::optional{variable_of(closest)};
}

/// Returns true for a name such as REDLOCK_DB. That part of the address has a setting, but no variable.
bool names_part_of_uri(std::string_view name) {
    NameParts parts = parts_of(name);
    std::erase(parts, "redis");
    constexpr auto settings = std::to_array<std::string_view>({"db", "host", "tls"});
    return parts.size() == 2 && parts.front() == "redlock" && std::ranges::contains(settings, parts.back());
}

}  // namespace

std::vector<redlock::Finding> misspelt_variables() {
    std::set<std::string_view> names;
    for (char** entry = environ; *entry != nullptr; ++entry) {
        const std::string_view variable = *entry;
        const std::size_t equals = variable.find('=');
        if (equals < variable.size() - 1) names.insert(variable.substr(0, equals));  // empty means unset
    }
    std::vector<redlock::Finding> notes;
    for (const std::string_view name : names) {
        const auto note = [&](const std::string& instead, const std::string& remedy) {
            notes.push_back({redlock::Severity::note, redlock::Finding::Code::unknown_variable, std::nullopt,
                             "",
                             redlock::detail::joined({"'", name, "' is set, but redlock reads ", instead}),
                             "the command and the library ignore a variable that they do not know",
                             remedy + ", unless another program reads it"});
        };
        if (names_part_of_uri(name)) {
            note("the host, the database and TLS from the URIs",
                 "use a URI such as redis://HOST/DB or rediss://HOST in all clients, and unset it");
        } else if (const auto meant = variable_meant_by(name); meant && *meant != name) {
            note(*meant, "rename it to " + *meant);
        }
    }
    return notes;
}

}  // namespace command
