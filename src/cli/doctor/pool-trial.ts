// Makes a temporary pool on a host's own disk, and measures what it adds to a commit.

import type { Machine } from "../machines/machine.ts";
import { type CheckResult, failure, ok } from "./diagnostic.ts";

const commits = 200;

/**
 * Its argument is the directory of the pools. It prints the nanoseconds of the commits on the disk, and then in the pool.
 * A commit overwrites 8 kB and waits for the disk, as a database does with its log. The mount ends with its namespace.
 */
const script = String.raw`
set -e
PATH=$PATH:/usr/sbin:/sbin
command -v mkfs.btrfs >/dev/null || { echo "the package btrfs-progs is not installed" >&2; exit 1; }
place=$1
while [ ! -d "$place" ]; do place=$(dirname "$place"); done
trial=$(mktemp -d "$place/.skep-trial.XXXXXX")
trap 'rm -rf --one-file-system "$trial"' EXIT
cd "$trial"
fallocate -l 128M pool.img
mkfs.btrfs -q -K -m single pool.img >/dev/null
mkdir mnt
unshare --mount sh -ec '
  mount -t btrfs -o loop,noatime,nodiscard pool.img mnt
  losetup --direct-io=on "$(findmnt --noheadings --output SOURCE --mountpoint "$PWD/mnt")" || :
  for log in log mnt/log; do
    dd if=/dev/zero of=$log bs=8k count=${commits} conv=fsync status=none
    start=$(date +%s%N)
    dd if=/dev/zero of=$log bs=8k count=${commits} conv=notrunc oflag=dsync status=none
    echo $(($(date +%s%N) - start))
  done' </dev/null
`;

export async function tryPool(machine: Machine, dataDir: string): Promise<CheckResult> {
  const words = ["sh", "-s", "--", `${dataDir.replace(/\/+$/, "")}-pools`];
  const { code, stdout, stderr } = await machine.run(words, { input: script, asRoot: true, mayFail: true });
  const [diskMs, poolMs] = stdout.split("\n", 2).map((nanoseconds) => Number(nanoseconds) / 1e6 / commits);
  if (code === 0 && diskMs && poolMs)
    return ok(`a commit takes ${poolMs.toFixed(2)} ms in a pool, and ${diskMs.toFixed(2)} ms on the disk itself`);
  const reason = stderr.trim().split("\n")[0] || `sh exited with code ${code}`;
  const remedy = "Install btrfs-progs, and use a kernel that has Btrfs and loop devices";
  return failure("no-pool", `This host cannot make a pool for skep.snapshots: ${reason}`, remedy);
}
