// SPDX-License-Identifier: Apache-2.0
#include "support/certificates.hpp"

#include <openssl/bio.h>
#include <openssl/ec.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include <array>
#include <atomic>
#include <cstdio>
#include <fstream>
#include <memory>
#include <stdexcept>
#include <string>
#include <utility>

namespace redlock::test {
namespace {

void must(bool is_done, const char* what) {
    if (!is_done) throw std::runtime_error(std::string{"OpenSSL: "} + what);
}

struct FreeBio {
    void operator()(BIO* bio) const noexcept { BIO_free(bio); }
};
using Buffer = std::unique_ptr<BIO, FreeBio>;

std::string text_of(BIO* buffer) {
    std::string text(BIO_ctrl_pending(buffer), '\0');
    must(BIO_read(buffer, text.data(), static_cast<int>(text.size())) == static_cast<int>(text.size()),
         "BIO_read");
    return text;
}

}  // namespace

void write_file(const std::string& path, const std::string& text) {
    std::ofstream file{path, std::ios::trunc | std::ios::binary};
    file << text;
    if (!file.flush()) throw std::runtime_error("cannot write " + path);
}

std::string new_key(const std::string& kind) {
    EVP_PKEY* key = EVP_PKEY_Q_keygen(nullptr, nullptr, kind.c_str());
    must(key != nullptr, "EVP_PKEY_Q_keygen");
    const Buffer buffer{BIO_new(BIO_s_mem())};
    PEM_write_bio_PrivateKey(buffer.get(), key, nullptr, nullptr, 0, nullptr, nullptr);
    EVP_PKEY_free(key);
    return text_of(buffer.get());
}

std::string hashed_name_of(const std::string& certificate) {
    const Buffer text{BIO_new_mem_buf(certificate.data(), static_cast<int>(certificate.size()))};
    X509* body = PEM_read_bio_X509(text.get(), nullptr, nullptr, nullptr);
    must(body != nullptr, "PEM_read_bio_X509");
    std::array<char, 16> name{};
    std::snprintf(name.data(), name.size(), "%08lx.0", X509_subject_name_hash(body));
    X509_free(body);
    return name.data();
}

CertificateAuthority::CertificateAuthority(std::string name) : name_{std::move(name)}, key_{make_key()} {
    static std::atomic<int> number{0};
    if (name_.empty()) name_ = "CA " + std::to_string(++number) + " of the tests";
    body_ = make_body(*key_, name_, {.names = "", .until = std::chrono::hours{24 * 365}});
    add_extension(*body_, NID_basic_constraints, "critical,CA:TRUE");
    add_extension(*body_, NID_key_usage, "critical,keyCertSign");
    must(X509_sign(body_.get(), key_.get(), EVP_sha256()) > 0, "X509_sign");
    certificate_ = pem_of(*body_);
}

Certificate CertificateAuthority::issue(const CertificateOptions& options) const {
    const Key key = make_key();
    const Body body = make_body(*key, options.subject, options);
    must(X509_set_issuer_name(body.get(), X509_get_subject_name(body_.get())) == 1, "X509_set_issuer_name");
    must(X509_sign(body.get(), key_.get(), EVP_sha256()) > 0, "X509_sign");
    return {pem_of(*body), pem_of(*key)};
}

Certificate CertificateAuthority::self_signed(const CertificateOptions& options) {
    const Key key = make_key();
    const Body body = make_body(*key, "a self-signed certificate of the tests", options);
    must(X509_sign(body.get(), key.get(), EVP_sha256()) > 0, "X509_sign");
    return {pem_of(*body), pem_of(*key)};
}

CertificateAuthority::Key CertificateAuthority::make_key() {
    Key key{EVP_EC_gen("P-256")};
    must(key != nullptr, "EVP_EC_gen");
    return key;
}

CertificateAuthority::Body CertificateAuthority::make_body(EVP_PKEY& key, const std::string& subject,
                                                           const CertificateOptions& options) {
    static std::atomic<long> serial{1};
    Body body{X509_new()};
    must(body != nullptr, "X509_new");
    must(X509_set_version(body.get(), 2) == 1, "X509_set_version");
    ASN1_INTEGER_set(X509_get_serialNumber(body.get()), serial++);
    X509_gmtime_adj(X509_getm_notBefore(body.get()), static_cast<long>(options.from.count()));
    X509_gmtime_adj(X509_getm_notAfter(body.get()), static_cast<long>(options.until.count()));
    must(X509_set_pubkey(body.get(), &key) == 1, "X509_set_pubkey");
    X509_NAME* name = X509_get_subject_name(body.get());
    const auto* text = reinterpret_cast<const unsigned char*>(subject.c_str());
    must(X509_NAME_add_entry_by_NID(name, NID_commonName, MBSTRING_ASC, text, -1, -1, 0) == 1, "the subject");
    must(X509_set_issuer_name(body.get(), name) == 1, "X509_set_issuer_name");
    if (!options.names.empty()) add_extension(*body, NID_subject_alt_name, options.names);
    return body;
}

void CertificateAuthority::add_extension(X509& body, int kind, const std::string& value) {
    X509_EXTENSION* extension = X509V3_EXT_conf_nid(nullptr, nullptr, kind, value.c_str());
    must(extension != nullptr, "X509V3_EXT_conf_nid");
    const bool is_added = X509_add_ext(&body, extension, -1) == 1;
    X509_EXTENSION_free(extension);
    must(is_added, "X509_add_ext");
}

std::string CertificateAuthority::pem_of(X509& body) {
    const Buffer buffer{BIO_new(BIO_s_mem())};
    must(PEM_write_bio_X509(buffer.get(), &body) == 1, "PEM_write_bio_X509");
    return text_of(buffer.get());
}

std::string CertificateAuthority::pem_of(EVP_PKEY& key) {
    const Buffer buffer{BIO_new(BIO_s_mem())};
    must(PEM_write_bio_PrivateKey(buffer.get(), &key, nullptr, nullptr, 0, nullptr, nullptr) == 1,
         "PEM_write_bio_PrivateKey");
    return text_of(buffer.get());
}

}  // namespace redlock::test
