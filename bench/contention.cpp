// SPDX-License-Identifier: Apache-2.0
// Contention: a release that notifies one waiter, compared with one that notifies all and with polling, from
// many processes and from many threads.
//
// Contenders are threads of processes that run this same program (run_contender), usually one thread per
// process. A board in shared memory tells them what to do, and they record their times there (all share
// CLOCK_MONOTONIC). Within each repetition the variants run one after another.
#include <benchmark/benchmark.h>
#include <sys/mman.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <exception>
#include <filesystem>
#include <memory>
#include <optional>
#include <random>
#include <redlock/custom.hpp>
#include <stdexcept>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

#include "benchmarks.hpp"
#include "broadcast.hpp"
#include "environment.hpp"
#include "latency.hpp"
#include "length.hpp"
#include "support/child_process.hpp"

namespace redlock::bench {
namespace {

using namespace std::chrono_literals;

constexpr std::size_t node_count = 5;
constexpr std::size_t contenders_max = 100;
constexpr std::size_t passages_max = std::size_t{1} << 20U;
constexpr const char* contender_flag = "--contender";

// How a contender learns that the resource may be free.
enum class Manner : std::uint8_t { notified, broadcast, polls_50_to_250, polls_100, polls_by_default };

constexpr std::array manners{Manner::notified, Manner::broadcast, Manner::polls_50_to_250, Manner::polls_100,
                             Manner::polls_by_default};

std::string name_of(Manner manner) {
    switch (manner) {
        case Manner::notified: return "notified";
        case Manner::broadcast: return "broadcast";
        case Manner::polls_50_to_250: return "polls_50_to_250";
        case Manner::polls_100: return "polls_100";
        case Manner::polls_by_default: break;
    }
    return "polls_by_default";
}

Options options_of(Manner manner, bool fencing, std::int64_t pass_limit_ms) {
    Options options;
    options.fencing = fencing;
    options.notify = manner == Manner::notified;
    options.pass_limit = std::chrono::milliseconds{pass_limit_ms};
    if (manner == Manner::broadcast) options.retry.decide = BroadcastListener::after_split;
    if (manner == Manner::polls_100) options.retry.decide = [](auto, const auto&) { return 100ms; };
    if (manner == Manner::polls_50_to_250) {
        options.retry.decide = [random = std::mt19937{std::random_device{}()}](auto, const auto&) mutable {
            return std::chrono::milliseconds{std::uniform_int_distribution{50, 250}(random)};
        };
    }
    return options;
}

std::int64_t now_ns() {
    return std::chrono::duration_cast<std::chrono::nanoseconds>(SteadyClock::now().time_since_epoch())
        .count();
}

// One period in which a contender held the lock.
struct Passage {
    std::int64_t wanted_ns;
    std::int64_t granted_ns;
    std::int64_t unlocked_ns;
    bool is_second_trip;  // true if the fencing token took a second round trip
};

// Shared by all processes. Fields that are not atomic are written before `go`, or before the count that
// covers them.
struct Board {
    Manner manner;
    bool fencing;
    bool is_resource_of_each;  // each contender has a resource of its own
    bool is_mixed;             // every other contender polls and notifies no waiter
    std::int64_t hold_us;
    std::int64_t spread_us;  // held up to this much longer, at random
    std::int64_t rest_us;    // between unlock() and the next lock()
    std::array<char, 4096> uris;
    std::array<char, 256> resource;
    std::atomic<std::uint32_t> ready;
    std::atomic<bool> go;
    std::atomic<std::uint64_t> acquires;  // sent, to each node
    std::array<std::atomic<std::uint64_t>, contenders_max> counts;
    std::array<std::atomic<std::int64_t>, contenders_max> waiting_since_ns;  // 0 unless it is in lock()
    std::array<Passage, passages_max> passages;  // each contender has an equal part
    std::uint32_t processes;
    std::uint32_t threads;  // contenders per process
    std::int64_t pass_limit_ms;

