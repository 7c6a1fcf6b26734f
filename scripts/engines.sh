#!/usr/bin/env bash
# Downloads Docker Engines for the real-host tests: scripts/engines.sh newest 26
# Each comes from the Debian mirror that apt uses, and is unpacked into .cache/engines/MAJOR. Nothing is installed.
# `newest` is a link to the engine of the most recent suite whose binaries run on this machine. Delete it to look again.
set -euo pipefail
cd "$(dirname "$0")/.."
. scripts/debian-suites.sh

SUITES="sid forky trixie bookworm"
# Earlier engines use the installed runc. This one needs time namespaces, which Debian 12's runc lacks.
OWN_RUNC_FROM=29
store=.cache/engines

main() {
  [ $# -gt 0 ] || fail "usage: scripts/engines.sh VERSION…, for example: scripts/engines.sh newest 26"
  local wanted
  for wanted in "$@"; do
    [[ "$wanted" =~ ^([0-9]+|newest)$ ]] || fail "'$wanted' is neither 'newest' nor a major version of Docker Engine"
  done
  work=$(mktemp -d)
  trap 'rm -rf "$work" "$store/.new-$$"' EXIT
  for wanted in "$@"; do
    [ -x "$store/$wanted/usr/sbin/dockerd" ] || fetch "$wanted"
    echo "engine $wanted: $("$store/$wanted/usr/sbin/dockerd" --version) in $store/$wanted"
  done
}

# fetch MAJOR|newest
fetch() {
  local wanted=$1 suite version major offered=""
  for suite in $SUITES; do
    read_suite "$suite"
    version=$(apt_of "$suite" apt-cache show docker.io 2>/dev/null | awk '/^Version: / && !seen++ { print $2 }') || continue
    offered+=", $version in $suite"
    major=${version%%.*}
    [[ -n $major && ($wanted == newest || $wanted == "$major") ]] || continue
    [ -d "$store/$major" ] || unpack "$suite" "$major"
    [ -d "$store/$major" ] || continue
    [ "$wanted" != newest ] || ln -sfn "$major" "$store/newest"
    return
  done
  fail "no Debian suite has a Docker Engine '$wanted' that runs on this machine; available: ${offered:2}"
}

# unpack SUITE MAJOR: leaves no directory if a binary does not run, for example because it needs a newer C library.
unpack() {
  local suite=$1 major=$2 new="$store/.new-$$" packages package program programs="dockerd containerd"
  # `docker run --init` needs tini; its package's name differs between suites.
  packages="docker.io containerd $(apt_of "$suite" apt-cache show docker.io | grep -o 'tini[a-z-]*' | sort -u)"
  [ "$major" -lt $OWN_RUNC_FROM ] || packages+=" runc" programs+=" runc"
  rm -rf "$new"
  mkdir -p "$work/$suite/packages" "$new"
  # shellcheck disable=SC2086 # The names are words of their own.
  (cd "$work/$suite/packages" && apt_of "$suite" apt-get download -qq $packages)
  for package in "$work/$suite/packages"/*.deb; do dpkg -x "$package" "$new"; done
  for program in $programs; do
    PATH="$new/usr/sbin:$new/usr/bin" "$program" --version >/dev/null && continue
    echo "skipping Docker Engine $major of $suite: its $program does not run on this machine" >&2
    return
  done
  # The directory appears atomically, because another run may be looking for it or creating it.
  mv -T "$new" "$store/$major" 2>/dev/null || true
}

main "$@"
