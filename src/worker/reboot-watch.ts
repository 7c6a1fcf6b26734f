// Follows whether an update waits for a reboot of the host.

import { type Clock, sleep, wallTime } from "../base/index.ts";
import type { NodeDescription } from "../gen/skep/v1/objects.ts";

const lookEveryMs = 10 * 60_000;

export interface RebootRequest {
  readonly sinceMs: number;
  /** The package manager has not asked by then, but the engine runs code that an update has replaced. */
  readonly isForEngine: boolean;
}

/** Resolves to undefined if no reboot is required. */
export type ReadRebootRequest = () => Promise<RebootRequest | undefined>;

export interface RebootWatchModules {
  readonly clock: Clock;
  readonly readRebootRequest?: ReadRebootRequest | undefined;
  readonly onChange: () => void;
}

export class RebootWatch {
  readonly #modules: RebootWatchModules;
  #request: RebootRequest | undefined;

  constructor(modules: RebootWatchModules) {
    this.#modules = modules;
  }

  get facts(): Pick<NodeDescription, "rebootRequiredSince" | "hasOutdatedEngine"> {
    if (this.#request === undefined) return {};
    const { sinceMs, isForEngine } = this.#request;
    return { rebootRequiredSince: wallTime(sinceMs), ...(isForEngine && { hasOutdatedEngine: true }) };
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, readRebootRequest, onChange } = this.#modules;
    while (readRebootRequest) {
      const before = this.#request;
      const read = await readRebootRequest();
      // Each further update renews the request.
      const isRenewed = before && read?.isForEngine === before.isForEngine && read.sinceMs >= before.sinceMs;
      this.#request = isRenewed ? before : read;
      if (this.#request !== before) onChange();
      await sleep(clock, lookEveryMs, signal);
    }
  }
}
