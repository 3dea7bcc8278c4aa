// SPDX-License-Identifier: Apache-2.0
// Includes OpenSSL, wraps its objects in owning pointers, and preserves its error queue (R21).
#pragma once

#include "redlock/version.hpp"

#if defined(__has_include)
#if !__has_include(<openssl/ssl.h>)
#error "redlock/tls.hpp needs OpenSSL 3.0 or later (Debian, Ubuntu: libssl-dev)"
#endif
#endif
#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/ssl.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <memory>
#include <new>
#include <string>
#include <vector>

#if OPENSSL_VERSION_NUMBER < 0x30000000L
#error "redlock/tls.hpp needs OpenSSL 3.0 or later"
#endif

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

struct FreeOpenssl {
    void operator()(SSL_CTX* context) const noexcept { SSL_CTX_free(context); }
    void operator()(SSL* ssl) const noexcept { SSL_free(ssl); }
    void operator()(SSL_SESSION* session) const noexcept { SSL_SESSION_free(session); }
    void operator()(BIO* bio) const noexcept { BIO_free(bio); }
    void operator()(X509* certificate) const noexcept { X509_free(certificate); }
};
template <class T>
using OpensslPtr = std::unique_ptr<T, FreeOpenssl>;

/// Empties this thread's OpenSSL error queue, and restores it on destruction. An application that also uses
/// OpenSSL finds its own errors there, and none of ours.
class OpensslErrors {
   public:
    OpensslErrors() {
        while (ERR_peek_error() != 0) save();
    }
    OpensslErrors(const OpensslErrors&) = delete;
    OpensslErrors& operator=(const OpensslErrors&) = delete;
    ~OpensslErrors() {
        if (ERR_peek_error() != 0) ERR_clear_error();  // clearing costs more than peeking
        for (const Error& error : saved_) {
            ERR_new();
            ERR_set_debug(error.file.c_str(), error.line, error.function.c_str());
            if (error.data.empty()) {
                ERR_set_error(ERR_GET_LIB(error.code), ERR_GET_REASON(error.code), nullptr);
            } else {
                ERR_set_error(ERR_GET_LIB(error.code), ERR_GET_REASON(error.code), "%s", error.data.c_str());
            }
        }
    }

    /// Returns the most recent error, or 0.
    [[nodiscard]] static unsigned long last() noexcept { return ERR_peek_last_error(); }
    [[nodiscard]] static bool is_out_of_memory() noexcept {
        return ERR_GET_REASON(ERR_peek_error()) == ERR_R_MALLOC_FAILURE;
    }

    [[nodiscard]] static std::string text() {
        const unsigned long code = last();
        if (code == 0) return "an error without a message";
        const char* reason = ERR_reason_error_string(code);
        return reason != nullptr ? reason : "error " + std::to_string(code);
    }

   private:
    struct Error {
        unsigned long code = 0;
        std::string file{};
        int line = 0;
        std::string function{};
        std::string data{};
    };

    void save() {
        const char* file = nullptr;
        int line = 0;
        const char* function = nullptr;
        const char* data = nullptr;
        int flags = 0;
        const unsigned long code = ERR_get_error_all(&file, &line, &function, &data, &flags);
        const bool has_text = data != nullptr && (flags & ERR_TXT_STRING) != 0;
        saved_.push_back({code, file, line, function, has_text ? data : ""});
    }

    std::vector<Error> saved_;
};

/// Takes ownership of a new OpenSSL object. Null can only mean that memory ran out.
template <class T>
[[nodiscard]] OpensslPtr<T> owned(T* object) {
    if (object == nullptr) throw std::bad_alloc{};
    return OpensslPtr<T>{object};
}

}}}  // namespace redlock::detail
