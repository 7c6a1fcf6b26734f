// The proxy's rules in the host's firewall. They accept and drop nothing. They shorten the time for which closed
// connections to the balancer stay tracked, and they count the clients that the host's own firewall drops.

import { type Clock, type Log, messageOf } from "../../base/index.ts";
import { type Batch, nft, optional } from "../network/batch.ts";
import { type BaseChain, noTableText, parseListed, tableText } from "../network/nft.ts";
import { balancerAddress, uplinkName } from "../network/uplink.ts";
import type { Warnings } from "../network/warnings.ts";

const table = "inet skep_sites";
const ports = [80, 443];
const checkMs = 5_000;
/** A firewall that lets some clients in drops the others on purpose. */
const passedCountsMs = 60_000;
/** Without further clients, a warning ends after this time. */
const warningMs = 300_000;

const counterNames = ports.flatMap((port) => [`arrived${port}`, `passed${port}`]);

function counting(name: string, priority: number): BaseChain {
  // Tasks and the host itself say nothing about the clients outside.
  const isNew = `iifname != { "lo", "${uplinkName}" } tcp flags & (syn | ack) == syn`;
  const rules = ports.map((port) => `tcp dport ${port} ${isNew} counter name "${name}${port}"`);
  return { name: `c_${name}`, hook: `filter hook input priority ${priority}`, rules };
}

// Connections are counted before the host's firewall (`arrived`) and after it (`passed`).
const countersText = tableText(
  table,
  counterNames.map((name) => `counter ${name} { }`),
  [counting("arrived", -200), counting("passed", 500)],
);

/** The kernel's default is 120 s, with which 550 new connections a second fill a table of 65,536. */
const timeoutsText = `table ${table} {
  ct timeout brief { protocol tcp; l3proto ip; policy = { time_wait: 2, close: 2 }; }
  chain c_brief {
    type filter hook output priority -190;
    ip daddr ${balancerAddress} meta l4proto tcp ct state new ct timeout set "brief"
  }
}
`;

export interface SiteFirewallModules {
  /** Returns the output of a program. Undefined: it failed and may do so. */
  readonly call: (batch: Batch) => Promise<string | undefined>;
  readonly warnings: Pick<Warnings, "set">;
  readonly clock: Clock;
  readonly log: Log;
}

export class SiteFirewall {
  readonly #modules: SiteFirewallModules;
  #counts = new Map<string, number>();
  readonly #passedAtMs = new Map<number, number>();
  readonly #droppedAtMs = new Map<number, number>();
  #isInstalled = false;
  #checkedAtMs = 0;

  constructor(modules: SiteFirewallModules) {
    this.#modules = modules;
  }

  /** Call it often while the node has sites, and once afterwards. Never rejects. */
  async update(hasSites: boolean): Promise<void> {
    const { clock, log } = this.#modules;
    if (hasSites && this.#isInstalled && clock.monotonic() - this.#checkedAtMs < checkMs) return;
    this.#checkedAtMs = clock.monotonic();
    await (hasSites ? this.#check() : this.#remove()).catch((error: unknown) =>
      log.debug("cannot check the firewall for sites", { error: messageOf(error) }),
    );
  }

  async #remove(): Promise<void> {
    this.#isInstalled = false;
    this.#droppedAtMs.clear();
    this.#modules.warnings.set("sites", []);
    await this.#modules.call(optional(nft(noTableText(table))));
  }

  async #check(): Promise<void> {
    const { call, clock, warnings } = this.#modules;
    const wasInstalled = this.#isInstalled;
    this.#isInstalled = true;
    const list = optional({ command: ["nft", "-j", "list", "counters", "table", ...table.split(" ")] });
    const counts = countsIn((wasInstalled && (await call(list))) || "");
    const added = (name: string): number => (counts.get(name) ?? 0) - (this.#counts.get(name) ?? 0);
    const nowMs = clock.monotonic();
    for (const port of ports) {
      if (added(`passed${port}`) > 0) {
        this.#passedAtMs.set(port, nowMs);
        this.#droppedAtMs.delete(port);
      }
      const isOpen = nowMs - (this.#passedAtMs.get(port) ?? -Infinity) < passedCountsMs;
      if (added(`arrived${port}`) > 0 && !isOpen) this.#droppedAtMs.set(port, nowMs);
    }
    this.#counts = counts;
    const closed = ports.filter((port) => nowMs - (this.#droppedAtMs.get(port) ?? -Infinity) < warningMs);
    warnings.set("sites", closed.map(closedText));
    // No counters were listed: this is the first check, or somebody has removed the table.
    if (counts.size > 0) return;
    await call(nft(countersText));
    // Not every kernel has timeouts for single connections.
    await call(optional(nft(timeoutsText)));
  }
}

function closedText(port: number): string {
  return `the host's firewall drops connections to sites on port ${port}/tcp: 'skep doctor' shows how to open it`;
}

function countsIn(listing: string): Map<string, number> {
  const listed = parseListed(listing) as readonly { counter?: { name: string; packets: number } }[];
  return new Map(listed.flatMap(({ counter }) => (counter ? [[counter.name, counter.packets] as const] : [])));
}
