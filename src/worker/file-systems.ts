// Tells from the kernel's table of mounts whether a path is on a file system that several hosts share. Pure.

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
  for (const line of mountInfo.split("\n")) {
    const [head = "", tail = ""] = line.split(" - ");
    const point = (head.split(" ")[4] ?? "").replace(/\\([0-7]{3})/g, (_, code: string) =>
      String.fromCharCode(Number.parseInt(code, 8)),
    );
    const contains = point === "/" || point === path || (point !== "" && path.startsWith(`${point}/`));
    // Of two mounts on one point, the later one is on top.
    if (contains && point.length >= found.point.length) found = { point, type: tail.split(" ")[0] ?? "" };
  }
  return sharedTypes.has(found.type);
}
