// SPDX-License-Identifier: Apache-2.0
#include "wills/wills.hpp"

#include <signal.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <map>
#include <optional>
#include <stdexcept>
#include <string>
#include <system_error>
#include <utility>
#include <vector>

#include <redlock/detail/base/format.hpp>
#include <redlock/shards.hpp>
#include <redlock/will.hpp>

#include "wills/alarm.hpp"
#include "wills/printer.hpp"

namespace command {
namespace {

using redlock::detail::FoundWill;
using redlock::detail::path_in_quotes;
using Path = std::filesystem::path;

/// Returns the message without the name of its code, which says nothing here.
std::string reason_for(const redlock::Failure& failure) {
    return failure.message().substr(to_string(failure.code()).size() + 2);
}

bool is_missing(const Path& path) {
    std::error_code error;
    return std::filesystem::symlink_status(path, error).type() == std::filesystem::file_type::not_found;
}

/// Remembers what has failed, so that it is said once, and is not tried again at every look.
class Problems {
   public:
    /// Returns true if the problem is new. The longer the nodes fail, the rarer the tries.
    [[nodiscard]] bool note(const Path& path, redlock::errc code) {
        const auto now = Clock::now();
        Problem& problem = known_[path];
        const bool is_new = problem.code != code;
        if (is_new) problem = {code, now};
        const bool may_pass = code == redlock::errc::unreachable;
        problem.retry_at =
            now + (may_pass ? std::min((now - problem.since) / 4, longest_pause) : longest_pause);
        return is_new;
    }

    [[nodiscard]] bool is_set_aside(const Path& path) const {
        const auto known = known_.find(path);
        return known != known_.end() && Clock::now() < known->second.retry_at;
    }

    void forget(const Path& path) { known_.erase(path); }
    void forget_removed_wills() {
        std::erase_if(known_, [](const auto& known) {
            return known.first.extension() == redlock::detail::will_ending && is_missing(known.first);
        });
    }
    [[nodiscard]] bool empty() const noexcept { return known_.empty(); }

   private:
    using Clock = std::chrono::steady_clock;

    struct Problem {
        std::optional<redlock::errc> code{};
        Clock::time_point since{};
        Clock::time_point retry_at{};
    };

    static constexpr Clock::duration longest_pause = std::chrono::seconds{10};

    std::map<Path, Problem> known_;
};

/// The directory, or those of its shards, each with its nodes.
class WillFolders {
   public:
    WillFolders(const WillsSettings& how, const redlock::Endpoints& nodes, const redlock::Options& options,
                Printer& printer)
        : top_{how.directory}, printer_{printer} {
        if (how.shards == 0) {
            folders_.push_back({top_, &locks_.emplace(nodes, options)});
            return;
        }
        shards_ = redlock::Shards::over_tags(nodes, how.shards, options);
        for (std::size_t i = 0; i < shards_->size(); ++i) {
            folders_.push_back({top_ / redlock::detail::directory_name_of(shards_->name(i)), &(*shards_)[i]});
        }
    }

    /// Executes the wills that are due, and prints what it has freed. Returns how many it has found.
    std::size_t look(const Alarm* alarm) {
        std::size_t found = 0;
        const auto skips = [this](const Path& path) { return problems_.is_set_aside(path); };
        for (const auto& [directory, locks] : folders_) {
            if (alarm != nullptr) alarm->watch(directory);
            if (is_missing(directory)) continue;  // its program has not started yet
            const auto wills = redlock::detail::execute_each_will(redlock::detail::Inside::client_of(*locks),
                                                                  directory, skips);
            if (!wills) {
                note(directory, wills.error());
                continue;
            }
            problems_.forget(directory);
            for (const FoundWill& will : *wills) report(will);
            found += wills->size();
        }
        problems_.forget_removed_wills();
        return found;
    }

