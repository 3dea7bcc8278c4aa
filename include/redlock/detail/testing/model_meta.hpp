// SPDX-License-Identifier: Apache-2.0
// Does in C++ what the Lua scripts in protocol/mark.hpp and protocol/meta_scripts.hpp do.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/detail/base/fields.hpp"
#include "redlock/detail/base/format.hpp"
#include "redlock/detail/protocol/mark.hpp"
#include "redlock/detail/testing/model_store.hpp"
#include "redlock/detail/testing/resp.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

class ModelMeta {
   public:
    using Words = std::span<const std::string_view>;

    ModelMeta(ModelStore& store, std::string_view key) : store_{store}, key_{key} {}

    /// Runs mark_text, whose ARGV is `arguments`.
    ModelReply mark(Words arguments) {
        const auto now = static_cast<std::uint64_t>(store_.now_ms());
        const ModelStore::Entry* entry = store_.find(key_);
        if (entry != nullptr && !ModelStore::is_string(*entry)) return ModelReply::wrong_type();
        const std::string found = entry != nullptr ? entry->value : "";
        Mark known = mark_in(entry != nullptr ? std::string_view{found} : arguments[3]);
        if (entry != nullptr && known.text.empty() && !found.starts_with("since ")) return foreign();
        if (arguments[0] != "-" && arguments[0] != known.run_id) known.evictions = known.promotion = "";
        const auto newest = [&](std::size_t i, std::string_view part) {
            return arguments[i] == "-" && !part.empty() ? part : arguments[i];
        };
        const std::string rest = joined(
            {" ", newest(0, known.run_id), " ", newest(1, known.evictions), " ", newest(2, known.promotion)});
        const bool is_last =
            found == arguments[3] || std::cmp_greater_equal(known.since_ms, ModelStore::number(arguments[4]));
        if (found == joined({known.since_ms, rest}) && known.since_ms <= now && is_last)
            return ModelReply::words(joined({now, "\n", found}));
        if (arguments[5] != "1") return ModelReply::words(joined({now}));
        store_.before_write();
        store_.put(key_, joined({now, rest}), ModelStore::forever_ms);
        return ModelReply::words(joined({now, "\n", now, rest, "\n", known.text.empty() ? "" : found}));
    }

    ModelReply lists(Words arguments) {
        constexpr std::string_view head = "redlock lists\n";
        constexpr std::size_t most_others = 15;
        const ModelStore::Entry* entry = store_.find(key_);
        if (entry != nullptr && !ModelStore::is_string(*entry)) return ModelReply::wrong_type();
        std::string_view text = entry != nullptr ? std::string_view{entry->value} : head;
        if (!text.starts_with(head)) return foreign();
        text.remove_prefix(head.size());
        const std::int64_t now = store_.now_ms();
        std::int64_t ours = arguments.size() > 1 ? store_.in_ms(arguments[1]) : now;
        std::int64_t last = 0;
        std::string kept;
        std::string reply;
        for (std::size_t others = 0; !text.empty();) {
            std::string_view line = take_field(text, '\n');
            const std::string_view list = take_field(line, ' ');
            const std::int64_t written = ModelStore::number(take_field(line, ' '));
            const std::int64_t ends = ModelStore::number(take_field(line, ' '));
            if (written < 0 || written > now || ends <= now) continue;
            if (list == arguments[0]) {
                ours = std::max(ours, ends);
            } else if (others++ < most_others) {
                kept += joined({list, " ", written, " ", ends, " ", line, "\n"});
                reply += joined({list, " ", now - written, " ", ends - now, " ", line, "\n"});
                last = std::max(last, ends);
            }
        }
        if (arguments.size() > 2) {
            set(joined({head, arguments[0], " ", now, " ", ours, " ", arguments[2], "\n", kept}),
                std::max(ours, last));
        }
        return ModelReply::words(reply);
    }

   private:
    [[nodiscard]] ModelReply foreign() const {
        return ModelReply::error(joined({"FOREIGN the key ", printable(key_), " is not ours"}));
    }

    /// The script goes on if its write is refused.
    void set(std::string_view value, std::int64_t expires_ms) {
        if (!store_.write_refusal().empty()) return;
        store_.before_write();
        store_.put(key_, value, expires_ms);
    }

    ModelStore& store_;
    std::string_view key_;
};

}}}  // namespace redlock::detail
