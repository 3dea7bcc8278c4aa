// SPDX-License-Identifier: Apache-2.0
// What connections made with the same files share: the trusted CAs, the client certificate, and the sessions
// to resume.
#pragma once

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/types.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstddef>
#include <cstdlib>
#include <cstring>
#include <ctime>
#include <filesystem>
#include <map>
#include <memory>
#include <mutex>
#include <new>
#include <optional>
#include <stdexcept>
#include <string>
#include <string_view>
#include <system_error>
#include <utility>

#include "redlock/detail/base/format.hpp"
#include "redlock/detail/base/system_errors.hpp"
#include "redlock/detail/base/wording.hpp"
#include "redlock/detail/tls/openssl.hpp"
#include "redlock/detail/tls/shown_path.hpp"
#include "redlock/tls/options.hpp"
#include "redlock/tls/session.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// Identifies one version of a file. Replacing or writing the file changes it.
struct FileState {
    dev_t device{};
    ino_t inode{};
    off_t size{};
    time_t modified_s{};
    long modified_ns{};

    friend bool operator==(const FileState&, const FileState&) = default;

    [[nodiscard]] static FileState of(const std::string& path) noexcept {
        struct stat found{};
        if (path.empty() || ::stat(path.c_str(), &found) != 0) return {};
#ifdef __APPLE__
        const timespec modified = found.st_mtimespec;
#else
        const timespec modified = found.st_mtim;
#endif
        return {found.st_dev, found.st_ino, found.st_size, modified.tv_sec, modified.tv_nsec};
    }
};

/// Returns true for a name like 0a1b2c3d.0, which OpenSSL looks for in a directory of certificates.
[[nodiscard]] inline bool is_hashed_name(std::string_view name) noexcept {
    return name.size() > 9 && name.find_first_not_of("0123456789abcdef") == 8 && name[8] == '.' &&
           name.find_first_not_of("0123456789", 9) == std::string_view::npos;
}

[[nodiscard]] inline bool has_whole_certificate(const std::string& file) {
    const OpensslErrors errors;
    const OpensslPtr<BIO> bio{BIO_new_file(file.c_str(), "r")};
    char no_passphrase = 0;  // otherwise OpenSSL would prompt on the terminal
    return bio && OpensslPtr<X509>{PEM_read_bio_X509_AUX(bio.get(), nullptr, nullptr, &no_passphrase)};
}

/// The versions of all files behind a context. The certificates in a directory are listed one by one, because
/// overwriting one in place does not change the directory.
struct FileStates {
    std::array<FileState, 3> files{};
    std::map<std::string, FileState> certificates{};  ///< by path, including the directories

    friend bool operator==(const FileStates&, const FileStates&) = default;

    /// Returns true if a file of trusted certificates was truncated since `before`. OpenSSL accepts that
    /// silently in a directory and in the system's store.
    [[nodiscard]] bool has_truncated_ca(const FileStates& before) const {
        for (const auto& [path, state] : certificates) {
            const auto old = before.certificates.find(path);
            if (old == before.certificates.end() || state.size >= old->second.size) continue;
            std::error_code gone;
            if (std::filesystem::is_regular_file(path, gone) && !has_whole_certificate(path)) return true;
        }
        return files[0] != FileState{} && files[0].size == 0 && before.files[0].size > 0;
    }

    void add_certificates(const std::string& directory) {
        certificates.emplace(directory, FileState::of(directory));
        std::error_code error;
        std::filesystem::directory_iterator entry{directory, error};
        for (; !error && entry != std::filesystem::directory_iterator{}; entry.increment(error)) {
            if (!is_hashed_name(entry->path().filename().string())) continue;
            const std::string path = entry->path().string();
            certificates.emplace(path, FileState::of(path));
        }
    }
};

[[nodiscard]] inline bool trusts_the_system(const TlsOptions& options) noexcept {
    return options.ca_file.empty() && options.ca_directory.empty();
}

