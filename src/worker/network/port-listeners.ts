// Binds the published ports of the routing mesh on this node. A port's NAT rule would take the clients of any other
// program that listens there, so a port gets its rule only once Skep holds its sockets.
//
// The IPv4 socket only reserves the port. The socket on [::] relays IPv6 clients, which the kernel cannot balance.
//
// For example, a service publishes port 53, and a resolver already listens on 127.0.0.53:
//
// 1. `#open` cannot bind 0.0.0.0, so the port is `in-use`, and the node reports a warning.
// 2. `freeRules` tries the host's other addresses. Each free one gets a NAT rule of its own.
// 3. The resolver stops. Once the port has been free for 5 s, it is `open`, and gets its rule for all addresses.

import { type Clock, messageOf, sleep, Wake } from "../../base/index.ts";
import type { WarningCause } from "../../gen/skep/v1/objects.ts";
import { PortProtocol } from "../../gen/skep/v1/specs.ts";
import { deepEqual, portConflictWarning } from "../../model/index.ts";
import { protocolNames } from "../container/ports.ts";
import type { KnownNetwork } from "./rows.ts";
import { portRule } from "./tables.ts";
import type { Warnings } from "./warnings.ts";

/** Time until a port that did not open is tried again. */
const retryMs = 2_000;
/**
 * A port that another program has used must be free for this long before Skep binds it, so that the program can
 * restart.
 */
const freeMs = 5_000;
/**
 * The maximum number of ports with sockets. Each socket is a file descriptor of the daemon.
 * @limit Networks: ports published over IPv6
 */
const portsMax = 2_000;
/** @limit Networks: addresses on which a port is served alongside another program */
const addressesMax = 32;

export interface ListenAt {
  readonly protocol: "tcp" | "udp" | "sctp";
  readonly address: string;
  readonly port: number;
}

/** Its message is a clause for users. `absent`: the host lacks the address, or all of IPv6. */
export class ListenError extends Error {
  override readonly name = "ListenError";
  readonly reason: "in-use" | "absent";

  constructor(reason: "in-use" | "absent") {
    super(reason === "in-use" ? "is held by another program" : "has no address on this host");
    this.reason = reason;
  }
}

export interface PortSockets {
  /** Resolves with a function that closes the socket. Rejects with a clause for users. SCTP is only tried. */
  listen(at: ListenAt): Promise<() => void>;
  /** The host's IPv4 addresses, without those of the loopback. */
  addresses(): readonly string[];
}

export interface PortListenersModules {
  /** Absent: the host has no other programs, and every port gets its rule. */
  readonly portSockets?: PortSockets;
  readonly networks: () => Iterable<KnownNetwork>;
  readonly warnings: Pick<Warnings, "set">;
  readonly clock: Clock;
  /** Whether the engine may also be in a Docker swarm. */
  readonly isEngineShared: () => boolean;
  /** Resolves when the host's firewall applies to the ports of the present rows. */
  readonly guardPorts?: (() => Promise<void>) | undefined;
  /** Called when `allowed` gives another result for the same rows. */
  readonly changed: () => void;
}

/** A port with a host address opens on no other address. */
interface Port {
  /** Its element of `FirewallRules.ports`. */
  readonly rule: string;
  readonly protocol: ListenAt["protocol"];
  readonly port: number;
  readonly hostIp: string | undefined;
  /** False: its sockets are only tried, and then closed. */
  readonly keepsSockets: boolean;
}

type PortState =
  | { readonly kind: "open"; readonly close: () => void }
  /** The host lacks the port's address. The rule waits for it, because an address can move between hosts. */
  | { readonly kind: "absent" }
  /** No socket holds an SCTP port, so it is checked again and again. */
  | { readonly kind: "free" }
  /** `rules` lead the clients of the addresses that the other program leaves free. */
  | {
      readonly kind: "in-use";
      readonly warning: string;
      readonly cause: WarningCause;
      readonly rules: readonly string[];
      readonly freeAtMs?: number;
    }
  | { readonly kind: "failed"; readonly warning: string };

