// Faults of this node's networks that only a person can repair. They go to the log, a metric and `node inspect`.

import type { Gauge, Log, Metrics } from "../../base/index.js";
import type { OverlayWarnings } from "../../gen/skep/v1/objects.js";
import { deepEqual } from "../../model/index.js";

/** The maximum number of warnings of one kind in the node's description. */
const shownMax = 10;

type Kind = "path" | "port";

interface WarningsModules {
  readonly log: Log;
  readonly metrics: Metrics;
  readonly changed: () => void;
}

export class Warnings {
  readonly #modules: WarningsModules;
  readonly #count: Gauge;
  readonly #shown: Record<Kind, readonly string[]> = { path: [], port: [] };

  constructor(modules: WarningsModules) {
    this.#modules = modules;
    const help = "Paths to other nodes that lose packets, and published ports that this node cannot hold.";
    this.#count = modules.metrics.gauge("skep_worker_network_warnings", help, ["kind"]);
  }

  get shown(): OverlayWarnings | undefined {
    const texts = Object.values(this.#shown).flat();
    return texts.length > 0 ? { texts } : undefined;
  }

  /** Replaces all warnings of this kind. */
  set(kind: Kind, texts: readonly string[]): void {
    const { log, changed } = this.#modules;
    const [before, after] = [this.#shown[kind], [...texts].sort().slice(0, shownMax)];
    this.#count.set(texts.length, { kind });
    if (deepEqual(before, after)) return;
    for (const warning of after) if (!before.includes(warning)) log.warn("network warning", { warning });
    for (const warning of before) if (!texts.includes(warning)) log.info("network warning cleared", { warning });
    this.#shown[kind] = after;
    changed();
  }
}
