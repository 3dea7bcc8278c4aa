// SPDX-License-Identifier: Apache-2.0
// openssl_tls() reports a problem with one of its files at once, and names the file.
#include <gtest/gtest.h>
#include <openssl/conf.h>
#include <openssl/pem.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <filesystem>
#include <memory>
#include <stdexcept>
#include <string>

#include "redlock/redlock.hpp"
#include "redlock/tls.hpp"
#include "support/certificates.hpp"
#include "support/posix.hpp"

namespace redlock::test {
namespace {

std::string complaint_about(const TlsOptions& options) {
    try {
        static_cast<void>(openssl_tls(options));
    } catch (const std::invalid_argument& error) {
        return error.what();
    }
    return {};
}

// Good files, and bad ones.
class TlsFiles : public testing::Test {
   protected:
    TlsFiles() {
        const CertificateAuthority ca;
        const Certificate ours = ca.issue();
        write("ca", ca.certificate());
        write("cert", ours.certificate);
        write("key", ours.key);
        write("other key", ca.issue().key);
        write("other kind", new_key("ED25519"));
        write("empty", "");
        write("rubbish", "-----BEGIN CERTIFICATE-----\nrubbish\n-----END CERTIFICATE-----\n");
        write("encrypted", encrypted(ours.key));
        std::filesystem::create_directory(path("directory"));
    }

    [[nodiscard]] std::string path(const std::string& name) const { return files_.file(name.c_str()); }
    void write(const std::string& name, const std::string& text) const { write_file(path(name), text); }

    static std::string encrypted(const std::string& pem) {
        BIO* plain = BIO_new_mem_buf(pem.data(), static_cast<int>(pem.size()));
        EVP_PKEY* key = PEM_read_bio_PrivateKey(plain, nullptr, nullptr, nullptr);
        BIO* out = BIO_new(BIO_s_mem());
        PEM_write_bio_PrivateKey(out, key, EVP_aes_128_cbc(), nullptr, 0, nullptr,
                                 const_cast<char*>("hunter2"));  // NOLINT(*-const-cast)
        std::string text(BIO_ctrl_pending(out), '\0');
        BIO_read(out, text.data(), static_cast<int>(text.size()));
        BIO_free(plain);
        BIO_free(out);
        EVP_PKEY_free(key);
        return text;
    }

