#!/usr/bin/env bash
# Regenerates src/gen from proto/ and the Perl and Lua programs. With --check it only fails if src/gen is out of date.
set -euo pipefail
cd "$(dirname "$0")/.."
export PATH="$PWD/node_modules/.bin:$PATH" BUF_CACHE_DIR="$PWD/.cache/buf"

main() {
  buf lint
  case "${1:-}" in
    --check) check ;;
    *) generate . ;;
  esac
}

# Writes src/gen below the directory $1.
generate() {
  buf generate -o "$1"
  node scripts/rewrite-generated.mjs "$1/src/gen"
  node scripts/embed-programs.mjs "$1/src/gen"
}

check() {
  fresh=$(mktemp -d)
  trap 'rm -rf "$fresh"' EXIT
  generate "$fresh"
  diff -rq src/gen "$fresh/src/gen" >&2 || fail "src/gen differs from its sources: run 'npm run generate' and commit the result"
  echo "generated: $(find src/gen -name '*.ts' | wc -l) files are up to date"
}

fail() {
  echo "$1" >&2
  exit 1
}

main "$@"
