// SPDX-License-Identifier: Apache-2.0
#include "settings/settings.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <exception>
#include <fstream>
#include <iostream>
#include <memory>
#include <stdexcept>
#include <string_view>

#include <redlock/endpoint.hpp>
#include <redlock/observer.hpp>
#ifdef REDLOCK_COMMAND_TLS
#include <redlock/tls.hpp>
#endif

namespace command {
namespace {

std::string from_environment(const char* name) {
    const char* value = std::getenv(name);
    return value != nullptr ? value : "";
}

/// People give the secret itself in place of its file. So the value is shown only if it or its folder exists.
std::runtime_error unreadable(const std::string& option, const std::string& path) {
    const auto is_known = [](const std::string& name) {
        struct stat status {};
        return ::stat(name.c_str(), &status) == 0 || errno == EACCES;
    };
    const bool is_path = is_known(path) || is_known(path.substr(0, path.rfind('/')));
    return std::runtime_error{option +
                              (is_path ? ": '" + path + "' cannot be read" : ": there is no such file")};
}

/// Lines with URIs; empty ones, and those that begin with '#', say nothing.
std::string nodes_in(const std::string& path) {
    std::ifstream file{path};
    if (!file) throw unreadable("--nodes-file", path);
    std::string nodes;
    for (std::string line; std::getline(file, line);) {
        line.erase(0, line.find_first_not_of(" \t"));
        line.erase(line.find_last_not_of(" \t\r,") + 1);
        if (line.empty() || line.front() == '#') continue;
        nodes.append(nodes.empty() ? "" : ",").append(line);
    }
    if (nodes.empty()) throw std::runtime_error{"--nodes-file: '" + path + "' names no nodes"};
    return nodes;
}

/// Everybody on the machine sees the command lines of all processes.
void refuse_passwords(const std::string& nodes) {
    const redlock::Endpoints all = std::string_view{nodes};
    for (const redlock::Endpoint& node : all.list()) {
        if (node.password().empty()) continue;
        throw std::invalid_argument{"--nodes: the URI of " + node.display() +
                                    " has a password, which ps(1) shows to everybody; use --password-file, "
                                    "--nodes-file, or the variables REDLOCK_PASSWORD or REDLOCK_NODES"};
    }
}

std::string uris_of(const Settings& settings) {
    if (!settings.nodes.empty()) {
        refuse_passwords(settings.nodes);
        return settings.nodes;
    }
    if (!settings.nodes_file.empty()) return nodes_in(settings.nodes_file);
    std::string nodes = from_environment("REDLOCK_NODES");
    if (nodes.empty()) {
        throw std::invalid_argument{
            "no nodes: name them with --nodes, --nodes-file or the variable REDLOCK_NODES, as in "
            "redis://10.0.0.1,redis://10.0.0.2,redis://10.0.0.3"};
    }
    return nodes;
}

/// The first line. Reads without a buffer, so that the job gets the rest of a pipe.
std::string password_in(const std::string& path) {
    std::ifstream file;
    file.rdbuf()->pubsetbuf(nullptr, 0);
    file.open(path);
    constexpr std::size_t read_max = 20'000;  // more than the library accepts
    std::string line;
    for (char letter = 0; line.size() < read_max && file.get(letter) && letter != '\n';)
        line.push_back(letter);
    if (!file && !file.eof()) throw unreadable("--password-file", path);
    line.erase(line.find_last_not_of('\r') + 1);
    return line;
}

bool is_regular_file(const std::string& path) {
    struct stat status {};
    return ::stat(path.c_str(), &status) == 0 && S_ISREG(status.st_mode);
}

/// A regular password file is read for each login, so that it can be rotated. A pipe can be read only once.
redlock::CredentialsFunction credentials_of(const Settings& settings, const redlock::Endpoints& all) {
    const bool has_passwords = std::any_of(all.list().begin(), all.list().end(),
                                           [](const auto& node) { return !node.password().empty(); });
    if (has_passwords && !(settings.password_file.empty() && settings.user.empty())) {
        throw std::invalid_argument{
            "--user and --password-file: the URIs of the nodes have passwords already"};
    }
    if (has_passwords) return {};
    std::string user = settings.user.empty() ? from_environment("REDLOCK_USER") : settings.user;
    const std::string& path = settings.password_file;
    std::string password = path.empty() ? from_environment("REDLOCK_PASSWORD") : password_in(path);
    if (is_regular_file(path)) {
        return [user, path](const redlock::Endpoint&) {
            return redlock::Credentials{user, password_in(path)};
        };
    }
    if (password.empty()) {
        if (user.empty()) return {};
        throw std::invalid_argument{"--user needs a password: --password-file or REDLOCK_PASSWORD"};
    }
    return [user, password](const redlock::Endpoint&) { return redlock::Credentials{user, password}; };
}

void add_tls(redlock::Options& options, const Settings& settings, const redlock::Endpoints& nodes) {
    const bool uses_tls = std::ranges::any_of(nodes.list(), &redlock::Endpoint::uses_tls);
#ifdef REDLOCK_COMMAND_TLS
    if (!uses_tls) {
        if (settings.ca.empty() && settings.cert.empty() && settings.server_name.empty()) return;
        throw std::invalid_argument{"--ca, --cert and --server-name are for nodes with rediss://"};
    }
    options.tls = redlock::openssl_tls({.ca_file = settings.ca,
                                        .cert_file = settings.cert,
                                        .key_file = settings.key,
                                        .server_name = settings.server_name});
#else
    static_cast<void>(options);
    if (!uses_tls && settings.ca.empty()) return;
    throw std::invalid_argument{"this redlock was built without OpenSSL, and knows no TLS"};
#endif
}

}  // namespace

std::string in_our_words(std::string text) {
    constexpr std::array<std::pair<std::string_view, std::string_view>, 4> names{
        {{"Options::restart_quarantine", "--quarantine"},
         {"restart_quarantine", "--quarantine"},
         {"Options::credentials", "--password-file"},
         {"TlsOptions::ca_file", "--ca"}}};
    for (const auto& [theirs, ours] : names) {
        for (std::size_t at = text.find(theirs); at != std::string::npos; at = text.find(theirs, at)) {
            text.replace(at, theirs.size(), ours);
        }
    }
    return text;
}

void say_error(const std::exception& error) {
    const std::string text = error.what();
    const std::string own = "redlock: ";
    say(text.starts_with(own) ? text.substr(own.size()) : text);
}

void say(const std::string& text) { std::cerr << "redlock: " + text + "\n" << std::flush; }

std::chrono::milliseconds milliseconds_of(double seconds) {
    constexpr double longest_s = 10.0 * 365 * 24 * 3600;
    if (!(seconds >= 0 && seconds <= longest_s)) {
        throw std::invalid_argument{"a time is from 0 to ten years"};
    }
    return std::chrono::round<std::chrono::milliseconds>(std::chrono::duration<double>{seconds});
}

std::string owner_of_this_process() {
    std::array<char, 256> name{};
    if (::gethostname(name.data(), name.size() - 1) != 0) name[0] = '\0';
    std::string host{name.data()};
    std::replace_if(
        host.begin(), host.end(), [](char letter) { return letter <= ' ' || letter > '~'; }, '?');
    return host + ":" + std::to_string(::getpid());
}

redlock::Endpoints nodes_of(const Settings& settings) { return uris_of(settings); }

redlock::Options options_of(const Settings& settings, const redlock::Endpoints& nodes) {
    redlock::Options options;
    options.fence_suffix = settings.fence_suffix;
    options.queue_suffix = settings.queue_suffix;
    options.node_timeout = milliseconds_of(settings.node_timeout_s);
    if (settings.quarantine_s >= 0) options.restart_quarantine = milliseconds_of(settings.quarantine_s);
    options.client_name = "redlock-command";
    options.owner = owner_of_this_process();
    options.credentials = credentials_of(settings, nodes);
    add_tls(options, settings, nodes);
    const auto least = settings.verbosity == 0   ? redlock::Level::error
                       : settings.verbosity == 1 ? redlock::Level::info
                                                 : redlock::Level::debug;
    options.observer = redlock::log_to(
        [](redlock::Level, std::string_view text) {
            if (!text.starts_with("got no lock"))
                say(std::string{text});  // LogObserver::on_not_acquired(); run() says it itself
        },
        least);
    return options;
}

redlock::Redlock connect(const Settings& settings) {
    const redlock::Endpoints nodes = nodes_of(settings);
    return redlock::Redlock{nodes, options_of(settings, nodes)};
}

}  // namespace command
