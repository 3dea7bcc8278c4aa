// SPDX-License-Identifier: Apache-2.0
// The TLS of one connection, against OpenSSL's own server in memory, with bytes that arrive in pieces.
#include <gtest/gtest.h>
#include <openssl/err.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <chrono>
#include <cstddef>
#include <filesystem>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/transport/tls_stream.hpp"
#include "redlock/tls.hpp"
#include "support/certificates.hpp"
#include "support/eventually.hpp"
#include "support/posix.hpp"
#include "tls/memory_server.hpp"

namespace redlock::test {
namespace {

using namespace std::chrono_literals;
using Kind = redlock::detail::Received::Kind;
using Stream = redlock::detail::TlsStream;

const CertificateAuthority& ca() {
    static const CertificateAuthority authority;
    return authority;
}

const Certificate& certificate() {
    static const Certificate issued = ca().issue();
    return issued;
}

// A client and a server, with a wire between them.
class Pair {
   public:
    explicit Pair(const MemoryServer::Options& options = {}, std::size_t piece = 1'000'000,
                  const Certificate& of_server = certificate())
        : server_{ca(), of_server, options}, piece_{piece} {
        write_file(files_.file("ca"), ca().certificate());
        connect();
    }

    // Opens a new connection between the same client and server.
    void connect(const std::string& uri = "rediss://localhost") {
        stream_.reset();
        wire_ = {};
        wire_.piece = piece_;
        if (!tls_) tls_ = openssl_tls({.ca_file = files_.file("ca")});
        std::string error;
        const Endpoint node{uri};
        auto session = tls_->connect(node.host(), node.port(), error);
        ASSERT_NE(session, nullptr) << error;
        stream_.emplace(end_, std::move(session));
        server_.accept(wire_);
    }

    // Runs both sides until nothing more happens. Returns what the client has received.
    std::string turn() {
        std::string received;
        for (std::size_t idle = 0; idle < 3; ++idle) {
            if (!stream_->flush()) ends_.emplace_back("broken");
            server_.turn(piece_);
            while (const auto part = receive()) {
                received += *part;
                idle = 0;
            }
        }
        return received;
    }

    Stream& stream() { return *stream_; }
    MemoryServer& server() { return server_; }
    Wire& wire() { return wire_; }
    const TemporaryDirectory& files() const { return files_; }
    void set_tls(std::shared_ptr<const Tls> tls) { tls_ = std::move(tls); }
    // Reconnects, and presents this certificate if the server asks for one.
    void connect_as(const Certificate& ours) {
        write_file(files_.file("ours"), ours.certificate);
        write_file(files_.file("key"), ours.key);
        set_tls(openssl_tls({.ca_file = files_.file("ca"),
                             .cert_file = files_.file("ours"),
                             .key_file = files_.file("key")}));
        connect();
    }
    const std::shared_ptr<const Tls>& tls() const { return tls_; }

    // Returns "" if the stream has not ended.
    std::string end() const { return ends_.empty() ? "" : ends_.front(); }

   private:
    std::optional<std::string> receive() {
        std::array<char, 64> buffer{};
        const auto received = stream_->receive(buffer);
        if (received.kind == Kind::bytes) return std::string{buffer.data(), received.size};
        if (received.kind == Kind::end) {
            ends_.push_back(stream_->error().empty() ? "end " + std::to_string(received.error)
                                                     : stream_->error());
        }
        return wire_.to_client.empty() || !ends_.empty() ? std::nullopt : std::optional{std::string{}};
    }