    [[nodiscard]] std::size_t contenders() const { return std::size_t{processes} * threads; }
    [[nodiscard]] std::size_t room() const { return passages_max / contenders(); }
    [[nodiscard]] bool is_peer(std::size_t index) const { return is_mixed && index % 2 == 1; }
};

static_assert(std::atomic<std::uint64_t>::is_always_lock_free);

// A file that all processes map. A page takes memory only once it is written to.
class SharedBoard {
   public:
    explicit SharedBoard(const std::string& path) : path_{path} {
        const test::FileDescriptor file{::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600)};
        if (!file || ::ftruncate(file.get(), sizeof(Board)) != 0) test::throw_errno("board");
        memory_ = ::mmap(nullptr, sizeof(Board), PROT_READ | PROT_WRITE, MAP_SHARED, file.get(), 0);
        if (memory_ == MAP_FAILED) test::throw_errno("mmap");
    }
    SharedBoard(const SharedBoard&) = delete;
    SharedBoard& operator=(const SharedBoard&) = delete;
    ~SharedBoard() { ::munmap(memory_, sizeof(Board)); }

    [[nodiscard]] const std::string& path() const noexcept { return path_; }
    [[nodiscard]] Board* operator->() const noexcept { return static_cast<Board*>(memory_); }

   private:
    std::string path_;
    void* memory_ = nullptr;
};

// ---- a contender ----------------------------------------------------------------------------------

// Counts acquire requests (a SET, or a script with a SET in it) and second round trips. Sends releases with
// the broadcast script if the variant asks for that.
class ContendersTransport : public hiredis::Transport {
   public:
    ContendersTransport(std::vector<Endpoint> nodes, const Options& options,
                        std::atomic<std::uint64_t>& acquires)
        : hiredis::Transport{std::move(nodes), options}, acquires_{acquires} {}

    detail::Sent send(std::size_t node, std::string_view request) override {
        const auto names = [=](const detail::Script& script) {
            return request.find(detail::sha1_of(script)) != std::string_view::npos;
        };
        const bool is_set = request.starts_with("*6\r\n$3\r\nSET\r\n");
        // A probe uses the same script with fewer arguments, and sets nothing.
        const bool is_tie_break = request.starts_with("*6\r\n") && names(detail::acquire_script);
        if (is_set || is_tie_break || names(detail::fenced_acquire_script)) ++acquires_;
        if (names(detail::commit_script)) ++commits_;
        if (is_broadcasting_) return hiredis::Transport::send(node, as_broadcast(request));
        return hiredis::Transport::send(node, request);
    }
    [[nodiscard]] std::uint64_t commits() const noexcept { return commits_; }
    void set_broadcasting(bool is_on) noexcept { is_broadcasting_ = is_on; }

