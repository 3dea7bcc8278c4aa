// SPDX-License-Identifier: Apache-2.0
// Reads the data that releases have stored. stored/README.md describes it.
#pragma once

#include <cstdint>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <ranges>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

#include "support/places.hpp"

namespace redlock::test {

// The tokens in the stored fences.
inline constexpr std::uint64_t stored_writer = 1'795'000'000'000'010;
inline constexpr std::uint64_t stored_reader = 1'795'000'000'000'020;

[[nodiscard]] inline std::filesystem::path stored_by(std::string_view release) {
    return project_folder() / "tests/support/stored" / release;
}

// Throws if the file is missing or empty.
[[nodiscard]] inline std::string stored_bytes(const std::filesystem::path& path) {
    std::ifstream file{path, std::ios::binary};
    std::string bytes{std::istreambuf_iterator<char>{file}, {}};
    if (bytes.empty()) throw std::runtime_error{"cannot read " + path.string()};
    return bytes;
}

// Returns the pieces of the file, each without its `ending`.
[[nodiscard]] inline std::vector<std::string> stored_pieces(const std::filesystem::path& path,
                                                            std::string_view ending = "\n") {
    const std::string bytes = stored_bytes(path);
    std::vector<std::string> pieces;
    for (const auto piece : std::views::split(bytes, ending)) {
        if (!piece.empty()) pieces.emplace_back(piece.begin(), piece.end());
    }
    return pieces;
}

// Creates a release's table with its rows, in a session of PostgreSQL or MySQL.
void load_table(auto& session, const std::filesystem::path& dump) {
    for (const std::string& statement : stored_pieces(dump, ";\n")) session.run(statement);
}

}  // namespace redlock::test
