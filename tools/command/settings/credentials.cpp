// SPDX-License-Identifier: Apache-2.0
// Quotes, spaces or a newline around a password are usually an accident, but the server may have been set up
// with the same accident. So such a password has several readings, and the node decides between them.
#include "settings/credentials.hpp"

#include <algorithm>
#include <chrono>
#include <cstdlib>
#include <mutex>
#include <shared_mutex>
#include <stdexcept>
#include <vector>

#include "settings/input.hpp"

namespace command {
namespace {

using Readings = std::vector<redlock::Credentials>;

/// Drops white space and quotes. The value of an assignment may also have a comment and escapes.
std::string unwrapped(std::string_view text, bool is_assigned) {
    std::string_view rest = trimmed(text);
    const bool has_escapes = is_assigned && rest.starts_with('"');
    const auto inside = take_quoted(rest);
    if (!inside || !(rest.empty() || (is_assigned && trimmed(rest).starts_with('#')))) {
        return std::string{trimmed(is_assigned ? text.substr(0, text.find(" #")) : text)};
    }
    std::string plain;
    for (rest = *inside; !rest.empty(); rest.remove_prefix(1)) {
        if (has_escapes && rest.starts_with('\\') && rest.find_first_of("\"\\$`", 1) == 1)
            rest.remove_prefix(1);
        plain.push_back(rest.front());
    }
    return plain;
}

/// Looks for the variable only if the text begins like an environment file: notes may follow a password.
std::optional<std::string_view> assigned(const Input& input, const std::string& name) {
    std::string_view start = trimmed(input.text);
    return start.starts_with('#') || take_assignment(start) ? input.variable(name) : std::nullopt;
}

std::string source_of(const std::string& path) {
    return path.empty() ? "REDLOCK_PASSWORD" : "--password-file: '" + path + "'";
}

std::string bytes_of(const std::string& path) {
    if (path.empty()) return from_environment("REDLOCK_PASSWORD");
    return read_file("--password-file", path, !is_regular_file(path));
}

/// Returns up to three readings, from the most likely to the most literal; none if there is no password.
Readings readings_of(const std::string& given_user, const std::string& path, const std::string& bytes) {
    const Input input{source_of(path), decoded(bytes)};
    const auto value = assigned(input, "REDLOCK_PASSWORD");
    if (value && bytes.size() > file_size_max)
        throw std::invalid_argument{input.source + " is larger than 1 MiB"};
    const std::string_view line = value.value_or(first_line(input.text));
    if (line.size() > redlock::detail::credential_max)
        throw input.error(line, "the password has more than 16384 bytes");

    const Input user_input{"REDLOCK_USER", decoded(given_user)};
    const auto user_value = assigned(value && given_user.empty() ? input : user_input, "REDLOCK_USER");
    const std::string user = unwrapped(user_value.value_or(user_input.text), user_value.has_value());

    Readings readings;
    const auto add = [&readings](const std::string& name, std::string_view password) {
        const auto is_same = [&](const auto& other) {
            return other.user == name && other.password == password;
        };
        if (password.empty() || password.find('\0') != npos || std::ranges::any_of(readings, is_same)) return;
        readings.push_back({name, std::string{password}});
    };
    add(user, unwrapped(line, value.has_value()));
    add(user, line);
    std::string_view literal = path.empty() ? std::string_view{bytes} : first_line(bytes);
    while (!path.empty() && literal.ends_with('\r')) literal.remove_suffix(1);
    // The first line of an environment file may be the secret of another service.
    if (!value || literal.find("REDLOCK_PASSWORD") != npos) {
        add(given_user.find_first_of(" \t\r\n") == npos ? given_user : user,
            literal);  // Redis has no such users
    }
    if (readings.empty() && line.find('\0') != npos)
        throw input.error(line, "this is not text in UTF-8 or UTF-16");
    return readings;
}

std::string likely_cause(const std::string& path, const std::string& bytes) {
    if (path.empty() && bytes.empty()) return {};
    const Input input{source_of(path), decoded(bytes)};
    std::string_view line = first_line(input.text);
    const auto at_line = [&](const std::string& cause) {
        return std::string{input.error(line, cause).what()};
    };
    if (const auto value = assigned(input, "REDLOCK_PASSWORD")) {
        line = *value;
        if (unwrapped(line, true).empty()) return at_line("REDLOCK_PASSWORD is empty");
        const bool is_for_shell = !line.starts_with('\'') && line.find_first_of("$`\\") != npos;
        return is_for_shell
                   ? at_line("the value is not expanded as a shell would; put the password in single quotes")
                   : "";
    }
    if (trimmed(line).empty()) return at_line("the line is empty, but the password must be there");
    if (std::string_view rest = line;
        line.starts_with("# ") || (take_assignment(rest) && rest.find_first_not_of('=') != npos)) {
        return at_line(
            "the whole line was used as the password; an environment file must be a regular file that sets "
            "REDLOCK_PASSWORD");
    }
    if (trimmed(input.text) != trimmed(line)) return at_line("the password must be alone on this line");
    if (unwrapped(line, false) == line) return {};
    return at_line("the password has quotes or spaces around it, and was refused with and without them");
}

/// Trial logins run on detached threads. They hold this mutex so that exit() does not shut OpenSSL down
/// under them. The first call must follow the start of OpenSSL.
std::shared_mutex& trials() {
    static std::shared_mutex mutex;
    [[maybe_unused]] static const int registered = std::atexit([] { mutex.lock(); });
    return mutex;
}

/// Returns the first reading that the node does not refuse. The last one needs no trial.
redlock::Credentials choose(const Readings& readings, const redlock::Endpoint& node,
                            redlock::Options options) {
    for (std::size_t i = 0; i + 1 < readings.size(); ++i) {
        const std::shared_lock lock{trials()};
        options.credentials = [reading = readings[i]](const redlock::Endpoint&) { return reading; };
        redlock::Redlock trial{redlock::Endpoints{node}, options};
        if (!is_refused_login(trial.nodes().front().detail)) return readings[i];
    }
    return readings.back();
}

}  // namespace

bool is_refused_login(std::string_view text) {
    return text.find("WRONGPASS") != npos || text.find("NOAUTH") != npos || text.find("ERR invalid") != npos;
}

std::string add_credentials(redlock::Options& options, const Settings& settings,
                            const redlock::Endpoints& nodes) {
    const std::string& path = settings.password_file;
    if (std::ranges::any_of(nodes.list(), [](const auto& node) { return !node.password().empty(); })) {
        if (path.empty() && settings.user.empty()) {
            return bytes_of(path).empty() ? "" : "REDLOCK_PASSWORD is ignored, because a URI has a password";
        }
        throw std::invalid_argument{"--user and --password-file: the node URIs already have passwords"};
    }
    const std::string user = settings.user.empty() ? from_environment("REDLOCK_USER") : settings.user;
    const std::string bytes = bytes_of(path);
    const Readings first = readings_of(user, path, bytes);
    // A regular file is read for each login, so that it can be rotated. A pipe can be read only once.
    const bool rereads = is_regular_file(path);
    if (first.empty() && !rereads) {
        if (trimmed(user).empty()) return likely_cause(path, bytes);
        throw std::invalid_argument{std::string{settings.user.empty() ? "REDLOCK_USER" : "--user"} +
                                    " needs a password: --password-file or REDLOCK_PASSWORD"};
    }
    trials();
    options.credentials = [user, path, first, rereads, for_trials = options](const redlock::Endpoint& node) {
        const Readings readings = rereads ? readings_of(user, path, bytes_of(path)) : first;
        return readings.empty() ? redlock::Credentials{user, {}} : choose(readings, node, for_trials);
    };
    // The trials count towards the time for the real connection.
    options.connect_timeout = std::min<std::chrono::milliseconds>(
        options.connect_timeout * std::max<std::ptrdiff_t>(std::ssize(first), 1), std::chrono::hours{1});
    return likely_cause(path, bytes);
}

}  // namespace command
