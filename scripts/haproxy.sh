#!/usr/bin/env bash
# Fetches the newest HAProxy that Debian has, for the tests of the proxy:
#   scripts/haproxy.sh && PATH="$PWD/.cache/haproxy/bin:$PATH" npx vitest run test/worker/sites/host
# It comes from experimental or sid, with the libraries of sid, and is unpacked into .cache/haproxy. Nothing is installed.
# `scripts/haproxy.sh trixie` fetches the package of that suite instead, into .cache/haproxy-trixie.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/debian-suites.sh

suites=("$@")
[ $# -gt 0 ] || suites=(experimental sid)
suite=${suites[0]}
store=$PWD/.cache/haproxy${1:+-$1}

main() {
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  "$store/bin/haproxy" -v >/dev/null 2>&1 || fetch
  "$store/bin/haproxy" -v | sed -n 1p
}

fetch() {
  local version libraries package loader
  read_suite "${suites[@]}"
  # The newest version comes first.
  version=$(apt_of "$suite" apt-cache madison haproxy | awk 'NR == 1 { print $3 }')
  [ -n "$version" ] || fail "haproxy is not available from ${suites[*]} here"
  libraries=$(apt_of "$suite" apt-get install --simulate --no-install-recommends "haproxy=$version" |
    awk '$1 == "Inst" && $2 ~ /^(lib|zlib)/ { print $2 }')
  rm -rf "$store"
  mkdir -p "$work/packages" "$store/bin"
  # shellcheck disable=SC2086 # The names are words of their own.
  (cd "$work/packages" && apt_of "$suite" apt-get download -qq "haproxy=$version" patchelf $libraries)
  for package in "$work/packages"/*.deb; do dpkg -x "$package" "$store"; done
  # Skep finds its processes by their command lines, so the program itself must name its loader.
  loader=$(find "$store/usr/lib" -name 'ld-linux*.so*' -type f -print -quit)
  "$loader" --library-path "${loader%/*}" "$store/usr/bin/patchelf" --set-interpreter "$loader" \
    --force-rpath --set-rpath "${loader%/*}" --output "$store/bin/haproxy" "$store/usr/sbin/haproxy"
}

main
