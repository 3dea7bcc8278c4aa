#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Makes releases, and manages the library's version, which is set in include/redlock/version.hpp and repeated in other files.
#
#   tools/release.sh set X.Y.Z    writes a new version everywhere
#   tools/release.sh versions     fails if a file's version differs from the header's
#   tools/release.sh raised       fails if the headers differ from the newest release, but their version is not higher
#   tools/release.sh check        checks that this commit can be released: versions, changelog, clean tree, unused tag,
#                                 and nothing left in tests/run.sh --status
#   tools/release.sh build [URL [ARCHIVE_URL]]
#                                 writes the source archive, the single header, their checksums and the recipes for
#                                 vcpkg and Conan Center to build/dist/X.Y.Z
#   tools/release.sh tag [URL [ARCHIVE_URL]]
#                                 runs check and build, and then makes the annotated tag vX.Y.Z. It pushes nothing
#
# URL is the project's public page, by default that of the remote "origin". The recipes download the archive from
# ARCHIVE_URL, by default URL/releases/download/vX.Y.Z/redlock-X.Y.Z.tar.gz. Without a URL, build omits the recipes.
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
header=include/redlock/version.hpp

fail() {
    printf 'release: %s\n' "$*" >&2
    exit 1
}

version_of_header() { sed -n 's/^#define REDLOCK_VERSION "\([0-9.]*\)"$/\1/p' "$header"; }