export class PortListeners {
  readonly #modules: PortListenersModules;
  /** By rule. */
  readonly #ports = new Map<string, { readonly port: Port; readonly state: PortState }>();
  /** The rules of the ports that need no sockets. */
  #unchecked: ReadonlySet<string> = new Set();
  readonly #hasRetries = new Wake();
  #isRunning = false;
  #isQueued = false;
  #isRetryDue = false;
  #lastCheck: Promise<void> = Promise.resolve();

  constructor(modules: PortListenersModules) {
    this.#modules = modules;
  }

  rowsChanged(): void {
    const { portSockets } = this.#modules;
    if (!portSockets || this.#isQueued) return;
    this.#isQueued = true;
    this.#lastCheck = this.#lastCheck.then(() => this.#check(portSockets));
  }

  /** Resolves when `allowed` knows the present rows. */
  current(): Promise<void> {
    return this.#lastCheck;
  }

  /**
   * The rules that take no clients from another program. In doubt, a port stays as the kernel has it. During a
   * migration a port also keeps its rule, because Docker releases its socket only some time after the switch.
   */
  allowed(wanted: ReadonlySet<string>, inKernel: ReadonlySet<string> | undefined): ReadonlySet<string> {
    if (!this.#modules.portSockets) return wanted;
    const rulesOf = (rule: string): readonly string[] => {
      const state = this.#ports.get(rule)?.state;
      const hasNoConflict = state !== undefined && !("warning" in state);
      if (this.#unchecked.has(rule) || hasNoConflict) return [rule];
      const isInKernel = inKernel?.has(rule) ?? false;
      if (state?.kind !== "in-use") return isInKernel ? [rule] : [];
      return isInKernel && this.#modules.isEngineShared() ? [rule] : state.rules;
    };
    return new Set([...wanted].flatMap(rulesOf));
  }

  /** Runs until the signal is aborted, and then closes all sockets. */
  async run(signal: AbortSignal): Promise<void> {
    if (!this.#modules.portSockets) return;
    this.#isRunning = true;
    try {
      for (;;) {
        this.rowsChanged();
        await this.#hasRetries.wait(signal);
        await sleep(this.#modules.clock, retryMs, signal);
        this.#isRetryDue = true;
      }
    } finally {
      this.#isRunning = false;
      await this.#lastCheck;
      this.#closeAllBut([]);
    }
  }

  async #check(sockets: PortSockets): Promise<void> {
    const { networks, changed, guardPorts } = this.#modules;
    const isRetry = this.#isRetryDue;
    this.#isQueued = this.#isRetryDue = false;
    if (!this.#isRunning) return;
    const { ports, unchecked } = publishedIn(networks());
    this.#unchecked = unchecked;
    this.#closeAllBut(ports);
    if (guardPorts) await guardPorts();
    let isChanged = false;
    for (const port of ports) {
      const before = this.#ports.get(port.rule)?.state;
      const needsTry = before === undefined || (isRetry && before.kind !== "open");
      if (!needsTry) continue;
      const state = await this.#open(sockets, port, before);
      this.#ports.set(port.rule, { port, state });
      isChanged ||= before !== undefined && !deepEqual(before, state);
    }
    const states = [...this.#ports.values()].map(({ state }) => state);
    this.#setWarnings(sockets, states, ports.length);
    if (isChanged) changed();
    if (states.some(({ kind }) => kind !== "open")) this.#hasRetries.notify();
  }

  #setWarnings(sockets: PortSockets, states: readonly PortState[], portCount: number): void {
    const failures = states.flatMap((state) => ("warning" in state ? state.warning : []));
    const surplus = `only the lowest ${portsMax} of ${portCount} published ports are reachable over IPv6`;
    const causes = new Map(
      states.flatMap((state) => (state.kind === "in-use" ? [[state.warning, state.cause] as const] : [])),
    );
    const addresses = causes.size > 0 ? sockets.addresses().length : 0;
    const unserved = `a port that another program uses is served on at most ${addressesMax} of the host's ${addresses} addresses`;
    const limits = [...(portCount > portsMax ? [surplus] : []), ...(addresses > addressesMax ? [unserved] : [])];
    this.#modules.warnings.set("port", [...limits, ...failures], causes);
  }

  #closeAllBut(ports: readonly Port[]): void {
    const wanted = new Map(ports.map((port) => [port.rule, port]));
    for (const [rule, { port, state }] of this.#ports) {
      if (deepEqual(wanted.get(rule), port)) continue;
      if (state.kind === "open") state.close();
      this.#ports.delete(rule);
    }
  }

  /** Opens all sockets of the port or none, because `localhost` leads the other program's clients to both families. */
  async #open(sockets: PortSockets, port: Port, before: PortState | undefined): Promise<PortState> {
    const { clock, isEngineShared } = this.#modules;
    const opened: (() => void)[] = [];
    const close = (): void => {
      for (const closeSocket of opened.splice(0)) closeSocket();
    };
    for (const address of port.hostIp ? [port.hostIp] : ["0.0.0.0", "::"]) {
      try {
        opened.push(await sockets.listen({ protocol: port.protocol, address, port: port.port }));
      } catch (error) {
        const reason = error instanceof ListenError ? error.reason : undefined;
        if (reason === "absent" && address === "::") continue;
        close();
        if (reason === "absent") return { kind: "absent" };
        const name = `${port.port}/${port.protocol}`;
        const failure = `published port ${name} on ${address} ${messageOf(error)}`;
        // As with TCP, a program that comes later must not take the clients of a service.
        const wasFirst = before?.kind === "free" || before?.kind === "failed";
        const keepsSctpPort = port.protocol === "sctp" && wasFirst;
        if (!reason || keepsSctpPort) return { kind: "failed", warning: failure };
        // During a migration the program may be Docker, which keeps no clients.
        const warning = isEngineShared() ? failure : portConflictWarning(name, address);
        const cause = isEngineShared() ? {} : { conflictingPort: name };
        return { kind: "in-use", warning, cause, rules: await freeRules(sockets, port) };
      }
    }
    if (before?.kind === "in-use" && !isEngineShared()) {
      const { freeAtMs = clock.monotonic() } = before;
      if (clock.monotonic() - freeAtMs < freeMs) {
        close();
        return { ...before, freeAtMs };
      }
    }
    if (!port.keepsSockets) close();
    return port.protocol === "sctp" ? { kind: "free" } : { kind: "open", close };
  }
}

/** A resolver on 127.0.0.53 must not close port 53 of the other addresses. The whole loopback stays with the program. */
async function freeRules(sockets: PortSockets, { rule, protocol, port }: Port): Promise<readonly string[]> {
  const rules: string[] = [];
  const isOnAllAddresses = rule === `${protocol}/${port}`;
  for (const address of isOnAllAddresses ? sockets.addresses().slice(0, addressesMax) : []) {
    const close = await sockets.listen({ protocol, address, port }).catch(() => undefined);
    close?.();
    if (close) rules.push(`${rule}/${address}`);
  }
  return rules;
}

/** The ports to open. A migration takes ports over while Docker still has their sockets. */
function publishedIn(networks: Iterable<KnownNetwork>): { ports: readonly Port[]; unchecked: ReadonlySet<string> } {
  const all = [...networks]
    .flatMap((network) => (network.head.ingress ? [...network.services()] : []))
    .flatMap(({ ports, hasNoSockets }) => ports.map((port) => ({ port, isChecked: !hasNoSockets })));
  const ports = all
    .flatMap(({ port, isChecked }) => (isChecked ? port : []))
    .sort((a, b) => a.published - b.published)
    .map(
      (port, at): Port => ({
        rule: portRule(port),
        protocol: protocolNames[port.protocol],
        port: port.published,
        hostIp: port.hostIp || undefined,
        keepsSockets: at < portsMax && port.protocol !== PortProtocol.SCTP,
      }),
    );
  return { ports, unchecked: new Set(all.flatMap(({ port, isChecked }) => (isChecked ? [] : portRule(port)))) };
}
