// SPDX-License-Identifier: Apache-2.0
// Asks all nodes about themselves, for check().
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

#include "redlock/check.hpp"
#include "redlock/check/questions.hpp"
#include "redlock/check/report.hpp"
#include "redlock/core/claim.hpp"
#include "redlock/core/command.hpp"
#include "redlock/core/round_factory.hpp"
#include "redlock/engine/engine.hpp"
#include "redlock/options.hpp"
#include "redlock/result.hpp"
#include "redlock/task.hpp"
#include "redlock/token.hpp"

namespace redlock { inline namespace v0_3 { namespace detail {

/// One survey. Changes nothing on the nodes.
template <class Transport, class Clock>
class Survey {
   public:
    using EngineType = Engine<Transport, Clock>;
    using TimePoint = typename Clock::time_point;
    using RoundPtr = typename EngineType::RoundPtr;

    /// `resource`: whose keys are to be asked about too; empty: none.
    Survey(EngineType& engine, const Token& random, const std::string& resource)
        : engine_{engine},
          probes_{right_probes(nowhere(random, resource), "redlock:" + random.str(), options())} {
        if (resource.empty()) return;
        keys_.push_back(resource);
        if (options().fencing) keys_.push_back(fence_key(resource, options().fence_suffix));
        if (options().notify) keys_.push_back(queue_key(resource, options().queue_suffix));
    }

    /// First TIME, for which connections are made; then the questions, all at once where the backlog has room
    /// for them, to the nodes that have answered. Takes at most connect_timeout and node_timeout together.
    Task<CheckReport> run() {
        const TimePoint began = engine_.now();
        const TimePoint connect_by = began + options().connect_timeout;
        const RoundPtr contact = engine_.make_round(time_command(), began, connect_by);
        contact->wants_all = true;
        co_await engine_.verdict_of(contact, nullptr);
        contact_ = contact;
        absent_since_.resize(engine_.size());
        note_absent(contact);
        asked_at_ = engine_.now();
        wall_us_ = engine_.wall_us();
        until_ = connect_by + options().node_timeout;
        const std::vector<Words> questions = all_questions();
        // Each node answers in order: when it has answered the last of a batch, it has answered all.
        const std::size_t batch = options().backlog / 4;  // there is room for other calls too
        time_ = ask(time_command());
        for (const Words& words : questions) {
            answers_.push_back(round_of(question_command(words)));
            if (answers_.size() % batch == 0) {
                // A node that hangs must not take the time of the others.
                const RoundPtr end_of_batch = answers_.back();
                const TimePoint batch_until =
                    engine_.now() + std::chrono::nanoseconds{options().node_timeout};
                if ((until_ - batch_until).count() > 0) end_of_batch->deadline = batch_until;
                co_await engine_.verdict_of(end_of_batch, nullptr);
                note_absent(end_of_batch);
            } else {
                engine_.post(answers_.back());
            }
        }
        last_ = round_of(time_command());
        co_await engine_.verdict_of(last_, nullptr);
        note_absent(last_);
        co_await engine_.verdict_of(late_connects(), nullptr);
        co_return report_of(facts(), probes_, options(), wall_us_);
    }

   private:
    using Words = std::vector<std::string>;

    [[nodiscard]] const Options& options() const noexcept { return engine_.options(); }

    /// A key that does not exist, and that whoever may use the resource's key is likely to have rights to.
    [[nodiscard]] static std::string nowhere(const Token& random, const std::string& resource) {
        return (resource.empty() ? "redlock-check" : resource) + ":" + random.str();
    }

    /// Who has not answered is asked nothing more.
    void note_absent(const RoundPtr& round) {
        for (std::size_t i = 0; i < engine_.size(); ++i) {
            if (!absent_since_[i] && !has_answered(*round, i)) absent_since_[i] = round;
        }
    }

    // ---- asking ------------------------------------------------------------------------------------

    /// It answers with an error where it does not permit TIME.
    [[nodiscard]] bool has_answered(const Round<TimePoint>& time, std::size_t node) const {
        const Vote vote = time.ballots[node].vote;
        if (vote == Vote::granted) return true;
        return vote == Vote::refused && engine_.node(node).is_up && !engine_.node(node).is_duplicate;
    }

    [[nodiscard]] RoundPtr round_of(Command command) {
        RoundPtr round = engine_.make_round(std::move(command), asked_at_, until_);
        round->wants_all = true;
        for (std::size_t i = 0; i < engine_.size(); ++i) {
            if (absent_since_[i]) round->settle(i, Vote::unreachable);
        }
        return round;
    }
    /// A connect began a little later than the survey, and ends later too: only then does it say why it
    /// failed.
    [[nodiscard]] RoundPtr late_connects() {
        RoundPtr round = engine_.make_round(time_command(), asked_at_, until_);
        round->wants_all = true;
        for (std::size_t i = 0; i < engine_.size(); ++i) {
            const bool is_late = absent_since_[i] == contact_ && engine_.transport().is_promising(i);
            if (!is_late) round->settle(i, Vote::unreachable);
        }
        return round;
    }
    [[nodiscard]] RoundPtr ask(Command command) {
        RoundPtr round = round_of(std::move(command));
        engine_.post(round);
        return round;
    }

    /// About itself, about rights, and two about each key.
    [[nodiscard]] std::vector<Words> all_questions() const {
        std::vector<Words> all = self_questions();
        for (const RightProbe& probe : probes_) all.push_back(probe.words);
        for (const std::string& key : keys_) {
            for (const Words& words : key_probes(key)) all.push_back(words);
        }
        return all;
    }
    [[nodiscard]] const RoundPtr& answer_on_self(SelfQuestion::Index question) const {
        return answers_[question];
    }
    [[nodiscard]] const RoundPtr& answer_on_right(std::size_t right) const {
        return answers_[SelfQuestion::count + right];
    }
    [[nodiscard]] const RoundPtr& answer_on_key(std::size_t key, std::size_t which) const {
        return answers_[SelfQuestion::count + probes_.size() + 2 * key + which];
    }

