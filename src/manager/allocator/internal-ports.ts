// Gives each routed port of a service its internal ports in the balancer.
//
// A proxy with an old configuration still sends requests to a freed port. So the numbers are given in turn, and a freed
// number rests for an hour.

import type { HiddenPort, Service } from "../../gen/skep/v1/objects.ts";
import { PortProtocol } from "../../gen/skep/v1/specs.ts";
import {
  canaryCount,
  deepEqual,
  firstInternalPort,
  internalPortCount,
  internalPortsOf,
  routedPortsOf,
} from "../../model/index.ts";
import { ingressOf, specOf, type Transaction, type View } from "../../store/index.ts";

/** Time before a released internal port is reused. */
export const internalPortQuarantineMs = 3_600_000;

/** Returns why a port is missing. `isResting`: whether a number was freed lately. */
export function assignInternalPorts(
  tx: Transaction,
  service: Service,
  isResting: (port: number) => boolean,
): string | undefined {
  const spec = specOf(tx, service);
  const had = internalPortsOf(service) ?? [];
  if (spec.sites === undefined && had.length === 0) return undefined;
  const ingress = ingressOf(tx);
  // An internal port is where the HTTP proxies reach one container port of a service. It is stored as `hidden`. This
  // counter of the ports given so far is stored in the ingress network, and says where the search goes on.
  let given = ingress?.hiddenPortsGiven ?? 0;
  let taken: Set<number> | undefined;
  const next = (): number => {
    taken ??= takenPorts(tx);
    for (let tried = 0; ingress && tried < internalPortCount; tried += 1) {
      const port = firstInternalPort + ((given + tried) % internalPortCount);
      if (taken.has(port) || isResting(port)) continue;
      given += tried + 1;
      taken.add(port);
      return port;
    }
    return 0;
  };
  const wanted = allocateInternalPorts(routedPortsOf(spec), had, canaryCount.of(spec) !== undefined, next);
  const ports = wanted.filter(({ port }) => port > 0);
  if (ingress && given !== (ingress.hiddenPortsGiven ?? 0)) tx.put("network", { ...ingress, hiddenPortsGiven: given });
  if (!deepEqual(ports, had)) tx.put("service", { ...service, hidden: ports.length > 0 ? { ports } : undefined });
  return ingress && ports.length < wanted.length
    ? `all ${internalPortCount} internal ports reserved for sites are in use`
    : undefined;
}

/**
 * Gives each target its internal ports. A target that replaces another takes over its numbers, so the proxies need no
 * change. `next` gives 0 if none is free.
 */
function allocateInternalPorts(
  targets: readonly number[],
  had: readonly HiddenPort[],
  hasCanaries: boolean,
  next: () => number,
): readonly HiddenPort[] {
  const spare = had.filter(({ target }) => !targets.includes(target));
  return targets.map((target) => {
    // A service that uses canaries gets a second port, which reaches only its canary tasks.
    const kept = had.find((each) => each.target === target) ?? spare.shift();
    return { target, port: kept?.port ?? next(), canaryPort: kept?.canaryPort || (hasCanaries ? next() : 0) };
  });
}

export function internalPortNumbersOf(service: Service | undefined): readonly number[] {
  return internalPortsOf(service)?.flatMap(({ port, canaryPort }) => (canaryPort ? [port, canaryPort] : port)) ?? [];
}

/** The numbers that no internal port may get. */
function takenPorts(view: View): Set<number> {
  // A service may have published a number of the range before the first site, and a rollback may return to it.
  const taken = new Set<number>();
  for (const service of view.table("service").all()) for (const port of internalPortNumbersOf(service)) taken.add(port);
  for (const { spec } of view.table("revision").all()) {
    for (const { protocol, publishedPort } of spec?.endpoint?.ports ?? [])
      if (protocol === PortProtocol.TCP) taken.add(publishedPort);
  }
  return taken;
}
