// Finds paths to other nodes that lose packets. Users would otherwise see only connections that hang. This node's
// balancer sends a small and a full packet to other balancers, whose kernels answer without their daemons.

import { type Clock, type Log, messageOf, sleep } from "../../base/index.js";
import { EndpointState } from "../../gen/skep/v1/dispatcher.js";
import { isEncrypted } from "../../model/index.js";
import { isBalancer } from "./balancer/wanted.js";
import type { KnownNetwork } from "./rows.js";
import { defaultUdpPort } from "./tables.js";
import type { Warnings } from "./warnings.js";

/** Time between two rounds. A round tries new paths, and paths whose result changed. */
const roundMs = 3_000;
/** Time until the next probe of a working path, and of a path with a warning. */
const goodMs = 300_000;
const badMs = 15_000;
/** The maximum number of paths in one round. */
const pathsMax = 256;

export interface ProbeTarget {
  /** The address of another node's balancer. */
  readonly ip: string;
  readonly mtu: number;
}

/** The packets that got an answer. */
export type Answered = "all" | "small" | "none";
export type SendProbes = (targets: readonly ProbeTarget[]) => Promise<readonly Answered[]>;

export interface PathProbeModules {
  readonly sendProbes?: SendProbes;
  readonly networks: () => Iterable<KnownNetwork>;
  /** This host's data-path address; empty: this node takes no part in overlay networks. */
  readonly local: () => string;
  readonly warnings: Pick<Warnings, "set">;
  readonly clock: Clock;
  readonly log: Log;
}

interface Path extends ProbeTarget {
  readonly host: string;
  readonly udpPort: number;
}

interface Result {
  readonly answered: Answered;
  readonly dueMs: number;
  readonly warning: string | undefined;
}

/** Runs until the signal is aborted. */
export async function probePaths(modules: PathProbeModules, signal: AbortSignal): Promise<void> {
  const { sendProbes, networks, local, warnings, clock, log } = modules;
  if (!sendProbes) return;
  const results = new Map<string, Result>();
  const dueMsOf = ([key]: readonly [string, Path]): number => results.get(key)?.dueMs ?? 0;
  for (;;) {
    await sleep(clock, roundMs, signal);
    const paths = pathsOf(local() === "" ? [] : networks(), local());
    for (const key of results.keys()) if (!paths.has(key)) results.delete(key);
    const waiting = [...paths].filter((entry) => dueMsOf(entry) <= clock.monotonic());
    const due = waiting.sort((a, b) => dueMsOf(a) - dueMsOf(b)).slice(0, pathsMax);
    try {
      const answers = due.length > 0 ? await sendProbes(due.map(([, path]) => path)) : [];
      due.forEach(([key, path], at) => {
        results.set(key, resultOf(path, answers[at] ?? "none", results.get(key), clock.monotonic()));
      });
    } catch (error) {
      log.debug("paths to other nodes were not tried", { error: messageOf(error) });
    }
    warnings.set(
      "path",
      [...results.values()].flatMap(({ warning }) => warning ?? []),
    );
  }
}

/** One path for each host and UDP port, in the network with the largest packets. */
function pathsOf(networks: Iterable<KnownNetwork>, local: string): ReadonlyMap<string, Path> {
  const paths = new Map<string, Path>();
  for (const network of [...networks].sort((a, b) => a.head.mtu - b.head.mtu)) {
    const { head } = network;
    const udpPort = (head.udpPort || defaultUdpPort) + Number(isEncrypted(head));
    for (const endpoint of network.endpoints()) {
      const { ip, host, state } = endpoint;
      if (!isBalancer(endpoint) || state !== EndpointState.SERVING || host === local) continue;
      paths.set(`${host}:${udpPort}`, { ip, mtu: head.mtu, host, udpPort });
    }
  }
  return paths;
}

/** A loss counts only the second time, because the other node may still be setting up the network. */
function resultOf({ host, udpPort, mtu }: Path, answered: Answered, last: Result | undefined, nowMs: number): Result {
  if (answered === "all") return { answered, dueMs: nowMs + goodMs, warning: undefined };
  if (answered !== last?.answered) return { answered, dueMs: nowMs, warning: last?.warning };
  const warning =
    answered === "small"
      ? `large packets to ${host} are lost: the path does not carry an overlay MTU of ${mtu}`
      : `all packets to ${host} are lost: check that UDP port ${udpPort} is open in both directions`;
  return { answered, dueMs: nowMs + badMs, warning };
}
