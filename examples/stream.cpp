// SPDX-License-Identifier: Apache-2.0
// Holders append events to a Redis Stream, and readers drop the late ones:  stream URI,URI,... DATA_URI
//
// Each entry has its holder's fencing token. A holder stalls for longer than its lock lasts, and appends
// after its successor. Redis stores that entry, but its token tells every reader to drop it.

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <exception>
#include <iostream>
#include <map>
#include <random>
#include <stdexcept>
#include <string>
#include <vector>

#include <redlock/redlock.hpp>

#include "support/redis.hpp"

using namespace std::chrono_literals;

namespace {

using example::Redis;

void append(Redis& redis, const std::string& stream, const std::string& resource, std::uint64_t token,
            const std::string& event) {
    redis.run("XADD %s * resource %s token %s event %s", stream, resource, std::to_string(token), event);
}

struct Entry {
    std::string id;
    std::string resource;
    std::uint64_t token;
    std::string event;
};

/// Returns the entries after the id `position`, oldest first. All must come from append().
std::vector<Entry> read_after(Redis& redis, const std::string& stream, const std::string& position) {
    const auto reply = redis.run("XREAD STREAMS %s %s", stream, position);
    if (reply->type == REDIS_REPLY_NIL) return {};
    const redisReply& list = *reply->element[0]->element[1];  // [[stream, [[id, [field, value...]]...]]]
    std::vector<Entry> entries;
    for (std::size_t i = 0; i < list.elements; ++i) {
        const std::string id = list.element[i]->element[0]->str;
        const redisReply& fields = *list.element[i]->element[1];
        if (fields.elements != 6) throw std::runtime_error{"entry " + id + " has other fields"};
        const auto value = [&](std::size_t field) { return fields.element[2 * field + 1]->str; };
        entries.push_back({id, value(0), std::stoull(value(1)), value(2)});
    }
    return entries;
}

/// To continue after a restart, a reader saves both members together.
struct Reader {
    std::string position = "0";                    ///< the id of the last entry read
    std::map<std::string, std::uint64_t> largest;  ///< the largest token so far, per resource

    /// Call this for every entry, in order. Returns false if its token is late, or 0, which is no token.
    bool accept(const Entry& entry) {
        position = entry.id;
        std::uint64_t& token = largest[entry.resource];
        if (entry.token == 0 || entry.token < token) return false;
        token = entry.token;
        return true;
    }
};

void catch_up(Reader& reader, Redis& redis, const std::string& stream) {
    for (const Entry& entry : read_after(redis, stream, reader.position)) {
        std::cout << (reader.accept(entry) ? "  accepted" : "  dropped ") << "  token " << entry.token << "  "
                  << entry.event << '\n';
    }
}

/// One thread plays all holders, so the order is the same in every run. The locks and their expiry are real.
void play(const std::string& nodes, Redis& redis, const std::string& stream) {
    redlock::Redlock slows_locks{nodes};
    redlock::Redlock quicks_locks{nodes};
    const std::string order = stream + "/order";
    const std::string invoice = stream + "/invoice";
    Reader reader;

    std::cout << "slow locks an invoice, and then an order for 1 s. It stalls while it works on the order.\n";
    const auto other = slows_locks.lock(invoice, {.ttl = 10s, .wait = 2s}).value();
    const auto slow = slows_locks.lock(order, {.ttl = 1s, .wait = 2s}).value();
    append(redis, stream, order, slow.fencing_token(), "slow: begins");
    redis.run("EXPIRE %s 60", stream);  // only for an example, which may be killed before it cleans up
    catch_up(reader, redis, stream);

    std::cout << "quick gets the order's lock after slow's ttl. No reader knows that yet." << std::endl;
    const auto quick = quicks_locks.lock(order, {.ttl = 10s, .wait = 5s}).value();
    append(redis, stream, order, slow.fencing_token(), "slow: order packed");
    catch_up(reader, redis, stream);

    std::cout << "quick appends before it reads, so it sees all that readers ever accept from slow.\n";
    append(redis, stream, order, quick.fencing_token(), "quick: begins");
    catch_up(reader, redis, stream);

    std::cout << "slow still believes that it holds both locks. That is true only of the invoice.\n";
    append(redis, stream, order, slow.fencing_token(), "slow: order shipped");
    append(redis, stream, invoice, other.fencing_token(), "slow: invoice printed");
    append(redis, stream, order, quick.fencing_token(), "quick: order cancelled");
    catch_up(reader, redis, stream);

    std::cout << "quick writes to a refund that it has not locked, so its token for that name is 0.\n";
    const std::string refund = stream + "/refund";
    append(redis, stream, refund, quick.fencing_token(refund), "quick: refund paid");
    catch_up(reader, redis, stream);
}

}  // namespace

int main(int argc, char** argv) {
    if (argc != 3) {
        std::cerr << "usage: stream URI,URI,... DATA_URI   (the nodes, and the server for the stream)\n";
        return 2;
    }
    try {
        Redis redis{redlock::Endpoint{argv[2]}};
        std::random_device random;  // the names are new in each run, so nothing else uses them
        const std::string stream = "example/stream/" + std::to_string(random()) + std::to_string(random());
        play(argv[1], redis, stream);
        redis.run("DEL %s", stream);
        return 0;
    } catch (const std::exception& error) {
        std::cerr << "stream: " << error.what() << '\n';
        return 1;
    }
}
