// Collects the network errors of this node that only a person can fix. They go to the log, a metric and the node's
// description, which `node ls`, `service explain` and `top` show.

import { type Gauge, type Log, type Metrics, truncate } from "../../base/index.ts";
import type { OverlayWarnings, WarningCause } from "../../gen/skep/v1/objects.ts";
import { deepEqual } from "../../model/index.ts";

/** The maximum number of warnings of one kind in the node's description. */
const shownMax = 10;
/** The maximum length of a warning, which may quote the error of a program. */
const lengthMax = 400;

type Kind = "firewall" | "kernel" | "names" | "path" | "port" | "proxy" | "route" | "sites";

interface WarningsModules {
  readonly log: Log;
  readonly metrics: Metrics;
  readonly changed: () => void;
}

export class Warnings {
  readonly #modules: WarningsModules;
  readonly #count: Gauge;
  readonly #shown: Record<Kind, readonly string[]> = {
    firewall: [],
    kernel: [],
    names: [],
    path: [],
    port: [],
    proxy: [],
    route: [],
    sites: [],
  };
  /** The causes of the warnings that are shown, by text. */
  readonly #causes = new Map<string, WarningCause>();

  constructor(modules: WarningsModules) {
    this.#modules = modules;
    const help = "Faults of the overlay networks of this node.";
    // @metric The kind is `firewall`, `kernel`, `names`, `path`, `port`, `proxy`, `route` or `sites`.
    this.#count = modules.metrics.gauge("skep_worker_network_warnings", help, ["kind"]);
  }

  get shown(): OverlayWarnings | undefined {
    const texts = Object.values(this.#shown).flat();
    const causes = texts.map((text) => this.#causes.get(text) ?? {});
    return texts.length > 0 ? { texts, notices: [], causes } : undefined;
  }

  /** Replaces all warnings of this kind. */
  set(kind: Kind, whole: readonly string[], causes?: ReadonlyMap<string, WarningCause>): void {
    const texts = whole.map((text) => truncate(text, lengthMax));
    const { log, changed } = this.#modules;
    const before = this.#shown[kind];
    // A count would change the node's description with every further warning.
    const rest = texts.length > shownMax ? [`the node has more than ${shownMax} warnings of the kind '${kind}'`] : [];
    const after = [...[...texts].sort().slice(0, shownMax), ...rest];
    this.#count.set(texts.length, { kind });
    if (deepEqual(before, after)) return;
    // @log See [the fixes](networking.md#node-warnings). `network warning cleared` is logged once it is resolved.
    for (const warning of after) if (!before.includes(warning)) log.warn("network warning", { warning });
    for (const warning of before)
      if (!texts.includes(warning) && !rest.includes(warning)) log.info("network warning cleared", { warning });
    this.#shown[kind] = after;
    for (const text of before) this.#causes.delete(text);
    for (const text of after) this.#causes.set(text, causes?.get(whole[texts.indexOf(text)] ?? "") ?? {});
    changed();
  }
}