    TemporaryDirectory files_;
    Wire wire_;
    MemoryServer server_;
    std::shared_ptr<const Tls> tls_;
    WireEnd end_{wire_};
    std::optional<Stream> stream_;
    std::size_t piece_;
    std::vector<std::string> ends_;
};

std::string long_text(std::size_t size) {
    std::string text;
    for (std::size_t i = 0; text.size() < size; ++i) text += std::to_string(i) + ' ';
    return text;
}

// Returns the length of the first record in `bytes`.
std::size_t length_of_record(const std::string& bytes) {
    const auto byte = [&](std::size_t at) { return static_cast<unsigned char>(bytes.at(at)); };
    return 5U + byte(3) * 256U + byte(4);
}

// A peer may send these bytes before it has shown a certificate. OpenSSL skips any amount of them.
TEST(TlsStream, endless_records_without_data_do_not_block_the_thread) {
    Pair pair{{.max_version = TLS1_2_VERSION}};
    const std::string hello_request{"\x16\x03\x03\x00\x04\x00\x00\x00\x00", 9};
    std::string& coming = pair.wire().to_client;
    while (coming.size() < 2'000'000) coming += hello_request;
    std::array<char, 64> buffer{};
    EXPECT_EQ(pair.stream().receive(buffer).kind, Kind::nothing);
    EXPECT_GT(coming.size(), 1'000'000U);
    EXPECT_FALSE(pair.stream().has_news());
    EXPECT_FALSE(coming.empty());
}

// If a request were lost silently, the reply to the next request would be mistaken for its reply.
TEST(TlsStream, data_sent_while_a_ticket_is_half_received_is_not_lost) {
    Pair pair{{.asks_for_certificate = true, .record_size = 512}};
    pair.connect_as(ca().issue());  // the ticket contains it, and so takes two records
    ASSERT_EQ(pair.stream().send("login"), 5);
    EXPECT_EQ(pair.turn(), "");
    pair.server().give_ticket();
    std::string& coming = pair.wire().to_client;
    const std::string rest = coming.substr(length_of_record(coming));
    ASSERT_FALSE(rest.empty());
    coming.resize(length_of_record(coming));
    EXPECT_EQ(pair.turn(), "");
    EXPECT_EQ(pair.stream().send(", first"), 7);
    EXPECT_EQ(pair.stream().send(", second"), 8);
    EXPECT_EQ(pair.turn(), "");
    coming += rest;
    EXPECT_EQ(pair.turn(), "");
    EXPECT_EQ(pair.server().received(), "login, first, second");
    pair.server().say("an answer");
    EXPECT_EQ(pair.turn(), "an answer");
    EXPECT_EQ(pair.end(), "");
}

TEST(TlsStream, bytes_pass_in_pieces_of_any_size) {
    for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
        for (const std::size_t piece : {1U, 2U, 5U, 333U, 16'384U, 1'000'000U}) {
            Pair pair{{.max_version = version}, piece};
            EXPECT_EQ(pair.stream().send("before the handshake is over"), 28);
            EXPECT_EQ(pair.turn(), "");
            EXPECT_TRUE(pair.server().is_open());
            EXPECT_EQ(pair.server().version(), version);
            EXPECT_EQ(pair.server().received(), "before the handshake is over");
            pair.server().say("an answer");
            pair.server().say(", and another");
            EXPECT_EQ(pair.turn(), "an answer, and another");
            // Both sizes take several records. The wire moves all its bytes for each piece, which is slow.
            const std::string text = long_text(piece < 10 ? 35'000 : 100'000);
            EXPECT_EQ(pair.stream().send(text), static_cast<std::ptrdiff_t>(text.size()));
            EXPECT_EQ(pair.turn(), "");
            EXPECT_EQ(pair.server().received(), "before the handshake is over" + text);
            pair.server().say(text);
            EXPECT_EQ(pair.turn(), text);
            EXPECT_EQ(pair.end(), "");
        }
    }
}

TEST(TlsStream, plaintext_waiting_for_the_handshake_does_not_count_as_pending_output) {
    Pair pair;
    ASSERT_TRUE(pair.stream().flush());
    EXPECT_EQ(pair.stream().send("a request"), 9);
    EXPECT_FALSE(pair.stream().has_unsent());  // otherwise poll() would keep reporting it as writable
    EXPECT_TRUE(pair.stream().is_in_handshake());
    EXPECT_EQ(pair.turn(), "");
    EXPECT_FALSE(pair.stream().is_in_handshake());
    EXPECT_EQ(pair.server().received(), "a request");
}

TEST(TlsStream, data_that_the_socket_does_not_accept_is_buffered) {
    Pair pair;
    pair.turn();
    pair.wire().room = 10;
    const std::string text = long_text(50'000);
    EXPECT_EQ(pair.stream().send(text), static_cast<std::ptrdiff_t>(text.size()));
    EXPECT_TRUE(pair.stream().has_unsent());
    pair.turn();
    EXPECT_EQ(pair.server().received(), "");
    pair.wire().room = 1'000'000;
    pair.turn();
    EXPECT_FALSE(pair.stream().has_unsent());
    EXPECT_EQ(pair.server().received(), text);
}

TEST(TlsStream, no_part_of_a_request_is_sent_in_plaintext) {
    Pair pair;
    EXPECT_EQ(pair.stream().send("hunter2"), 7);
    std::string wire = pair.wire().to_server;
    EXPECT_EQ(wire.find("hunter2"), std::string::npos);
    pair.turn();
    EXPECT_EQ(pair.stream().send("hunter2"), 7);
    EXPECT_EQ(pair.wire().to_server.find("hunter2"), std::string::npos);
    EXPECT_FALSE(pair.wire().to_server.empty());
}

TEST(TlsStream, a_read_returns_as_much_received_data_as_fits) {
    Pair pair;
    pair.turn();
    for (int i = 0; i < 100; ++i) pair.server().say("x");  // a record each
    std::array<char, 1000> buffer{};
    const auto received = pair.stream().receive(buffer);
    EXPECT_EQ(received.size, 100U);
    EXPECT_FALSE(received.holds_more);
}

// ---- news ----------------------------------------------------------------------------------------------

TEST(TlsStream, tls_control_messages_count_as_neither_data_nor_a_close) {
    Pair pair;
    pair.turn();
    EXPECT_FALSE(pair.stream().has_news());
    for (int i = 0; i < 3; ++i) {
        pair.server().update_key();
        EXPECT_FALSE(pair.wire().to_client.empty());
        EXPECT_FALSE(pair.stream().has_news());
        EXPECT_TRUE(pair.wire().to_client.empty());
        EXPECT_EQ(pair.stream().send("a"), 1);
        EXPECT_EQ(pair.turn(), "");
    }
    EXPECT_EQ(pair.server().received(), "aaa");
    pair.server().say("b");
    EXPECT_TRUE(pair.stream().has_news());
    EXPECT_TRUE(pair.stream().has_news());
    EXPECT_EQ(pair.turn(), "b");
    EXPECT_FALSE(pair.stream().has_news());
    EXPECT_EQ(pair.end(), "");
}

TEST(TlsStream, late_tickets_do_not_count_as_data) {
    Pair pair;
    static_cast<void>(pair.stream().flush());
    pair.server().turn();
    std::array<char, 64> buffer{};
    EXPECT_EQ(pair.stream().receive(buffer).kind, Kind::nothing);
    EXPECT_FALSE(pair.stream().is_in_handshake());
    pair.server().turn();  // it sends them after our last message
    EXPECT_FALSE(pair.wire().to_client.empty());
    EXPECT_FALSE(pair.stream().has_news());
}

TEST(TlsStream, has_news_reports_a_closed_connection) {
    Pair pair;
    pair.turn();
    pair.server().say_goodbye();
    EXPECT_TRUE(pair.stream().has_news());
    EXPECT_EQ(pair.turn(), "");
    EXPECT_EQ(pair.end(), "end 0");
    Pair other;
    other.turn();
    other.wire().has_ended = true;
    other.wire().error = ECONNRESET;
    EXPECT_TRUE(other.stream().has_news());
    other.wire().error = 0;  // a socket reports an error only once
    EXPECT_EQ(other.turn(), "");
    EXPECT_EQ(other.end(), "end " + std::to_string(ECONNRESET));
}

// ---- ends ----------------------------------------------------------------------------------------------

TEST(TlsStream, data_before_a_close_is_received_and_the_close_is_reported) {
    Pair pair;
    pair.turn();
    pair.server().say("the last words");
    pair.server().say_goodbye();
    std::array<char, 64> buffer{};
    const auto received = pair.stream().receive(buffer);
    EXPECT_EQ(received.size, 14U);
    EXPECT_TRUE(received.holds_more);  // the socket is empty, and would raise no event
    EXPECT_EQ(pair.stream().receive(buffer).kind, Kind::end);
    EXPECT_EQ(pair.stream().send("x"), -1);
}

TEST(TlsStream, a_cut_connection_is_distinguished_from_a_closed_one) {
    Pair pair;
    pair.turn();
    pair.wire().has_ended = true;
    pair.turn();
    EXPECT_EQ(pair.end(), "the node closed the connection without a TLS close_notify");
    EXPECT_FALSE(pair.stream().is_refusal());
    Pair in_handshake;
    static_cast<void>(in_handshake.stream().flush());
    in_handshake.wire().to_server.clear();
    in_handshake.wire().has_ended = true;
    in_handshake.turn();
    EXPECT_EQ(in_handshake.end(), "the node closed the connection in the TLS handshake");
}

TEST(TlsStream, a_tampered_record_ends_the_connection) {
    Pair pair;
    pair.turn();
    pair.server().say("a reply");
    pair.wire().to_client.back() = static_cast<char>(pair.wire().to_client.back() ^ 1);
    EXPECT_EQ(pair.turn(), "");
    EXPECT_NE(pair.end().find("TLS: "), std::string::npos) << pair.end();
    EXPECT_TRUE(pair.stream().is_refusal());
}

TEST(TlsStream, a_non_tls_reply_to_the_handshake_fails_with_a_reason) {
    for (const std::string text :
         {"-ERR unknown command\r\n", "HTTP/1.1 400 Bad Request\r\n\r\n", "+OK\r\n+OK\r\n"}) {
        Pair pair;
        static_cast<void>(pair.stream().flush());
        pair.wire().to_server.clear();
        pair.wire().to_client = text;
        pair.turn();
        EXPECT_EQ(pair.end(), "it does not speak TLS: a plain server?") << text;
    }
}

TEST(TlsStream, a_socket_that_breaks_is_seen_at_the_next_send) {
    Pair pair;
    pair.turn();
    pair.wire().is_broken = true;
    EXPECT_EQ(pair.stream().send("x"), -1);
}

// Simulates a write that fails because memory has run out.
class FailsToWrite final : public TlsSession {
   public:
    State state() const noexcept override { return state_; }
    const std::string& error() const noexcept override { return error_; }
    void receive(std::string_view /*wire*/) override {}
    void take_outgoing(std::string& /*wire*/) override {}
    void write(std::string_view /*plain*/) override { state_ = State::failed; }
    std::size_t read(std::span<char> /*plain*/) override { return 0; }
    bool has_plain() override { return false; }

   private:
    State state_ = State::open;
    std::string error_;
};

TEST(TlsStream, send_fails_if_encryption_fails) {
    Wire wire;
    WireEnd end{wire};
    Stream stream{end, std::make_unique<FailsToWrite>()};
    EXPECT_EQ(stream.send("x"), -1);
}

// ---- the server's identity -------------------------------------------------------------------------------

std::string end_with(const Certificate& of_server, const std::string& uri = "rediss://localhost") {
    Pair pair{{}, 1'000'000, of_server};
    pair.connect(uri);
    pair.turn();
    return pair.end();
}

TEST(TlsStream, a_certificate_must_be_for_the_host) {
    const Certificate issued =
        ca().issue({.names = "DNS:a.example,DNS:*.b.example,IP:10.0.0.1,IP:2001:db8::1"});
    for (const char* uri :
         {"rediss://a.example", "rediss://A.Example", "rediss://a.example.", "rediss://x.b.example",
          "rediss://10.0.0.1", "rediss://[2001:db8::1]", "rediss://[2001:DB8::1%eth0]"}) {
        EXPECT_EQ(end_with(issued, uri), "") << uri;
    }
    for (const std::string host : {"b.example", "x.y.b.example", "10.0.0.2", "localhost", "xb.example"}) {
        const std::string end = end_with(issued, "rediss://" + host);
        EXPECT_TRUE(end.starts_with("TLS: its certificate is not for '" + host + "'")) << end;
    }
    EXPECT_EQ(end_with(issued, "rediss://[::1]"),
              "TLS: its certificate is not for '::1' (its subjectAltName has no such IP address)");
}

TEST(TlsStream, a_common_name_counts_if_there_is_no_dns_name) {
    EXPECT_EQ(end_with(ca().issue({.names = "", .subject = "localhost"}), "rediss://localhost"), "");
    EXPECT_EQ(end_with(ca().issue({.names = "IP:10.0.0.1", .subject = "localhost"}), "rediss://localhost"),
              "");
    EXPECT_EQ(end_with(ca().issue({.names = "DNS:a.example", .subject = "localhost"}), "rediss://localhost"),
              "TLS: its certificate is not for 'localhost'");
    EXPECT_EQ(end_with(ca().issue({.names = "", .subject = "127.0.0.1"}), "rediss://127.0.0.1"),
              "TLS: its certificate is not for '127.0.0.1' (its subjectAltName has no such IP address)");
}

TEST(TlsStream, a_dns_name_does_not_match_an_ip_address) {
    EXPECT_EQ(end_with(ca().issue({.names = "DNS:127.0.0.1"}), "rediss://127.0.0.1"),
              "TLS: its certificate is not for '127.0.0.1' (its subjectAltName has no such IP address)");
}

TEST(TlsStream, a_certificate_must_be_from_a_trusted_ca_and_currently_valid) {
    EXPECT_EQ(end_with(ca().issue({.until = -std::chrono::minutes{1}})),
              "TLS: its certificate, or a CA certificate in its chain, has expired");
    EXPECT_EQ(end_with(ca().issue({.from = std::chrono::hours{1}})), "TLS: its certificate is not valid yet");
    EXPECT_EQ(end_with(CertificateAuthority::self_signed()),
              "TLS: its certificate is not signed by a trusted CA; see TlsOptions::ca_file (self-signed "
              "certificate)");
    EXPECT_EQ(
        end_with(CertificateAuthority{}.issue()),
        "TLS: its certificate is not signed by a trusted CA; see TlsOptions::ca_file (unable to get local "
        "issuer certificate)");
    EXPECT_EQ(
        end_with(CertificateAuthority{ca().name()}.issue()),
        "TLS: its certificate is not signed by a trusted CA; see TlsOptions::ca_file (certificate signature "
        "failure)");
}

TEST(TlsStream, a_certificate_may_be_trusted_directly) {
    for (const Certificate& own : {CertificateAuthority::self_signed(), CertificateAuthority{}.issue()}) {
        Pair pair{{}, 1'000'000, own};
        write_file(pair.files().file("own"), own.certificate);
        pair.set_tls(openssl_tls({.ca_file = pair.files().file("own")}));
        pair.connect();
        pair.turn();
        EXPECT_EQ(pair.end(), "");
        EXPECT_TRUE(pair.server().is_open());
    }
}

TEST(TlsStream, names_are_sent_and_addresses_are_not) {
    Pair pair;
    pair.turn();
    EXPECT_EQ(pair.server().server_name(), "localhost");
    pair.connect("rediss://127.0.0.1");
    pair.turn();
    EXPECT_EQ(pair.server().server_name(), "");
    EXPECT_EQ(pair.end(), "");
}

TEST(TlsStream, the_server_name_takes_the_place_of_the_host) {
    Pair pair{{}, 1'000'000, ca().issue({.names = "DNS:redis.example"})};
    const auto connect_with = [&](const std::string& name) {
        pair.set_tls(openssl_tls({.ca_file = pair.files().file("ca"), .server_name = name}));
        pair.connect("rediss://10.0.0.1");
        pair.turn();
    };
    connect_with("redis.example");
    EXPECT_EQ(pair.end(), "");
    EXPECT_EQ(pair.server().server_name(), "redis.example");
    connect_with("other.example");
    EXPECT_EQ(pair.end(), "TLS: its certificate is not for 'other.example'");
}

TEST(TlsStream, versions_below_the_minimum_are_not_used) {
    Pair pair{{.max_version = TLS1_2_VERSION}};
    pair.turn();
    EXPECT_EQ(pair.end(), "");
    pair.set_tls(openssl_tls({.ca_file = pair.files().file("ca"), .min_version = TlsVersion::tls_1_3}));
    pair.connect();
    pair.turn();
    EXPECT_EQ(pair.end(), "TLS: it refuses the connection (protocol version)");
}

TEST(TlsStream, a_missing_client_certificate_is_reported_in_tls_1_2_and_1_3) {
    for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
        Pair pair{{.max_version = version, .asks_for_certificate = true}};
        static_cast<void>(pair.stream().send("a request"));
        pair.turn();
        EXPECT_NE(pair.end().find("TLS: it requires a client certificate; see TlsOptions::cert_file ("),
                  std::string::npos)
            << pair.end();
        EXPECT_TRUE(pair.stream().is_refusal());
        EXPECT_EQ(pair.server().received(), "");
    }
}

TEST(TlsStream, our_certificate_is_sent_and_may_be_refused) {
    const auto end_with_ours = [](const Certificate& ours) {
        Pair pair{{.asks_for_certificate = true}};
        pair.connect_as(ours);
        pair.turn();
        return pair.end();
    };
    EXPECT_EQ(end_with_ours(ca().issue()), "");
    EXPECT_EQ(end_with_ours(CertificateAuthority::self_signed()),
              "TLS: it refuses our certificate (unknown CA)");
    EXPECT_EQ(end_with_ours(ca().issue({.until = -std::chrono::hours{1}})),
              "TLS: it refuses our certificate (certificate expired)");
}

// ---- sessions
// ----------------------------------------------------------------------------------------------

TEST(TlsStream, the_next_connection_resumes_the_session) {
    for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
        Pair pair{{.max_version = version}};
        pair.turn();
        EXPECT_FALSE(pair.server().is_resumed());
        for (int i = 0; i < 5; ++i) {
            pair.connect();
            pair.turn();
            EXPECT_TRUE(pair.server().is_resumed()) << version << ": " << i;
        }
        pair.connect("rediss://localhost:7000");  // another node
        pair.turn();
        EXPECT_FALSE(pair.server().is_resumed());
        EXPECT_EQ(pair.end(), "");
    }
}

TEST(TlsStream, a_session_is_not_resumed_when_the_certificate_has_expired) {
    for (const int version : {TLS1_2_VERSION, TLS1_3_VERSION}) {
        Pair pair{{.max_version = version}, 1'000'000, ca().issue({.until = 4s})};
        pair.turn();
        ASSERT_EQ(pair.end(), "");
        pair.connect();
        pair.turn();
        EXPECT_TRUE(pair.server().is_resumed());
        const bool is_noticed = eventually(patience, [&] {
            pair.connect();
            pair.turn();
            return !pair.end().empty();
        });
        EXPECT_TRUE(is_noticed);
        EXPECT_EQ(pair.end(), "TLS: its certificate, or a CA certificate in its chain, has expired");
    }
}

// One name may lead to two servers. The ticket of the first comes after the handshake with the second.
TEST(TlsStream, a_session_does_not_take_its_expiry_from_another_servers_certificate) {
    Pair first{{}, 1'000'000, ca().issue({.until = 4s})};
    first.turn();
    first.connect();
    Pair second;
    second.set_tls(first.tls());
    second.connect();
    second.turn();
    ASSERT_FALSE(second.server().is_resumed());
    first.turn();
    ASSERT_TRUE(first.server().is_resumed());
    EXPECT_TRUE(eventually(patience, [&] {
        first.connect();
        first.turn();
        return !first.end().empty();
    }));
}

TEST(TlsStream, a_session_is_not_resumed_after_the_files_change) {
    Pair pair;
    pair.turn();
    write_file(pair.files().file("ca"), ca().certificate() + "\n");
    pair.connect();
    pair.turn();
    EXPECT_FALSE(pair.server().is_resumed());
    pair.connect();
    pair.turn();
    EXPECT_TRUE(pair.server().is_resumed());
    write_file(pair.files().file("ca"), CertificateAuthority{}.certificate());
    pair.connect();
    pair.turn();
    EXPECT_NE(
        pair.end().find("TLS: its certificate is not signed by a trusted CA; see TlsOptions::ca_file ("),
        std::string::npos)
        << pair.end();
}

// Overwriting a file does not change the directory itself.
TEST(TlsStream, a_certificate_in_a_directory_may_be_overwritten) {
    Pair pair;
    const std::string directory = pair.files().file("directory");
    std::filesystem::create_directory(directory);
    const std::string file = directory + "/" + hashed_name_of(ca().certificate());
    write_file(file, ca().certificate());
    pair.set_tls(openssl_tls({.ca_directory = directory}));
    pair.connect();
    pair.turn();
    EXPECT_EQ(pair.end(), "");
    const auto written = std::filesystem::last_write_time(file);
    write_file(file, CertificateAuthority{ca().name()}.certificate());
    std::filesystem::last_write_time(file, written + std::chrono::seconds{1});
    pair.connect();
    pair.turn();
    EXPECT_NE(pair.end().find("TLS: its certificate is not signed by a trusted CA"), std::string::npos)
        << pair.end();
}

// Locks inside OpenSSL's objects that another thread held at the fork stay locked in the child.
TEST(TlsStream, a_forked_child_reuses_no_tls_state_of_the_parent) {
    Pair pair;
    pair.turn();
    const pid_t child = ::fork();
    pair.connect();
    pair.turn();
    if (child == 0) ::_exit(pair.end().empty() && !pair.server().is_resumed() ? 0 : 1);
    EXPECT_TRUE(pair.server().is_resumed());
    int status = 0;
    ASSERT_EQ(::waitpid(child, &status, 0), child);
    EXPECT_TRUE(WIFEXITED(status) && WEXITSTATUS(status) == 0) << status;
}

// ---- R21 -------------------------------------------------------------------------------------------------

TEST(TlsStream, R21_errors_that_the_application_left_in_the_queue_stay_and_change_nothing) {
    ERR_clear_error();
    ERR_raise_data(ERR_LIB_USER, 42, "of the %s", "application");
    ERR_raise(ERR_LIB_USER, 43);
    Pair pair;
    static_cast<void>(pair.stream().send("a request"));
    EXPECT_EQ(pair.turn(), "");
    EXPECT_EQ(pair.end(), "");
    EXPECT_EQ(pair.server().is_open(), true);
    ERR_clear_error();  // the server's turns clear it too
    ERR_raise_data(ERR_LIB_USER, 42, "of the %s", "application");
    ERR_raise(ERR_LIB_USER, 43);
    pair.wire().to_client = "rubbish that is no record at all";
    std::array<char, 64> buffer{};
    EXPECT_EQ(pair.stream().receive(buffer).kind, Kind::end);
    const char* data = nullptr;
    int flags = 0;
    EXPECT_EQ(ERR_GET_REASON(ERR_get_error_all(nullptr, nullptr, nullptr, &data, &flags)), 42);
    EXPECT_STREQ(data, "of the application");
    EXPECT_EQ(ERR_GET_REASON(ERR_get_error()), 43);
    EXPECT_EQ(ERR_get_error(), 0U);
}

}  // namespace
}  // namespace redlock::test
