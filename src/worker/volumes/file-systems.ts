// Reads the kernel's table of mounts: what holds for a path's file system, and which mounts lie below a path. Pure.

/** Other FUSE file systems, such as mergerfs and gocryptfs, keep their data on the host's own disks. */
const sharedTypes = new Set([
  ...["nfs", "nfs4", "cifs", "smb3", "ceph", "glusterfs", "lustre", "gfs2", "ocfs2", "gpfs", "beegfs"],
  ...["glusterfs", "ceph", "ceph-fuse", "sshfs", "juicefs", "seaweedfs", "mfs", "lizardfs", "s3fs", "rclone"].map(
    (name) => `fuse.${name}`,
  ),
]);

/** These keep their inodes, and set a ctime for each write. A write through a memory mapping sets it after a flush. */
const exactTypes = new Set(["ext3", "ext4", "xfs", "btrfs", "zfs", "f2fs"]);

/** `mountInfo`: the text of /proc/self/mountinfo. `path` has no links. */
export function isOnSharedFileSystem(mountInfo: string, path: string): boolean {
  return sharedTypes.has(mountOf(mountInfo, path).type);
}

/**
 * Whether a file below `path` is unchanged if it has kept its inode and ctime. ext4 with `data=journal` can miss writes
 * through a memory mapping, and a flush of `path` does not reach the mounts below it.
 */
export function showsEveryWrite(mountInfo: string, path: string): boolean {
  const { type, options } = mountOf(mountInfo, path);
  return exactTypes.has(type) && !options.includes("data=journal") && mountsBelow(mountInfo, path).length === 0;
}

function mountOf(mountInfo: string, path: string): Omit<Mount, "isReadOnly"> {
  let found: Omit<Mount, "isReadOnly"> = { point: "", type: "", options: [] };
  for (const { point, type, options } of mountsIn(mountInfo)) {
    const contains = point === "/" || point === path || (point !== "" && path.startsWith(`${point}/`));
    // Of two mounts on one point, the later one is on top.
    if (contains && point.length >= found.point.length) found = { point, type, options };
  }
  return found;
}

export interface HostMount {
  readonly point: string;
  readonly type: string;
  readonly isReadOnly: boolean;
}

/** `options`: those of the file system. */
type Mount = HostMount & { readonly options: readonly string[] };

/** `path` has no links. */
export function mountsBelow(mountInfo: string, path: string): readonly HostMount[] {
  const directory = path === "/" ? path : `${path}/`;
  return mountsIn(mountInfo).filter(({ point }) => point !== path && point.startsWith(directory));
}

/** Callers ask about many paths in a row. */
let parsed: { readonly mountInfo: string; readonly mounts: readonly Mount[] } | undefined;

function mountsIn(mountInfo: string): readonly Mount[] {
  if (parsed?.mountInfo !== mountInfo) parsed = { mountInfo, mounts: parseMounts(mountInfo) };
  return parsed.mounts;
}

function parseMounts(mountInfo: string): readonly Mount[] {
  return mountInfo.split("\n").map((line) => {
    const [head = "", tail = ""] = line.split(" - ");
    const [escaped = "", options = ""] = head.split(" ").slice(4);
    const point = escaped.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)));
    const [type = "", , own = ""] = tail.split(" ");
    return { point, type, isReadOnly: options.split(",").includes("ro"), options: own.split(",") };
  });
}
