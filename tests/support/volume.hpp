// SPDX-License-Identifier: Apache-2.0
// A small file system that a test may freeze or fill. It needs root.
#pragma once

#include <fcntl.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <stdexcept>
#include <string>

#include "redlock/detail/platform/descriptor.hpp"
#include "support/posix.hpp"

namespace redlock::test {

// Only a descriptor keeps it mounted, so a test that crashes leaves no mount behind.
class Volume {
   public:
    static constexpr const char* needs = "mounting a volume needs root, a loop device and its mkfs";

    [[nodiscard]] static Volume tmpfs(const std::string& size) {
        return Volume{"mount -t tmpfs -o size=" + size + " none root"};
    }
    [[nodiscard]] static Volume ext4() {
        return Volume{"truncate -s 16M image && mkfs.ext4 -q image && mount -o loop image root"};
    }
    [[nodiscard]] static Volume xfs() {
        return Volume{"truncate -s 300M image && mkfs.xfs -q image && mount -o loop image root"};
    }

    Volume(const Volume&) = delete;
    Volume& operator=(const Volume&) = delete;
    ~Volume() = default;

    [[nodiscard]] bool is_mounted() const noexcept { return root_.get() >= 0; }

    // Other processes can use this path too.
    [[nodiscard]] std::filesystem::path path() const {
        return "/proc/" + std::to_string(::getpid()) + "/fd/" + std::to_string(root_.get());
    }

    // Runs a line of the shell in the volume.
    [[nodiscard]] bool run(const std::string& line) const { return run_in(path(), line); }

    // Gives all free blocks to the file "filler".
    void fill() const {
        const redlock::detail::Descriptor file{
            ::open((path() / "filler").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600)};
        off_t size = 0;
        for (off_t step = 1 << 24; step >= 512; step /= 2) {
            while (::posix_fallocate(file.get(), size, step) == 0) size += step;
        }
    }

    // Blocks all writes for its lifetime, as a snapshot does. No signal ends such a write, so another process
    // thaws the volume, at the latest after a minute.
    class Freeze {
       public:
        explicit Freeze(const Volume& volume)
            : thawer_{::popen(line_in(volume.path(), "timeout 60 cat; fsfreeze -u .").c_str(), "we")} {
            if (thawer_ == nullptr || !volume.run("fsfreeze -f .")) throw std::runtime_error{"cannot freeze"};
        }
        Freeze(const Freeze&) = delete;
        Freeze& operator=(const Freeze&) = delete;
        ~Freeze() { ::pclose(thawer_); }

       private:
        std::FILE* thawer_;
    };

   private:
    explicit Volume(const std::string& mount) {
        const TemporaryDirectory place;
        if (!run_in(place.path(), "mkdir root && " + mount)) return;
        root_ = redlock::detail::Descriptor{::open(place.file("root").c_str(), O_RDONLY | O_CLOEXEC)};
        if (!run_in(place.path(), "umount -l root")) throw std::runtime_error{"cannot detach the volume"};
    }

    [[nodiscard]] static std::string line_in(const std::filesystem::path& directory,
                                             const std::string& line) {
        return "trap '' INT; PATH=$PATH:/usr/sbin; cd '" + directory.string() + "' && { " + line + "; }";
    }
    [[nodiscard]] static bool run_in(const std::filesystem::path& directory, const std::string& line) {
        return std::system(line_in(directory, line).c_str()) == 0;
    }

    redlock::detail::Descriptor root_;
};

}  // namespace redlock::test