    TemporaryDirectory files_;
};

TEST_F(TlsFiles, system_and_custom_certificates_are_accepted) {
    EXPECT_EQ(complaint_about({}), "");
    EXPECT_EQ(complaint_about({.ca_file = path("ca")}), "");
    EXPECT_EQ(complaint_about({.cert_file = path("cert"), .key_file = path("key")}), "");
}

TEST_F(TlsFiles, a_message_names_the_field_the_file_and_what_is_wrong) {
    const auto expect = [](const TlsOptions& options, const std::string& begin, const std::string& path,
                           const std::string& end) {
        EXPECT_EQ(complaint_about(options), "redlock: TlsOptions::" + begin + " is '" + path + "', " + end);
    };
    const std::string missing = path("missing");
    const std::string rubbish = path("rubbish");
    const std::string directory = path("directory");
    const std::string key = path("key");
    const std::string cert = path("cert");
    const std::string unreadable = "which cannot be read: No such file or directory";
    expect({.ca_file = missing}, "ca_file", missing, unreadable);
    expect({.ca_file = directory}, "ca_file", directory, "which is a directory");
    for (const std::string& bad : {path("empty"), rubbish, key}) {
        expect({.ca_file = bad}, "ca_file", bad, "which contains no PEM certificates");
        expect({.cert_file = bad, .key_file = key}, "cert_file", bad,
               "which contains no usable PEM certificate");
    }
    expect({.cert_file = missing, .key_file = key}, "cert_file", missing, unreadable);
    expect({.cert_file = cert, .key_file = missing}, "key_file", missing, unreadable);
    for (const std::string& bad : {path("empty"), rubbish, cert}) {
        expect({.cert_file = cert, .key_file = bad}, "key_file", bad, "which contains no PEM private key");
    }
    for (const std::string& bad : {path("other key"), path("other kind")}) {
        expect({.cert_file = cert, .key_file = bad}, "key_file", bad,
               "which is not the key of the certificate in TlsOptions::cert_file");
    }
    expect({.cert_file = cert, .key_file = path("encrypted")}, "key_file", path("encrypted"),
           "which is encrypted; it must not be");
    expect({.cert_file = cert}, "cert_file", cert, "but TlsOptions::key_file is not set");
    expect({.key_file = key}, "key_file", key, "but TlsOptions::cert_file is not set");
    expect({.ca_directory = missing}, "ca_directory", missing, unreadable);
    expect({.ca_directory = "/a:/b"}, "ca_directory", "/a:/b",
           "which contains a ':'; OpenSSL would read it as two directories");
    expect({.ca_directory = directory}, "ca_directory", directory,
           "which has no certificate with a name from `openssl rehash`");
}

TEST_F(TlsFiles, R31_no_message_reveals_the_contents_of_a_file) {
    write("secret", "hunter2");
    for (const TlsOptions& options : {TlsOptions{.ca_file = path("secret")},
                                      TlsOptions{.cert_file = path("secret"), .key_file = path("secret")},
                                      TlsOptions{.cert_file = path("cert"), .key_file = path("secret")}}) {
        EXPECT_NE(complaint_about(options), "");
        EXPECT_EQ(complaint_about(options).find("hunter2"), std::string::npos);
    }
}

TEST_F(TlsFiles, R21_a_failure_leaves_no_error_in_the_queue) {
    ERR_clear_error();
    EXPECT_NE(complaint_about({.ca_file = path("rubbish")}), "");
    EXPECT_EQ(ERR_peek_error(), 0U);
}

TEST_F(TlsFiles, a_ca_directory_needs_regular_files_with_hashed_names) {
    const std::string directory = path("directory");
    const std::string entry = directory + "/" + hashed_name_of(CertificateAuthority{}.certificate());
    std::filesystem::create_symlink(path("ca"), entry);
    EXPECT_EQ(complaint_about({.ca_directory = directory}), "");
    std::filesystem::remove(entry);
    ASSERT_EQ(::mkfifo(entry.c_str(), 0600), 0);
    EXPECT_EQ(complaint_about({.ca_directory = directory}),
              "redlock: TlsOptions::ca_directory is '" + directory + "', where '" +
                  std::filesystem::path{entry}.filename().string() + "' is not a regular file");
}

// Opening a pipe would block until it has a writer.
TEST_F(TlsFiles, a_pipe_is_refused) {
    const std::string pipe = path("pipe");
    ASSERT_EQ(::mkfifo(pipe.c_str(), 0600), 0);
    const auto complaint = [&](const std::string& field) {
        return "redlock: TlsOptions::" + field + " is '" + pipe + "', which is not a regular file";
    };
    EXPECT_EQ(complaint_about({.ca_file = pipe}), complaint("ca_file"));
    EXPECT_EQ(complaint_about({.cert_file = pipe, .key_file = path("key")}), complaint("cert_file"));
    EXPECT_EQ(complaint_about({.cert_file = path("cert"), .key_file = pipe}), complaint("key_file"));
    EXPECT_EQ(complaint_about({.ca_directory = pipe}),
              "redlock: TlsOptions::ca_directory is '" + pipe + "', which cannot be read: Not a directory");
}

TEST_F(TlsFiles, a_path_is_not_cut_at_a_nul) {
    const std::string end{"\0.old", 5};
    for (const TlsOptions& options :
         {TlsOptions{.ca_file = path("ca") + end}, TlsOptions{.ca_directory = path("directory") + end},
          TlsOptions{.cert_file = path("cert") + end, .key_file = path("key")},
          TlsOptions{.cert_file = path("cert"), .key_file = path("key") + end}}) {
        const std::string complaint = complaint_about(options);
        EXPECT_TRUE(complaint.ends_with("', which contains a NUL byte")) << complaint;
    }
}

TEST_F(TlsFiles, min_version_must_be_tls_1_2_or_1_3) {
    EXPECT_EQ(
        complaint_about({.min_version = static_cast<TlsVersion>(9)}),
        "redlock: TlsOptions::min_version is 9, but must be TlsVersion::tls_1_2 or TlsVersion::tls_1_3");
    EXPECT_EQ(complaint_about({.min_version = TlsVersion::tls_1_3}), "");
}

// A distribution or an administrator can set a minimum version in openssl.cnf.
TEST_F(TlsFiles, a_stricter_system_minimum_version_is_kept) {
    write("openssl.cnf",
          "openssl_conf = all\n[all]\nssl_conf = ssl\n[ssl]\nsystem_default = here\n"
          "[here]\nMinProtocol = TLSv1.3\n");
    ASSERT_EQ(::CONF_modules_load_file(path("openssl.cnf").c_str(), nullptr, 0), 1);
    const auto context = redlock::detail::OpensslContextLoader{{}}.make();
    ::CONF_modules_finish();
    EXPECT_EQ(SSL_CTX_get_min_proto_version(context.get()), TLS1_3_VERSION);
}

TEST_F(TlsFiles, R31_a_key_in_place_of_a_file_name_is_in_no_message) {
    const std::string pem = new_key("ED25519");  // the shortest kind
    const std::string base64 = pem.substr(pem.find('\n') + 1, 64);
    std::string der;
    std::string hex;
    for (std::size_t i = 0; i < 32; ++i) {
        der.push_back(i == 20 ? '\0' : base64[32 + i]);
        hex.append(std::to_string(10 + i));
    }
    for (const std::string& key : {pem, base64, der, hex, "/" + base64, path("directory") + "/" + base64,
                                   base64.substr(21), R"({"d":")" + base64 + R"("})"}) {
        for (const TlsOptions& options :
             {TlsOptions{.ca_file = key}, TlsOptions{.ca_directory = key}, TlsOptions{.key_file = key},
              TlsOptions{.cert_file = key, .key_file = path("key")},
              TlsOptions{.cert_file = path("cert"), .key_file = key}, TlsOptions{.server_name = key + "="}}) {
            const std::string complaint = complaint_about(options);
            ASSERT_NE(complaint.find("may be a key"), std::string::npos) << complaint;
            EXPECT_EQ(complaint.find(base64.substr(32, 8)), std::string::npos) << complaint;
            EXPECT_EQ(complaint.find(hex.substr(0, 8)), std::string::npos) << complaint;
        }
    }
    const std::string typo = path("no-such-folder/certificates/redis-client.pem");
    EXPECT_NE(complaint_about({.ca_file = typo}).find(typo), std::string::npos);
}

TEST_F(TlsFiles, the_permissions_of_the_effective_user_apply) {
    constexpr uid_t nobody = 65534;
    ASSERT_EQ(::chmod(path("ca").c_str(), 0600), 0);
    if (::geteuid() != 0 || ::setreuid(nobody, 0) != 0) GTEST_SKIP() << "needs root";
    EXPECT_EQ(complaint_about({.ca_file = path("ca")}), "");
    ASSERT_EQ(::setreuid(0, nobody), 0);
    EXPECT_TRUE(complaint_about({.ca_file = path("ca")}).ends_with("Permission denied"));
    ASSERT_EQ(::setreuid(0, 0), 0);
}

TEST_F(TlsFiles, unchanged_files_are_not_read_again) {
    const auto tls = openssl_tls({.ca_file = path("ca")});
    // Change the contents but keep the size and the times. Reading the file again would now fail.
    struct stat before{};
    ASSERT_EQ(::stat(path("ca").c_str(), &before), 0);
    write("ca", std::string(static_cast<std::size_t>(before.st_size), 'x'));
    const std::array times{before.st_atim, before.st_mtim};
    ASSERT_EQ(::utimensat(AT_FDCWD, path("ca").c_str(), times.data(), 0), 0);
    std::string error;
    EXPECT_NE(tls->connect("h", 6379, error), nullptr) << error;
}

TEST_F(TlsFiles, a_name_that_no_certificate_can_have_is_refused) {
    std::string long_name;
    while (long_name.size() < 253) long_name += "a.";
    long_name.pop_back();
    ASSERT_EQ(long_name.size(), 253U);
    for (const std::string& name :
         {std::string{"a\0b", 3}, std::string{"a b"}, std::string{"https://a"}, std::string{"*.a"},
          std::string{"."}, std::string(64, 'a'), long_name + "a", std::string{"a..b"}, std::string{".a"},
          std::string{"1.2.3.4.5"}, std::string{"10.0.0.256"}, std::string{"::zz"}, std::string{"[::1]"},
          std::string{"host:6379"}}) {
        const std::string complaint = complaint_about({.server_name = name});
        EXPECT_NE(complaint.find("redlock: TlsOptions::server_name is '"), std::string::npos) << complaint;
        EXPECT_NE(complaint.find("but must be a DNS name or an IP address"), std::string::npos) << complaint;
    }
    const std::string long_label(63, 'a');
    for (const std::string& name :
         {std::string{"a"}, std::string{"redis-1.example.com"}, std::string{"redis.example."},
          std::string{"10.0.0.1"}, std::string{"2001:db8::1"}, std::string{"1.example"}, long_label,
          long_name, long_name + "."}) {
        EXPECT_EQ(complaint_about({.server_name = name}), "");
    }
}

TEST(TlsConstruction, a_node_with_tls_needs_the_option_and_the_message_names_both) {
    try {
        const Redlock locks{{"redis://a", "rediss://alice:hunter2@b:7000", "redis://c"}};
        FAIL();
    } catch (const std::invalid_argument& error) {
        EXPECT_STREQ(error.what(),
                     "redlock: the node rediss://b:7000 needs TLS: set Options::tls, for example to "
                     "redlock::openssl_tls() from <redlock/tls.hpp>");
    }
    EXPECT_NO_THROW((Redlock{{"redis://a", "rediss://b", "unix:///c"}, {.tls = openssl_tls()}}));
    EXPECT_NO_THROW((Redlock{{"redis://a"}, {.tls = openssl_tls()}}));
    EXPECT_THROW((Redlock{{"redis://a", "rediss://a"}, {.tls = openssl_tls()}}), std::invalid_argument);
}

}  // namespace
}  // namespace redlock::test
