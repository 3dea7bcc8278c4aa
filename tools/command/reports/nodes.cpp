// SPDX-License-Identifier: Apache-2.0
// The only file of the command that uses the library's engine. This keeps list and break out of the headers.
#include "reports/nodes.hpp"

#include <algorithm>
#include <stdexcept>
#include <utility>

#include <redlock/detail/check/inspection.hpp>
#include <redlock/detail/check/questions.hpp>
#include <redlock/detail/check/statuses.hpp>
#include <redlock/detail/client/arguments.hpp>
#include <redlock/detail/client/client_interface.hpp>
#include <redlock/detail/engine/engine.hpp>

namespace command {
namespace {

namespace detail = redlock::detail;
using detail::Engine;
using redlock::Vote;
using Rounds = std::vector<detail::RoundPtr>;
using detail::Ballots;

Engine& engine_of(const redlock::Redlock& locks) { return detail::Inside::client_of(locks)->engine(); }

detail::RoundPtr round_of(Engine& engine, detail::Command command) {
    const auto now = engine.now();
    return engine.context().make_round(
        std::move(command), {detail::round_kinds::ask_all, now, now + engine.deadlines().limit({})});
}

/// Fails the node's part of all rounds that it has not answered.
void give_up(const Rounds& rounds, std::size_t node, const std::string& reason) {
    for (const auto& round : rounds) {
        if (round->ballots[node].vote == Vote::pending) round->set_vote(node, Vote::unreachable, reason);
    }
}

/// A node answers in order, so the reply to this request follows its replies to the rounds.
detail::RoundPtr barrier_after(Engine& engine, const Rounds& rounds) {
    auto barrier = round_of(engine, detail::question_command(Nodes::Request{"TIME"}));
    for (std::size_t i = 0; i < engine.size(); ++i) {
        const auto is_open = [i](const auto& round) { return round->ballots[i].vote == Vote::pending; };
        if (std::ranges::none_of(rounds, is_open)) barrier->skip(i);
    }
    return barrier;
}

/// Sends all rounds at once. Returns copies of their ballots, which late replies cannot change.
redlock::Task<std::vector<Ballots>> pipeline(Engine& engine, const Rounds& rounds,
                                             std::vector<std::string>& left_out) {
    co_await engine.next_turn(nullptr);
    for (std::size_t i = 0; i < engine.size(); ++i) {
        if (!left_out[i].empty()) give_up(rounds, i, left_out[i]);
    }
    for (const auto& round : rounds) engine.submit(round);
    // A script that a node did not know is sent again, after the first barrier.
    for (int pass = 0; pass < 2; ++pass) {
        const auto barrier = barrier_after(engine, rounds);
        co_await engine.verdict_of(barrier, nullptr);
        for (std::size_t i = 0; i < engine.size(); ++i) {
            const detail::Ballot& ballot = barrier->ballots[i];
            if (detail::is_answer(ballot.vote) || ballot.vote == Vote::refused) continue;
            left_out[i] = ballot.text.empty() ? "it does not answer" : ballot.text;
            give_up(rounds, i, left_out[i]);
        }
    }
    std::vector<Ballots> all;
    for (const auto& round : rounds) all.push_back(round->ballots);
    co_return all;
}

redlock::Task<bool> disconnect(Engine& engine) {
    co_await engine.next_turn(nullptr);
    for (std::size_t i = 0; i < engine.size(); ++i) engine.transport().drop(i, {});
    co_return true;
}

}  // namespace

Nodes::Nodes(redlock::Redlock locks)
    : locks_{std::move(locks)},
      role_requests_(engine_of(locks_).size(), Request{"INFO", "replication"}),
      left_out_(role_requests_.size()) {}

// We hold no locks, so the client need not wait for a hung node once more.
Nodes::~Nodes() { static_cast<void>(engine_of(locks_).run(disconnect(engine_of(locks_)))); }

std::size_t Nodes::quorum() const noexcept { return detail::quorum_of(size()); }

const redlock::Options& Nodes::options() const noexcept { return engine_of(locks_).options(); }

std::vector<redlock::NodeStatus> Nodes::refresh() {
    using State = redlock::NodeStatus::State;
    std::vector<redlock::NodeStatus> statuses =
        engine_of(locks_).run(detail::gather_statuses(engine_of(locks_)));
    for (std::size_t i = 0; i < size(); ++i) {
        const bool answers = statuses[i].state == State::up || statuses[i].state == State::quarantined;
        left_out_[i] = answers ? "" : statuses[i].detail;
    }
    // A master that becomes a replica keeps its connections.
    const auto roles = ask(role_requests_);
    for (std::size_t i = 0; i < size(); ++i) {
        if (detail::denial_of(roles[i].detail) != detail::Denial::none) role_requests_[i].clear();
        if (roles[i].vote != Vote::granted || detail::is_master(roles[i].detail)) continue;
        statuses[i].state = State::down;
        statuses[i].role = redlock::NodeStatus::Role::replica;
        statuses[i].detail = left_out_[i] = detail::not_a_master.text;
    }
    return statuses;
}

std::vector<redlock::Inspection> Nodes::inspect(const std::vector<std::string>& names) {
    constexpr std::size_t batch_names = 100;
    constexpr std::size_t batch_bytes = 256'000;
    Engine& engine = engine_of(locks_);
    std::vector<redlock::Inspection> all;
    for (auto name = names.begin(); name != names.end();) {
        Rounds rounds;
        for (std::size_t bytes = 0; name != names.end() && rounds.size() < batch_names && bytes < batch_bytes;
             ++name) {
            const detail::LockSpec spec{{*name}, engine.options().fence_suffix};
            rounds.push_back(round_of(engine, detail::peek_command(spec)));
            bytes += name->size();
        }
        for (const Ballots& ballots : engine.run(pipeline(engine, rounds, left_out_))) {
            all.push_back(detail::inspection_of(engine.reports(ballots), ballots, engine.options()));
        }
    }
    return all;
}

std::vector<redlock::NodeReport> Nodes::ask(const std::vector<Request>& requests) {
    Engine& engine = engine_of(locks_);
    Rounds rounds;
    for (std::size_t node = 0; node < size(); ++node) {
        rounds.push_back(round_of(engine, detail::question_command(requests[node])));
        rounds.back()->ask_only(node);
        if (requests[node].empty()) rounds.back()->skip(node);
    }
    Ballots answers;
    for (Ballots& ballots : engine.run(pipeline(engine, rounds, left_out_))) {
        const std::size_t node = answers.size();
        answers.push_back(requests[node].empty() ? detail::Ballot{Vote::granted} : std::move(ballots[node]));
    }
    return engine.reports(answers);
}

std::string_view Nodes::tag() const noexcept { return engine_of(locks_).transport().tag(); }

void Nodes::validate_name(const std::string& name) const {
    if (const auto bad = detail::check_names({name}, tag())) throw std::invalid_argument{bad->message()};
}

void say_failure(const redlock::NodeReport& node, const std::string& consequence) {
    say(detail::printable(node.endpoint + " " + consequence + ": " + node.detail));
}

}  // namespace command
