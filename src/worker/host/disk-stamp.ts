// A counter in the data directory that detects a disk which was rolled back. It only grows, and survives `swarm leave`,
// so a host that reports a lower number than before was booted from an earlier snapshot.

import { open, readFile } from "node:fs/promises";
import type { Clock } from "../../base/index.ts";
import type { DiskStamp } from "../volumes/marks.ts";

const intervalMs = 30_000;

export class HostDiskStamp implements DiskStamp {
  readonly #path: string;
  readonly #clock: Clock;
  #durable: Promise<number | undefined> | undefined;
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(path: string, clock: Clock) {
    this.#path = path;
    this.#clock = clock;
  }

  read(): Promise<number | undefined> {
    this.#durable ??= readFile(this.#path, "utf8").then(
      (text) => (/^\d{1,15}\n$/.test(text) ? Number(text) : undefined),
      () => undefined,
    );
    return this.#durable;
  }

  async advance(): Promise<void> {
    if (this.#clock.monotonic() < this.#dueMs) return;
    this.#dueMs = Number.POSITIVE_INFINITY;
    // With the time, the number also grows after the data directory was lost.
    const next = Math.max(((await this.read()) ?? 0) + 1, Math.floor(this.#clock.now()));
    try {
      await using file = await open(this.#path, "w");
      await file.writeFile(`${next}\n`);
      await file.sync();
      this.#durable = Promise.resolve(next);
    } catch {
      // A missing or truncated file reads as no stamp, which proves nothing.
    }
    this.#dueMs = this.#clock.monotonic() + intervalMs;
  }
}
