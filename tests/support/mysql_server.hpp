// SPDX-License-Identifier: Apache-2.0
// A real MariaDB or MySQL server that belongs to the test, on a unix socket in a temporary directory, and a
// connection to it.
#pragma once

#include <mysql.h>

#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <memory>
#include <sstream>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "support/child_process.hpp"
#include "support/eventually.hpp"
#include "support/posix.hpp"

namespace redlock::test {

using MysqlConnection = std::unique_ptr<MYSQL, decltype(&mysql_close)>;

// Runs $MYSQL_SERVER, else mariadbd, else mysqld. It has no accounts.
class MysqlServer {
   public:
    MysqlServer() {
        std::filesystem::create_directory(directory_.file("data"));
        if (!is_mariadb()) {
            ChildProcess setup{command("--initialize-insecure")};
            if (!eventually(6 * patience, [&] { return !setup.running(); }) || setup.status() != 0) fail();
        }
        server_.start(command("--skip-grant-tables"));
        if (!eventually(6 * patience, [&] { return !server_.running() || connect(0); }) || !server_.running())
            fail();
    }

    [[nodiscard]] bool is_mariadb() const { return program_.ends_with("mariadbd"); }

    // Returns null if the server does not answer.
    [[nodiscard]] MysqlConnection connect(unsigned flags) const {
        MysqlConnection made{mysql_init(nullptr), mysql_close};
        mysql_options(made.get(), MYSQL_SET_CHARSET_NAME, "utf8mb4");
        const std::string path = directory_.file("socket");
        if (mysql_real_connect(made.get(), "localhost", "root", "", nullptr, 0, path.c_str(), flags) ==
            nullptr) {
            made.reset();
        }
        return made;
    }

   private:
    static std::string find_program() {
        std::vector<std::string> names{"mariadbd", "/usr/sbin/mariadbd", "mysqld", "/usr/sbin/mysqld"};
        if (const char* chosen = std::getenv("MYSQL_SERVER")) names = {chosen};
        for (const std::string& name : names) {
            if (const auto found = find_executable(name)) return std::filesystem::canonical(*found).string();
        }
        throw std::runtime_error{names.front() + " is not installed; run tools/setup.sh mysql"};
    }

    [[nodiscard]] Command command(const char* mode) const {
        Command made{{program_, "--no-defaults", mode, "--datadir=" + directory_.file("data"),
                      "--socket=" + directory_.file("socket"), "--tmpdir=" + directory_.path().string(),
                      "--skip-networking", "--loose-mysqlx=OFF", "--skip-log-bin",
                      "--secure-file-priv=", "--innodb-flush-log-at-trx-commit=0"},
                     directory_.path().string(),
                     directory_.file("log")};
        if (::geteuid() == 0) made.arguments.emplace_back("--user=root");
        return made;
    }

    [[noreturn]] void fail() const {
        std::ostringstream text;
        text << program_ << " did not start:\n" << std::ifstream{directory_.file("log")}.rdbuf();
        throw std::runtime_error{text.str()};
    }

    std::string program_ = find_program();
    TemporaryDirectory directory_;
    ChildProcess server_;
};

class MysqlSession {
   public:
    explicit MysqlSession(const MysqlServer& server, unsigned flags = 0)
        : connection_{server.connect(flags)} {
        if (!connection_) throw std::runtime_error{"no connection to the database"};
    }

    // Runs the statement and returns the first column of its rows. Like many drivers, it puts the arguments
    // into the text instead of preparing the statement.
    std::vector<std::string> run(std::string_view statement,
                                 const std::vector<std::string>& arguments = {}) const {
        std::string text;
        std::size_t next = 0;
        for (const char letter : statement)
            text += letter == '?' ? quote(arguments.at(next++)) : std::string{letter};
        if (mysql_real_query(get(), text.data(), text.size()) != 0)
            throw std::runtime_error{mysql_error(get())};
        const std::unique_ptr<MYSQL_RES, decltype(&mysql_free_result)> result{mysql_store_result(get()),
                                                                              mysql_free_result};
        if (mysql_errno(get()) != 0) throw std::runtime_error{mysql_error(get())};
        std::vector<std::string> all;
        while (char* const* row = result ? mysql_fetch_row(result.get()) : nullptr) {
            all.emplace_back(*row, *mysql_fetch_lengths(result.get()));
        }
        return all;
    }

    [[nodiscard]] MYSQL* get() const noexcept { return connection_.get(); }

   private:
    [[nodiscard]] std::string quote(const std::string& value) const {
        std::string escaped(2 * value.size() + 1, '\0');
        escaped.resize(mysql_real_escape_string(get(), escaped.data(), value.data(), value.size()));
        return '\'' + escaped + '\'';
    }

    MysqlConnection connection_;
};

}  // namespace redlock::test
