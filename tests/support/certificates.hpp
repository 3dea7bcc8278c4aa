// SPDX-License-Identifier: Apache-2.0
// Generates certificates for the TLS tests on demand.
#pragma once

#include <openssl/evp.h>
#include <openssl/x509.h>

#include <chrono>
#include <memory>
#include <string>
#include <vector>

namespace redlock::test {

// A certificate and its key, in PEM.
struct Certificate {
    std::string certificate;
    std::string key;
};

// Replaces the file's contents with the text.
void write_file(const std::string& path, const std::string& text);

// Returns a new private key in PEM. `kind` is, for example, "ED25519".
[[nodiscard]] std::string new_key(const std::string& kind);

// Returns the file name under which OpenSSL looks for this PEM certificate in a directory.
[[nodiscard]] std::string hashed_name_of(const std::string& certificate);

// Options for issuing a certificate.
struct CertificateOptions {
    std::string names = "DNS:localhost,IP:127.0.0.1,IP:::1";  // subjectAltName
    std::chrono::seconds from = -std::chrono::hours{1};       // from now
    std::chrono::seconds until = std::chrono::hours{24};      // from now
    std::string subject = "a certificate of the tests";       // its common name
};

class CertificateAuthority {
   public:
    // Generates a name if `name` is empty.
    explicit CertificateAuthority(std::string name = {});

    [[nodiscard]] const std::string& name() const noexcept { return name_; }
    [[nodiscard]] const std::string& certificate() const noexcept { return certificate_; }

    [[nodiscard]] Certificate issue(const CertificateOptions& options = {}) const;
    // Returns a certificate that no CA has signed.
    [[nodiscard]] static Certificate self_signed(const CertificateOptions& options = {});

   private:
    struct Free {
        void operator()(EVP_PKEY* key) const noexcept { EVP_PKEY_free(key); }
        void operator()(X509* certificate) const noexcept { X509_free(certificate); }
    };
    using Key = std::unique_ptr<EVP_PKEY, Free>;
    using Body = std::unique_ptr<X509, Free>;

    static Key make_key();
    // Returns a certificate that is not signed yet.
    static Body make_body(EVP_PKEY& key, const std::string& subject, const CertificateOptions& options);
    static void add_extension(X509& body, int kind, const std::string& value);
    static std::string pem_of(X509& body);
    static std::string pem_of(EVP_PKEY& key);

    std::string name_;
    Key key_;
    Body body_;
    std::string certificate_;
};

}  // namespace redlock::test
