// Keeps the name server of this node running and current while the node has overlay networks. The server is a process of
// its own, so names resolve while the daemon is stopped, killed or frozen.

import {
  backoffMs,
  type Counter,
  type Metrics,
  messageOf,
  ProblemLog,
  type Random,
  sleep,
  Wake,
} from "../../base/index.ts";
import type { AttachedContainer } from "../../engine/index.ts";
import type { TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { deepEqual, dnsSourceLabel } from "../../model/index.ts";
import type { CountConnections } from "../drain/drain.ts";
import { type DialPort } from "../exec.ts";
import type { ReadSockets } from "../listeners/sockets.ts";
import type { RunProbe } from "../probe/probe.ts";
import type { ReadCounter } from "../traffic/count.ts";
import type { ContainerHost } from "./attach/adapt.ts";
import type { HostDns } from "./dns/host-settings.ts";
import type { NameReport, NameUpdate, OutsideNames } from "./dns/protocol.ts";
import type { DnsOffer } from "./dns/settings.ts";
import { Shadowing, type ShadowingModules, type WriteResolvConf } from "./dns/shadowing.ts";
import { ZoneFeed } from "./dns/zone-feed.ts";
import type { HostFirewalls } from "./input-rules/read.ts";
import type { Kernel } from "./kernel.ts";
import type { SendProbes } from "./path-probe.ts";
import type { PortSockets } from "./port-listeners.ts";
import type { StateFile } from "./state-file.ts";
import type { PairFile } from "./tunnel/paths.ts";
import type { ExchangeDatagram } from "./tunnel/scout.ts";
import type { Warnings } from "./warnings.ts";

/** A connection to the name server's process. */
export interface NameLink {
  /** Resolves when the server answers with these names. Rejects when the process has ended or hangs. */
  send(update: NameUpdate): Promise<NameReport>;
  /** The process keeps running. */
  close(): void;
}

/** The host's part in serving names. */
export interface NameHost {
  /** Starts the process, or replaces the process of another release. `onEnd`: the connection has ended. */
  readonly connect: (onEnd: () => void, signal: AbortSignal) => Promise<NameLink>;
  /** Reads the present settings. Never rejects. */
  readonly settings: () => Promise<HostDns>;
  readonly writeResolvConf: WriteResolvConf;
}

/** The host's part in overlay networks. */
export interface HostNetwork {
  readonly kernel: Kernel;
  readonly names: NameHost;
  readonly connections: CountConnections;
  readonly readSockets: ReadSockets;
  readonly runProbe: RunProbe;
  readonly dialPort?: DialPort;
  readonly readCounter: ReadCounter;
  readonly containers: ContainerHost;
  readonly sendProbes: SendProbes;
  readonly pairFile?: PairFile;
  readonly exchangeDatagram?: ExchangeDatagram;
  readonly portSockets: PortSockets;
  readonly firewalls?: HostFirewalls;
  readonly uncheckedPeers?: StateFile<string>;
}

/** The containers of this node, as far as their DNS settings matter. */
export interface DnsClients {
  /** The tasks whose resolv.conf files are mounted. */
  readonly creatorIds?: () => readonly string[];
  readonly tasks: () => readonly TaskAssignment[];
  /** The standalone containers. Undefined: the engine has not listed them yet. */
  readonly plain: () => readonly AttachedContainer[] | undefined;
  readonly engineVersion: () => string | undefined;
}

export interface NamesModules extends ShadowingModules {
  readonly host: NameHost | undefined;
  readonly dnsClients?: DnsClients | undefined;
  readonly warnings: Pick<Warnings, "set">;
  readonly random: Random;
  readonly metrics: Metrics;
}

const retry = { firstMs: 100, maxMs: 10_000 };
/** Without a change, the daemon checks the server and reads the host's settings after this time. */
const checkMs = 2_000;
/** The least time between two updates. */
const gatherMs = 5;
/** The longest wait of a new container for the name server. */
const currentMs = 10_000;
/** From this major version on, every NXDOMAIN is final for the engine's resolver. */
const finalNxDomainFrom = 24;
/** From this major version on, the engine's resolver forwards to IPv6 servers. */
const forwardsIpv6From = 26;

export class Names {
  readonly #modules: NamesModules;
  readonly #shadowing: Shadowing;
  readonly #wake = new Wake();
  readonly #trouble: ProblemLog;
  readonly #queries: Counter;
  /** Each is called when the server has the next update, or cannot get it. */
  readonly #waiting = new Set<() => void>();
  #settings: { readonly dns: HostDns; readonly readAtMs: number } | undefined;
  #error: string | undefined;

  constructor(modules: NamesModules) {
    this.#modules = modules;
    this.#shadowing = new Shadowing(modules);
    const texts = {
      // @log The DNS server has failed, or cannot bind port 5300. Connections by IP address still work. Skep retries.
      failureMessage: "names of overlay networks are not served",
      recoveryMessage: "names of overlay networks are served again",
    };
    this.#trouble = new ProblemLog(texts, modules.log);
    const help = "DNS queries of containers, by what became of them.";
    // @metric The result is `answered`, `foreign` (a name outside the client's networks), `refused` (the client is not
    // a task on this node), `malformed` or `failed` (no upstream server responded, or too many queries are pending).
    this.#queries = modules.metrics.counter("skep_worker_dns_queries_total", help, ["result"]);
  }

  /** Starts an update. The rows or the containers have changed. */
  changed(): void {
    this.#wake.notify();
    this.#shadowing.rowsChanged();
  }

  /** Resolves when the server has all changes so far. It does not wait for a server that is known to fail. */
  current(): Promise<void> {
    const { host, networks, clock } = this.#modules;
    if (!host || this.#error !== undefined || networks().length === 0) return Promise.resolve();
    return new Promise((resolve) => {
      const done = (): void => {
        timer.cancel();
        this.#waiting.delete(done);
        resolve();
      };
      const timer = clock.after(currentMs, done);
      this.#waiting.add(done);
      this.#wake.notify();
    });
  }

  /**
   * The name servers for a container with this gateway; empty: names are not served here. Only a container that needs
   * the host's servers gets them, because the engine sends them every name that Skep's server misses.
   */
  async offer(gateway: string | undefined, needsFallback: boolean, task?: TaskAssignment): Promise<DnsOffer> {
    const { host, dnsClients } = this.#modules;
    if (!host || gateway === undefined) return { nameservers: [] };
    const { upstreams, fallback, ...inherited } = await this.#read(host);
    await this.current();
    const others = needsFallback || upstreams.length === 0 ? fallback : [];
    const offer = {
      nameservers: [gateway, ...others],
      inherited,
      forwardsIpv6: this.#engineMajor() >= forwardsIpv6From,
    };
    const text = task && this.#shadowing.resolvConfFor(task, offer);
    if (!task || text === undefined) return offer;
    const assigned = () => new Set(dnsClients?.creatorIds?.());
    return { ...offer, resolvConf: await host.writeResolvConf(task.id, text, assigned) };
  }

  /** Call it once the uplink exists. Aborting leaves the server running. */
  async run(signal: AbortSignal): Promise<void> {
    const { host } = this.#modules;
    if (host) await Promise.all([this.#supervise(host, signal), this.#shadowing.run(signal)]);
  }

  async #supervise(host: NameHost, signal: AbortSignal): Promise<void> {
    const { networks, clock, random } = this.#modules;
    for (let failures = 0; ;) {
      if (networks().length === 0) this.#setError(undefined);
      while (networks().length === 0) await this.#wake.wait(signal);
      const beganMs = clock.monotonic();
      try {
        await this.#feed(host, signal);
      } catch (error) {
        signal.throwIfAborted();
        this.#setError(messageOf(error));
        for (const done of [...this.#waiting]) done();
        failures = clock.monotonic() - beganMs > retry.maxMs ? 1 : failures + 1;
        await sleep(clock, backoffMs(retry, failures, random), signal);
      }
    }
  }

  /** Sends one update after the other. Resolves when the node has no networks left. */
  async #feed(host: NameHost, signal: AbortSignal): Promise<void> {
    const { networks, clock } = this.#modules;
    const link = await host.connect(() => this.#wake.notify(), signal);
    const feed = new ZoneFeed();
    try {
      for (;;) {
        const known = this.#settings;
        const dns = known && clock.monotonic() - known.readAtMs < checkMs ? known.dns : await this.#read(host);
        const waiting = [...this.#waiting];
        const zones = feed.next(networks());
        const { queries, error } = await link.send({ zones, ...this.#outsideNames(this.#settings?.dns ?? dns) });
        for (const [result, count] of Object.entries(queries)) this.#queries.add(count, { result });
        this.#setError(error);
        for (const done of waiting) done();
        if (zones.length === 0) return;
        await sleep(clock, gatherMs, signal);
        await this.#wake.waitAtMost(clock, checkMs, signal);
      }
    } finally {
      link.close();
    }
  }

  /**
   * Says for each container when the name server leaves names outside the swarm to its other servers. `always`: it has
   * servers of its own. `if internal`: only if all its overlay networks are internal. `never`: Skep forwards even then.
   */
  #outsideNames({ upstreams, fallback }: HostDns): Omit<NameUpdate, "zones"> {
    const { dnsClients, networks } = this.#modules;
    const tasks: Record<string, OutsideNames> = {};
    // A task that also joins a network of this node, such as a bridge, reaches the outside unless that is internal.
    for (const { id, spec, nodeLocalNetworks } of dnsClients?.tasks() ?? []) {
      if (spec?.container?.dns?.nameservers.length) tasks[id] = "always";
      else if (nodeLocalNetworks.some(({ nodeLocal }) => !nodeLocal?.spec?.internal)) tasks[id] = "never";
      else if (nodeLocalNetworks.length > 0) tasks[id] = "if internal";
    }
    const gateways = new Set(networks().map(({ head }) => head.gateway));
    // A container from `network connect` has no gateway in the engine's list. See attach/adapt.ts.
    const hasOwnServers = ({ nameservers: [first = "", ...others], labels }: AttachedContainer): boolean => {
      if (!gateways.has(first)) return true;
      // Of a container without the label, only its servers can tell.
      const source = labels?.[dnsSourceLabel];
      return others.length > 0 && (source === undefined ? !deepEqual(others, fallback) : source === "user");
    };
    const plain = dnsClients?.plain()?.filter(hasOwnServers);
    const doubtsNxDomain = this.#engineMajor() < finalNxDomainFrom;
    return {
      tasks,
      containers: plain && Object.fromEntries(plain.map(({ id }) => [id, "always"])),
      upstreams: { servers: upstreams, doubtsNxDomain },
    };
  }

  /** The engine's major version. NaN: the version is not known. */
  #engineMajor(): number {
    return Number.parseInt(this.#modules.dnsClients?.engineVersion() ?? "", 10);
  }

  async #read(host: NameHost): Promise<HostDns> {
    const dns = await host.settings();
    this.#settings = { dns, readAtMs: this.#modules.clock.monotonic() };
    return dns;
  }

  #setError(error: string | undefined): void {
    this.#error = error;
    this.#modules.warnings.set(
      "names",
      error === undefined ? [] : [`DNS for overlay networks is unavailable: ${error}`],
    );
    if (error === undefined) this.#trouble.recovered();
    else this.#trouble.failed({ error });
  }
}
