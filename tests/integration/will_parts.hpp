// SPDX-License-Identifier: Apache-2.0
// Holders with a will, in processes of their own, so that a test can kill them.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "integration/fixture.hpp"
#include "redlock/observer.hpp"
#include "redlock/will.hpp"
#include "support/child_process.hpp"
#include "support/will_folder.hpp"

namespace redlock::test {

[[nodiscard]] inline std::string content_of(const std::filesystem::path& path) {
    std::ifstream file{path, std::ios::binary};
    return {std::istreambuf_iterator<char>{file}, {}};
}

// Overwrites the file in place, so that it keeps its inode.
inline void set_content(const std::filesystem::path& path, const std::string& bytes) {
    std::ofstream{path, std::ios::binary} << bytes;
}

// What the other process knows.
struct Life {
    std::string nodes;
    std::filesystem::path wills;
    std::string argument;
    std::filesystem::path notes;
    int notes_sent = 0;

    [[nodiscard]] Options options(const WillOptions& will = {}) const {
        Options all = patient();
        all.will = will_in(wills, will);
        return all;
    }

    // Gives the test a note, and waits until it says to go on. Usually it kills this process instead.
    void note(const std::string& text = {}) {
        const std::string path = notes / std::to_string(notes_sent++);
        set_content(path + ".part", text);
        std::filesystem::rename(path + ".part", path);
        if (!eventually(5min, [&] { return std::filesystem::exists(path + ".go"); })) std::_Exit(1);
    }
};

// Define one at namespace scope. The other process is this same program, which finds the story by its name.
class Story {
   public:
    Story(const char* name, void (*live)(Life&)) : name_{name} { all()[name] = live; }

    [[nodiscard]] const char* name() const noexcept { return name_; }

    // Does not return in the other process.
    static void live_if_asked() {
        const char* const notes = std::getenv(variable);
        if (notes == nullptr) return;
        const auto given = [notes](const char* what) {
            return content_of(std::filesystem::path{notes} / what);
        };
        Life life{given("nodes"), given("wills"), given("argument"), notes};
        all().at(given("story"))(life);
        std::_Exit(0);
    }

    static constexpr const char* variable = "REDLOCK_TEST_MORTAL";

   private:
    static std::map<std::string, void (*)(Life&)>& all() {
        static std::map<std::string, void (*)(Life&)> stories;
        return stories;
    }

    const char* name_;
};

struct StoryEnvironment : testing::Environment {
    void SetUp() override { Story::live_if_asked(); }
};
inline const auto* const story_environment = testing::AddGlobalTestEnvironment(new StoryEnvironment);

// The other process. The constructor waits for its first note.
class Mortal {
   public:
    Mortal(const Story& story, const std::vector<std::string>& uris, const std::filesystem::path& wills,
           const std::string& argument = {}) {
        std::string nodes;
        for (const std::string& uri : uris) nodes += (nodes.empty() ? "" : ",") + uri;
        set_content(notes_.file("story"), story.name());
        set_content(notes_.file("nodes"), nodes);
        set_content(notes_.file("wills"), wills);
        set_content(notes_.file("argument"), argument);
        const std::string variable = std::string{Story::variable} + "=" + notes_.path().string();
        process.start({{*find_executable("env"), variable, std::filesystem::read_symlink("/proc/self/exe")},
                       {},
                       notes_.file("output")});
        await_note();
    }

    void go_on() { set_content(notes_.path() / (std::to_string(notes_read_ - 1) + ".go"), ""); }

    void await_note() {
        const std::filesystem::path path = notes_.path() / std::to_string(notes_read_++);
        static_cast<void>(eventually(3 * patience, [&] { return exists(path) || !process.running(); }));
        if (!exists(path))
            throw std::runtime_error{"the holder has failed: " + content_of(notes_.file("output"))};
        note = content_of(path);
    }

    std::string note;
    ChildProcess process;

   private:
    TemporaryDirectory notes_;
    int notes_read_ = 0;
};

// The ttl of these holders, so that no lock expires during a test.
inline constexpr std::chrono::milliseconds beyond_the_test = 10min;

// Holds "name", followed by its argument, on all nodes. Its note is the token.
inline const Story holds_one{"holds_one", [](Life& life) {
                                 Redlock locks{life.nodes, life.options()};
                                 warm_up(locks);
                                 const Lock lock =
                                     locks.try_lock("name" + life.argument, beyond_the_test).value();
                                 static_cast<void>(locks.inspect("name"));  // waits for every node
                                 life.note(lock.token().str());
                             }};

// Returns true if a will in the directory has the text, such as a token.
[[nodiscard]] inline bool is_listed_in(const std::filesystem::path& directory, const std::string& text) {
    std::error_code missing;
    const std::filesystem::recursive_directory_iterator all{directory, missing};
    return std::any_of(begin(all), end(all), [&](const auto& entry) {
        return entry.path().extension() == ".will" &&
               content_of(entry.path()).find(text) != std::string::npos;
    });
}

// Collects the warnings about wills. It must outlive the Redlock.
class WillLog {
   public:
    [[nodiscard]] Options added_to(Options options) {
        const auto add = [this](Level /*level*/, std::string_view text) {
            const std::lock_guard lock{mutex_};
            if (text.starts_with("the will")) lines_.emplace_back(text);
        };
        options.observer = combine_observers({log_to(add, Level::warning)});
        return options;
    }

    [[nodiscard]] std::vector<std::string> lines() const {
        const std::lock_guard lock{mutex_};
        return lines_;
    }

   private:
    mutable std::mutex mutex_;
    std::vector<std::string> lines_;
};

class WillsFixture : public testing::Test {
   protected:
    // Runs the story up to its first note, and kills it there. Returns the note.
    std::string dies_after(const Story& story, const std::string& argument = {}) {
        Mortal holder{story, cluster_.uris(), wills_.path(), argument};
        holder.process.kill();
        return holder.note;
    }

    // Returns the number that execute_wills() returns, or its message.
    [[nodiscard]] std::string execute() { return outcome_of(execute_wills(locks_, wills_.path())); }

    [[nodiscard]] static std::string outcome_of(const Result<std::size_t>& freed) {
        return freed ? std::to_string(*freed) : freed.error().message();
    }

    [[nodiscard]] std::vector<std::filesystem::path> files() const {
        std::vector<std::filesystem::path> all;
        for (const auto& entry : std::filesystem::recursive_directory_iterator{wills_.path()}) {
            if (!entry.is_directory()) all.push_back(entry.path());
        }
        return all;
    }

    [[nodiscard]] Options with_will(const WillOptions& will = {}) const {
        return Life{{}, wills_.path(), {}, {}}.options(will);
    }

    Cluster cluster_{3};
    WillFolder wills_;
    Redlock locks_ = connect_to(cluster_);
};

}  // namespace redlock::test