[[nodiscard]] inline FileStates file_states(const TlsOptions& options) {
    std::string file = options.ca_file;
    std::string directories = options.ca_directory;  // the system may have several
    if (trusts_the_system(options)) {
        const auto env_or = [](const char* variable, const char* otherwise) {
            const char* set = std::getenv(variable);
            return set != nullptr ? set : otherwise;
        };
        file = env_or(X509_get_default_cert_file_env(), X509_get_default_cert_file());
        directories = env_or(X509_get_default_cert_dir_env(), X509_get_default_cert_dir());
    }
    FileStates states{
        .files = {FileState::of(file), FileState::of(options.cert_file), FileState::of(options.key_file)}};
    for (std::size_t begin = 0; begin < directories.size();) {
        const std::size_t end = std::min(directories.find(':', begin), directories.size());
        if (end > begin) states.add_certificates(directories.substr(begin, end - begin));
        begin = end + 1;
    }
    return states;
}

/// Reads the files into a new SSL_CTX. Throws std::invalid_argument, naming the field and the file.
class OpensslContextLoader {
   public:
    explicit OpensslContextLoader(const TlsOptions& options) : options_{options} {}

    [[nodiscard]] OpensslPtr<SSL_CTX> make() {
        const OpensslErrors errors;
        context_ = owned(SSL_CTX_new(TLS_client_method()));
        const long version = options_.min_version == TlsVersion::tls_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION;
        // The system's configuration may require a newer version.
        if (SSL_CTX_get_min_proto_version(context_.get()) < version) {
            SSL_CTX_set_min_proto_version(context_.get(), version);
        }
        SSL_CTX_set_options(context_.get(), SSL_OP_NO_RENEGOTIATION);
        SSL_CTX_set_mode(context_.get(), SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
        SSL_CTX_set_verify(context_.get(), SSL_VERIFY_PEER, nullptr);
        // SSL_VERIFY_NONE would leave a verdict and a chain, and the session would report them.
        if (!options_.verify)
            SSL_CTX_set_cert_verify_callback(
                context_.get(), [](X509_STORE_CTX*, void*) { return 1; }, nullptr);
        // Copies all received bytes at once, instead of once per header and once per record.
        SSL_CTX_set_read_ahead(context_.get(), 1);
        // Trusts anything in ca_file, even an intermediate CA or a node's own certificate.
        X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context_.get()), X509_V_FLAG_PARTIAL_CHAIN);
        // Otherwise OpenSSL would prompt on the terminal for the password of a key.
        SSL_CTX_set_default_passwd_cb(context_.get(), [](char*, int, int, void* is_encrypted) {
            *static_cast<bool*>(is_encrypted) = true;
            return -1;
        });
        SSL_CTX_set_default_passwd_cb_userdata(context_.get(), &is_encrypted_);
        SSL_CTX_set_session_cache_mode(context_.get(),
                                       SSL_SESS_CACHE_CLIENT | SSL_SESS_CACHE_NO_INTERNAL_STORE);
        trust();
        take_certificate();
        SSL_CTX_set_default_passwd_cb_userdata(context_.get(), nullptr);
        return std::move(context_);
    }

   private:
    void trust() {
        if (trusts_the_system(options_)) {
            // If the system has no CA certificates, every handshake fails and says so.
            SSL_CTX_set_default_verify_paths(context_.get());
            return;
        }
        if (!options_.ca_file.empty()) {
            check_readable(names_.ca, options_.ca_file);
            if (SSL_CTX_load_verify_file(context_.get(), options_.ca_file.c_str()) != 1) {
                fail(names_.ca, options_.ca_file, "which contains no PEM certificates");
            }
        }
        if (options_.ca_directory.empty()) return;
        check_directory();
        if (SSL_CTX_load_verify_dir(context_.get(), options_.ca_directory.c_str()) != 1) {
            fail(ca_directory, options_.ca_directory, "which cannot be used");
        }
    }

    void take_certificate() {
        const std::string& certificate = options_.cert_file;
        const std::string& key = options_.key_file;
        if (certificate.empty() && key.empty()) return;
        if (key.empty()) fail(names_.cert, certificate, joined({"but ", names_.key, " is not set"}));
        if (certificate.empty()) fail(names_.key, key, joined({"but ", names_.cert, " is not set"}));
        check_readable(names_.cert, certificate);
        check_readable(names_.key, key);
        if (SSL_CTX_use_certificate_chain_file(context_.get(), certificate.c_str()) != 1) {
            fail(names_.cert, certificate, "which contains no usable PEM certificate");
        }
        const bool is_taken = SSL_CTX_use_PrivateKey_file(context_.get(), key.c_str(), SSL_FILETYPE_PEM) == 1;
        // OpenSSL accepts a key of a different type than the certificate's, and then never uses it.
        if (is_taken && SSL_CTX_check_private_key(context_.get()) == 1) return;
        if (is_taken || ERR_GET_LIB(OpensslErrors::last()) == ERR_LIB_X509) {
            fail(names_.key, key, joined({"which is not the key of the certificate in ", names_.cert}));
        }
        fail(names_.key, key,
             is_encrypted_ ? "which is encrypted; it must not be" : "which contains no PEM private key");
    }

    /// Checks a file without opening it, because opening a pipe can block.
    static void check_readable(std::string_view field, const std::string& path) {
        check_path(field, path);
        std::error_code error;
        const std::filesystem::file_status status = std::filesystem::status(path, error);
        if (std::filesystem::is_directory(status)) fail(field, path, "which is a directory");
        if (std::filesystem::exists(status) && !std::filesystem::is_regular_file(status)) {
            fail(field, path, "which is not a regular file");
        }
        if (::faccessat(AT_FDCWD, path.c_str(), R_OK, AT_EACCESS) != 0) {
            fail(field, path, joined({"which cannot be read: ", words_for_error(errno)}));
        }
    }

    static void check_path(std::string_view field, const std::string& path) {
        if (path.contains('\0')) fail(field, path, "which contains a NUL byte");
    }

    /// OpenSSL finds certificates only by their hashed names. Without any, it would silently trust no CA.
    void check_directory() const {
        check_path(ca_directory, options_.ca_directory);
        if (options_.ca_directory.contains(':')) {
            fail(ca_directory, options_.ca_directory,
                 "which contains a ':'; OpenSSL would read it as two directories");
        }
        bool has_certificate = false;
        std::error_code error;
        std::filesystem::directory_iterator entry{options_.ca_directory, error};
        for (; !error && entry != std::filesystem::directory_iterator{}; entry.increment(error)) {
            const std::string name = entry->path().filename().string();
            std::error_code not_there;
            if (!is_hashed_name(name) || !entry->exists(not_there)) continue;
            if (!entry->is_regular_file(not_there)) {
                fail(ca_directory, options_.ca_directory,
                     joined({"where ", in_quotes(name), " is not a regular file"}));
            }
            has_certificate = true;
        }
        if (!error && has_certificate) return;
        fail(ca_directory, options_.ca_directory,
             error ? joined({"which cannot be read: ", words_for_error(error.value())})
                   : "which has no certificate with a name from `openssl rehash`");
    }

    [[noreturn]] static void fail(std::string_view field, const std::string& path, std::string_view why) {
        if (OpensslErrors::is_out_of_memory()) throw std::bad_alloc{};
        throw std::invalid_argument{
            printable(joined({"redlock: ", field, " is ", shown_path(path), ", ", why}))};
    }

    static constexpr std::string_view ca_directory = "TlsOptions::ca_directory";

    const TlsOptions& options_;
    const Wording& names_ = wording_of(options_);
    OpensslPtr<SSL_CTX> context_;
    bool is_encrypted_ = false;  ///< OpenSSL asked for the key's password
};

