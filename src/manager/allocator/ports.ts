// Decides which ingress ports a service gets. Pure.

import { append } from "../../base/index.ts";
import type { PortConfig } from "../../gen/skep/v1/specs.ts";
import { dynamicPorts, portKey } from "../../model/index.ts";

/** The published ports of the swarm, by `portKey`. */
export interface TakenPorts {
  /** The name of the other service that has the port now. */
  readonly holders: ReadonlyMap<string, string>;
  /** Ports that a spec names. They are not given as dynamic ports. */
  readonly named: ReadonlySet<string>;
}

export interface AllocatedPorts {
  readonly ports: readonly PortConfig[];
  /** Why a port is missing, in words for users; undefined: the service has all its ports. */
  readonly lack: string | undefined;
}

/**
 * `current`: the ports that the service has now. A port without a number keeps the number that its target had. `readTaken`
 * is called only when the service needs a new number.
 */
export function allocatePorts(
  asked: readonly PortConfig[],
  current: readonly PortConfig[],
  readTaken: () => TakenPorts,
): AllocatedPorts {
  const numbered = withKeptNumbers(asked, current);
  const own = new Set(current.map(portKey));
  if (numbered.every((port) => own.has(portKey(port)))) return { ports: numbered, lack: undefined };
  const { holders, named } = readTaken();
  const nextFree = freeNumbers(new Set([...holders.keys(), ...named, ...numbered.map(portKey)]));
  const ports: PortConfig[] = [];
  let lack: string | undefined;
  for (const port of numbered) {
    const publishedPort = port.publishedPort || nextFree(port);
    // The control API refuses such a port, but an automatic rollback can return to a port that another service took
    // since.
    const holder = own.has(portKey(port)) ? undefined : holders.get(portKey(port));
    if (publishedPort === undefined) lack ??= `no port from ${dynamicPorts.first} to ${dynamicPorts.last} is free`;
    else if (holder !== undefined) lack ??= `port ${publishedPort} is in use by service ${holder}`;
    else ports.push({ ...port, publishedPort });
  }
  return { ports, lack };
}

/** Gives each port without a number the dynamic port that its target has now, or else 0. */
function withKeptNumbers(asked: readonly PortConfig[], current: readonly PortConfig[]): readonly PortConfig[] {
  const named = new Set(asked.map(portKey));
  const targetOf = ({ targetPort, protocol }: PortConfig): string => `${targetPort}/${protocol}`;
  const spare = new Map<string, number[]>();
  for (const port of current) {
    const isDynamic = port.publishedPort >= dynamicPorts.first && port.publishedPort <= dynamicPorts.last;
    if (!isDynamic || named.has(portKey(port))) continue;
    append(spare, targetOf(port), port.publishedPort);
  }
  return asked.map((port) => ({
    ...port,
    publishedPort: port.publishedPort || (spare.get(targetOf(port))?.shift() ?? 0),
  }));
}

/** Makes a source of port numbers. Each call of the result returns the next free number for the port's protocol. */
function freeNumbers(taken: ReadonlySet<string>): (port: PortConfig) => number | undefined {
  const next = new Map<PortConfig["protocol"], number>();
  return (port) => {
    let publishedPort = next.get(port.protocol) ?? dynamicPorts.first;
    while (taken.has(portKey({ ...port, publishedPort }))) publishedPort += 1;
    next.set(port.protocol, publishedPort + 1);
    return publishedPort <= dynamicPorts.last ? publishedPort : undefined;
  };
}