    // ---- answers -----------------------------------------------------------------------------------

    /// Why there was no answer is no answer.
    [[nodiscard]] static Said said(const RoundPtr& round, std::size_t node) {
        const Ballot& ballot = round->ballots[node];
        const bool is_said = ballot.vote == Vote::granted || ballot.vote == Vote::refused;
        return {ballot.vote != Vote::granted, is_said ? ballot.text : std::string{}};
    }
    [[nodiscard]] static Denial denial(const RoundPtr& round, std::size_t node) {
        const Said answer = said(round, node);
        return answer.is_error ? denial_of(answer.text) : Denial::none;
    }

    /// The one that is asked by a script may be refused for the script.
    [[nodiscard]] Denial denial_of_right(std::size_t right, std::size_t node) const {
        const bool is_own = probes_[right].right != "subscribe" ||
                            answer_on_right(right)->ballots[node].text.find("subscribe") != std::string::npos;
        return is_own ? denial(answer_on_right(right), node) : Denial::none;
    }

    [[nodiscard]] std::vector<NodeFacts> facts() const {
        std::vector<NodeFacts> all;
        for (std::size_t i = 0; i < engine_.size(); ++i) {
            all.push_back(absent_since_[i] ? facts_of_absent(i) : facts_of(i));
        }
        return all;
    }

    [[nodiscard]] NodeFacts facts_of_absent(std::size_t i) const {
        const Ballot& ballot = absent_since_[i]->ballots[i];
        NodeFacts facts{std::string{engine_.transport().endpoint(i)}, false, ballot.vote, ballot.text};
        if (facts.vote == Vote::timeout && facts.fault.empty()) {
            const auto waited = std::chrono::duration_cast<std::chrono::milliseconds>(
                engine_.now() - (absent_since_[i] == contact_ ? contact_->started : asked_at_));
            facts.fault = joined({"no answer within ", waited.count(), " ms"});
        }
        facts.same_server_as = engine_.node(i).same_server_as;
        add_cause(i, facts);
        add_jump(i, facts);
        return facts;
    }

    /// The connection may know more than that there was no answer in time.
    void add_cause(std::size_t i, NodeFacts& facts) const {
        const Fault fault = engine_.transport().fault(i);
        if (engine_.node(i).is_up || fault.cause == Cause::other) return;
        facts.vote = fault.vote;
        facts.fault = fault.text;
        facts.cause = fault.cause;
    }

    [[nodiscard]] NodeFacts facts_of(std::size_t i) const {
        NodeFacts facts{std::string{engine_.transport().endpoint(i)}, true, Vote::granted, {}};
        facts.server = said(answer_on_self(SelfQuestion::server), i);
        facts.memory = said(answer_on_self(SelfQuestion::memory), i);
        facts.persistence = said(answer_on_self(SelfQuestion::persistence), i);
        facts.replication = said(answer_on_self(SelfQuestion::replication), i);
        facts.fsync = said(answer_on_self(SelfQuestion::fsync), i);
        facts.time = denial(time_, i);
        for (std::size_t k = 0; k < probes_.size(); ++k) facts.rights.push_back(denial_of_right(k, i));
        for (std::size_t k = 0; k < keys_.size(); ++k) {
            const bool is_denied = denial(answer_on_key(k, 0), i) == Denial::key ||
                                   denial(answer_on_key(k, 1), i) == Denial::key;
            if (is_denied) facts.no_keys.push_back(keys_[k]);
        }
        add_write_refusal(i, facts);
        const Ballot& time = time_->ballots[i];
        facts.latency = std::min({contact_->ballots[i].latency, time.latency, last_->ballots[i].latency});
        if (time.vote == Vote::granted && !time.values.empty()) {
            const std::chrono::microseconds ahead{time.values.front() - wall_us_};
            facts.clock_offset = ahead - time.latency / 2;
        }
        add_jump(i, facts);
        facts.quarantine = engine_.quarantine_at(i);
        facts.certificate = engine_.node(i).certificate;
        return facts;
    }

    /// A write that is well but for its syntax is refused for its syntax; but first for its key.
    void add_write_refusal(std::size_t i, NodeFacts& facts) const {
        const bool is_other_key = denial(answer_on_right(0), i) == Denial::key;
        facts.is_write_unknown = is_other_key && keys_.empty();
        const Said write = said(is_other_key && !keys_.empty() ? answer_on_key(0, 1) : answer_on_right(0), i);
        if (!write.is_error || write.text.empty() || write.text.starts_with("ERR") ||
            denial_of(write.text) != Denial::none)
            return;
        facts.write_refusal = write.text;
    }

    void add_jump(std::size_t i, NodeFacts& facts) const {
        const auto& jump = engine_.node(i).clock.last_jump();
        if (!jump) return;
        facts.jump = jump->by;
        facts.jump_is_of_another_server = jump->is_of_another_server;
        facts.jump_age = engine_.now() - jump->noticed;
    }

    EngineType& engine_;
    std::vector<RightProbe> probes_;
    std::vector<std::string> keys_;  ///< of the resource
    RoundPtr contact_;
    std::vector<RoundPtr> absent_since_;  ///< of each node: what it did not answer
    TimePoint asked_at_{};
    TimePoint until_{};
    std::int64_t wall_us_ = 0;  ///< at asked_at_
    RoundPtr time_;
    std::vector<RoundPtr> answers_;  ///< to all_questions()
    RoundPtr last_;
};

}}}  // namespace redlock::detail
