// Shell functions that run apt and dpkg on a host that may be busy installing its own updates.

/** The timeout for the package manager of a host. */
const lockWaitMs = 10 * 60_000;

/**
 * The output goes to files in the current directory, so that a lost connection does not end an installation halfway. apt
 * waits only for the lock of dpkg, and dpkg for none, so `when_unlocked` repeats them. A new host has no package lists,
 * or old ones. Their update may fail, because a host without a mirror can have all dependencies.
 */
export const aptFunctions = `
export DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1
uptime_s() { cut -d. -f1 /proc/uptime; }
end=$(($(uptime_s) + ${lockWaitMs / 1000}))
when_unlocked() {
  until "$@" >log 2>&1 </dev/null; do
    grep -Eq '^(E: Could not get lock|dpkg: .* locked by )' log && [ "$(uptime_s)" -lt "$end" ] || return 1
    sleep 2
  done
}
apt_install() {
  when_unlocked apt-get update --quiet -o Acquire::http::Timeout=20 -o Acquire::Retries=1 || true
  grep -E '^[EW]: ' log | tail -n 5 >update-log
  when_unlocked apt-get install --yes --quiet -o DPkg::Lock::Timeout=${lockWaitMs / 1000} "$@"
}
fail_with_log() { [ ! -e update-log ] || cat update-log >&2; tail -n 20 log >&2; exit 1; }`;

/** Changes into a directory that is removed when the script ends. /tmp is often small. */
export const inWorkDirectory = `
set -eu
work=$(mktemp -d /var/tmp/skep-release.XXXXXX)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT PIPE TERM
cd "$work"`;