   private:
    std::atomic<std::uint64_t>& acquires_;
    std::atomic<std::uint64_t> commits_{0};
    std::atomic<bool> is_broadcasting_{false};
};

// Each of its threads locks, holds and unlocks until the process is killed.
[[noreturn]] void contend(Board& board, std::size_t process) {
    std::string resource = board.resource.data();
    if (board.is_resource_of_each) resource += "/" + std::to_string(process);
    const Manner manner = board.is_peer(process) ? Manner::polls_50_to_250 : board.manner;
    const Options options = options_of(manner, board.fencing, board.pass_limit_ms);
    const Endpoints nodes = std::string_view{board.uris.data()};
    auto transport = std::make_unique<ContendersTransport>(nodes.list(), options, board.acquires);
    ContendersTransport& counting = *transport;
    // A plain Redlock would accept this transport too, but call the send() of its base class.
    BasicRedlock<ContendersTransport, LeaseClock> locks{std::move(transport), options};
    std::optional<BroadcastListener> listener;
    if (manner == Manner::broadcast) listener.emplace(nodes, resource);
    static_cast<void>(locks.inspect(resource));  // connects
    ++board.ready;
    while (!board.go) std::this_thread::sleep_for(1ms);
    const auto take_turns = [&](std::size_t index) {
        std::mt19937 random{std::random_device{}()};
        std::uniform_int_distribution spread{std::int64_t{0}, board.spread_us};
        for (std::uint64_t count = 0;; ++count) {
            Passage passage{now_ns(), 0, 0, false};
            board.waiting_since_ns[index] = passage.wanted_ns;
            const auto commits = counting.commits();
            auto lock = listener ? listener->lock(locks, resource)
                                 : locks.lock(resource, {.ttl = 10s, .wait = forever});
            if (!lock) throw Error{lock.error()};
            passage.granted_ns = now_ns();
            board.waiting_since_ns[index] = 0;
            passage.is_second_trip = counting.commits() != commits;
            std::this_thread::sleep_for(std::chrono::microseconds{board.hold_us + spread(random)});
            counting.set_broadcasting(listener.has_value());
            static_cast<void>(lock->unlock());
            counting.set_broadcasting(false);
            passage.unlocked_ns = now_ns();
            if (count < board.room()) board.passages[index * board.room() + count] = passage;
            board.counts[index] = count + 1;
            if (board.rest_us > 0) std::this_thread::sleep_for(std::chrono::microseconds{board.rest_us});
        }
    };
    std::vector<std::thread> others;
    for (std::size_t i = 1; i < board.threads; ++i)
        others.emplace_back(take_turns, process * board.threads + i);
    take_turns(process * board.threads);
    std::abort();  // not reached: the threads run until they are killed
}

// ---- the contest ----------------------------------------------------------------------------------

// With -O3, g++ 16 takes a temporary Options for uninitialized.
const Options defaults;

struct Setting {
    std::size_t processes = 8;
    std::size_t threads = 1;  // per process
    Manner manner = Manner::notified;
    bool fencing = false;
    Path path = Path::unix_socket;
    std::chrono::microseconds hold{1000};
    std::chrono::microseconds spread{0};
    std::chrono::microseconds rest{0};
    std::chrono::milliseconds pass_limit = defaults.pass_limit;
    bool is_resource_of_each = false;
    bool is_mixed = false;
    bool are_counters_skewed = false;  // the nodes' fencing counters are driven apart again and again
    std::chrono::milliseconds warm_up{300};
    std::chrono::milliseconds window{0};
};

// The results of a run, within its window.
struct Outcome {
    double locks_per_s = 0;
    double sets_per_lock = 0;   // per node; with fencing, scripts in place of SETs
    double requests_per_s = 0;  // at all nodes
    double wait_p50_us = 0;
    double wait_max_us = 0;
    double handover_p50_us = 0;
    double handovers_per_s = 0;  // from one contender to another
    double second_trips = 0;     // the share of locks that took a second round trip
    double fewest_share = 0;     // locks of the process with the fewest, relative to an equal share
    double peers_share = 0;      // the peers' share of the locks, in a mixed fleet
};

// Requests at the nodes. Of the commands within scripts, `all` counts only `set`.
struct Requests {
    std::uint64_t all = 0;
    std::uint64_t notices = 0;  // published by scripts

    static Requests now() {
        auto& cluster = Environment::instance().cluster();
        return {cluster.command_stat("set") + cluster.command_stat("evalsha") + cluster.command_stat("eval"),
                cluster.command_stat("publish")};
    }
};

class Contest {
   public:
    static Outcome run(const Setting& setting) {
        Contest contest{setting};
        contest.start();
        return contest.measure();
    }

   private:
    explicit Contest(const Setting& setting) : setting_{setting}, resource_{Environment::fresh_resource()} {
        std::string uris;
        for (const auto& uri : Environment::instance().uris(setting.path, node_count)) {
            uris += (uris.empty() ? "" : ",") + uri;
        }
        uris.copy(board_->uris.data(), board_->uris.size() - 1);
        resource_.copy(board_->resource.data(), board_->resource.size() - 1);
        board_->manner = setting.manner;
        board_->fencing = setting.fencing;
        board_->is_resource_of_each = setting.is_resource_of_each;
        board_->is_mixed = setting.is_mixed;
        board_->hold_us = setting.hold.count();
        board_->spread_us = setting.spread.count();
        board_->rest_us = setting.rest.count();
        board_->processes = static_cast<std::uint32_t>(setting.processes);
        board_->threads = static_cast<std::uint32_t>(setting.threads);
        board_->pass_limit_ms = setting.pass_limit.count();
    }

