// Runs restic in a mount namespace where it follows no link in a volume's files. Containers control those links, and may
// change them while restic reads. Nodes control the links in a snapshot.

import { attachmentName, treeName } from "../files.ts";

/** /sys exists also on a full disk, and has no volume below it. An older kernel would follow links in the mount. */
const mountLive = `mount -n -t tmpfs -o size=4m skep /sys
cd /sys
mkdir ${treeName}
cat > ${attachmentName}
mount -n --rbind -o ro,nosymfollow,nodev,nosuid,noexec "$1" /sys/${treeName}
grep -q ' /sys/${treeName} [^ ]*nosymfollow' /proc/self/mountinfo ||
  { echo 'Fatal: a backup without a copy needs the mount option nosymfollow (Linux 5.10)' >&2; exit 1; }
shift
exec "$@"`;

/** An older kernel ignores `nosymfollow`, and can still restore. */
const mountTarget = `mount -n --bind -o nosymfollow,nodev,nosuid,noexec "$1" "$1"
shift
exec "$@"`;

/**
 * The start of a command line whose program finds the directory, read-only, as `treeName` in its working directory, and
 * the command's input as `attachmentName`.
 */
export function withLiveDirectory(path: string): readonly string[] {
  return afterMounting(mountLive, path);
}

/**
 * The start of a command line whose program can create links in the directory, but cannot write through them. Before
 * 0.20, restic would do so for a snapshot with a link and a directory of the same name. Only root can mount.
 */
export function withRestoreTarget(path: string): readonly string[] {
  return process.geteuid?.() === 0 ? afterMounting(mountTarget, path) : [];
}

function afterMounting(script: string, path: string): readonly string[] {
  return ["unshare", "--mount", "--propagation", "slave", "sh", "-ec", script, "sh", path];
}
