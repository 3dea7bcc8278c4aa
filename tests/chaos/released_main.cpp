// SPDX-License-Identifier: Apache-2.0
// A client without the supervisor. with_release.sh builds it with the headers of an earlier release.
#include "chaos/client.hpp"
#include "chaos/settings.hpp"

int main(int argc, char** argv) {
    return redlock::chaos::run_client(redlock::chaos::ClientSettings::parse({argv + 1, argv + argc}));
}