    void start() {
        const auto self = std::filesystem::read_symlink("/proc/self/exe").string();
        for (std::size_t i = 0; i < setting_.processes; ++i) {
            test::Command command{{self, contender_flag, board_.path(), std::to_string(i)}};
            processes_.push_back(std::make_unique<test::ChildProcess>(command));
        }
        if (!test::eventually(30s, [this] { return board_->ready == setting_.processes; })) {
            throw std::runtime_error("a contender did not start");
        }
        if (setting_.is_resource_of_each) occupy();
        board_->go = true;
    }

    // Locks all resources as a client that never releases them.
    void occupy() {
        for (std::size_t n = 0; n < node_count; ++n) {
            auto& node = Environment::instance().cluster()[n];
            for (std::size_t i = 0; i < setting_.processes; ++i) {
                node.query({"SET", resource_ + "/" + std::to_string(i), "another", "PX", "600000"});
            }
        }
    }

    Outcome measure() {
        std::this_thread::sleep_for(setting_.warm_up);
        const auto begin = now_ns();
        const std::uint64_t acquires = board_->acquires;
        const auto before = Requests::now();
        pass_window();
        const auto end = now_ns();
        const Traffic traffic{board_->acquires - acquires, Requests::now().all - before.all};
        const double open_wait_us = longest_open_wait_us(end);
        for (auto& process : processes_) {
            if (!process->running()) throw std::runtime_error("a contender ended early");
            process->kill();
        }
        if (setting_.manner == Manner::broadcast && Requests::now().notices == before.notices) {
            throw std::runtime_error("no release was broadcast");
        }
        Outcome outcome = evaluate(begin, end, traffic);
        outcome.wait_max_us = std::max(outcome.wait_max_us, open_wait_us);
        return outcome;
    }

    void pass_window() const {
        const auto end = SteadyClock::now() + setting_.window;
        while (setting_.are_counters_skewed && SteadyClock::now() < end) {
            skew_counters();
            std::this_thread::sleep_for(10ms);
        }
        std::this_thread::sleep_until(end);
    }

    // Raises each node's fencing counter by a different amount, so that no two grant the same token.
    void skew_counters() const {
        constexpr std::size_t step = 1'000'000;  // a second of the clock, which the counters follow
        for (std::size_t n = 0; n < node_count; ++n) {
            auto& node = Environment::instance().cluster()[n];
            node.query({"INCRBY", detail::fence_key(resource_), std::to_string((n + 1) * step)});
        }
    }

    // The longest of the waits that have not ended. A starving contender has no other.
    [[nodiscard]] double longest_open_wait_us(std::int64_t end) const {
        double longest = 0;
        for (std::size_t i = 0; i < board_->contenders(); ++i) {
            const std::int64_t since = board_->waiting_since_ns[i];
            if (since != 0 && !board_->is_peer(i)) longest = std::max(longest, microseconds(end - since));
        }
        return longest;
    }

    // Counted within the window.
    struct Traffic {
        std::uint64_t acquires;  // as the contenders counted them
        std::uint64_t requests;  // as the nodes counted them
    };

    struct Turn {
        Passage passage;
        std::size_t who;
    };

    // The passages whose grant lies in the window, in the order of the grants.
    [[nodiscard]] std::vector<Turn> turns(std::int64_t begin, std::int64_t end) const {
        std::vector<Turn> all;
        for (std::size_t i = 0; i < board_->contenders(); ++i) {
            const std::size_t count = board_->counts[i];
            if (count > board_->room()) throw std::runtime_error("the window has too many locks to record");
            for (std::size_t n = 0; n < count; ++n) {
                const Passage& passage = board_->passages[i * board_->room() + n];
                if (passage.granted_ns >= begin && passage.granted_ns < end) all.push_back({passage, i});
            }
        }
        std::sort(all.begin(), all.end(),
                  [](const Turn& a, const Turn& b) { return a.passage.granted_ns < b.passage.granted_ns; });
        return all;
    }

