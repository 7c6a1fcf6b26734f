// Gives each task of a sticky service a port of the balancer, so the proxy can choose it. Only this node knows the port,
// and no host opens it.

import { firstInternalPort, internalPortsOf, parseIpv4 } from "../../../model/index.ts";
import type { KnownNetwork } from "../rows.ts";
import { internalFrontends } from "./internal-ports.ts";
import type { Preference } from "./zones.ts";

/** Between the ports that managers choose to publish and the internal ports. */
const firstPort = 32_768;
const portCount = firstInternalPort - firstPort;
/** Keeps the ports of one task apart from those of its neighbours. */
const stride = 4_099;

export interface TaskPort {
  /** The balancer's port that leads to any task of the service. `port` leads only to this task. */
  readonly internalPort: number;
  readonly port: number;
  /** The value of the session cookie that selects the task. It is the same on every node. */
  readonly cookie: string;
  /** Set for a task in another zone, which keeps its sessions but gets no new ones from this node. */
  readonly isDistant?: true;
  readonly task: { readonly ip: string; readonly port: number };
}

/** A port follows from the task's address, so it stays while other tasks come and go. */
export function taskPortsOf(ingress: KnownNetwork, prefer?: Preference): readonly TaskPort[] {
  const services = [...ingress.services()];
  const taken = new Set(services.flatMap(({ ports }) => ports.map(({ published }) => published)));
  // Takes the first unused port from `wish` on, wrapping around. Undefined: all are taken.
  const free = (wish: number): number | undefined => {
    for (let at = wish; taken.size < portCount; at++) {
      const port = firstPort + (at % portCount);
      if (taken.has(port)) continue;
      taken.add(port);
      return port;
    }
    return undefined;
  };
  const sticky = services.filter(({ isSticky }) => isSticky).sort((a, b) => (a.id < b.id ? -1 : 1));
  return sticky.flatMap((service) => {
    const { id } = service;
    const ports = internalPortsOf(service) ?? [];
    const serving = ingress.index.servingEndpoints(id);
    const preferred = internalFrontends(ports, serving, prefer);
    return internalFrontends(ports, serving).flatMap(({ port: internalPort, backends }, at) => {
      const near = new Set(preferred[at]?.backends.map(({ ip }) => ip));
      return backends.flatMap(({ taskId, ...task }): readonly TaskPort[] => {
        const port = free((parseIpv4(task.ip) ?? 0) + at * stride);
        const cookie = taskId.replace(/\W/g, "").slice(-12);
        return port === undefined
          ? []
          : [{ internalPort, port, cookie, task, ...(!near.has(task.ip) && { isDistant: true }) }];
      });
    });
  });
}
