#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Manages the library's version, which is set in include/redlock/version.hpp and repeated in other files.
#
#   tools/release.sh set X.Y.Z    writes a new version everywhere
#   tools/release.sh versions     fails if a file's version differs from the header's
#   tools/release.sh check        checks that this commit can be released: versions, changelog, clean tree, unused tag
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
docs/async.md|find_package(redlock | REQUIRED
docs/install.md|find_package(redlock | REQUIRED
docs/tls.md|find_package(redlock | REQUIRED
packaging/vcpkg/ports/redlock/vcpkg.json|"version": "|"
END
}

set_version() {
    local new=$1 old major minor patch file before after shown
    [[ $new =~ ^([0-9]+)\.([0-9]+)\.([0-9]+)$ ]] || fail "'$new' is not like 1.2.3"
    major=${BASH_REMATCH[1]} minor=${BASH_REMATCH[2]} patch=${BASH_REMATCH[3]}
    old=$(version_of_header)
    sed -i -e "s/^\(#define REDLOCK_VERSION_MAJOR\) .*/\1 $major/" -e "s/^\(#define REDLOCK_VERSION_MINOR\) .*/\1 $minor/" \
        -e "s/^\(#define REDLOCK_VERSION_PATCH\) .*/\1 $patch/" -e "s/^\(#define REDLOCK_VERSION\) \".*/\1 \"$new\"/" "$header"
    find include src -type f -exec sed -i "s/\(inline namespace v\)[0-9]*_[0-9]*/\1${major}_$minor/" {} +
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

check_release() {
    local version
    version=$(version_of_header)
    check_versions || exit 1
    grep -qE "^## $version – [0-9]{4}-[0-9]{2}-[0-9]{2}\$" CHANGELOG.md || fail "the section $version of CHANGELOG.md has no date"
    [[ -z $(git status --porcelain) ]] || fail 'there are uncommitted changes'
    ! git rev-parse -q --verify "refs/tags/v$version" >/dev/null || fail "the tag v$version exists already"
    printf 'release: all is well; after a green tests/run.sh: git tag -a v%s\n' "$version"
}

case ${1:-} in
set) set_version "${2:-}" ;;
versions) check_versions ;;
check) check_release ;;
*)
    sed -n '3,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2
    exit 2
    ;;
esac
