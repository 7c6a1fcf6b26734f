// Tells a container that hangs from a container that is slow to start. A container works while it uses the processor,
// the disk or the network, or waits for the answer of a server such as its database.

import type { ContainerStats } from "../../engine/index.js";
import { idleSecondsMax } from "../../model/index.js";
import { type ClientConnection, OpenRequests } from "./requests.js";

/** The use is compared over this time. It is also the step of the reported time. */
const windowMs = 10_000;
/**
 * A program that only waits, retries or answers checks stays below both amounts.
 * @limit Sites: CPU time per 10 s at which a starting task counts as busy
 */
const workCpuMs = 100;
/** @limit Sites: disk and network I/O per 10 s at which a starting task counts as busy */
const workBytes = 64 * 1024;
const sampleEveryMs = 2_000;

export interface IdleSources {
  readonly stats: () => Promise<ContainerStats | undefined>;
  readonly connections: () => Promise<readonly ClientConnection[]>;
}

interface Sample {
  readonly atMs: number;
  readonly cpuMs: number;
  readonly bytes: number;
}

export class IdleWatch {
  readonly #sources: IdleSources;
  readonly #requests = new OpenRequests();
  /** The samples since the container's last work, within the window. */
  #rest: readonly Sample[] = [];
  #workedAtMs: number | undefined;
  #nextMs = Number.NEGATIVE_INFINITY;
  #seconds: number | undefined;

  constructor(sources: IdleSources) {
    this.#sources = sources;
  }

  /** Takes a sample if one is due. Undefined: the engine has no counters. The time of a pause does not count. */
  async idleSeconds(atMs: number, isPaused: boolean): Promise<number | undefined> {
    if (atMs < this.#nextMs) return this.#seconds;
    this.#nextMs = atMs + (this.#seconds === idleSecondsMax ? windowMs : sampleEveryMs);
    const stats = await this.#sources.stats();
    if (!stats?.cpuNanos) return this.#seconds;
    const sample = { atMs, cpuMs: stats.cpuNanos / 1e6, bytes: stats.rxBytes + stats.txBytes + (stats.diskBytes ?? 0) };
    const hasWorked = isPaused || this.#hasUsedMuch(sample) || this.#requests.note(await this.#sources.connections());
    if (hasWorked || this.#workedAtMs === undefined) this.#workedAtMs = atMs;
    this.#rest = [...(hasWorked ? [] : this.#rest.filter((each) => atMs - each.atMs < windowMs)), sample];
    this.#seconds = Math.min(idleSecondsMax, Math.floor((atMs - this.#workedAtMs) / windowMs) * (windowMs / 1000));
    return this.#seconds;
  }

  #hasUsedMuch({ cpuMs, bytes }: Sample): boolean {
    const [first] = this.#rest;
    return first !== undefined && (cpuMs - first.cpuMs >= workCpuMs || bytes - first.bytes >= workBytes);
  }
}
