// The file of a pool, its loop device and its mount. The script that mounts it needs nothing of Skep, so a systemd unit
// runs the same script at boot, also after an uninstall.

import { existsSync } from "node:fs";
import { mkdir, rm, statfs, symlink, writeFile } from "node:fs/promises";
import { basename, delimiter, dirname, join } from "node:path";
import { pathDirectories, runProgram } from "../../../../base/host/index.ts";
import { SwarmError } from "../../../../base/index.ts";

/** @limit Volumes: timeout for creating, mounting, growing or snapshotting a pool */
const commandMsMax = 5 * 60_000;
const unitDirectory = "/etc/systemd/system";
/** ext4, XFS, Btrfs and F2FS. A container's own files or a tmpfs would not last, and ZFS cannot preallocate. */
const diskTypes: ReadonlySet<number> = new Set([0xef53, 0x58465342, 0x9123683e, 0xf2f52010]);

/** `fstrim` would make the file sparse through a loop device that takes discards. Not every disk allows direct I/O. */
const mountScript = `#!/bin/sh
# Mounts this pool of Skep. The files are then in mnt/live/NAME/data.
set -e
cd "$(dirname "$0")"
exec 9<.
flock 9
mountpoint -q mnt || mount -t btrfs -o loop,noatime,nodiscard pool.img mnt
device=$(findmnt --noheadings --nofsroot --output SOURCE --mountpoint "$PWD/mnt" | tail -n 1)
echo 0 >"/sys/block/\${device#/dev/}/queue/discard_max_bytes" || :
losetup --direct-io=on "$device" || :
`;

/** Makes the file under another name first, so that a file with the final name is always complete. */
export async function createImage(directory: string, uuid: string, sizeBytes: number): Promise<void> {
  if (!diskTypes.has((await statfs(directory)).type >>> 0))
    throw new SwarmError("FailedPrecondition", `${dirname(directory)} is not on ext4, XFS, Btrfs or F2FS`);
  const script = `umask 077; rm -f new.img; trap 'rm -f new.img' EXIT; : >new.img
    chattr +C new.img 2>/dev/null || :
    fallocate -l "$2" new.img
    mkfs.btrfs -q -K -m single -U "$1" new.img
    sync new.img; mv -n new.img pool.img; sync .`;
  await shell(directory, script, uuid, String(sizeBytes));
}

export async function mountImage(directory: string): Promise<void> {
  // A full disk must not keep an existing pool from its mount.
  if (!existsSync(join(directory, "mount.sh")))
    await shell(
      directory,
      'printf %s "$1" >new.sh; mkdir -p mnt; sync new.sh; mv new.sh mount.sh; sync .',
      mountScript,
    );
  await shell(directory, "sh ./mount.sh");
}

/**
 * Each command can be repeated, and Btrfs gets only space that the file has on the disk. XFS needs room for the whole
 * range of a `fallocate`, so that covers only the new part, unless the file has holes.
 */
export async function growImage(directory: string, sizeBytes: number): Promise<void> {
  const script = `from=$(($(stat -c '%b * %B < %s ? 0 : %s' pool.img)))
    [ "$1" -le "$from" ] || fallocate -o "$from" -l "$(($1 - from))" pool.img
    sync pool.img
    losetup --set-capacity "$(findmnt --noheadings --nofsroot --output SOURCE --mountpoint "$PWD/mnt" | tail -n 1)"
    btrfs -q filesystem resize max mnt`;
  await shell(directory, script, String(sizeBytes));
}

/** The loop device detaches itself with the last mount. The script goes before `mnt`, so `mountImage` makes both again. */
export async function removeImage(directory: string): Promise<void> {
  await shell(
    directory,
    "! mountpoint -q mnt || umount mnt; rm -f mount.sh; [ ! -d mnt ] || rmdir mnt; rm -f pool.img",
  );
}

/** Has systemd mount the pool before the engine starts. Without systemd, the daemon mounts it. */
export async function addUnit(directory: string): Promise<void> {
  if (!existsSync("/run/systemd/system")) return;
  const quoted = (path: string): string => JSON.stringify(path).replaceAll("%", "%%");
  const unit = `[Unit]
Description=Skep pool ${basename(directory)}
RequiresMountsFor=${quoted(directory)}
ConditionPathExists=${join(directory, "pool.img").replaceAll("%", "%%")}
Before=docker.service skep.service

[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/sh ${quoted(join(directory, "mount.sh"))}

[Install]
WantedBy=multi-user.target
`;
  const [path, link] = unitPathsOf(directory);
  if (existsSync(link)) return;
  await writeFile(path, unit, { mode: 0o644, flush: true });
  await mkdir(dirname(link), { recursive: true, mode: 0o755 });
  await symlink(path, link);
}

export async function removeUnit(directory: string): Promise<void> {
  if (existsSync("/run/systemd/system"))
    for (const path of unitPathsOf(directory).toReversed()) await rm(path, { force: true });
}

function unitPathsOf(directory: string): readonly [unit: string, link: string] {
  const name = `skep-pool-${basename(directory)}.service`;
  return [join(unitDirectory, name), join(unitDirectory, "multi-user.target.wants", name)];
}

/** Runs a script in a directory, and returns its output. */
export async function shell(directory: string, script: string, ...words: readonly string[]): Promise<string> {
  const env = { PATH: [...pathDirectories(), "/usr/sbin", "/sbin"].join(delimiter), LC_ALL: "C" };
  const { code, stdout, stderr, fault } = await runProgram(["sh", "-ec", script, "sh", ...words], {
    cwd: directory,
    env,
    timeoutMs: commandMsMax,
  });
  if (code === 0) return stdout;
  const said = stderr.trim().split("\n")[0] || `a command ${fault?.text ?? `exited with code ${code}`}`;
  const text = /btrfs: (command )?not found/.test(said) ? "the package btrfs-progs is not installed" : said;
  throw new SwarmError("FailedPrecondition", text);
}
