// Accepts a peer's unencrypted packets only on the interface that leads to that peer. Anybody on another network of
// the host could otherwise send VXLAN packets with the peer's address.
//
// That cuts a peer with an asymmetric route. So the peers that a node had before this check are *unchecked*: the kernel
// only notes where their packets arrive. Each is checked for good once its probes pass, and none of its packets has
// come through another interface for a minute. Every later peer is checked from its first packet.

import { type Clock, listSome, sleep } from "../../base/index.ts";
import { deepEqual } from "../../model/index.ts";
import { type Batch, optional } from "./batch.ts";
import type { PathHealth } from "./path-probe.ts";
import type { StateFile } from "./state-file.ts";
import { tunnelName } from "./tunnel/tables.ts";
import type { Warnings } from "./warnings.ts";

/** Time between two looks at the kernel's notes. */
const checkMs = 5_000;
const namesMax = 5;

/** `direct` and `strays` have the peers with a recent packet on the right interface, and on another one. */
export const peerRouteSets: readonly string[] = [
  "set unchecked { type ipv4_addr; }",
  ...["direct", "strays"].map(
    (name) => `set ${name} { type ipv4_addr; flags dynamic, timeout; timeout 1m; size 65535; }`,
  ),
];

/** They follow the rule that drops the packets of strangers, so only peers get into the sets. */
export function peerRouteRules(udpPort: number): readonly string[] {
  // `fib saddr . iif oif missing` holds if the route back to the sender does not use the interface of arrival.
  const plain = `udp dport ${udpPort} iifname != { "lo", "${tunnelName}" }`;
  return [
    `${plain} ip saddr != @unchecked fib saddr . iif oif missing update @strays { ip saddr } drop`,
    `${plain} ip saddr @unchecked fib saddr . iif oif missing update @strays { ip saddr }`,
    `${plain} ip saddr @unchecked fib saddr . iif oif exists update @direct { ip saddr }`,
  ];
}

export interface PeerRoutesModules {
  /** A node that has peers and lacks this file comes from a release without the check. */
  readonly uncheckedPeers: StateFile<string>;
  /** Returns the output of a program. Undefined: it failed and may do so. */
  readonly call: (batch: Batch) => Promise<string | undefined>;
  readonly peers: () => readonly string[];
  /** The address by which the rows name this host. It is unknown until the kernel was probed. */
  readonly local: () => string;
  readonly healthOf: (host: string, isEncrypted: boolean) => PathHealth | undefined;
  /** Called when `unchecked` or `faults` has changed. */
  readonly changed: () => void;
  readonly warnings: Pick<Warnings, "set">;
  readonly clock: Clock;
}

export class PeerRoutes {
  readonly #modules: PeerRoutesModules;
  #unchecked: ReadonlySet<string> = new Set();
  #faults: readonly string[] = [];

  constructor(modules: PeerRoutesModules) {
    this.#modules = modules;
  }

  get unchecked(): ReadonlySet<string> {
    return this.#unchecked;
  }

  /** About the unchecked peers whose packets arrive on another interface. */
  get faults(): readonly string[] {
    return this.#faults;
  }

  /** Call it with the saved rows, before a leader sends any and before the kernel gets its rules. */
  async recall(): Promise<void> {
    const { uncheckedPeers, peers } = this.#modules;
    const present = peers();
    this.#unchecked = new Set((await uncheckedPeers.load()) ?? present);
    uncheckedPeers.save([...this.#unchecked]);
  }

  /** Runs until the signal is aborted. */
  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      await sleep(this.#modules.clock, checkMs, signal);
      await this.#check();
    }
  }

  async #check(): Promise<void> {
    const { uncheckedPeers, peers, local, healthOf, warnings, changed } = this.#modules;
    const all = peers();
    const stateOf = (host: string) => (healthOf(host, false) ?? healthOf(host, true))?.state;
    // A path's state says which probes were answered: `all`, only `small` ones, or `none`.
    const answering = all.filter((host) => this.#unchecked.has(host) && ["all", "small"].includes(stateOf(host) ?? ""));
    const lost = all.filter((host) => !this.#unchecked.has(host) && healthOf(host, false)?.state === "none");
    const none = new Set<string>();
    // The sets are emptied together, so `strays` is read last.
    const direct = answering.length > 0 ? await this.#list("direct") : none;
    const strays = answering.length + lost.length > 0 ? await this.#list("strays") : none;
    if (!direct || !strays) return;
    // A peer behind the tunnel sends no unencrypted packets.
    const passed = answering.filter((host) => !strays.has(host) && (direct.has(host) || !healthOf(host, false)));
    // The saved list may have this host itself, because its address was not known when the list was made.
    if (this.#unchecked.has(local())) passed.push(local());
    const dropped = lost.filter((host) => strays.has(host));
    const accepted = answering.filter((host) => strays.has(host));
    const remedy = "correct the routes, or run 'skep swarm update --traffic-encryption always'";
    const text = (hosts: readonly string[], effect: string): readonly string[] =>
      hosts.length > 0
        ? [
            `packets from ${listSome(hosts.toSorted(), namesMax)} arrive on an interface that does not lead there, ${effect}: ${remedy}`,
          ]
        : [];
    warnings.set("route", text(dropped, "and are dropped"));
    const faults = text(accepted, "so forged ones are accepted too");
    const isChanged = passed.length > 0 || !deepEqual(faults, this.#faults);
    if (passed.length > 0) this.#unchecked = this.#unchecked.difference(new Set(passed));
    this.#faults = faults;
    uncheckedPeers.save([...this.#unchecked]);
    if (isChanged) changed();
  }

  /** Undefined: the set cannot be read. The reconciler reports that. */
  async #list(set: string): Promise<ReadonlySet<string> | undefined> {
    const batch = optional({ command: ["nft", "list", "set", "ip", "skep", set] });
    const listing = await this.#modules.call(batch).catch(() => undefined);
    return listing === undefined ? undefined : new Set(listing.match(/\d+(\.\d+){3}/g));
  }
}
