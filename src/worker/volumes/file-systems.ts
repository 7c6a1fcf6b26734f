// Reads the kernel's table of mounts: which paths several hosts share, and which mounts lie below a path. Pure.

/** Other FUSE file systems, such as mergerfs and gocryptfs, keep their data on the host's own disks. */
const sharedTypes = new Set([
  ...["nfs", "nfs4", "cifs", "smb3", "ceph", "glusterfs", "lustre", "gfs2", "ocfs2", "gpfs", "beegfs"],
  ...["glusterfs", "ceph", "ceph-fuse", "sshfs", "juicefs", "seaweedfs", "mfs", "lizardfs", "s3fs", "rclone"].map(
    (name) => `fuse.${name}`,
  ),
]);

/** `mountInfo`: the text of /proc/self/mountinfo. `path` has no links. */
export function isOnSharedFileSystem(mountInfo: string, path: string): boolean {
  let found = { point: "", type: "" };
  for (const { point, type } of mountsIn(mountInfo)) {
    const contains = point === "/" || point === path || (point !== "" && path.startsWith(`${point}/`));
    // Of two mounts on one point, the later one is on top.
    if (contains && point.length >= found.point.length) found = { point, type };
  }
  return sharedTypes.has(found.type);
}

export interface HostMount {
  readonly point: string;
  readonly type: string;
  readonly isReadOnly: boolean;
}

/** `path` has no links. */
export function mountsBelow(mountInfo: string, path: string): readonly HostMount[] {
  const folder = path === "/" ? path : `${path}/`;
  return mountsIn(mountInfo).filter(({ point }) => point !== path && point.startsWith(folder));
}

function mountsIn(mountInfo: string): readonly HostMount[] {
  return mountInfo.split("\n").map((line) => {
    const [head = "", tail = ""] = line.split(" - ");
    const [escaped = "", options = ""] = head.split(" ").slice(4);
    const point = escaped.replace(/\\([0-7]{3})/g, (_, code: string) => String.fromCharCode(Number.parseInt(code, 8)));
    return { point, type: tail.split(" ")[0] ?? "", isReadOnly: options.split(",").includes("ro") };
  });
}