    [[nodiscard]] Outcome evaluate(std::int64_t begin, std::int64_t end, const Traffic& traffic) const {
        const auto all = turns(begin, end);
        const double seconds = static_cast<double>(end - begin) / 1e9;
        Outcome outcome;
        outcome.requests_per_s = static_cast<double>(traffic.requests) / seconds;
        if (all.empty()) return outcome;
        const auto count = static_cast<double>(all.size());
        outcome.locks_per_s = count / seconds;
        outcome.sets_per_lock = static_cast<double>(traffic.acquires) / count / node_count;
        std::vector<double> waits;
        std::vector<double> handovers;
        std::vector<double> shares(setting_.processes, 0);
        for (std::size_t i = 0; i < all.size(); ++i) {
            const auto& [passage, who] = all[i];
            outcome.peers_share += board_->is_peer(who) ? 1 / count : 0;
            if (!board_->is_peer(who)) waits.push_back(microseconds(passage.granted_ns - passage.wanted_ns));
            outcome.second_trips += passage.is_second_trip ? 1 / count : 0;
            shares[who / setting_.threads] += static_cast<double>(setting_.processes) / count;
            if (i == 0 || all[i - 1].who == who) continue;
            if (passage.wanted_ns >= all[i - 1].passage.unlocked_ns) continue;  // it was not waiting yet
            handovers.push_back(microseconds(passage.granted_ns - all[i - 1].passage.unlocked_ns));
        }
        std::sort(waits.begin(), waits.end());
        std::sort(handovers.begin(), handovers.end());
        outcome.wait_p50_us = quantile(waits, 0.5);
        outcome.wait_max_us = waits.empty() ? 0 : waits.back();
        outcome.handover_p50_us = quantile(handovers, 0.5);
        outcome.handovers_per_s = static_cast<double>(handovers.size()) / seconds;
        outcome.fewest_share = *std::min_element(shares.begin(), shares.end());
        return outcome;
    }

    static double microseconds(std::int64_t ns) { return static_cast<double>(ns) / 1e3; }

