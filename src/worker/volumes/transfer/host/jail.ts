// Builds the command line that runs a program apart from the daemon, and apart from the host's files.
//
// Containers control the links in a volume, and may change them while a program reads. So such a program gets a private
// mount namespace and a root folder in memory. That root has the host's programs, read-only, and the given folders under
// fixed names. Linux 5.10 and newer follow no link in those folders. On older kernels, a link leads nowhere else.

import { usualNiceness, usualPriorityScript } from "../../../../base/index.js";

/** The folders that a confined program sees. It starts in `volume`, or else in `copy`. */
export interface Folders {
  /** Read-only. */
  readonly volume?: string;
  readonly copy?: string;
  readonly notes?: string;
}

/** The paths of those folders for the program. */
export const inside = { volume: "/volume", copy: "/copy", notes: "/notes" } as const;

/** The host's folders from which a confined program can be run. */
export const systemFolders = ["/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64"] as const;

export const rsyncConfigPath = "/etc/rsyncd.conf";
const rsyncConfig = `log file = /dev/null
reverse lookup = no
[staging]
path = ${inside.copy}
use chroot = yes
read only = no
write only = yes
uid = 0
gid = 0
numeric ids = yes
munge symlinks = no`;

/**
 * Kills the process group when file descriptor 4 closes, as it does when the daemon dies. The program gets the usual
 * umask and priority.
 */
const supervise = `
{ read -r _ <&4; kill -KILL 0; } >/dev/null 2>&1 3>&- &
umask 022
${usualPriorityScript}
"$@" 4<&-
code=$?
kill $!
wait $! 2>/dev/null
exit $code`;

/**
 * The new root covers /sys, because that folder exists also on a full disk, and has no volume below it. tar reads the
 * names in ACLs from /etc, and sets modes through /proc/self/fd.
 */
const confine = `set -e
root=/sys
mount -n -t tmpfs -o mode=755,size=16m skep $root
mkdir -p $root/dev $root/etc $root/proc/self/fd ${[...systemFolders, ...Object.values(inside)].map((path) => `$root${path}`).join(" ")}
for path in ${systemFolders.join(" ")}; do
  if [ -L $path ]; then links="$links $path"; empty="$empty $root$path"
  elif [ -d $path ]; then mount -n --rbind -o ro $path $root$path; fi
done
if [ "$links" ]; then rmdir $empty; cp -P $links $root; fi
: >$root/dev/null
mount -n --bind /dev/null $root/dev/null
echo '${rsyncConfig}' >$root${rsyncConfigPath}
flags=nosymfollow,nodev,nosuid,noexec
[ -z "$1" ] || mount -n --rbind -o ro,$flags "$1" $root${inside.volume}
[ -z "$2" ] || mount -n --bind -o $flags "$2" $root${inside.copy}
[ -z "$3" ] || mount -n --bind -o $flags "$3" $root${inside.notes}
if [ "$1" ]; then start=${inside.volume}; else start=${inside.copy}; fi
shift 3
if [ "$1" = tar ]; then
  cp /etc/passwd /etc/group $root/etc 2>/dev/null || :
  mount -n --bind /proc/$$/fd $root/proc/self/fd
fi
exec chroot $root sh -c 'cd "$0" && exec "$@"' $start "$@"`;

/** The arguments of `sh`. `niceness` is the daemon's, and the program does not inherit a raised priority. */
export function shellArguments(command: readonly string[], folders: Folders | undefined, niceness: number): string[] {
  const nice = usualNiceness(niceness);
  const paths = [folders?.volume ?? "", folders?.copy ?? "", folders?.notes ?? ""];
  // The host's unmounts reach a slave, so a long copy keeps no container's file system busy.
  const jail = folders ? ["unshare", "--mount", "--propagation", "slave", "sh", "-c", confine, "sh", ...paths] : [];
  return ["-c", supervise, "sh", ...nice, ...jail, ...command];
}
