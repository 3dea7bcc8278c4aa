// SPDX-License-Identifier: Apache-2.0
// Bytes become replies, by the parser of hiredis, within bounds.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <memory_resource>
#include <new>
#include <string>
#include <string_view>
#include <utility>

#include "redlock/hiredis/api.hpp"
#include "redlock/version.hpp"

namespace redlock { inline namespace v0_3 { namespace hiredis {

/// Makes the objects of one reply at a time, for the parser of hiredis, in memory that it uses again.
class ReplyArena {
   public:
    /// Of one reply, those of nested arrays included: memory for an array is taken as soon as its header is
    /// read, which must not delay the driver. Enough for 1,024 resources with all that is told of each.
    static constexpr std::size_t most_elements = 8192;

    ReplyArena() = default;
    ReplyArena(const ReplyArena&) = delete;
    ReplyArena& operator=(const ReplyArena&) = delete;

    /// From now on the reader's replies are made here.
    void serve(redisReader& reader) {
        reader.privdata = this;
        reader.fn = &functions();
    }

    /// Frees the last reply.
    void clear() noexcept {
        memory_.release();
        elements_left_ = most_elements;
    }

    /// Whether the last reply was refused for its number of elements.
    [[nodiscard]] bool is_exceeded() const noexcept { return is_exceeded_; }

   private:
    static constexpr std::size_t usual_size = 4096;

    [[nodiscard]] static redisReplyObjectFunctions& functions() {
        static redisReplyObjectFunctions all = make_functions<redisReplyObjectFunctions>();
        return all;
    }

    /// Newer versions know types that no server sends unasked: without an object the reader stops.
    template <class Functions>
    [[nodiscard]] static Functions make_functions() {
        Functions all{};
        all.createString = [](const redisReadTask* task, char* text, std::size_t size) {
            return make(task, [&](ReplyArena& arena, redisReply& reply) {
                reply.str = static_cast<char*>(arena.memory_.allocate(size + 1, 1));
                std::memcpy(reply.str, text, size);
                reply.str[size] = '\0';
                reply.len = static_cast<decltype(reply.len)>(size);
            });
        };
        all.createArray = &make_array;
        all.createInteger = [](const redisReadTask* task, long long value) {
            return make(task, [&](ReplyArena&, redisReply& reply) { reply.integer = value; });
        };
        all.createNil = [](const redisReadTask* task) {  // whose type is that of what there is none of
            return make(task, [](ReplyArena&, redisReply& reply) { reply.type = REDIS_REPLY_NIL; });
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
        return make(task, [&](ReplyArena& arena, redisReply& reply) {
            const auto wanted = static_cast<std::size_t>(std::max(count, Count{0}));
            arena.is_exceeded_ = wanted > arena.elements_left_;
            if (arena.is_exceeded_) throw std::bad_alloc{};
            arena.elements_left_ -= wanted;
            reply.elements = wanted;
            reply.element = static_cast<redisReply**>(arena.memory_.allocate(
                std::max<std::size_t>(wanted, 1) * sizeof(redisReply*), alignof(redisReply*)));
        });
    }

    /// Null where there is no memory: the reader stops with an error.
    template <class Fill>
    [[nodiscard]] static void* make(const redisReadTask* task, Fill fill) noexcept try {
        auto& arena = *static_cast<ReplyArena*>(task->privdata);
        auto* reply = new (arena.memory_.allocate(sizeof(redisReply), alignof(redisReply))) redisReply{};
        reply->type = task->type;
        fill(arena, *reply);
        if (task->parent != nullptr) {
            static_cast<redisReply*>(task->parent->obj)->element[task->idx] = reply;
        }
        return reply;
    } catch (const std::bad_alloc&) {
        return nullptr;
    }

    std::array<std::byte, usual_size> buffer_{};
    std::pmr::monotonic_buffer_resource memory_{buffer_.data(), buffer_.size()};
    std::size_t elements_left_ = most_elements;
    bool is_exceeded_ = false;
};

class ReplyReader {
   public:
    enum class Next : std::uint8_t { reply, none, rubbish };

    ReplyReader() {
        if (reader_) arena_->serve(*reader_);
    }

    /// False: there was no memory for it.
    [[nodiscard]] bool is_usable() const noexcept { return reader_ != nullptr; }

    /// Where there is no memory for them, next() says so.
    void feed(std::string_view bytes) {
        redisReaderFeed(reader_.get(), bytes.data(), bytes.size());
        unfinished_reply_ += bytes.size();
    }

    /// The next reply of what was fed, which is there until the next call. Where it is none, `error` says
    /// what it is.
    [[nodiscard]] Next next(const redisReply*& reply, std::string& error) {
        if (std::exchange(has_given_, false)) arena_->clear();
        void* raw = nullptr;
        if (redisReaderGetReply(reader_.get(), &raw) != REDIS_OK) {
            error = arena_->is_exceeded()           ? "not Redis: an array of too many elements"
                    : reader_->err == REDIS_ERR_OOM ? "out of memory"
                                                    : std::string{"not Redis: "} + reader_->errstr;
            return Next::rubbish;
        }
        if (raw == nullptr && unfinished_reply_ > reply_max) {
            error = "not Redis: a reply without an end";
            return Next::rubbish;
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

    static constexpr std::size_t reply_max = std::size_t{1} << 20U;  // a call has a name, of 64 KiB at most

    std::unique_ptr<ReplyArena> arena_ = std::make_unique<ReplyArena>();  // outlives the reader
    std::unique_ptr<redisReader, FreeReader> reader_{redisReaderCreate()};
    std::size_t unfinished_reply_ = 0;  ///< bytes at most
    bool has_given_ = false;            ///< the last reply is still in the arena
};

}}}  // namespace redlock::hiredis
