// Writes the ingress ports of a service into its row.

import type { Service } from "../../gen/skep/v1/objects.ts";
import { PublishMode } from "../../gen/skep/v1/specs.ts";
import { deepEqual, ingressPortsOf, portKey } from "../../model/index.ts";
import { isEndedRun, specOf, type Transaction, type View } from "../../store/index.ts";
import { allocatePorts, type TakenPorts } from "./ports.ts";

/** Returns why a port is missing; undefined: the service has all its ports. */
export function publish(tx: Transaction, service: Service): string | undefined {
  const had = service.endpoint?.ports ?? [];
  const { ports, lack } = allocatePorts(ingressPortsOf(specOf(tx, service)), had, () => takenPorts(tx, service.id));
  if (!deepEqual(ports, had)) {
    const endpoint = ports.length > 0 ? { spec: undefined, ports, virtualIps: [] } : undefined;
    tx.put("service", { ...service, endpoint });
  }
  return lack;
}

/**
 * `holders` has the other service that uses each port. `named` has the ports that any spec asks for by number, which
 * are never assigned dynamically. A one-off run that has ended holds no port.
 */
function takenPorts(view: View, exceptId: string): TakenPorts {
  const holders = new Map<string, string>();
  const named = new Set<string>();
  for (const service of view.table("service").all()) {
    const asked = specOf(view, service).endpoint?.ports.filter(({ publishedPort }) => publishedPort > 0) ?? [];
    for (const port of asked) named.add(portKey(port));
    if (service.id === exceptId || isEndedRun(view, service)) continue;
    const onHosts = asked.filter(({ publishMode }) => publishMode === PublishMode.HOST);
    for (const port of [...onHosts, ...(service.endpoint?.ports ?? [])]) holders.set(portKey(port), service.name);
  }
  return { holders, named };
}
