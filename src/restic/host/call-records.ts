// Records on this host's disk each restic process that may hold a lock. A record from an earlier boot proves that its
// process is dead. The file `BOOT_ID.PID` contains the repository's name, and no secret.

import { readFile } from "node:fs/promises";
import { hostname } from "node:os";
import { systemClock } from "../../base/host/index.ts";
import type { Disk } from "../../base/index.ts";
import type { LockOwner } from "../locks.ts";

/** After this time, restic itself takes a lock for stale. */
const staleMs = 30 * 60_000;
/** After a failure, the supervisor of process.ts needs up to this long to remove the lock. */
const cleanupMs = 70_000;

export interface CallRecordsPlace {
  readonly disk: Disk;
  readonly path: string;
}

export interface InterruptedCall {
  readonly file: string;
  readonly repository: string;
  readonly pid: number;
}

/** No method fails, because without its record a lock only lasts longer. */
export class CallRecords {
  readonly #place: CallRecordsPlace;
  readonly #bootId = textOf("/proc/sys/kernel/random/boot_id");
  readonly #startMs = systemClock.monotonic();

  constructor(place: CallRecordsPlace) {
    this.#place = place;
  }

  /**
   * Records a process, and returns a function to call at its end. The write is not awaited, because restic spends half
   * a second deriving its key before it takes a lock.
   */
  add(repository: string, pid: number): (hasSucceeded: boolean) => void {
    const { disk, path } = this.#place;
    const written = this.#bootId.then(async (bootId) => {
      if (bootId === undefined) return undefined;
      await disk.makeDirectory(path);
      await disk.replaceFile(`${path}/${bootId}.${pid}`, Buffer.from(repository));
      return `${bootId}.${pid}`;
    });
    const file = written.catch(() => undefined);
    const remove = (): void => void file.then((name) => (name ? this.remove(name) : undefined));
    return (hasSucceeded) => (hasSucceeded ? remove() : void setTimeout(remove, cleanupMs).unref());
  }

  /** The calls of earlier boots whose locks may still block others. Removes the older records. */
  async interrupted(): Promise<readonly InterruptedCall[]> {
    const { disk, path } = this.#place;
    const bootId = await this.#bootId;
    if (bootId === undefined) return [];
    const calls: InterruptedCall[] = [];
    for (const file of await disk.list(path).catch(() => [])) {
      if (file.startsWith(bootId)) continue;
      const pid = Number(/^[\w-]+\.(\d+)$/.exec(file)?.[1]);
      const content = await disk.readFile(`${path}/${file}`).catch(() => undefined);
      const isRecent = systemClock.monotonic() - this.#startMs < staleMs;
      if (pid && content && isRecent) calls.push({ file, repository: Buffer.from(content).toString(), pid });
      else await this.remove(file);
    }
    return calls;
  }

  async remove(file: string): Promise<void> {
    await this.#place.disk.remove(`${this.#place.path}/${file}`).catch(() => undefined);
  }
}

export async function lockOwnerOf(calls: readonly InterruptedCall[]): Promise<LockOwner> {
  const pids = calls.map(async ({ pid }) => [pid, await textOf(`/proc/${pid}/comm`)] as const);
  return { hostname: hostname(), pids: new Map(await Promise.all(pids)) };
}

function textOf(path: string): Promise<string | undefined> {
  return readFile(path, "utf8").then(
    (text) => text.trim(),
    () => undefined,
  );
}