/// Returns the dates of whichever expires first: `leaf` or a certificate of `chain`. Both may be null.
[[nodiscard]] inline std::optional<CertificateDates> dates_of(const X509* leaf,
                                                              const STACK_OF(X509) * chain) {
    const auto time_of = [](const ASN1_TIME* time) {
        std::tm date{};
        if (ASN1_TIME_to_tm(time, &date) != 1) return std::chrono::sys_seconds{};
        // timegm() fails after 2038 if time_t has 32 bits.
        const std::chrono::sys_days day =
            std::chrono::year{date.tm_year + 1900} / (date.tm_mon + 1) / date.tm_mday;
        return day + std::chrono::seconds{date.tm_hour * 3600 + date.tm_min * 60 + date.tm_sec};
    };
    std::optional<CertificateDates> first;
    const auto add = [&](const X509* certificate) {
        const CertificateDates dates{time_of(X509_get0_notBefore(certificate)),
                                     time_of(X509_get0_notAfter(certificate))};
        if (!first || dates.not_after < first->not_after) first = dates;
    };
    if (leaf != nullptr) add(leaf);
    for (int i = 0; i < sk_X509_num(chain); ++i) add(sk_X509_value(chain, i));
    return first;
}

/// Keeps the last session of each node. Thread-safe, and never blocks: if the mutex is taken, a call simply
/// does nothing.
class OpensslSessions {
   public:
    /// `peer` has the dates of the chain that verified the session. If `was_refused`, the node has just
    /// refused a resumption, and is offered none for ten minutes.
    void store(const std::string& node, OpensslPtr<SSL_SESSION> session, const CertificateDates& peer,
               bool was_refused) {
        const std::unique_lock lock{mutex_, std::try_to_lock};
        if (!lock) return;
        if (sessions_.size() >= max_size && !sessions_.contains(node)) sessions_.erase(sessions_.begin());
        Entry& kept = sessions_[node];
        kept.session = std::move(session);
        kept.peer = peer;
        if (was_refused) kept.paused_until = std::chrono::steady_clock::now() + std::chrono::minutes{10};
    }

