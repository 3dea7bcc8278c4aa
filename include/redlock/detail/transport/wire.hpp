// SPDX-License-Identifier: Apache-2.0
// The two buffers of a connection: requests on their way out, and replies on their way in.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <initializer_list>
#include <memory>
#include <memory_resource>
#include <new>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "redlock/detail/protocol/command.hpp"
#include "redlock/detail/protocol/reply.hpp"
#include "redlock/hiredis/api.hpp"

namespace redlock { inline namespace REDLOCK_ABI { namespace detail {

/// A queue of bytes. The pending bytes move to the front only after at least as many have been consumed, so a
/// long backlog takes linear time however little the socket accepts per write.
class OutBuffer {
   public:
    [[nodiscard]] bool empty() const noexcept { return bytes_.size() == consumed_; }
    [[nodiscard]] std::string_view pending() const noexcept {
        return std::string_view{bytes_}.substr(consumed_);
    }

    void append(std::string_view bytes) { bytes_.append(bytes); }

    [[gnu::noinline]] void append_command(std::initializer_list<std::string_view> arguments) {
        RequestWriter writer;
        for (const std::string_view argument : arguments) writer.arg(argument);
        append(writer.finish());
    }

    void consume(std::size_t count) {
        consumed_ += count;
        if (consumed_ == bytes_.size()) {
            bytes_.clear();
            consumed_ = 0;
        } else if (consumed_ > keep_below && consumed_ >= bytes_.size() - consumed_) {
            bytes_.erase(0, consumed_);
            consumed_ = 0;
        }
    }

   private:
    static constexpr std::size_t keep_below = std::size_t{1} << 16U;

    std::string bytes_;
    std::size_t consumed_ = 0;
};

/// Parses replies with hiredis, one at a time and within size limits. Every reply reuses the same memory.
class ReplyReader {
   public:
    enum class Next : std::uint8_t { reply, none, malformed };

    /// The limit per reply, including nested arrays. An array is allocated as soon as its header arrives, so
    /// a huge one would stall the driver. The limit is enough for any reply to a lock of 1,024 resources,
    /// or to a bundle whose releases each notify 100 waiters.
    static constexpr std::size_t max_elements = 16384;

    ReplyReader() {
        if (!reader_) return;
        reader_->privdata = this;
        reader_->fn = &functions();
    }
    ReplyReader(const ReplyReader&) = delete;
    ReplyReader& operator=(const ReplyReader&) = delete;

    /// Returns false if the reader could not be allocated.
    [[nodiscard]] bool is_usable() const noexcept { return reader_ != nullptr; }

    /// If memory runs out, next() reports it.
    void feed(std::string_view bytes) {
        redisReaderFeed(reader_.get(), bytes.data(), bytes.size());
        unfinished_reply_ += bytes.size();
    }

    /// Takes the next reply, which stays valid until the next call. If the input is malformed, sets `error`.
    [[nodiscard]] Next next(const redisReply*& reply, std::string& error) {
        if (std::exchange(has_given_, false)) {
            memory_.release();
            elements_left_ = max_elements;
        }
        void* raw = nullptr;
        if (redisReaderGetReply(reader_.get(), &raw) != REDIS_OK) {
            error = is_exceeded_                    ? "not Redis: an array with too many elements"
                    : reader_->err == REDIS_ERR_OOM ? "out of memory"
                                                    : std::string{"not Redis: "} + reader_->errstr;
            return Next::malformed;
        }
        if (raw == nullptr && unfinished_reply_ > reply_max) {
            error = "not Redis: a reply that is too long";
            return Next::malformed;
        }
        if (raw == nullptr) return Next::none;
        reply = static_cast<const redisReply*>(raw);
        unfinished_reply_ = 0;
        has_given_ = true;
        return Next::reply;
    }

   private:
    struct FreeReader {
        void operator()(redisReader* reader) const noexcept { redisReaderFree(reader); }
    };

    static constexpr std::size_t reply_max = std::size_t{1} << 20U;  // names have at most 64 KiB

    [[nodiscard]] static redisReplyObjectFunctions& functions() {
        static redisReplyObjectFunctions all = make_functions<redisReplyObjectFunctions>();
        return all;
    }

