#!/usr/bin/env bash
# Fetches Docker Engines beside the installed one, for tests on real hosts: scripts/engines.sh 26 28
# Each major version comes from the first Debian suite that offers it, from the mirror that this machine's apt uses, and is
# unpacked into .cache/engines/MAJOR. Nothing is installed. The engines run with the installed runc, because theirs can want
# a newer C library.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/debian-suites.sh

SUITES="trixie forky sid bookworm"
store=.cache/engines

main() {
  [ $# -gt 0 ] || fail "usage: scripts/engines.sh MAJOR…, for example: scripts/engines.sh 26 28"
  local major
  for major in "$@"; do
    [[ "$major" =~ ^[0-9]+$ ]] || fail "'$major' is no major version of Docker Engine: say 26 or 28"
  done
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  for major in "$@"; do
    [ -x "$store/$major/usr/sbin/dockerd" ] || fetch "$major"
    echo "engine $major: $("$store/$major/usr/sbin/dockerd" --version) in $store/$major"
  done
}

# fetch MAJOR: the newest Docker Engine of that version, with the containerd of the same suite.
fetch() {
  local major=$1 suite version offered="" packages new="$store/.new-$1-$$"
  for suite in $SUITES; do
    read_suite "$suite"
    version=$(apt_of "$suite" apt-cache show docker.io 2>/dev/null | awk '/^Version: / && !seen++ { print $2 }')
    [[ "$version" == "$major."* ]] && break
    offered+="${version:+, $version in $suite}"
    version=""
  done
  [ -n "$version" ] || fail "no Debian suite offers Docker Engine $major; there are: ${offered:2}"
  # `docker run --init` needs tini; its package's name differs between suites.
  packages="docker.io containerd $(apt_of "$suite" apt-cache show docker.io | grep -o 'tini[a-z-]*' | sort -u)"
  mkdir -p "$work/$major" "$new"
  # shellcheck disable=SC2086 # The names are words of their own.
  (cd "$work/$major" && apt_of "$suite" apt-get download -qq $packages)
  for package in "$work/$major"/*.deb; do dpkg -x "$package" "$new"; done
  # The folder appears atomically, because another run may look for it at the same time.
  mv -T "$new" "$store/$major" 2>/dev/null || rm -rf "$new"
}

main "$@"
