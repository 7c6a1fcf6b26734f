// Checks whether the engine answers: periodically, and at once after a call without an answer.

import { messageOf, Wake, wallTime } from "../base/index.ts";
import { type EngineInfo, engineBounds } from "../engine/index.ts";
import type { EngineHealth } from "../gen/skep/v1/dispatcher.ts";
import type { EngineModules } from "./engine-modules.ts";

/** Time between two checks while the engine answers. A check comes just before the client's own ping, and replaces it. */
const checkMs = engineBounds.livenessPeriodMs - 250;
/** This many checks between two descriptions are only pings, because dockerd starts programs to describe itself. */
const pingsMax = 3;
/** Time between two checks while it is unresponsive. */
const recheckMs = 500;

const inSwarmError =
  "this engine is itself a member of a Docker swarm; to take over its services, run: skep move start; to leave it, run: docker swarm leave";

export interface EngineWatchModules extends EngineModules {
  /** The engine became unresponsive, recovered, or changed its description. */
  readonly onChange: (watch: EngineWatch) => void;
  /** Whether the engine may also be in a Docker swarm. */
  readonly isEngineShared?: () => boolean;
}

export class EngineWatch {
  readonly #modules: EngineWatchModules;
  readonly #checkRequested = new Wake();
  #pingsLeft = 0;
  #info: EngineInfo | undefined;
  #outage: { readonly sinceMs: number; readonly error: string } | undefined;
  readonly #firstCheck = Promise.withResolvers<void>();
  /** Resolves after the first check, whatever its result. */
  readonly firstCheck = this.#firstCheck.promise;

  constructor(modules: EngineWatchModules) {
    this.#modules = modules;
  }

  /** The engine's last description of itself; undefined while it has never answered. */
  get info(): EngineInfo | undefined {
    return this.#info;
  }

  get isUnresponsive(): boolean {
    return this.#outage !== undefined;
  }

  /** The engine's health in the form that the leader gets. */
  get health(): EngineHealth {
    if (!this.#outage) return { silentFor: undefined, error: "" };
    const silentMs = this.#modules.clock.monotonic() - this.#outage.sinceMs;
    return { silentFor: wallTime(silentMs), error: this.#outage.error };
  }

  /** A call got no answer: checks the engine at once. */
  checkNow(): void {
    this.#pingsLeft = 0;
    this.#checkRequested.notify();
  }

  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#check(signal);
      this.#firstCheck.resolve();
      await this.#checkRequested.waitAtMost(this.#modules.clock, this.#outage ? recheckMs : checkMs, signal);
      // Many calls without an answer lead to one check at a time.
    }
  }

  async #check(signal: AbortSignal): Promise<void> {
    const startedMs = this.#modules.clock.monotonic();
    try {
      if (!this.#outage && this.#pingsLeft > 0) {
        this.#pingsLeft -= 1;
        return await this.#modules.engine.ping(signal);
      }
      // While the engine is also in a Docker swarm, as during a migration, every check asks for its description, to
      // notice when it leaves.
      this.#pingsLeft = this.#info?.inSwarm ? 0 : pingsMax;
      const info = withKnownAmounts(await this.#modules.engine.info(signal), this.#info);
      if (info.inSwarm && !this.#modules.isEngineShared?.()) this.#markUnresponsive(startedMs, inSwarmError);
      else this.#markResponsive(info);
    } catch (error) {
      signal.throwIfAborted();
      this.#markUnresponsive(startedMs, messageOf(error));
    }
  }

  /** responsive → unresponsive, from the time at which the unanswered check began. */
  #markUnresponsive(sinceMs: number, error: string): void {
    if (this.#outage) return;
    this.#outage = { sinceMs, error };
    // @log Containers keep running, but the node is soon marked Down. Start the engine.
    this.#modules.log.warn("engine does not answer", { error });
    this.#modules.onChange(this);
  }

  /** unresponsive → responsive. */
  #markResponsive(info: EngineInfo): void {
    const wasSilent = this.#outage !== undefined;
    const isNew = JSON.stringify(info) !== JSON.stringify(this.#info);
    this.#outage = undefined;
    this.#info = info;
    if (wasSilent) this.#modules.log.info("engine answers again", { version: info.version });
    if (wasSilent || isNew) this.#modules.onChange(this);
  }
}

/**
 * Fills in missing amounts. An engine that cannot read its own host reports 0, which is never true here. The earlier
 * amounts stay, because otherwise tasks would be evicted.
 */
function withKnownAmounts(info: EngineInfo, known: EngineInfo | undefined): EngineInfo {
  const nanoCpus = info.nanoCpus || (known?.nanoCpus ?? 0);
  return { ...info, nanoCpus, memoryBytes: info.memoryBytes || (known?.memoryBytes ?? 0) };
}
