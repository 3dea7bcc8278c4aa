// SPDX-License-Identifier: Apache-2.0
// Sends batches of requests to the nodes over the library's connections.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

#include <redlock/redlock.hpp>

#include "settings/settings.hpp"

namespace command {

/// A node that fails to answer is left out until the next refresh(), so it costs one timeout in all.
class Nodes {
   public:
    using Request = std::vector<std::string>;

    explicit Nodes(redlock::Redlock locks);
    Nodes(const Nodes&) = delete;
    Nodes& operator=(const Nodes&) = delete;
    ~Nodes();

    [[nodiscard]] std::size_t size() const noexcept { return left_out_.size(); }
    [[nodiscard]] std::size_t quorum() const noexcept;
    [[nodiscard]] const redlock::Options& options() const noexcept;

    /// Returns the hash tag that all names need, or an empty string.
    [[nodiscard]] std::string_view tag() const noexcept;
    /// Throws std::invalid_argument if no lock on these nodes can have this name.
    void validate_name(const std::string& name) const;

    /// Connects, and finds out which nodes answer. Call it first.
    std::vector<redlock::NodeStatus> refresh();

    /// Like Redlock::inspect() for each name.
    [[nodiscard]] std::vector<redlock::Inspection> inspect(const std::vector<std::string>& names);

    /// Sends each node its own request; an empty one gets an empty reply. If a report's vote is `granted`,
    /// its detail is the reply. Otherwise it is the reason for the failure.
    [[nodiscard]] std::vector<redlock::NodeReport> ask(const std::vector<Request>& requests);

   private:
    redlock::Redlock locks_;
    std::vector<Request> role_requests_;  ///< empty for a node that has denied it
    std::vector<std::string> left_out_;   ///< the reason for each node; empty if the node answers
};

/// Writes a line about a node's failure to standard error.
void say_failure(const redlock::NodeReport& node, const std::string& consequence);

}  // namespace command
