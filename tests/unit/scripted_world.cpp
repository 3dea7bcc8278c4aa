// SPDX-License-Identifier: Apache-2.0
#include "unit/scripted_world.hpp"

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <deque>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace redlock::test {
namespace {

constexpr std::string_view mark_name = "redlock-since";

// Returns an entry for Node::asked_of_mark, or an empty string if the request is about something else.
std::string mark_question_in(const Request& request) {
    if (request.size() < 2) return {};
    if (request[0] == "INFO") return request[1];
    if (request[0] == "GET" && request[1] == mark_name) return "GET";
    return request[1] == detail::mark_text ? "script" : "";
}

}  // namespace

Request words_of(std::string_view bytes) {
    std::vector<std::string_view> words;
    if (!detail::take_request(bytes, words) || !bytes.empty()) throw std::invalid_argument{"not one request"};
    return {words.begin(), words.end()};
}

std::string kind_of(const Request& request) {
    if (request.at(0) == "SET") return "acquire";
    if (!request.at(0).starts_with("EVAL")) return request.at(0);
    const bool has_arguments = request.size() > 3 + std::stoul(request.at(2));
    const std::pair<const detail::Script*, const char*> known[] = {
        {&detail::acquire_script, has_arguments ? "acquire" : "probe"},
        {&detail::fenced_acquire_script, "acquire"},
        {&detail::adopt_script, "adopt"},
        {&detail::commit_script, "commit"},
        {&detail::extend_script, "extend"},
        {&detail::restore_script, "restore"},
        {&detail::release_script, "release"},
        {&detail::enlist_script, "enlist"},
        {&detail::delist_script, "delist"},
        {&detail::vacancies_script, "vacancies"},
        {&detail::watch_script, "watch"},
        {&detail::peek_script, "peek"},
    };
    for (const auto& [script, name] : known) {
        if (request.at(1) == sha1_of(*script) || request.at(1) == text_of(*script)) return name;
    }
    return "another script";
}

std::string token_of(const Request& request) {
    return request.at(request.at(0) == "SET" ? 2 : 3 + std::stoul(request.at(2)));
}

World::World(std::size_t count) : nodes_(count), driver_{std::this_thread::get_id()} {
    for (std::size_t i = 0; i < count; ++i) {
        nodes_[i].info.run_id = std::string(39, 'r') + static_cast<char>('a' + i);
        nodes_[i].info.uptime = 24h;
        nodes_[i].redis.learn_scripts();  // as a login does
        nodes_[i].redis.set_has_old_marks(true);
    }
}

// A client's last owner may be one of the library's threads, which may still be running when the test ends.
World::~World() {
    std::unique_lock lock{mutex_};
    all_move_time = true;
    changed_.notify_all();
    changed_.wait(lock, [this] { return transports == 0; });
}

void World::refuse(std::size_t node) {
    serving(node, Serving::refuses);
    cut(node);
}

void World::resume(std::size_t node) {
    const std::lock_guard lock{mutex_};
    serving(node, Serving::yes);
    // The parked requests are older than all that are on their way.
    const auto next = events_.begin();
    const auto at = events_.empty() ? clock.now() : std::min(clock.now(), next->first);
    for (Event& event : std::exchange(parked_, {})) {
        if (event.node != node) {
            parked_.push_back(std::move(event));
        } else {
            events_.emplace_hint(next, at, std::move(event));
        }
    }
    if (nodes_[node].is_connecting) schedule(clock.now(), Event{Event::Kind::up, node});
    changed_.notify_all();
}

void World::cut(std::size_t i, OnTheirWay fate) {
    const std::lock_guard lock{mutex_};
    Node& node = nodes_.at(i);
    if (fate == OnTheirWay::vanish) {
        std::erase_if(events_, [i](const auto& e) {
            return e.second.node == i && e.second.kind == Event::Kind::arrival;
        });
        std::erase_if(parked_, [i](const Event& e) { return e.node == i; });
    }
    ++node.connection;
    node.is_connecting = false;
    if (node.is_connected && !std::exchange(node.is_broken, true)) {
        schedule(clock.now(), Event{Event::Kind::down, i});
    }
    changed_.notify_all();
}

void World::restart_empty(std::size_t i) {
    cut(i);
    const std::lock_guard lock{mutex_};
    nodes_.at(i).redis = {};
    nodes_.at(i).info.run_id.back() = static_cast<char>(nodes_.at(i).info.run_id.back() + 10);
    nodes_.at(i).info.uptime = 0s;
}

void World::flush(std::size_t i) {
    const std::lock_guard lock{mutex_};
    nodes_.at(i).redis.set_has_old_marks(false);
    nodes_.at(i).redis.store().forget_all();
}

bool World::is_connecting() const {
    const std::lock_guard lock{mutex_};
    return std::any_of(nodes_.begin(), nodes_.end(), [](const Node& n) { return n.is_connecting; });
}

std::vector<Handed> World::handed() const {
    const std::lock_guard lock{mutex_};
    return handed_;
}

std::vector<Handed> World::handed(const std::string& kind) const {
    std::vector<Handed> some = handed();
    std::erase_if(some, [&](const Handed& one) { return one.kind() != kind; });
    return some;
}

std::vector<Handed> World::handed_to(std::size_t node, const std::string& kind) const {
    std::vector<Handed> some = kind.empty() ? handed() : handed(kind);
    std::erase_if(some, [&](const Handed& one) { return one.node != node; });
    return some;
}

void World::forget_handed() {
    const std::lock_guard lock{mutex_};
    handed_.clear();
}

std::optional<std::string> World::get(std::size_t node, const std::string& key) {
    const ModelReply reply = execute(node, {"GET", key});
    if (reply.kind == ModelReply::Kind::nil) return std::nullopt;
    return reply.text;
}

std::size_t World::count_holding(const std::string& key) {
    std::size_t count = 0;
    for (std::size_t i = 0; i < size(); ++i) count += get(i, key) ? 1 : 0;
    return count;
}

std::size_t World::count_locks(std::size_t node) {
    const std::lock_guard lock{mutex_};
    const auto& entries = nodes_.at(node).redis.entries_at(wall_us_of(node));
    const auto is_lock = [](const auto& pair) {
        return !detail::ModelStore::is_counter(pair.second) && pair.first != mark_name;
    };
    return static_cast<std::size_t>(std::count_if(entries.begin(), entries.end(), is_lock));
}

ModelReply World::execute(std::size_t node, const Request& request) {
    const std::lock_guard lock{mutex_};
    const std::vector<std::string_view> words{request.begin(), request.end()};
    return nodes_.at(node).redis.execute(words, wall_us_of(node));
}

void World::put(std::size_t node, const std::string& key, const std::string& value,
                std::chrono::milliseconds ttl) {
    const ModelReply reply = execute(node, {"SET", key, value, "PX", std::to_string(ttl.count())});
    if (reply.kind == ModelReply::Kind::error) throw std::invalid_argument{reply.text};
}

void World::erase(std::size_t node, const std::string& key) { execute(node, {"DEL", key}); }

void World::let_arrive() {
    const std::lock_guard lock{mutex_};
    while (!events_.empty() && std::any_of(events_.begin(), events_.end(), [](const auto& e) {
        return e.second.kind == Event::Kind::arrival;
    })) {
        const auto at = std::find_if(events_.begin(), events_.end(),
                                     [](const auto& e) { return e.second.kind == Event::Kind::arrival; });
        clock.set(std::max(clock.now(), at->first));
        Event event = std::move(at->second);
        events_.erase(at);
        arrive(std::move(event));
    }
}

void World::serving(std::size_t node, Serving how) {
    const std::lock_guard lock{mutex_};
    nodes_.at(node).serving = how;
}

std::int64_t World::wall_us_of(std::size_t node) const {
    return wall_us_at_zero + (clock.now().time_since_epoch() + nodes_.at(node).clock_ahead) / 1us;
}

void World::schedule(ManualClock::time_point at, Event event) {
    const bool is_data = event.kind == Event::Kind::arrival || event.kind == Event::Kind::reply;
    for (auto later = events_.upper_bound(at); is_data && later != events_.end(); ++later) {
        const Event& other = later->second;
        if (other.kind == event.kind && other.node == event.node && other.connection == event.connection)
            at = later->first;
    }
    events_.emplace(at, std::move(event));
}

detail::Sent World::connect(std::size_t i) {
    const std::lock_guard lock{mutex_};
    Node& node = nodes_.at(i);
    if (node.is_connected) return detail::Sent::accepted;
    if (node.serving == Serving::refuses || clock.now() < node.retry_at) return detail::Sent::down;
    const bool was_connecting = std::exchange(node.is_connecting, true);
    if (!was_connecting && node.serving == Serving::yes) {
        schedule(clock.now() + node.connect_time, Event{Event::Kind::up, i});
    }
    if (!was_connecting) {
        schedule(clock.now() + connect_timeout, Event{Event::Kind::gave_up, i, node.connection});
    }
    return detail::Sent::connecting;
}

detail::Sent World::send(std::size_t i, std::string_view bytes) {
    if (const detail::Sent sent = connect(i); sent != detail::Sent::accepted) return sent;
    const std::lock_guard lock{mutex_};
    Node& node = nodes_.at(i);
    Request request = words_of(bytes);
    const bool is_about_time = kind_of(request) == "TIME";  // sent occasionally, outside of rounds
    if (is_about_time) ++node.times_asked;
    const std::string mark_question = mark_question_in(request);
    if (!mark_question.empty()) node.asked_of_mark.push_back(mark_question);
    const bool is_of_round = !is_about_time && mark_question.empty();
    if (is_of_round) handed_.push_back({i, clock.now(), polls_, request});
    if (!node.is_broken) {
        Event event{Event::Kind::arrival, i, node.connection, std::move(request)};
        schedule(clock.now() + node.round_trip / 2, std::move(event));
    }
    if (is_of_round) clock.advance(cost_of_sending);
    return detail::Sent::accepted;
}

bool World::may_connect_soon(std::size_t i) const {
    const std::lock_guard lock{mutex_};
    return nodes_.at(i).is_connecting && !nodes_.at(i).is_troubled;
}

detail::Fault World::fault(std::size_t i) const {
    const std::lock_guard lock{mutex_};
    return {nodes_.at(i).drops > 0 ? Vote::refused : Vote::unreachable, nodes_.at(i).why, nodes_.at(i).cause};
}

void World::keep_trying(std::size_t i, bool is_wanted) {
    const std::lock_guard lock{mutex_};
    nodes_.at(i).is_wanted = is_wanted;
}

void World::drop(std::size_t i, const detail::Fault& fault) {
    const std::lock_guard lock{mutex_};
    Node& node = nodes_.at(i);
    node.is_connected = node.is_connecting = node.is_broken = false;
    ++node.connection;
    ++node.drops;
    node.is_troubled = true;
    node.why = fault.text;
    node.cause = fault.cause;
    node.retry_at = clock.now() + backoff;
}

void World::arrive(Event event) {
    Node& node = nodes_[event.node];
    if (node.serving != Serving::yes) {
        parked_.push_back(std::move(event));
        return;
    }
    std::optional<ModelReply> reply;
    const auto& says = mark_question_in(event.request).empty() ? node.says : node.says_of_mark;
    if (says && kind_of(event.request) != "TIME") reply = says(event.request);
    if (node.hides_time && kind_of(event.request) == "TIME") {
        reply = ModelReply::error("NOPERM this user has no permissions to run the 'time' command");
    }
    if (!reply) reply = execute(event.node, event.request);
    if (event.connection != node.connection) return;
    const Nanoseconds work = event.request.front() == "GET" ? node.work_time / 10 : node.work_time;
    node.busy_until = std::max(node.busy_until, clock.now()) + work;
    ManualClock::time_point done = node.busy_until;
    if (node.fsync > 0ns) done += 2 * node.fsync - done.time_since_epoch() % node.fsync;
    schedule(done + node.round_trip / 2,
             Event{Event::Kind::reply, event.node, event.connection, {}, *std::move(reply)});
}

void World::happen(std::vector<Event>& news) {
    while (!events_.empty() && events_.begin()->first <= clock.now()) {
        Event event = std::move(events_.begin()->second);
        events_.erase(events_.begin());
        Node& node = nodes_[event.node];
        switch (event.kind) {
            case Event::Kind::arrival: arrive(std::move(event)); continue;
            case Event::Kind::reply:
                if (event.connection != node.connection) continue;
                node.is_troubled = false;
                break;
            case Event::Kind::up:
                if (!node.is_connecting || node.serving != Serving::yes) continue;
                node.is_connecting = false;
                node.is_connected = true;
                break;
            case Event::Kind::gave_up:
                if (!node.is_connecting || event.connection != node.connection) continue;
                node.is_connecting = false;
                node.is_troubled = true;
                node.retry_at = clock.now() + backoff;
                break;
            case Event::Kind::down:
                node.is_connected = false;
                node.is_broken = false;
                break;
        }
        news.push_back(std::move(event));
    }
}

std::optional<Nanoseconds> World::connect_wanted(std::optional<Nanoseconds> timeout) {
    for (std::size_t i = 0; i < nodes_.size(); ++i) {
        bool is_wanted = false;
        {
            const std::lock_guard lock{mutex_};
            is_wanted = nodes_[i].is_wanted;
            const Nanoseconds left = nodes_[i].retry_at - clock.now();
            if (is_wanted && left > 0ns) timeout = std::min(timeout.value_or(left), left);
        }
        if (is_wanted) static_cast<void>(connect(i));
    }
    return timeout;
}

std::vector<World::Event> World::wait(std::optional<Nanoseconds> timeout) {
    std::unique_lock lock{mutex_};
    ++polls_;
    std::vector<Event> news;
    const auto limit = clock.now() + timeout.value_or(24h);
    const bool is_own_thread = std::this_thread::get_id() == driver_;
    for (;;) {
        happen(news);
        if (!news.empty() || std::exchange(is_woken_, false) || limit <= clock.now()) break;
        if (!all_move_time && !is_own_thread) {
            changed_.wait_for(lock, std::min<Nanoseconds>(timeout.value_or(5ms), 5ms));
            happen(news);
            is_woken_ = false;
            break;
        }
        if (!events_.empty() && events_.begin()->first <= limit) {
            clock.set(events_.begin()->first);
        } else if (timeout) {
            clock.set(limit);
        } else {
            changed_.wait(lock, [this] { return is_woken_ || !events_.empty(); });
        }
    }
    if (!news.empty() && before_telling) {
        const auto hook = std::exchange(before_telling, {});
        lock.unlock();
        hook();
    }
    return news;
}

void World::let_only_own_thread_move_time() {
    const std::lock_guard lock{mutex_};
    all_move_time = false;
}

void World::wake() {
    const std::lock_guard lock{mutex_};
    is_woken_ = true;
    changed_.notify_all();
}

void World::random(std::span<unsigned char> bytes) {
    const std::lock_guard lock{mutex_};
    for (unsigned char& byte : bytes) {
        random_ = random_ * 6364136223846793005U + 1442695040888963407U;
        byte = static_cast<unsigned char>(random_ >> 56U);
        if (jitter && bytes.size() != Token::byte_count) byte = *jitter;
    }
}

ScriptedTransport::ScriptedTransport(World& world) : world_{world} {
    ++world.transports;
    for (std::size_t i = 0; i < world.size(); ++i) names_.push_back("memory://" + std::to_string(i));
}

ScriptedTransport::~ScriptedTransport() {
    const std::lock_guard lock{world_.mutex_};
    --world_.transports;
    world_.changed_.notify_all();
}

bool ScriptedTransport::poll(detail::TransportEvents& events, std::optional<Nanoseconds> timeout) {
    timeout = world_.connect_wanted(timeout);
    const auto news = world_.wait(timeout);
    if (!events.on_awake()) return false;
    for (const World::Event& event : news) tell(event, events);
    return true;
}

void ScriptedTransport::tell(const World::Event& event, detail::TransportEvents& events) {
    const bool is_reply = event.kind == World::Event::Kind::reply;
    // The connection was dropped meanwhile.
    if (is_reply && event.connection != world_[event.node]->connection) return;
    switch (event.kind) {
        case World::Event::Kind::up: {
            const detail::NodeInfo info = world_[event.node]->info;
            return events.on_up(event.node, info);
        }
        case World::Event::Kind::gave_up:
            return events.on_down(event.node, {Vote::timeout, "no connection in time"});
        case World::Event::Kind::down:
            return events.on_down(event.node, {Vote::unreachable, "the connection was cut"});
        case World::Event::Kind::reply: break;
        case World::Event::Kind::arrival: return;
    }
    using Kind = ModelReply::Kind;
    const ModelReply& reply = event.reply;
    std::deque<std::string> texts;
    std::vector<detail::Reply> elements;
    if (reply.has_text) elements.push_back({Kind::text, 0, reply.text, {}});
    for (const std::int64_t number : reply.elements) {
        elements.push_back(reply.are_texts
                               ? detail::Reply{Kind::text, 0, texts.emplace_back(std::to_string(number)), {}}
                               : detail::Reply{Kind::integer, number, {}, {}});
    }
    events.on_reply(event.node, {reply.kind, reply.integer, reply.text, elements});
}

Options guarded_options() {
    Options options;
    options.notify = false;
    options.owner.clear();
    options.observer = nullptr;
    options.watch_idle = false;
    return options;
}

Options plain_options() {
    Options options = guarded_options();
    options.fencing = false;
    options.restart_quarantine = 0ms;
    return options;
}

ScriptedRedlock connect_to(World& world, const Options& options) {
    return ScriptedRedlock{std::make_unique<ScriptedTransport>(world), options, world.clock};
}

ScriptedRedlock connected_to(World& world, const Options& options) {
    ScriptedRedlock locks = connect_to(world, options);
    {
        auto lock = locks.try_lock("warm-up", 10s);
        world.clock.advance(1s);
        static_cast<void>(lock->nodes());
        lock->unlock();
    }
    world.clock.advance(1s);
    world.forget_handed();
    return locks;
}

}  // namespace redlock::test
