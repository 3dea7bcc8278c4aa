// SPDX-License-Identifier: Apache-2.0
// Explores every state of each variant of each model, and prints one table per model.
//
// usage: check [--long] [--markdown] [--model <name>] [--only <part of a variant's name>]
// The tables and the traces go to stdout, progress to stderr. The exit status is 1 if an expectation failed.
#include <cstdio>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "common.hpp"
#include "exclusion_variants.hpp"
#include "fencing_variants.hpp"
#include "forgetting_variants.hpp"
#include "joining_variants.hpp"
#include "keeping_variants.hpp"
#include "raising_variants.hpp"
#include "readers_variants.hpp"
#include "repeating_variants.hpp"
#include "report.hpp"
#include "search.hpp"
#include "will_variants.hpp"

namespace model {
namespace {

struct Arguments {
    bool takes_long = false;
    bool markdown = false;
    std::string_view model;
    std::string_view only;
};

Arguments parse(int argc, char** argv) {
    Arguments arguments;
    for (int i = 1; i < argc; ++i) {
        const std::string_view argument = argv[i];
        if (argument == "--long") {
            arguments.takes_long = true;
        } else if (argument == "--markdown") {
            arguments.markdown = true;
        } else if (argument == "--model" && i + 1 < argc) {
            arguments.model = argv[++i];
        } else if (argument == "--only" && i + 1 < argc) {
            arguments.only = argv[++i];
        } else {
            die("usage: check [--long] [--markdown] [--model <name>] [--only <part of a variant's name>]");
        }
    }
    return arguments;
}

// Returns why the outcome is not what the variant must show, or nothing if it is.
template <class Model>
std::string surprise(const Variant<Model>& variant, const Outcome& outcome) {
    if (verdict_of(outcome.broken).expect != variant.expect) {
        return "NOT AS EXPECTED";
    }
    // A model in which nothing happens violates nothing. So if no violation is expected, every kind of step
    // in the model must have been taken.
    for (const auto& [kind, name] : steps_due(variant.model)) {
        if (variant.expect == Expect::holds && !has(outcome.taken, static_cast<int>(kind))) {
            return std::string{"PROVES NOTHING, never happened: "} + name;
        }
    }
    return "";
}

class Checker {
   public:
    explicit Checker(const Arguments& arguments) : arguments_{arguments} {}

    template <class Model>
    void check(std::string_view name, const char* title,
               const std::vector<std::vector<Variant<Model>>>& lists) {
        if (!arguments_.model.empty() && arguments_.model != name) {
            return;
        }
        std::vector<Row> rows;
        for (const auto& list : lists) {
            for (const Variant<Model>& variant : list) {
                if ((!variant.takes_long || arguments_.takes_long) &&
                    variant.name.find(arguments_.only) != std::string::npos) {
                    rows.push_back(run(variant));
                }
            }
        }
        if (!rows.empty()) {
            std::printf("\n%s Exploration: %s\n\n", arguments_.markdown ? "##" : "==", title);
            print_table(rows, arguments_.markdown);
            print_traces(rows, arguments_.markdown);
        }
    }

    [[nodiscard]] int exit_status() const {
        if (explored_ == 0) {
            die("no model or variant has that name");
        }
        return surprises_ == 0 ? 0 : 1;
    }

   private:
    template <class Model>
    Row run(const Variant<Model>& variant) {
        Row row{variant.name, shape(variant.model), variant.expect, {}, {}};
        std::fprintf(stderr, "%s %s\n", row.shape.c_str(), row.name.c_str());
        row.outcome = explore(variant.model);
        row.surprise = surprise(variant, row.outcome);
        std::fprintf(stderr, "    %s, %s states, %.1f s\n", result(row).c_str(),
                     with_commas(row.outcome.states).c_str(), row.outcome.seconds);
        ++explored_;
        surprises_ += row.surprise.empty() ? 0 : 1;
        return row;
    }

    Arguments arguments_;
    int explored_ = 0;
    int surprises_ = 0;
};

}  // namespace
}  // namespace model

int main(int argc, char** argv) {
    model::Checker checker{model::parse(argc, argv)};
    checker.check("fencing", "the fencing tokens of exclusive locks", model::fencing::variants());
    checker.check("readers", "the fencing tokens of readers and writers", model::readers::variants());
    checker.check("exclusion", "exclusion of readers, writers and permits", model::exclusion::variants());
    checker.check("joining", "threads that share a lease", model::joining::variants());
    checker.check("raising", "a holder that gets its key back", model::raising::variants());
    checker.check("will", "a will that frees a dead holder's lock", model::will::variants());
    checker.check("repeating", "a writer that asks again", model::repeating::variants());
    checker.check("keeping", "a writer that shortens and renews", model::keeping::variants());
    checker.check("forgetting", "writers on nodes that forget", model::forgetting::variants());
    return checker.exit_status();
}
