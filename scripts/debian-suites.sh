# shellcheck shell=bash
# Reads other Debian suites than the machine's own, from the mirror that its apt uses. The caller sets $work to an empty directory.

# read_suite SUITE [BASE]: BASE has the packages that SUITE lacks, as sid does for experimental.
# Uses a separate apt configuration in $work, so that the machine's sources and lists stay as they are.
read_suite() {
  local state="$work/$1" mirror
  [ ! -d "$state" ] || return 0
  mirror=$(apt-get indextargets --format '$(ORIGIN) $(COMPONENT) $(RELEASE) $(REPO_URI)' |
    awk '$1 == "Debian" && $2 == "main" && $3 !~ /-/ { print $4; exit }')
  [ -n "$mirror" ] || fail "apt knows no mirror of Debian here: run 'apt-get update' first"
  mkdir -p "$state/lists/partial" "$state/archives/partial"
  : >"$state/status"
  printf "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] ${mirror//%/%%} %s main\n" "$@" >"$state/sources.list"
  # A suite that the mirror does not have is not an error here: the caller says what is missing.
  apt_of "$1" apt-get update -qq || true
}

# apt_of SUITE COMMAND ARGUMENT…
apt_of() {
  local state="$work/$1" program=$2
  shift 2
  "$program" -o "Dir::Etc::sourcelist=$state/sources.list" -o Dir::Etc::sourceparts=/dev/null \
    -o Dir::Etc::preferencesparts=/dev/null -o "Dir::State=$state" -o "Dir::State::status=$state/status" \
    -o "Dir::Cache=$state" -o Dir::Cache::pkgcache=pkgcache.bin -o Acquire::Languages=none \
    -o APT::Sandbox::User=root "$@"
}

fail() {
  echo "$1" >&2
  exit 1
}
