# shellcheck shell=bash disable=SC2034,SC2154  # run.sh sets $cache and reads the variables
# SPDX-License-Identifier: Apache-2.0
# The compilers of the platforms. Each function toolchain_<platform> installs or finds one, and sets:
#
#   cc, cxx    the commands, with their flags
#   system     the arguments that describe the platform to CMake

# Debian 12's libc++-22-dev links the runtime of libc++ 19, which lacks functions. It also removes other versions.
toolchain_libcxx() {
    conda clangxx=22.1.0 libcxx-devel=22.1.0 sysroot_linux-64=2.34
    cc=("$conda/bin/clang")
    cxx=("$conda/bin/clang++" -stdlib=libc++ -D_LIBCPP_HARDENING_MODE=_LIBCPP_HARDENING_MODE_EXTENSIVE)
    system=("-DCMAKE_BUILD_RPATH=$conda/lib")
}

# zig <target> <system name>: clang++ 20 with libc++ and the headers of many systems.
zig() {
    conda zig=0.15.2
    export ZIG_GLOBAL_CACHE_DIR=$cache/zig-cache ZIG_LOCAL_CACHE_DIR=$cache/zig-cache
    # By default, zig adds debug information and UndefinedBehaviorSanitizer.
    cc=("$conda/bin/zig" cc -target "$1" -g0 -fno-sanitize=undefined)
    cxx=("$conda/bin/zig" c++ "${cc[@]:2}")
    command_file "$prefix/bin/ar" "$conda/bin/zig" ar
    command_file "$prefix/bin/ranlib" "$conda/bin/zig" ranlib
    system=("-DCMAKE_SYSTEM_NAME=$2" "-DCMAKE_AR=$prefix/bin/ar" "-DCMAKE_RANLIB=$prefix/bin/ranlib")
    system+=(-DCMAKE_LINK_DEPENDS_USE_LINKER=OFF) # zig refuses the --dependency-file that CMake 4.4 passes to lld
}

toolchain_musl() {
    zig x86_64-linux-musl Linux
    # zig would give each thread megabytes of stack. With other linkers, as on Alpine, musl gives it 128 KiB.
    system+=("-DCMAKE_EXE_LINKER_FLAGS=-static -Wl,-z,stack-size=131072" -DCMAKE_CROSSCOMPILING_EMULATOR=env)
}

# emulated <target> <processor>: qemu-user runs the programs, with Debian's glibc for that processor.
emulated() {
    command -v "qemu-$2" >/dev/null || skip "qemu-$2 is not installed"
    [[ -e /usr/$1/lib/libc.so.6 ]] || skip "the C library for $1 is not installed"
    zig "$1.2.36" Linux # the glibc of Debian 12
    system+=("-DCMAKE_SYSTEM_PROCESSOR=$2" "-DCMAKE_CROSSCOMPILING_EMULATOR=qemu-$2")
    export QEMU_LD_PREFIX=/usr/$1
}

toolchain_aarch64() { emulated aarch64-linux-gnu aarch64; }

# Besides its pointers, time_t has 32 bits, long double has 64, and char is unsigned.
toolchain_arm32() {
    emulated arm-linux-gnueabihf arm
    export TMPDIR=/dev/shm # qemu passes on the 64-bit offsets of ext4's directories, which zig's libc++ cannot read
}

toolchain_macos() {
    zig aarch64-macos Darwin
    system+=(-DCMAKE_INSTALL_NAME_TOOL=false) # CMake insists on this tool, but only shared libraries need it
}

toolchain_freebsd() { zig x86_64-freebsd FreeBSD; }
