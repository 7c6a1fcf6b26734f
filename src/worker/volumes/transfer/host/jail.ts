// Builds the command line that runs a program apart from the host's files.
//
// Containers control the links in a volume, and may change them while a program reads. So such a program gets a private
// mount namespace and a root directory in memory. That root has the host's programs, read-only, and the given
// directories under fixed names. Linux 5.10 and newer follow no link in those directories. On older kernels, a link
// leads nowhere else.

/** The directories that a confined program sees. It starts in `volume`, or else in `copy`. */
export interface JailDirectories {
  /** Read-only. */
  readonly volume?: string;
  /** The writable copy that the program fills. */
  readonly copy?: string;
  /** The transfer's own working files, such as lists of file names. */
  readonly notes?: string;
}

/** The paths of those directories for the program. */
export const inside = { volume: "/volume", copy: "/copy", notes: "/notes" } as const;

/** The host's directories from which a confined program can be run. */
export const systemDirectories = ["/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64"] as const;

/**
 * The jail writes to this file descriptor just before it starts the program. The exit code cannot tell a failure of
 * `unshare` or `mount` from one of the program.
 */
export const readyFd = 5;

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
 * The new root covers /sys, because that directory exists also on a full disk, and has no volume below it. tar reads
 * the names in ACLs from /etc, and sets modes through /proc/self/fd. rsync 3.5 would need that to change the mode of
 * a socket, but forks. So no umask must keep it from creating the socket with the right mode.
 */
const confine = `set -e
root=/sys
mount -n -t tmpfs -o mode=755,size=16m skep $root
mkdir -p $root/dev $root/etc $root/proc/self/fd ${[...systemDirectories, ...Object.values(inside)].map((path) => `$root${path}`).join(" ")}
for path in ${systemDirectories.join(" ")}; do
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
[ "$1" != rsync ] || umask 0
if [ "$1" = tar ]; then
  cp /etc/passwd /etc/group $root/etc 2>/dev/null || :
  mount -n --bind /proc/$$/fd $root/proc/self/fd
fi
exec chroot $root sh -c 'cd "$0" && echo >&${readyFd} && exec "$@" ${readyFd}>&-' $start "$@"`;

/** Wraps a command, so that it sees only these directories. */
export function confined(
  command: readonly string[],
  { volume = "", copy = "", notes = "" }: JailDirectories,
): string[] {
  // The host's unmounts reach a slave, so a long copy keeps no container's file system busy.
  return ["unshare", "--mount", "--propagation", "slave", "sh", "-c", confine, "sh", volume, copy, notes, ...command];
}
