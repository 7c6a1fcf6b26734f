// Sends a package to a host, which verifies it before it unpacks anything. No file of the transfer stays there.
import { singleChunk } from "../../base/index.js";
import { CliError } from "../errors.js";
import { type Build, parseBuild } from "./installation.js";
import type { Machine } from "./machine.js";
import { type Package, transferMs } from "./releases.js";

/** $1 is the checksum, and $2 the kind. /tmp is often small. */
const receive = `
set -eu
work=$(mktemp -d /var/tmp/skep-release.XXXXXX)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT PIPE TERM
cd "$work"
cat > "skep.$2"
echo "$1  skep.$2" | sha256sum -c >/dev/null 2>&1 || { echo "the package arrived damaged" >&2; exit 1; }
if [ "$2" = tarball ]; then
  command -v tar >/dev/null || { echo "the program tar is missing. Run: $(command -v dnf || echo apt-get) install tar" >&2; exit 1; }
  mkdir skep; tar -xzf skep.tarball -C skep --strip-components 1 --no-same-owner
fi
`;

const describe = `${receive}
if [ "$2" = tarball ]; then cat skep/release.json; else dpkg-deb -x skep.deb . && cat usr/lib/skep/release.json; fi`;

/**
 * A new host often installs its updates, and holds the locks of apt meanwhile.
 * @limit Requests: timeout for the package manager of a host
 */
const lockWaitMs = 10 * 60_000;

/**
 * The output goes to a file, so that a lost connection does not end the installation halfway. apt waits only for the
 * lock of dpkg, and dpkg for none, so the script also repeats them. A new host has no package lists, or old ones. Their
 * update may fail, because a host without a mirror can have all dependencies.
 */
const install = `${receive}
export DEBIAN_FRONTEND=noninteractive
uptime_s() { cut -d. -f1 /proc/uptime; }
end=$(($(uptime_s) + ${lockWaitMs / 1000}))
when_unlocked() {
  until "$@" >log 2>&1 </dev/null; do
    grep -Eq '^(E: Could not get lock|dpkg: .* locked by another process)' log && [ "$(uptime_s)" -lt "$end" ] || return 1
    sleep 2
  done
}
if [ "$2" = tarball ]; then sh skep/install.sh >log 2>&1 </dev/null
elif [ -e /usr/lib/skep/release.json ]; then when_unlocked dpkg --install skep.deb
else
  when_unlocked apt-get update --quiet -o Acquire::http::Timeout=20 -o Acquire::Retries=1 || true
  grep -E '^[EW]: ' log | tail -n 5 >update-log
  when_unlocked apt-get install --yes --quiet -o DPkg::Lock::Timeout=${lockWaitMs / 1000} ./skep.deb
fi || { [ ! -e update-log ] || cat update-log >&2; tail -n 20 log >&2; exit 1; }`;

/** Sends and installs a package. Under systemd, that starts a new daemon, or restarts a running one. */
export async function installPackage(machine: Machine, found: Package): Promise<void> {
  await send(machine, found, install, `installing ${found.name}`);
}

/** Asks a host, because this machine may have no program that opens a .deb. */
export async function readBuild(machine: Machine, found: Package): Promise<Build> {
  const build = parseBuild(await send(machine, found, describe, `unpacking ${found.name}`));
  if (build === undefined) throw new CliError(`${found.name} is not a Skep package`);
  return build;
}

async function send(machine: Machine, { sha256, kind, bytes }: Package, script: string, name: string): Promise<string> {
  const options = { name, asRoot: true, input: singleChunk(bytes), timeoutMs: transferMs };
  return (await machine.run(["sh", "-c", script, "sh", sha256, kind], options)).stdout;
}
