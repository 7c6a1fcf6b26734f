// A simulated swarm whose hosts have pools, and whose database asks for a standby.

import type { Standby } from "../../src/gen/skep/v1/standby.ts";
import { SimCluster, type SimClusterOptions, type SimServiceOptions } from "../simulator/cluster/index.ts";
import { SimLeaseGuard } from "../simulator/lease-guard.ts";
import { SimPools } from "../simulator/pools.ts";

export class StandbySwarm {
  readonly cluster: SimCluster;

  private constructor(cluster: SimCluster) {
    this.cluster = cluster;
  }

  /** Creates no service yet. */
  static async start(options: SimClusterOptions = {}): Promise<StandbySwarm> {
    const cluster = await SimCluster.start({ hosts: 3, hasData: true, ...options });
    for (const host of cluster.hosts) {
      host.pools = host.disk && new SimPools(host.disk);
      host.leaseGuard = new SimLeaseGuard(host, cluster);
      host.killDaemon();
      host.startDaemon();
    }
    await cluster.eventually("all hosts are back", () => cluster.hosts.every(({ isConnected }) => isConnected));
    await cluster.advance(1_000);
    return new StandbySwarm(cluster);
  }

  /** Starts `db` with the volume `data` on the first host, without tying it there. */
  async create(options: Partial<SimServiceOptions> = {}): Promise<void> {
    const { cluster } = this;
    const others = cluster.hosts.slice(1).map(({ name }) => name);
    for (const name of others) await cluster.do(cluster.user.setAvailability(name, "PAUSE"));
    const labels = { "skep.snapshots": "standby" };
    await cluster.do(cluster.user.create({ name: "db", image: "db:1", volume: "data", labels, ...options }));
    await cluster.eventually("db runs", () => cluster.running("db").length === 1);
    for (const name of others) await cluster.do(cluster.user.setAvailability(name, "ACTIVE"));
  }

  get rows(): readonly Standby[] {
    return [...this.cluster.store.table("standby").all()];
  }

  /** The name of the host that is the standby of `data`. */
  get standby(): string | undefined {
    const { nodeId } = this.cluster.leading?.standbys.ofVolume("data") ?? {};
    return this.cluster.hosts.find((host) => host.nodeId === nodeId)?.name;
  }

  get ageMs(): number {
    return this.cluster.leading?.standbys.ofVolume("data")?.ageMs ?? Number.POSITIVE_INFINITY;
  }

  /** The names of the hosts that list a received snapshot. */
  get holders(): readonly string[] {
    return this.cluster.hosts.flatMap(({ name, pools }) => (pools?.copies.length ? name : []));
  }

  poolsOf(host: string | undefined): SimPools {
    const { pools } = this.cluster.host(host ?? "");
    if (pools === undefined) throw new Error(`${host} has no pools`);
    return pools;
  }

  async untilCurrent(withinMs = 90_000): Promise<void> {
    const isCurrent = () => this.ageMs < 11_000 && this.rows.some(({ isComplete, fault }) => isComplete && !fault);
    await this.cluster.eventually("the standby is current", isCurrent, withinMs);
  }
}
