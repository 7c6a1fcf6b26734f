#!/usr/bin/env bash
# Unpacks Debian's cloud-init and the Python modules that it lacks into .cache/programs/cloud-init, for its validator.
# The package is not installed, because it would configure this machine at the next boot.
set -euo pipefail
cd "$(dirname "$0")/.."

store=$PWD/.cache/programs/cloud-init
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

modules=$(apt-get install --simulate --no-install-recommends cloud-init | awk '$1 == "Inst" && $2 ~ /^python3-/ { print $2 }')
# shellcheck disable=SC2086 # The names are words of their own.
(cd "$work" && apt-get download -qq cloud-init $modules)
mkdir -p "$store/bin"
for package in "$work"/*.deb; do dpkg -x "$package" "$store"; done
cat >"$store/bin/cloud-init" <<'SCRIPT'
#!/bin/sh
store=$(dirname "$0")/..
PYTHONPATH=$store/usr/lib/python3/dist-packages exec /usr/bin/python3 "$store/usr/bin/cloud-init" "$@"
SCRIPT
chmod +x "$store/bin/cloud-init"
