// Checks whether the engine answers: periodically, and at once after a call without an answer.

import { type Clock, deferred, type Log, messageOf, Wake, wallTime } from "../base/index.js";
import { type Engine, type EngineInfo, engineBounds } from "../engine/index.js";
import type { EngineHealth } from "../gen/skep/v1/dispatcher.js";

/** Time between two checks while the engine answers. A check comes just before the client's own ping, and replaces it. */
const checkMs = engineBounds.livenessPeriodMs - 250;
/** This many checks between two descriptions are only pings, because dockerd starts programs to describe itself. */
const pingsMax = 3;
/** Time between two checks while it is silent. */
const recheckMs = 500;

const inSwarmError = "this engine is itself a member of a Docker swarm; to leave it, run: docker swarm leave --force";

export interface EngineWatchModules {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly log: Log;
  /** The engine fell silent, came back, or changed its description. */
  readonly onChange: (watch: EngineWatch) => void;
}

export class EngineWatch {
  readonly #engine: Engine;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #onChange: (watch: EngineWatch) => void;
  readonly #suspected = new Wake();
  #pingsLeft = 0;
  #info: EngineInfo | undefined;
  #silence: { readonly sinceMs: number; readonly error: string } | undefined;
  readonly #judged = deferred();
  /** Resolves after the first check, whatever its result. */
  readonly judged = this.#judged.promise;

  constructor(modules: EngineWatchModules) {
    this.#engine = modules.engine;
    this.#clock = modules.clock;
    this.#log = modules.log;
    this.#onChange = (watch) => modules.onChange(watch);
  }

  /** The engine's last description of itself; undefined while it has never answered. */
  get info(): EngineInfo | undefined {
    return this.#info;
  }

  get isSilent(): boolean {
    return this.#silence !== undefined;
  }

  /** The engine's health in the form that the leader gets. */
  get health(): EngineHealth {
    if (!this.#silence) return { silentFor: undefined, error: "" };
    const silentMs = this.#clock.monotonic() - this.#silence.sinceMs;
    return { silentFor: wallTime(silentMs), error: this.#silence.error };
  }

  /** A call got no answer: checks the engine at once. */
  suspect(): void {
    this.#pingsLeft = 0;
    this.#suspected.notify();
  }

  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#ask(signal);
      this.#judged.resolve();
      await this.#suspected.waitAtMost(this.#clock, this.#silence ? recheckMs : checkMs, signal);
      // Many calls without an answer lead to one check at a time.
    }
  }

  async #ask(signal: AbortSignal): Promise<void> {
    const askedMs = this.#clock.monotonic();
    try {
      if (!this.#silence && this.#pingsLeft > 0) {
        this.#pingsLeft -= 1;
        return await this.#engine.ping(signal);
      }
      this.#pingsLeft = pingsMax;
      const info = withKnownAmounts(await this.#engine.info(signal), this.#info);
      if (info.inSwarm) this.#fallSilent(askedMs, inSwarmError);
      else this.#answer(info);
    } catch (error) {
      signal.throwIfAborted();
      this.#fallSilent(askedMs, messageOf(error));
    }
  }

  /** answers → silent, from the time at which the unanswered check began. */
  #fallSilent(sinceMs: number, error: string): void {
    if (this.#silence) return;
    this.#silence = { sinceMs, error };
    this.#log.warn("engine does not answer", { error });
    this.#onChange(this);
  }

  /** silent → answers. */
  #answer(info: EngineInfo): void {
    const wasSilent = this.#silence !== undefined;
    const isNew = JSON.stringify(info) !== JSON.stringify(this.#info);
    this.#silence = undefined;
    this.#info = info;
    if (wasSilent) this.#log.info("engine answers again", { version: info.version });
    if (wasSilent || isNew) this.#onChange(this);
  }
}

/**
 * An engine that cannot read its own host reports 0, which is never true here. The earlier amounts stay, because
 * otherwise tasks would be evicted.
 */
function withKnownAmounts(info: EngineInfo, known: EngineInfo | undefined): EngineInfo {
  const nanoCpus = info.nanoCpus || (known?.nanoCpus ?? 0);
  return { ...info, nanoCpus, memoryBytes: info.memoryBytes || (known?.memoryBytes ?? 0) };
}
