// A simulated swarm of three managers whose database has a lease, and the check that it never has two writers.

import { LeaseState } from "../../src/gen/skep/v1/standby.ts";
import { dataOf } from "../simulator/cluster/data/data.ts";
import type { SimHost } from "../simulator/cluster/host.ts";
import type { SimClusterOptions } from "../simulator/cluster/index.ts";
import { StandbySwarm } from "./standbys.ts";

const lookMs = 100;

export async function startFailover(options: SimClusterOptions = {}) {
  const swarm = await StandbySwarm.start({ managers: 3, hosts: 0, isSilent: true, ...options });
  const { cluster } = swarm;
  await cluster.eventually("a manager leads", () => cluster.leading !== undefined);
  await swarm.create({ labels: { "skep.snapshots": "failover" }, stopGraceMs: 500, restartDelayMs: 0 });
  const writers = (): readonly SimHost[] =>
    cluster.hosts.filter(({ engine, leaseGuard }) =>
      engine.containers.some(({ id, phase }) => phase.kind === "running" && !leaseGuard?.frozen.has(id)),
    );
  const row = () => [...(cluster.managers.store?.table("standby").all() ?? [])][0];
  let acceptsLoss = false;
  const look = (): void => {
    // The label accepts the loss of the last writes, but only after a revocation.
    if (!acceptsLoss && row()?.lease?.state === LeaseState.REVOKED)
      acceptsLoss = !!dataOf(cluster).writes.asks(undefined);
    const names = writers().map(({ name }) => name);
    if (names.length > 1) cluster.checks.add("the data has one writer", names.join(" and "));
    cluster.clock.after(lookMs, look);
  };
  look();
  const hostOf = (nodeId: string | undefined) => cluster.hosts.find((host) => host.nodeId === nodeId) as SimHost;
  const isHeld = (): boolean => {
    const { lease, home, nodeId } = row() ?? {};
    const isCurrent = lease?.state === LeaseState.HELD && lease.home === home && lease.witness === nodeId;
    return isCurrent && swarm.ageMs < 11_000 && writers()[0] === hostOf(home);
  };
  const untilHeld = (withinMs = 120_000) => cluster.eventually("the home holds its lease", isHeld, withinMs);
  await untilHeld();
  await cluster.advance(5_000);
  return {
    swarm,
    cluster,
    writers,
    row,
    untilHeld,
    home: () => hostOf(row()?.home),
    standby: () => hostOf(row()?.nodeId),
    freezes: () => cluster.hosts.reduce((sum, { leaseGuard }) => sum + (leaseGuard?.freezes ?? 0), 0),
  };
}

export type FailoverWorld = Awaited<ReturnType<typeof startFailover>>;