# Lists the files that repeat the version, one per line: <file> <text before> <text after>. The minor version
# is the one that decides compatibility.
repeated() {
    cat <<'END'
README.md|find_package(redlock | REQUIRED
docs/reference/builds.md|find_package(redlock | REQUIRED
docs/start/install.md|find_package(redlock | REQUIRED
docs/operate/tls.md|find_package(redlock | REQUIRED
packaging/vcpkg/ports/redlock/vcpkg.json|"version": "|"
END
}

set_version() {
    local new=$1 old major minor patch file before after shown
    [[ $new =~ ^([0-9]+)\.([0-9]+)\.([0-9]+)$ ]] || fail "'$new' is not like 1.2.3"
    major=${BASH_REMATCH[1]} minor=${BASH_REMATCH[2]} patch=${BASH_REMATCH[3]}
    old=$(version_of_header)
    sed -i -e "s/^\(#define REDLOCK_VERSION_MAJOR\) .*/\1 $major/" -e "s/^\(#define REDLOCK_VERSION_MINOR\) .*/\1 $minor/" \
        -e "s/^\(#define REDLOCK_VERSION_PATCH\) .*/\1 $patch/" -e "s/^\(#define REDLOCK_VERSION\) \".*/\1 \"$new\"/" \
        -e "s/^\(#define REDLOCK_ABI\) .*/\1 v${major}_$minor/" "$header"
    while IFS='|' read -r file before after; do
        [[ -f $file ]] || continue
        shown=$(shown_in "$file" "$new")
        sed -i "s/\($(quoted "$before")\)[0-9][0-9.]*\($(quoted "$after")\)/\1$shown\2/" "$file"
    done < <(repeated)
    printf 'release: %s is now %s; update the changelog by hand\n' "$old" "$new"
}

quoted() { printf '%s' "$1" | sed 's/[][\.*^$/()]/\\&/g; s/\\(/(/g; s/\\)/)/g'; }

# Documents for users give only the minor version.
shown_in() {
    case $1 in
    *.md) printf '%s' "${2%.*}" ;;
    *) printf '%s' "$2" ;;
    esac
}

check_versions() {
    local version file before after shown found problems=0
    version=$(version_of_header)
    [[ -n $version ]] || fail "$header has no version"
    while IFS='|' read -r file before after; do
        [[ -f $file ]] || continue
        shown=$(shown_in "$file" "$version")
        while read -r found; do
            [[ $found == "$shown" ]] && continue
            printf 'release: %s says %s, not %s\n' "$file" "$found" "$shown" >&2
            problems=1
        done < <(sed -n "s/.*$(quoted "$before")\([0-9][0-9.]*\)$(quoted "$after").*/\1/p" "$file")
    done < <(repeated)
    grep -q "^## $version " CHANGELOG.md || {
        printf 'release: CHANGELOG.md has no section for %s\n' "$version" >&2
        problems=1
    }
    [[ $problems -eq 0 ]]
}

# The inline namespace and the SONAME have only the major and the minor version, so one of those must be higher.
check_raised() {
    local released commit version changes list=tests/compat/releases.txt
    read -r released commit _ < <(grep '^[0-9]' "$list" | tail -n 1)
    version=$(version_of_header)
    # A release that is tagged but not listed yet counts too.
    if git rev-parse -q --verify "refs/tags/v$version" >/dev/null; then released=$version commit=v$version; fi
    git cat-file -e "$commit" 2>/dev/null ||
        fail "git finds no commit $commit here; use a full clone, or run 'git fetch --unshallow'"
    changes=$(git diff -I '^#define REDLOCK_VERSION' "$commit" -- include | grep -m 1 '^@@' || true)
    changes+=$(git diff --name-only --diff-filter=m "$commit" -- include && git ls-files --others --exclude-standard include)
    [[ -n $changes ]] || return 0
    ! printf '%s\n' "${version%.*}" "${released%.*}" | sort -C -V ||
        fail "the headers differ from release $released, but say $version: raise the minor version with tools/release.sh set"
}

check_clean() {
    [[ -e .git ]] || fail 'this folder is not a git checkout'
    [[ -z $(git status --porcelain) ]] || fail 'there are uncommitted changes'
}

check_release() {
    local version
    version=$(version_of_header)
    check_versions || exit 1
    grep -qE "^## $version – [0-9]{4}-[0-9]{2}-[0-9]{2}\$" CHANGELOG.md ||
        fail "the section $version of CHANGELOG.md has no date: write \"## $version – YYYY-MM-DD\", with an en dash"
    [[ $(grep -m 1 '^## ' CHANGELOG.md) == "## $version "* ]] ||
        fail "CHANGELOG.md has a section above $version: run tools/release.sh set with the new version"
    check_clean
    ! git rev-parse -q --verify "refs/tags/v$version" >/dev/null || fail "the tag v$version exists already"
    tests/run.sh --status >&2 || fail 'the checks above are open; docs/internals/release.md says how to run them'
}

# Prints the web address of the remote "origin", without a login. Prints nothing if it is missing or a local path.
url_of_remote() {
    local remote
    remote=$(git config remote.origin.url) || return 0
    remote=${remote%/}
    remote=${remote%.git}
    if [[ $remote =~ ^(https?://)([^/]*@)?(.+)$ ]]; then
        printf '%s' "${BASH_REMATCH[1]}${BASH_REMATCH[3]}"
    elif [[ $remote =~ ^(ssh|git)://([^/]*@)?([^/:]+)(:[0-9]+)?/(.+)$ ]]; then
        printf 'https://%s/%s' "${BASH_REMATCH[3]}" "${BASH_REMATCH[5]}"
    elif [[ $remote =~ ^([^/@]*@)?([^/:]+):([^/].*)$ ]]; then
        printf 'https://%s/%s' "${BASH_REMATCH[2]}" "${BASH_REMATCH[3]}"
    fi
}

# check_url <name> <URL>: the recipes quote the URL, and publish it. The message omits it, in case it has a password.
check_url() {
    [[ $2 =~ ^(https?://[A-Za-z0-9.:-]+|file://)(/[A-Za-z0-9._~%+@/-]*)?$ ]] ||
        fail "$1 is not a plain URL like https://HOST/PATH, without a login, a query or spaces"
}

# build_release [URL [ARCHIVE_URL]]: the output depends only on the commit and the URLs.
build_release() {
    local version name url archive_url out tagged
    [[ $# -le 2 ]] || fail 'there are too many arguments'
    check_versions || exit 1
    check_clean
    version=$(version_of_header)
    name=redlock-$version
    if tagged=$(git rev-parse -q --verify "refs/tags/v$version^{commit}"); then
        [[ $tagged == "$(git rev-parse HEAD)" ]] || fail "the tag v$version is on another commit"
    fi
    url=${1:-$(url_of_remote)}
    url=${url%/}
    archive_url=${2:-$url/releases/download/v$version/$name.tar.gz}
    if [[ -n $url ]]; then
        check_url URL "$url"
        check_url ARCHIVE_URL "$archive_url"
    fi

    out=build/dist/$version
    rm -rf -- "$out"
    mkdir -p -- "$out"
    git -c tar.umask=022 -c core.autocrlf=false -c core.eol=lf -c core.attributesFile=/dev/null \
        archive --format=tar --prefix="$name/" HEAD | env -u GZIP gzip -9n >"$out/$name.tar.gz"
    # The rest comes from the archive, so that files which git ignores have no effect.
    tar -xzf "$out/$name.tar.gz" -C "$out"
    python3 -B "$out/$name/tools/single_header.py" "$out"
    local recipes="without the recipes for vcpkg and Conan; for those, pass the project's URL"
    if [[ -n $url ]]; then
        python3 -B "$out/$name/tools/recipes.py" --homepage "$url" --archive "$out/$name.tar.gz" \
            --archive-url "$archive_url" "$out"
        recipes="with recipes that download $archive_url"
    fi
    rm -rf -- "${out:?}/$name"
    (cd -- "$out" && LC_ALL=C && sha256sum -- "$name.tar.gz" redlock*.hpp >SHA256SUMS)
    printf 'release: wrote %s, %s\n' "$out" "$recipes"
}

tag_release() {
    local version
    version=$(version_of_header)
    check_release
    [[ -n ${1:-$(url_of_remote)} ]] || fail "a release needs the project's URL: pass it, or point the remote \"origin\" to it"
    build_release "$@"
    { printf 'redlock %s\n\nSHA-256:\n' "$version" && cat -- "build/dist/$version/SHA256SUMS"; } |
        git tag --annotate --file=- "v$version"
    printf 'release: tagged v%s and pushed nothing; docs/internals/release.md has the next steps\n' "$version"
}

case ${1:-} in
set) set_version "${2:-}" ;;
versions) check_versions ;;
raised) check_raised ;;
check)
    check_release
    echo 'release: all is well; next: tools/release.sh tag'
    ;;
build) build_release "${@:2}" ;;
tag) tag_release "${@:2}" ;;
*)
    sed -n '3,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2
    exit 2
    ;;
esac
