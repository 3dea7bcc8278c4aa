#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests tools/release.sh in a throw-away repository that holds a copy of the files that it needs.
#
#   tests/packages/release.sh DIR    creates DIR, and leaves a release in DIR/dist whose recipes download from that folder
set -euo pipefail

source_dir=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)
mkdir -- "$1"
mkdir -p -- "$1/my repository"
out=$(cd -- "$1" && pwd)
cd -- "$source_dir"
cp -R --parents -- .gitignore CMakeLists.txt LICENSE cmake examples/metrics include packaging src tools "$out/my repository"
cp -R --parents -- tests/run.sh tests/runner "$out/my repository"
cd -- "$out/my repository"

# Neither the caller's repository nor the caller's settings may be used.
# shellcheck disable=SC2046  # several words
unset $(git rev-parse --local-env-vars)
export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1
export GIT_{AUTHOR,COMMITTER}_NAME=Test GIT_{AUTHOR,COMMITTER}_EMAIL=test@redlock.invalid
git init -q -b main

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    exit 1
}

has() { grep -qF -- "$2" "$1" || fail "$1 lacks $2"; }

# refuses <text> <argument>...: release.sh fails with this text, and makes no tag.
refuses() {
    local output tags
    tags=$(git tag)
    ! output=$(tools/release.sh "${@:2}" 2>&1) || fail "accepted: ${*:2}"
    [[ $output == *"$1"* && $output != *secret* ]] || fail "expected '$1', got: $output"
    [[ $(git tag) == "$tags" ]] || fail "tagged despite: $output"
}

# tests/run.sh --all has one part here. tests/runner tests the record itself.
export XDG_CACHE_HOME=$out/cache
cat >tests/runner/legs.sh <<'END'
all_legs=(only)
declare -A about=([only]='a stand-in') reads=([only]=include)
leg_only() { :; }
END

url=https://host.invalid/team/redlock
dist=build/dist/7.8.9
archive=redlock-7.8.9.tar.gz

# A new version edits one header, and no other source of the library.
git add -A
tools/release.sh set 7.8.9 >/dev/null
changed=$(git diff --name-only -- include src)
[[ $changed == include/redlock/version.hpp ]] || fail "set must change only version.hpp, but changed: $changed"
has include/redlock/version.hpp '#define REDLOCK_ABI v7_8'

echo '## 7.8.9 – unreleased' >CHANGELOG.md
git add -A
git commit -q -m 'Prepare'

refuses 'has no date' tag "$url"
printf '## 7.9.0 – unreleased\n## 7.8.9 – 2030-01-02\n' >CHANGELOG.md
refuses 'has a section above 7.8.9' tag "$url"
echo '## 7.8.9 – 2030-01-02' >CHANGELOG.md
refuses 'uncommitted changes' tag "$url"
refuses 'uncommitted changes' build "$url"
git commit -q -a -m 'Date'

refuses '--release still needs only' check
refuses '--release still needs only' tag "$url"
tests/run.sh --all --no-setup >/dev/null
echo 'something' >tests/findings.txt && git add tests && git commit -q -m 'Find'
refuses 'open finding: something' tag "$url"
git rm -q tests/findings.txt && git commit -q -m 'Mend'
tools/release.sh check >/dev/null

refuses "needs the project's URL" tag
refuses 'not a plain URL' tag 'https://host.invalid/a"b'
refuses 'not a plain URL' tag 'https://me:secret@host.invalid/redlock'
refuses 'not a plain URL' tag "$url" 'host.invalid/archive'
git remote add origin "$out"
refuses "needs the project's URL" tag

# Only the recipes need a URL.
has <(tools/release.sh build) 'without the recipes'
[[ -s $dist/$archive && -s $dist/redlock.hpp && ! -e $dist/vcpkg ]] || fail 'build without a URL wrote the wrong files'

# The URL comes from the remote, without its login. Ignored files stay out of the release.
mkdir include/redlock/__pycache__
touch include/redlock/__pycache__/ignored
for remote in git@host.invalid:team/redlock.git ssh://git@host.invalid:22/team/redlock "https://me:secret@${url#*//}.git/"; do
    git remote set-url origin "$remote"
    tools/release.sh build >/dev/null
    has "$dist/vcpkg/ports/redlock/vcpkg.json" "\"homepage\": \"$url\","
done
[[ -z $(git tag) ]] || fail 'build made a tag'
[[ $(tar -tzf "$dist/$archive") != *ignored* ]] || fail 'the archive holds an ignored file'

# Another clone with other settings makes the same bytes.
git clone -q . ../clone
git -C ../clone config tar.umask 077
git -C ../clone config core.autocrlf true
(umask 077 && TZ=Asia/Tokyo ../clone/tools/release.sh tag "$url/" >/dev/null)
diff -r -- "$dist" "../clone/$dist" || fail 'the release is not reproducible'
[[ -z $(git tag) ]] || fail 'the clone pushed its tag'

tools/release.sh tag >/dev/null
[[ $(git cat-file -t v7.8.9) == tag && $(git rev-parse 'v7.8.9^{commit}') == "$(git rev-parse HEAD)" ]] ||
    fail 'there is no annotated tag on HEAD'
refuses 'exists already' tag
(cd -- "$dist" && sha256sum --quiet --check SHA256SUMS)
sha256=$(sha256sum <"$dist/$archive" | cut -d ' ' -f 1)
has <(git cat-file tag v7.8.9) "$sha256  $archive"
has "$dist/SHA256SUMS" '  redlock.hpp'
has "$dist/SHA256SUMS" '  redlock_tls.hpp'
has "$dist/redlock.hpp" '// redlock 7.8.9'
has "$dist/redlock.hpp" '#define REDLOCK_ABI v7_8'
has "$dist/vcpkg/ports/redlock/portfile.cmake" "SHA512 $(sha512sum <"$dist/$archive" | cut -d ' ' -f 1))"
has "$dist/vcpkg/ports/redlock/portfile.cmake" "\"$url/releases/download/v\${VERSION}/redlock-\${VERSION}.tar.gz\""
has "$dist/vcpkg/ports/redlock/vcpkg.json" '"version": "7.8.9"'
has "$dist/conan/recipes/redlock/config.yml" '"7.8.9":'
has "$dist/conan/recipes/redlock/all/conandata.yml" "sha256: \"$sha256\""
has "$dist/conan/recipes/redlock/all/conandata.yml" "url: \"$url/releases/download/v7.8.9/$archive\""
has "$dist/conan/recipes/redlock/all/conanfile.py" "homepage = \"$url\""
! grep -r checkout "$dist/vcpkg" "$dist/conan" || fail 'a recipe still refers to the checkout'

local_url=$(python3 -c 'import pathlib, sys; print(pathlib.Path(sys.argv[1]).as_uri())' "$out/dist/$archive")
tools/release.sh build "$url" "$local_url" >/dev/null
mv -- "$dist" "$out/dist"

# A published version must not get a second archive.
git commit -q --allow-empty -m 'Later'
refuses 'is on another commit' build