    /// Connects now, so that a death need not wait for it, and a wrong setting shows at once.
    void connect() const {
        using State = redlock::NodeStatus::State;
        for (const Folder& folder : folders_) {
            for (const redlock::NodeStatus& node : folder.locks->nodes()) {
                if (node.state == State::up || node.state == State::quarantined) continue;
                printer_.problem(node.endpoint + " is " + std::string{to_string(node.state)} + ": " +
                                 node.detail);
            }
        }
    }

    /// Names the first directory of a shard that nobody here looks at.
    void warn_of_shards() const {
        std::error_code error;
        for (std::filesystem::directory_iterator at{top_, error}, end; !error && at != end;
             at.increment(error)) {
            if (std::ranges::contains(folders_, at->path(), &Folder::directory)) continue;
            if (const auto wills = redlock::detail::wills_in(at->path()); !wills || wills->empty()) continue;
            return printer_.problem(path_in_quotes(at->path()) +
                                    " has wills that this does not execute: name that directory, or set "
                                    "--shards for the tags of clusters");
        }
    }

    [[nodiscard]] bool has_problems() const noexcept { return !problems_.empty(); }

   private:
    struct Folder {
        Path directory;
        redlock::Redlock* locks = nullptr;
    };

    void note(const Path& path, const redlock::Failure& failure) {
        if (problems_.note(path, failure.code())) printer_.problem(reason_for(failure));
    }

    void report(const FoundWill& will) {
        for (const std::string& name : will.freed)
            printer_.result("Freed '" + redlock::detail::printable(name) + "'.");
        const std::size_t listed = will.contents.locks.size();
        if (will.failure) {
            note(will.path, *will.failure);
        } else if (will.is_of_other_user) {
            if (std::exchange(has_seen_other_user_, true)) return;
            printer_.problem("skipping the wills of other users, such as " + path_in_quotes(will.path) +
                             ": run as their user to execute them");
        } else if (will.is_of_other_boot) {
            printer_.problem(path_in_quotes(will.path) +
                             " is from an earlier boot, another machine or a container with its own boot ID, "
                             "so it frees nothing: removed");
        } else if (listed > will.freed.size()) {
            printer_.result(redlock::detail::joined({"Left ", listed - will.freed.size(), " of ", listed,
                                                     " alone: expired, already freed or adopted."}));
        }
    }

    const Path top_;
    Printer& printer_;
    std::optional<redlock::Redlock> locks_;
    std::optional<redlock::Shards> shards_;
    std::vector<Folder> folders_;
    Problems problems_;
    bool has_seen_other_user_ = false;
};

}  // namespace

int wills(const Settings& settings, const WillsSettings& how) {
    const bool comes_later = how.watches && !how.directory.empty() && is_missing(how.directory);
    if (const auto listed = redlock::detail::wills_in(how.directory); !listed && !comes_later)
        throw std::invalid_argument{reason_for(listed.error())};
    const redlock::Endpoints nodes = nodes_of(settings);
    const redlock::Options options = options_of(settings, nodes);
    ::signal(SIGPIPE, SIG_IGN);  // the locks matter more than the output
    std::optional<Alarm> alarm;
    if (how.watches) alarm.emplace();
    Printer printer{how.watches};
    WillFolders folders{how, nodes, options, printer};
    const std::size_t found = folders.look(alarm ? &*alarm : nullptr);
    folders.warn_of_shards();
    if (!alarm) {
        if (found == 0 && settings.is_verbose())
            printer.problem("no dead process has a will in " + path_in_quotes(how.directory));
        return folders.has_problems() ? failed : 0;
    }
    folders.connect();
    if (!alarm->is_prompt())
        printer.problem("inotify is not available, so a death may go unnoticed for 100 ms");
    printer.result("Watching " + path_in_quotes(how.directory) +
                   (comes_later ? ", which does not exist yet." : "."));
    for (bool goes_on = true; goes_on;) {
        goes_on = alarm->wait();
        folders.look(&*alarm);  // also after the signal: the holder may have been killed just before it
    }
    return 0;
}

}  // namespace command
