// Keeps the last events of one store, and passes new ones on to readers.
//
// Events come from the local store, so their stream survives elections. Installing a snapshot ends the stream.

import { type Clock, type Log, messageOf, onAbort, Wake, wallTime } from "../../base/index.ts";
import type { Control } from "../../manager/control/index.ts";
import { type SwarmEvent, stackOfChange, toSwarmEvent } from "./swarm.ts";

/**
 * The number of events kept, as in Docker.
 * @limit Logs and dashboards: past events for `docker events --since`
 */
const historyMax = 256;
/** @limit Logs and dashboards: events that wait for a slow reader of `docker events`; it then loses the oldest, and the manager logs a warning */
const backlogMax = 10_000;

export class SwarmEvents {
  readonly #history: SwarmEvent[] = [];
  readonly #readers = new Set<Reader>();
  readonly #clock: Clock;
  readonly #log: Log;
  /** Aborts when the manager or the leadership behind these events ends. */
  readonly signal: AbortSignal;

  constructor(modules: { readonly control: Control; readonly clock: Clock; readonly log: Log }) {
    const { control, clock, log } = modules;
    this.#clock = clock;
    this.#log = log;
    this.signal = control.signal;
    this.#follow(control).catch((error: unknown) => {
      // @log Bug: `docker events` shows no cluster events until the daemon restarts.
      if (!control.signal.aborted) log.error("swarm events stopped", { error: messageOf(error) });
    });
  }

  /** Yields the kept events, then new ones until `signal` aborts. */
  async *read(signal: AbortSignal): AsyncGenerator<SwarmEvent, void, void> {
    const reader = new Reader(this.#history, this.#log);
    this.#readers.add(reader);
    const unlistens = [signal, this.signal].map((each) => onAbort(each, () => reader.end()));
    try {
      for (let event = await reader.next(); event !== undefined; event = await reader.next()) yield event;
    } finally {
      this.#readers.delete(reader);
      for (const unlisten of unlistens) unlisten();
    }
  }

  async #follow(control: Control): Promise<void> {
    for await (const { changes, resync } of control.watch(control.signal)) {
      if (resync) this.#handleGap();
      for (const change of changes) {
        const event = toSwarmEvent(change, control.view, wallTime(this.#clock.now()));
        if (event !== undefined) this.#push({ ...event, stack: stackOfChange(change, control.view) });
      }
    }
  }

  /**
   * A snapshot replaced changes that were not seen one by one. So readers end, and clients know that they must look
   * again.
   */
  #handleGap(): void {
    this.#history.length = 0;
    for (const reader of this.#readers) reader.end();
  }

  #push(event: SwarmEvent): void {
    this.#history.push(event);
    if (this.#history.length > historyMax) this.#history.shift();
    for (const reader of this.#readers) reader.push(event);
  }
}

class Reader {
  readonly #backlog: SwarmEvent[];
  #ended = false;
  readonly #wake = new Wake();
  readonly #log: Log;
  #hasLost = false;

  constructor(kept: readonly SwarmEvent[], log: Log) {
    this.#log = log;
    this.#backlog = [...kept];
  }

  push(event: SwarmEvent): void {
    this.#backlog.push(event);
    if (this.#backlog.length > backlogMax) this.#dropOldest();
    this.#wake.notify();
  }

  #dropOldest(): void {
    this.#backlog.shift();
    // @log A client of `docker events` has missed events. Restart it, so that it lists the objects again.
    if (!this.#hasLost) this.#log.warn("a slow reader loses events", { waiting: backlogMax });
    this.#hasLost = true;
  }

  end(): void {
    this.#ended = true;
    this.#wake.notify();
  }

  /** Undefined at the end. */
  async next(): Promise<SwarmEvent | undefined> {
    while (this.#backlog.length === 0 && !this.#ended) await this.#wake.next();
    return this.#backlog.shift();
  }
}