    Setting setting_;
    std::string resource_;
    test::TemporaryDirectory directory_;
    SharedBoard board_{directory_.file("board")};
    std::vector<std::unique_ptr<test::ChildProcess>> processes_;
};

// ---- the benchmarks -------------------------------------------------------------------------------

// Eight processes want one resource, compared with one process alone. A polling process is often asleep while
// the resource is free. Another process then takes it again and again, which is fast, while the rest starve.
// So the number of hand-overs says more than the number of locks.
void eight_processes(benchmark::State& state, bool fencing) {
    Setting setting{.fencing = fencing, .window = 10 * window()};
    setting.processes = 1;
    const auto alone = Contest::run(setting);
    state.counters["alone_per_s"] = alone.locks_per_s;
    state.counters["alone_second_trips"] = alone.second_trips;
    if (fencing) {
        // A control: these locks need second round trips, so a share of zero means that the count is broken.
        const Setting skewed{
            .processes = 1, .fencing = true, .are_counters_skewed = true, .window = 3 * window()};
        state.counters["skewed_second_trips"] = Contest::run(skewed).second_trips;
    }
    setting.processes = 8;
    for (const auto manner : manners) {
        setting.manner = manner;
        const auto outcome = Contest::run(setting);
        const auto name = name_of(manner);
        state.counters[name + "_per_s"] = outcome.locks_per_s;
        state.counters[name + "_sets"] = outcome.sets_per_lock;
        state.counters[name + "_second_trips"] = outcome.second_trips;
        state.counters[name + "_handovers_per_s"] = outcome.handovers_per_s;
        state.counters[name + "_wait_p50_us"] = outcome.wait_p50_us;
        state.counters[name + "_wait_max_us"] = outcome.wait_max_us;
    }
}

// A long run of eight processes: does one wait much longer than the others? A shorter run would flatter the
// longest wait, so every run takes the same time.
void fairness(benchmark::State& state) {
    const auto outcome = Contest::run({.fencing = true, .window = 30s});
    state.counters["wait_p50_us"] = outcome.wait_p50_us;
    state.counters["wait_max_us"] = outcome.wait_max_us;
    state.counters["fewest_share"] = outcome.fewest_share;
}

// The time from the end of one process's unlock() to the other's grant, with far nodes. The lock is held long
// enough for the other to wait, and not always equally long; otherwise a process that polls every 100 ms
// would try at the same moment each time.
void handover(benchmark::State& state) {
    Setting setting{.processes = 1, .fencing = true, .path = Path::delayed, .hold = 200ms, .rest = 150ms};
    setting.spread = 100ms;
    setting.window = 20 * window();
    state.counters["round_trip_us"] = Contest::run(setting).wait_p50_us;
    setting.processes = 2;
    for (const auto manner : manners) {
        setting.manner = manner;
        const auto outcome = Contest::run(setting);
        // Without a hand-over there is no median.
        if (outcome.handovers_per_s > 0) state.counters[name_of(manner) + "_us"] = outcome.handover_p50_us;
    }
}

// Of eight processes, half are foreign clients, which poll and notify no waiter. The other half waits as the
// library does by default, or polls.
void mixed_fleet(benchmark::State& state) {
    Setting setting{.hold = 20ms, .spread = 20ms, .rest = 100ms, .is_mixed = true, .window = 30 * window()};
    for (const auto manner : {Manner::notified, Manner::polls_by_default}) {
        setting.manner = manner;
        const auto outcome = Contest::run(setting);
        const auto name = name_of(manner);
        state.counters[name + "_per_s"] = outcome.locks_per_s * (1 - outcome.peers_share);
        state.counters[name + "_peers_share"] = outcome.peers_share;
        state.counters[name + "_sets"] = outcome.sets_per_lock;
        state.counters[name + "_wait_p50_us"] = outcome.wait_p50_us;
        state.counters[name + "_wait_max_us"] = outcome.wait_max_us;
    }
}

// A hundred processes wait for resources that are never released. There is no broadcast here: without a
// release only its backstop would be measured.
void idle(benchmark::State& state) {
    for (const auto manner : manners) {
        if (manner == Manner::broadcast) continue;
        const auto outcome = Contest::run({.processes = contenders_max,
                                           .manner = manner,
                                           .fencing = true,
                                           .is_resource_of_each = true,
                                           .warm_up = 2s,
                                           .window = std::max<std::chrono::milliseconds>(20 * window(), 3s)});
        state.counters[name_of(manner) + "_requests_per_s"] = outcome.requests_per_s;
    }
}

// Two processes with eight threads each, with and without passing the lock on between threads.
void crowds(benchmark::State& state) {
    Setting setting{.processes = 2, .threads = 8, .fencing = true, .hold = 0us, .window = 4 * window()};
    for (const auto limit : {defaults.pass_limit, 0ms}) {
        setting.pass_limit = limit;
        const auto outcome = Contest::run(setting);
        const std::string name = limit > 0ms ? "passing" : "asking";
        state.counters[name + "_per_s"] = outcome.locks_per_s;
        state.counters[name + "_fewest_share"] = outcome.fewest_share;
        state.counters[name + "_wait_p50_us"] = outcome.wait_p50_us;
        state.counters[name + "_wait_max_us"] = outcome.wait_max_us;
    }
}

template <class Measure>
void add(const std::string& name, int in_full_run, Measure measure) {
    const auto run = [measure](benchmark::State& state) {
        while (state.KeepRunning()) measure(state);
    };
    add_benchmark(name, run)
        ->Iterations(1)
        ->Repetitions(repetitions(in_full_run))
        ->Unit(benchmark::kMillisecond);
}

}  // namespace

std::optional<int> run_contender(int argc, char** argv) {
    if (argc != 4 || std::string_view{argv[1]} != contender_flag) return std::nullopt;
    try {
        const SharedBoard board{argv[2]};
        contend(*board.operator->(), std::stoul(argv[3]));
    } catch (const std::exception& failure) {
        std::fprintf(stderr, "a contender: %s\n", failure.what());
        return 1;
    }
}

void register_contention() {
    add("contention/processes/plain", 3, [](auto& state) { eight_processes(state, false); });
    add("contention/processes/fenced", 3, [](auto& state) { eight_processes(state, true); });
    add("contention/fairness", 1, fairness);
    add("contention/handover", 3, handover);
    add("contention/mixed_fleet", 3, mixed_fleet);
    add("contention/idle", 1, idle);
    add("contention/crowds", 5, crowds);
}

}  // namespace redlock::bench
