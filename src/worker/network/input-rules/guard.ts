// Makes the published ports of this node follow an active ufw or firewalld. NAT bypasses their rules, so Skep keeps a
// *copy* of them in its own nftables table (copy.ts).
//
// - A port is in the copy before it opens, also after a boot: whoever opens one waits for `current`.
// - The copy stays while the daemon is stopped, and while the rules cannot be read.
// - A reload removes the rules for a moment. So they count only if the firewall is at rest, and a second read agrees.
// - Whatever the copy does not apply is in the report, which the leader turns into problems.

import { type Clock, listSome, messageOf, sleep, truncate } from "../../../base/index.ts";
import type { FirewallReport } from "../../../gen/skep/v1/objects.ts";
import { deepEqual } from "../../../model/index.ts";
import { nft, optional } from "../batch.ts";
import { CheckPeriod } from "../check-period.ts";
import { noTableText } from "../nft.ts";
import { copyTable, copyText } from "./copy.ts";
import { type KeptPort, keyOf, type PublishedPort, portsToKeep, stillKept } from "./kept-ports.ts";
import { isReloading, type Listings, listRules, type ReadModules, rulesIn } from "./read.ts";
import type { InputRules } from "./rules.ts";
import { portsWithoutRule, rulesFor, verdictOn } from "./verdicts.ts";

/** Time between two reads of the rules. */
const checkMs = 2_000;
/** Time until the second read of rules that have changed. */
const settleMs = 500;
/** After this many reads, the rules count although a reload has not ended. */
const readsMax = 60;
/** After this many reads without rules, a firewall counts as stopped. */
const restartReads = 20;
const faultsMax = 10;
const faultLengthMax = 400;
/** @limit Networks: ports that a node lists as open despite its firewall */
const keptShownMax = 200;

const listCopy = optional({ command: ["nft", "-s", "-t", "list", "table", ...copyTable.split(" ")] });

export interface PortGuardModules extends ReadModules {
  readonly ports: () => readonly PublishedPort[];
  readonly engineBridges: () => Iterable<string>;
  /** Whether new ports may come from Docker's swarm, where they were open. */
  readonly isEngineShared: () => boolean;
  /** Called when `report` has changed. */
  readonly changed: () => void;
  readonly clock: Clock;
}

export class PortGuard {
  readonly #modules: PortGuardModules;
  readonly #started = Promise.withResolvers<void>();
  #last: Promise<void> = this.#started.promise;
  /** Undefined: they were not read yet. */
  #listings: Listings | undefined;
  #active: { readonly rules: InputRules; readonly closedPorts: readonly string[] } | undefined;
  /** The ports that stay open despite the firewall, because they were open before Skep applied its rules. */
  #kept: readonly KeptPort[] = [];
  /** Ports that were open before an upgrade or in Docker's swarm. Once the rules are read, each is kept or dropped. */
  #inherited: readonly PublishedPort[] = [];
  /** The keys of the ports at the last check, which tell the new ports. */
  #known: ReadonlySet<string> = new Set();
  /** `text` is "" if there is no table. Undefined: the kernel's table is unknown. */
  #written: { readonly text: string; readonly listing: string | undefined } | undefined;
  #errors: { read?: string | undefined; write?: string | undefined } = {};
  #report: FirewallReport | undefined;

  constructor(modules: PortGuardModules) {
    this.#modules = modules;
  }

  get report(): FirewallReport | undefined {
    return this.#report;
  }

  /** Resolves when the copy has the present ports. Never rejects. */
  current(): Promise<void> {
    this.#last = this.#last.then(() => this.#apply());
    return this.#last;
  }

  /** Removes the copy, because the node has left the swarm. Call it once its ports are closed. */
  remove(): Promise<void> {
    this.#started.resolve();
    this.#last = this.#last.then(() => this.#write(""));
    return this.#last;
  }

