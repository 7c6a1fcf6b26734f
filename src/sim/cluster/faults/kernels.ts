// Faults of a host's kernel and its bridges: they are slow, refuse changes, or somebody else alters them.

import { type Fault, type Faults, onHost, type Target } from "./fault.js";

/** The time that each change then takes. */
const slowMs = 400;
/** The time in which nodes notice a lost peer. */
const detectionMs = 20_000;

export const kernelFaults: Faults = {
  "slow kernel": [1, onHost(slowKernel)],
  "kernel refuses": [2, onHost(refuse)],
  "alter tables": [3, onHost(alterTables)],
  "remove bridge": [1, onHost(removeBridge)],
  "block vxlan": [1, onHost(blockVxlan)],
};

function slowKernel({ host }: Target): ReturnType<Fault> {
  host.disturb();
  host.kernel.slowDown(slowMs);
  const end = (): void => {
    host.disturb();
    host.kernel.slowDown(0);
  };
  return { what: `the kernel of ${host.name} takes ${slowMs} ms for each change`, end };
}

function refuse({ host, random }: Target): ReturnType<Fault> {
  const count = 1 + random.int(6);
  host.disturb();
  host.kernel.refuse(count);
  return { what: `the kernel of ${host.name} refuses ${count} changes` };
}

function blockVxlan({ host: { name, kernel } }: Target): ReturnType<Fault> {
  kernel.dropsVxlan = true;
  const end = (): void => {
    kernel.dropsVxlan = false;
  };
  return { what: `a firewall drops the VXLAN packets to ${name}`, end, extraMs: detectionMs };
}

function alterTables({ host, random }: Target): ReturnType<Fault> {
  const what = random.pick(["rules", "port", "entries", "balancer", "interface", "sysctl"] as const) ?? "rules";
  if (!host.kernel.alter(what)) return undefined;
  host.disturb();
  return { what: `somebody removes ${what} of the overlay networks of ${host.name}` };
}

/** `docker network rm`, which is refused while a container runs in the network. */
function removeBridge({ host, random }: Target): ReturnType<Fault> {
  const bridge = random.pick(host.engine.localNetworks);
  if (!bridge || !host.isPowered) return undefined;
  host.disturb();
  host.kernel.wasAltered();
  host.engine.removeNetwork(bridge.id, new AbortController().signal).catch(() => undefined);
  return { what: `somebody removes the bridge of network ${bridge.name} of ${host.name}` };
}
