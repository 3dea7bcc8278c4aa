// SPDX-License-Identifier: Apache-2.0
// Executes wills through the ClientInterface of a Redlock, for will.hpp and the command-line tool.
#pragma once

#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <system_error>
#include <utility>
#include <vector>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/lazy.hpp"
#include "redlock/detail/client/client_interface.hpp"
#include "redlock/detail/engine/engine.hpp"
#include "redlock/detail/will/execution.hpp"
#include "redlock/detail/will/reading.hpp"
#include "redlock/detail/will/will_file.hpp"
#include "redlock/result.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Executes the wills of dead processes, and returns the result for each. It ignores a file if `skips(path)`.
template <class Skips>
[[nodiscard]] Result<std::vector<FoundWill>> execute_each_will(const ClientInterface::Owner& client,
                                                               const std::filesystem::path& directory,
                                                               const Skips& skips) {
    if (!is_open(client)) return closed_redlock(client);
    const auto paths = wills_in(directory);
    if (!paths) return paths.error();
    std::uint64_t boot = 0;
    try {
        boot = this_boot();
    } catch (const std::system_error& error) {
        return Failure{errc::invalid_argument, error.what()};
    }
    std::vector<FoundWill> wills;
    for (const std::filesystem::path& path : *paths) {
        if (auto will = skips(path) ? std::nullopt : read_will(path, boot)) wills.push_back(*std::move(will));
    }
    Execution<> execution{client->engine(), wills};
    if (execution.has_requests()) client->run_task(execution.send());
    execution.remove_files();
    return wills;
}

/// Executes the wills in one or more directories, and adds up the results.
class WillTotals {
   public:
    void execute(const ClientInterface::Owner& client, const std::filesystem::path& directory) {
        const auto wills = execute_each_will(client, directory, [](const auto& /*path*/) { return false; });
        if (!wills) return add(wills.error());
        EventQueue* const events = client->engine().context().events();
        for (const FoundWill& will : *wills) {
            freed_ += will.freed.size();
            if (will.failure) {
                add(*will.failure);
            } else if (will.is_of_other_boot) {
                report_will(events, WillEvent::Kind::other_boot, will.path);
            } else if (will.is_of_other_user) {
                report_will(events, WillEvent::Kind::other_user, will.path);
            }
        }
    }

    [[nodiscard]] Result<std::size_t> result() && {
        if (!failure_) return freed_;
        if (failures_ > 1 || freed_ > 0)
            failure_->set_advice(joined({"failures: ", failures_, ", resources freed: ", freed_}));
        return *std::move(failure_);
    }

   private:
    /// Keeps the first failure, but prefers `unreachable`, which tells the caller to try again.
    void add(const Failure& failure) {
        ++failures_;
        if (!failure_ || (failure == errc::unreachable && *failure_ != errc::unreachable)) failure_ = failure;
    }

    std::size_t freed_ = 0;
    std::size_t failures_ = 0;
    std::optional<Failure> failure_;
};

}}}  // namespace redlock::detail