  /** Call it once the node has loaded its rows and tasks. Aborting removes nothing. */
  async run(signal: AbortSignal): Promise<void> {
    const { firewalls, ports, clock } = this.#modules;
    try {
      const present = ports();
      const saved = await firewalls.keptPorts.load();
      this.#known = new Set(present.map(keyOf));
      // A node without the file comes from a version that followed no firewall, so all its present ports were open.
      [this.#kept, this.#inherited] = saved ? [saved, []] : [[], present];
      await this.#read(signal);
    } finally {
      this.#started.resolve();
    }
    for (const period = new CheckPeriod(checkMs); ;) {
      await this.current();
      await sleep(clock, period.ms, signal);
      const startedMs = clock.monotonic();
      const isChanged = await this.#read(signal);
      this.#last = this.#last.then(() => this.#verify());
      if (!isChanged) period.record(clock.monotonic() - startedMs);
    }
  }

  /** True if the rules had changed. */
  async #read(signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#modules;
    try {
      let listings = await listRules(this.#modules);
      this.#errors.read = undefined;
      if (deepEqual(listings, this.#listings)) return false;
      // A start without a firewall waits for nothing.
      let isSettled = this.#listings === undefined && listings.length === 0 && !(await isReloading(this.#modules));
      for (let reads = 1; !isSettled && reads < readsMax; reads += 1) {
        await sleep(clock, settleMs, signal);
        const before = listings;
        const wasBusy = await isReloading(this.#modules);
        listings = await listRules(this.#modules);
        const mayReturn = listings.length === 0 && reads < restartReads && (await this.#mayRestart());
        isSettled = !wasBusy && !mayReturn && deepEqual(before, listings);
      }
      const rules = rulesIn(listings);
      this.#listings = listings;
      this.#active = rules ? { rules, closedPorts: portsWithoutRule(rules) } : undefined;
    } catch (error) {
      signal.throwIfAborted();
      this.#errors.read = `Skep cannot read the firewall's rules, so published ports may not follow them: ${messageOf(error)}`;
    }
    return true;
  }

  /** Whether the rules may be gone only for a restart of the firewall's unit, which leaves no mark on the host. */
  async #mayRestart(): Promise<boolean> {
    const owner = this.#active?.rules.owner;
    return owner === "firewalld" || (owner === "ufw" && (await this.#modules.firewalls.ufwSetting()) === "enabled");
  }

  /** Notices that another program has changed or deleted the copy. */
  async #verify(): Promise<void> {
    if (!this.#written?.text) return;
    const listing = await this.#modules.call(listCopy).catch(() => undefined);
    if (listing !== this.#written.listing) this.#written = undefined;
  }

  async #apply(): Promise<void> {
    const { firewalls, changed } = this.#modules;
    const active = this.#active;
    // Without a firewall, the ports matter only for reporting an error, or for noting those that come from Docker.
    const isIdle = !active && !this.#errors.read && !this.#modules.isEngineShared();
    const ports = isIdle ? [] : this.#modules.ports();
    this.#updateKept(ports);
    const keys = new Set(ports.map(keyOf));
    const kept = active ? this.#kept.filter((port) => keys.has(keyOf(port))) : [];
    const keptKeys = new Set(kept.map(keyOf));
    const guarded = ports.filter((port) => !keptKeys.has(keyOf(port)));
    if (this.#listings !== undefined) {
      firewalls.keptPorts.save(this.#kept);
      await this.#write(
        active && guarded.length > 0 ? copyText(active.rules, guarded, await this.#localBridges()) : "",
      );
    }
    const errors = ports.length > 0 ? Object.values(this.#errors).flatMap((error) => error ?? []) : [];
    const faults = [...errors, ...(active ? skippedRules(active.rules, guarded) : [])];
    const report = {
      ...(active?.rules.owner === "firewalld" && { isFirewalld: true }),
      closedPorts: active?.closedPorts ?? [],
      keptPorts: kept.slice(0, keptShownMax).map((port) => ({
        port: `${port.number}/${port.protocol}`,
        serviceId: port.serviceId,
        isDenied: !!active && rulesFor(active.rules, port).some(({ text }) => text.endsWith("-j DROP")),
      })),
      faults: faults.slice(0, faultsMax).map((fault) => truncate(fault, faultLengthMax)),
    };
    const next = active || faults.length > 0 ? report : undefined;
    if (deepEqual(next, this.#report)) return;
    this.#report = next;
    changed();
  }

  /** A user may add the host's own interface to a bridge of the engine. Clients from outside then arrive on it too. */
  async #localBridges(): Promise<readonly string[]> {
    const { firewalls, engineBridges } = this.#modules;
    const all = ["docker0", ...engineBridges()];
    const devices = await Promise.all(all.map((bridge) => firewalls.devicesOf(bridge)));
    return all.filter((_, at) => devices[at]?.every((device) => device.startsWith("veth")));
  }

  #updateKept(ports: readonly PublishedPort[]): void {
    const known = this.#known;
    if (this.#modules.isEngineShared())
      this.#inherited = [...this.#inherited, ...ports.filter((port) => !known.has(keyOf(port)))];
    if (ports.length > 0) this.#known = new Set(ports.map(keyOf));
    if (this.#listings === undefined) return;
    const rules = this.#active?.rules;
    const all = rules ? [...portsToKeep(rules, this.#inherited), ...stillKept(rules, this.#kept)] : this.#kept;
    this.#kept = [...new Map(all.map((port) => [keyOf(port), port])).values()];
    this.#inherited = [];
  }

  async #mayHaveCopy(): Promise<boolean> {
    const { firewalls } = this.#modules;
    return !!this.#written || (await firewalls.ufwSetting()) !== "absent" || (await firewalls.hasFirewalld());
  }

  async #write(text: string): Promise<void> {
    const { call } = this.#modules;
    if (text === this.#written?.text) return;
    try {
      if (text !== "") await call(nft(text));
      else if ((await this.#mayHaveCopy()) && (await call(listCopy)) !== undefined)
        await call(nft(noTableText(copyTable)));
      this.#written = { text, listing: text === "" ? undefined : await call(listCopy) };
      this.#errors.write = undefined;
    } catch (error) {
      this.#written = undefined;
      this.#errors.write = `Skep cannot apply the firewall's rules to published ports: ${messageOf(error)}`;
    }
  }
}

function skippedRules(rules: InputRules, ports: readonly PublishedPort[]): readonly string[] {
  const pairs = ports.flatMap((port) =>
    [rules.ipv4, ...(port.isHostPort ? [rules.ipv6] : [])]
      .flatMap((chains) => verdictOn(chains, port).skipped)
      .map((rule) => ({ rule, port: `${port.number}/${port.protocol}` })),
  );
  return [...Map.groupBy(pairs, ({ rule }) => rule)].map(([rule, all]) => {
    const names = listSome([...new Set(all.map(({ port }) => port))].sort(), 5);
    return `Skep does not understand this rule of ${rules.owner}, so it does not apply to ${names}: ${rule}`;
  });
}