    /// Newer hiredis knows RESP3 types, which no server sends unasked. Returning null stops the reader.
    template <class Functions>
    [[nodiscard]] static Functions make_functions() {
        Functions all{};
        all.createString = [](const redisReadTask* task, char* text, std::size_t size) {
            return make(task, [&](ReplyReader& self, redisReply& reply) {
                reply.str = static_cast<char*>(self.memory_.allocate(size + 1, 1));
                std::memcpy(reply.str, text, size);
                reply.str[size] = '\0';
                reply.len = static_cast<decltype(reply.len)>(size);
            });
        };
        all.createArray = &make_array;
        all.createInteger = [](const redisReadTask* task, long long value) {
            return make(task, [&](ReplyReader&, redisReply& reply) { reply.integer = value; });
        };
        all.createNil = [](const redisReadTask* task) {  // task->type is string or array here
            return make(task, [](ReplyReader&, redisReply& reply) { reply.type = REDIS_REPLY_NIL; });
        };
        if constexpr (requires { all.createDouble; }) {
            all.createDouble = [](const redisReadTask*, double, char*, std::size_t) -> void* {
                return nullptr;
            };
            all.createBool = [](const redisReadTask*, int) -> void* { return nullptr; };
        }
        all.freeObject = [](void*) {};
        return all;
    }

    /// The count is an int in hiredis 0.14 and a size_t in 1.x.
    template <class Count>
    static void* make_array(const redisReadTask* task, Count count) {
        return make(task, [&](ReplyReader& self, redisReply& reply) {
            const auto wanted = static_cast<std::size_t>(std::max(count, Count{0}));
            self.is_exceeded_ = wanted > self.elements_left_;
            if (self.is_exceeded_) throw std::bad_alloc{};
            self.elements_left_ -= wanted;
            reply.elements = wanted;
            reply.element = static_cast<redisReply**>(self.memory_.allocate(
                std::max<std::size_t>(wanted, 1) * sizeof(redisReply*), alignof(redisReply*)));
        });
    }

    /// Returns null if memory runs out; the reader then stops with an error.
    template <class Fill>
    [[nodiscard]] static void* make(const redisReadTask* task, Fill fill) noexcept try {
        auto& self = *static_cast<ReplyReader*>(task->privdata);
        auto* reply = new (self.memory_.allocate(sizeof(redisReply), alignof(redisReply))) redisReply{};
        reply->type = task->type;
        fill(self, *reply);
        if (task->parent != nullptr) {
            static_cast<redisReply*>(task->parent->obj)->element[task->idx] = reply;
        }
        return reply;
    } catch (const std::bad_alloc&) {
        return nullptr;
    }

    std::array<std::byte, 4096> buffer_{};  ///< holds a typical reply
    std::pmr::monotonic_buffer_resource memory_{buffer_.data(), buffer_.size()};
    std::unique_ptr<redisReader, FreeReader> reader_{redisReaderCreate()};  ///< destroyed before memory_
    std::size_t elements_left_ = max_elements;
    std::size_t unfinished_reply_ = 0;  ///< an upper bound on the bytes of the incomplete reply
    bool is_exceeded_ = false;          ///< the last reply had too many elements
    bool has_given_ = false;            ///< the last reply still occupies memory_
};

[[nodiscard]] inline Reply plain_of(const redisReply& reply) noexcept {
    Reply plain;
    switch (reply.type) {
        case REDIS_REPLY_INTEGER:
            plain.kind = Reply::Kind::integer;
            plain.integer = reply.integer;
            break;
        case REDIS_REPLY_STRING:
        case REDIS_REPLY_STATUS:
        case REDIS_REPLY_ERROR:
            plain.kind = reply.type == REDIS_REPLY_ERROR ? Reply::Kind::error : Reply::Kind::text;
            plain.text = {reply.str, reply.len};
            break;
        case REDIS_REPLY_ARRAY: plain.kind = Reply::Kind::array; break;
        default: break;
    }
    return plain;
}

/// Returns the payload of a published message, which arrives as ["message", channel, payload].
[[nodiscard]] inline std::optional<std::string_view> payload_of(const redisReply& reply) noexcept {
    if (reply.type != REDIS_REPLY_ARRAY || reply.elements != 3 || reply.element[2]->str == nullptr)
        return std::nullopt;
    return hiredis::text_of(*reply.element[2]);
}

/// Converts a reply, and stores the elements of an array in `elements`, and then those of its own arrays.
[[nodiscard]] inline Reply plain_of(const redisReply& reply, std::vector<Reply>& elements) {
    const auto elements_of = [](const redisReply& array) {
        return std::span{array.element, array.type == REDIS_REPLY_ARRAY ? array.elements : 0};
    };
    const auto add_elements = [&](const redisReply& array) {
        for (const redisReply* const element : elements_of(array)) elements.push_back(plain_of(*element));
        return std::span{elements}.last(elements_of(array).size());
    };
    std::size_t count = 0;
    for (const redisReply* const element : elements_of(reply)) count += 1 + elements_of(*element).size();
    elements.clear();
    elements.reserve(count);  // so that none moves
    Reply plain = plain_of(reply);
    plain.elements = add_elements(reply);
    for (std::size_t i = 0; i < plain.elements.size(); ++i)
        elements[i].elements = add_elements(*reply.element[i]);
    return plain;
}

}}}  // namespace redlock::detail
