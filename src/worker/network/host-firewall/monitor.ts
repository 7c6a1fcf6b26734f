// Keeps Skep's traffic passing the firewall that the host has of its own, and warns where that firewall drops it. An
// accept in one nft table does not override a drop in another table, so only the user can fix such a drop.

import { type Clock, closedNftChains, type Log, messageOf, sleep, Wake } from "../../../base/index.ts";
import { type Batch, optional } from "../batch.ts";
import { CheckPeriod } from "../check-period.ts";
import { iptables, jumps } from "../firewall.ts";
import type { Warnings } from "../warnings.ts";
import { closedIptablesChain, movedJump, movedOutputJump } from "./chains.ts";
import { joinZone } from "./firewalld.ts";
import { type Counts, countsIn, deviceOf, listCounters, lossWarning, lostTraffic, type Traffic } from "./losses.ts";

/** Time between two checks. */
const checkMs = 5_000;
/** After a reload, the check waits this long for the repair of Skep's rules. */
const repairMs = 1_000;
/** A reload has many steps, so this many checks after it adapt to the firewall. */
const adaptationsMax = 2;

export interface FirewallMonitorModules {
  /** Returns the output of a program. Undefined: the call was skipped, or it failed and may do so. */
  readonly call: (batch: Batch) => Promise<string | undefined>;
  /** Called when Skep's rules are missing in iptables-legacy, which reports no changes. */
  readonly onAltered: () => void;
  readonly warnings: Pick<Warnings, "set">;
  readonly clock: Clock;
  readonly log: Log;
}

export class FirewallMonitor {
  readonly #modules: FirewallMonitorModules;
  readonly #wake = new Wake();
  #counts: Counts = new Map();
  #lost: readonly Traffic[] = [];
  /** The number of coming checks that adapt to the firewall: they move Skep's jump and join a zone of firewalld. */
  #adaptations = 1;
  #isLegacy: boolean | undefined;

  constructor(modules: FirewallMonitorModules) {
    this.#modules = modules;
  }

  /** Starts a check. Another program deleted rules, or Skep has written its own again. */
  reloaded(): void {
    this.#adaptations = adaptationsMax;
    this.#wake.notify();
  }

  /** Runs until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    for (const period = new CheckPeriod(checkMs); ;) {
      const startedMs = clock.monotonic();
      // The reconciler reports programs that fail.
      await this.#check().catch((error: unknown) =>
        log.debug("cannot check the firewall", { error: messageOf(error) }),
      );
      period.record(clock.monotonic() - startedMs);
      await this.#wake.waitAtMost(clock, period.ms - repairMs, signal);
      await sleep(clock, repairMs, signal);
    }
  }

  async #check(): Promise<void> {
    const { call, onAltered, warnings } = this.#modules;
    const counts = countsIn((await call(listCounters)) ?? "");
    // The node has no overlay network, or its rules are being repaired.
    if (counts.size === 0) return warnings.set("firewall", []);
    this.#isLegacy ??= !(await call({ command: ["iptables", "-V"] }))?.includes("nf_tables");
    if (this.#isLegacy && (await call(optional(iptables(`-C ${jumps.forward}`)))) === undefined) return onAltered();
    const lost = lostTraffic(this.#counts, counts, this.#lost);
    const isNew = lost.some((kind) => !this.#lost.includes(kind));
    this.#counts = counts;
    await this.#placeOutputJump();
    if (this.#adaptations > 0 || isNew) await this.#adapt();
    // Traffic is *lost* if none of its packets has passed since the last check. A chain is *closed* if it drops by
    // default. Without a closed chain, the user's rules drop single clients on purpose.
    const chainsOf = lost.length > 0 ? await this.#closedChains() : () => [];
    const closed = lost.filter((kind) => chainsOf(kind).length > 0);
    // A new loss waits for the next check, because the adaptation may have ended it.
    const shown = closed.filter((kind) => this.#lost.includes(kind));
    this.#lost = closed;
    warnings.set(
      "firewall",
      shown.map((kind) => lossWarning(kind, chainsOf(kind))),
    );
  }

  /** Every check does this, because a rule that a user appends causes neither a reload nor a loss. */
  async #placeOutputJump(): Promise<void> {
    const { call, log } = this.#modules;
    const input = movedOutputJump((await call(optional(iptables("-S")))) ?? "");
    if (input !== undefined && (await this.#change("iptables", input))) log.info("moved SKEP-OUTPUT to its place");
  }

  async #adapt(): Promise<void> {
    const { call, log } = this.#modules;
    this.#adaptations = Math.max(0, this.#adaptations - 1);
    for (const program of ["iptables", "ip6tables"]) {
      const input = movedJump((await call(optional({ command: [program, "-w", "5", "-S", "FORWARD"] }))) ?? "");
      if (input === undefined) continue;
      if (await this.#change(program, input))
        log.info("moved SKEP-FORWARD before the firewall's last rule", { program });
    }
    // Adds each of Skep's devices to the first zone of firewalld that takes it.
    for (const tries of joinZone) for (const batch of tries) if ((await call(batch)) !== undefined) break;
  }

  /** iptables-restore refuses a chain with rules of nft's own. Single calls can still change it. */
  async #change(program: string, input: string): Promise<boolean> {
    const succeeds = async (batch: Batch) => (await this.#modules.call(optional(batch))) !== undefined;
    if (await succeeds({ command: [`${program}-restore`, "-w", "5", "--noflush"], input })) return true;
    for (const line of input.match(/^-.*/gm) ?? []) {
      if (!(await succeeds({ command: [program, "-w", "5", ...line.split(" ")] }))) return false;
    }
    return true;
  }

  async #closedChains(): Promise<(kind: Traffic) => readonly string[]> {
    const { call } = this.#modules;
    const closedIn = async (program: string, unless?: Batch): Promise<readonly string[]> => {
      const listing = await call({ command: [program, "-w", "5", "-S"], mayFail: true, ...(unless && { unless }) });
      const chain = closedIptablesChain(listing ?? "");
      return chain === undefined ? [] : [`the ${program} chain ${chain}`];
    };
    const ruleset = (await call({ command: ["nft", "-j", "-t", "list", "ruleset"] })) ?? "";
    const inIptables = [
      ...(await closedIn("iptables")),
      ...(this.#isLegacy ? [] : await closedIn("iptables-legacy", hasNoLegacyTable)),
    ];
    return (kind) => [
      ...closedNftChains(ruleset, deviceOf(kind))
        // With iptables-nft, this is iptables' own FORWARD chain, which `inIptables` covers.
        .filter((chain) => this.#isLegacy || chain !== "ip filter FORWARD")
        .map((name) => `the nft chain ${name}`),
      ...inIptables,
    ];
  }
}

/** A listing would create the table. */
const hasNoLegacyTable: Batch = { command: ["sh", "-c", "! grep -qs filter /proc/net/ip_tables_names"] };