    void forget(const std::string& node) {
        const std::unique_lock lock{mutex_, std::try_to_lock};
        if (lock) sessions_.erase(node);
    }

    /// Makes the connection offer the node's last session, and returns the dates of the chain that verified
    /// that session. Returns nothing if there is no session to offer.
    [[nodiscard]] std::optional<CertificateDates> resume(const std::string& node, SSL& connection) {
        const std::unique_lock lock{mutex_, std::try_to_lock};
        if (!lock) return std::nullopt;
        const auto found = sessions_.find(node);
        if (found == sessions_.end()) return std::nullopt;
        const Entry& kept = found->second;
        const bool has_expired = kept.peer.not_after.time_since_epoch().count() <= std::time(nullptr);
        if (has_expired || std::chrono::steady_clock::now() < kept.paused_until) return std::nullopt;
        if (SSL_SESSION_is_resumable(kept.session.get()) != 1) return std::nullopt;
        SSL_set_session(&connection, kept.session.get());
        return kept.peer;
    }

   private:
    struct Entry {
        OpensslPtr<SSL_SESSION> session{};
        CertificateDates peer{};
        std::chrono::steady_clock::time_point paused_until{};
    };

    static constexpr std::size_t max_size = 1024;

    std::mutex mutex_;
    std::map<std::string, Entry> sessions_;
};

/// One loaded version of the files. Its sessions are dropped when the files change.
struct OpensslContext {
    OpensslContext(FileStates states, OpensslPtr<SSL_CTX> context, const TlsOptions& options)
        : files{std::move(states)}, ssl{std::move(context)}, wording{options.wording} {}

    FileStates files;
    OpensslPtr<SSL_CTX> ssl;
    std::shared_ptr<const Wording> wording;
    OpensslSessions sessions{};

    /// Records the files' states before reading them, so that a file that changes meanwhile is read again.
    [[nodiscard]] static std::shared_ptr<OpensslContext> read(const TlsOptions& options);
};

}}}  // namespace redlock::detail
