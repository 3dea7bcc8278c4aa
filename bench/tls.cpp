// SPDX-License-Identifier: Apache-2.0
// Measures the latency of lock + unlock over TLS and over plain TCP to the same servers. The two take turns
// within one benchmark, a few cycles each, so that a slow moment of the machine affects both.
#include "benchmarks.hpp"

#ifdef REDLOCK_BENCH_TLS

#include <benchmark/benchmark.h>

#include <chrono>
#include <cstddef>
#include <memory>
#include <redlock/redlock.hpp>
#include <redlock/tls.hpp>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include "environment.hpp"
#include "latency.hpp"
#include "support/certificates.hpp"

namespace redlock::bench {
namespace {

constexpr std::size_t node_count = 5;

// Servers that listen with and without TLS, and their certificate files.
class TlsNodes {
   public:
    static TlsNodes& instance() {
        static TlsNodes nodes;
        return nodes;
    }

    [[nodiscard]] std::vector<std::string> uris(Path path, bool over_tls) {
        auto& proxy = over_tls ? tls_proxy_ : plain_proxy_;
        auto all = path == Path::delayed ? proxy.uris() : over_tls ? as_plain_tcp() : cluster_.tcp_uris();
        for (std::string& uri : all) {
            if (over_tls) uri.insert(uri.find(':'), "s");
        }
        return all;
    }

    [[nodiscard]] std::shared_ptr<const Tls> tls() const {
        return openssl_tls({.ca_file = files_.file("ca")});
    }

   private:
    TlsNodes()
        : cluster_{node_count, options()},
          plain_proxy_{cluster_.tcp_uris(), Environment::each_way, test::Family::tcp},
          tls_proxy_{as_plain_tcp(), Environment::each_way, test::Family::tcp} {}

    // Returns the TLS ports as plain redis:// addresses, for code that does not know about TLS.
    std::vector<std::string> as_plain_tcp() {
        std::vector<std::string> all;
        for (auto& node : cluster_) {
            all.push_back(test::Address::loopback(node.tls_port()).uri());
        }
        return all;
    }

    test::ServerOptions options() const {
        const test::CertificateAuthority ca;
        const test::Certificate certificate = ca.issue();
        test::write_file(files_.file("ca"), ca.certificate());
        test::write_file(files_.file("server"), certificate.certificate);
        test::write_file(files_.file("key"), certificate.key);
        test::ServerOptions options;
        options.tcp = true;
        options.tls = {
            .certificate = files_.file("server"), .key = files_.file("key"), .ca = files_.file("ca")};
        return options;
    }

    test::TemporaryDirectory files_;
    test::Cluster cluster_;
    test::DelayProxy plain_proxy_;
    test::DelayProxy tls_proxy_;
};

class Contender {
   public:
    Contender(Path path, bool fencing, bool over_tls)
        : locks_{TlsNodes::instance().uris(path, over_tls), options(fencing)},
          resource_{Environment::fresh_resource()} {}

    void take_turn(int cycles, Latencies& latencies) {
        using namespace std::chrono_literals;
        for (int i = 0; i < cycles; ++i) {
            const auto start = SteadyClock::now();
            auto lock = locks_.try_lock(resource_, 10s).value();
            if (!lock.unlock()) throw std::runtime_error("unlock was not confirmed");
            latencies.add(SteadyClock::now() - start);
        }
    }

   private:
    static Options options(bool fencing) {
        Options options;
        options.fencing = fencing;
        options.tls = TlsNodes::instance().tls();
        return options;
    }

    Redlock locks_;
    std::string resource_;
};

void measure(benchmark::State& state, Path path, bool fencing) {
    const int turn = path == Path::delayed ? 4 : 32;
    Contender plain{path, fencing, false};
    Contender tls{path, fencing, true};
    Latencies ignored;
    plain.take_turn(turn, ignored);
    tls.take_turn(turn, ignored);
    Latencies of_plain;
    Latencies of_tls;
    while (state.KeepRunning()) {
        plain.take_turn(turn, of_plain);
        tls.take_turn(turn, of_tls);
    }
    const auto plain_sorted = Latencies::sorted({of_plain});
    const auto tls_sorted = Latencies::sorted({of_tls});
    state.counters["plain_p50_us"] = quantile(plain_sorted, 0.50);
    state.counters["tls_p50_us"] = quantile(tls_sorted, 0.50);
    state.counters["tls_p99_us"] = quantile(tls_sorted, 0.99);
    state.counters["ratio"] = quantile(tls_sorted, 0.50) / quantile(plain_sorted, 0.50);
}

void add(Path path, bool fencing) {
    const std::string name = std::string{"tls/"} + name_of(path) + (fencing ? "/fenced/N5" : "/plain/N5");
    add_benchmark(name, [path, fencing](benchmark::State& state) {
        measure(state, path, fencing);
    })->Unit(benchmark::kMicrosecond);
}

}  // namespace

void register_tls() {
    for (const bool fencing : {false, true}) {
        for (const Path path : {Path::tcp, Path::delayed}) add(path, fencing);
    }
}

}  // namespace redlock::bench

#else

namespace redlock::bench {

// Without OpenSSL there is nothing to measure.
void register_tls() { benchmark::AddCustomContext("not_built", "tls/"); }

}  // namespace redlock::bench

#endif
