// Turns what was read of a Docker swarm into the plan of its migration. This is a pure function.
import { splitHostPort } from "../../../base/index.ts";
import { CliError } from "../../../cli/errors.ts";
import type { ClusterInfo, Node, SwarmSpec } from "../../../docker/index.ts";
import { defaultSubnetSize } from "../../../model/index.ts";
import { type MigrationPlan, migrationPorts, type PlannedNode } from "../plan.ts";
import { shown } from "../plan-text.ts";
import type { Choices, PlanOptions } from "./choices.ts";
import { findingsOf } from "./findings.ts";
import { planGroups } from "./groups.ts";
import type { HostFacts } from "./hosts.ts";
import { planNetworks, poolsOf } from "./networks.ts";
import { choosePool } from "./pool.ts";
import type { DockerSwarm } from "./read.ts";
import { planService } from "./services.ts";

const dockerHeartbeatNs = 5_000_000_000;

export function makePlan(swarm: DockerSwarm, hosts: readonly HostFacts[], options: PlanOptions): MigrationPlan {
  const { cluster, secrets, configs } = swarm;
  checkChoices(swarm, options.choices);
  const nodes = planNodes(swarm.nodes);
  const networks = planNetworks(swarm);
  const hostNetworks = new Set(networks.filter(({ name }) => name === "host").map(({ id }) => id));
  const tasks = Map.groupBy(swarm.tasks, ({ ServiceID }) => ServiceID);
  const services = swarm.services
    .filter(({ ID }) => !options.skip?.has(ID))
    .map((service) => planService(service, tasks.get(service.ID) ?? [], hostNetworks, options.choices));
  const containers = hosts
    .flatMap((host) => host.containers)
    .flatMap(({ isRunning, ...each }) => (isRunning ? each : []));
  const SubnetSize = cluster.SubnetSize || defaultSubnetSize;
  const pool = choosePool({
    preferred: poolsOf(cluster),
    taken: [
      ...swarm.networks.flatMap(({ IPAM }) => IPAM.Config ?? []).map(({ Subnet = "" }) => Subnet),
      ...hosts.flatMap(({ routes }) => routes),
      ...nodes.map(({ address }) => `${address}/32`),
    ],
    networkCount: networks.length,
    subnetPrefix: SubnetSize,
  });
  const plan = {
    swarmId: cluster.ID,
    cluster: {
      Spec: settingsOf(cluster),
      DefaultAddrPool: pool ? [pool] : [],
      SubnetSize,
      DataPathPort: migrationPorts.dataPath,
    },
    nodes,
    networks,
    secrets,
    configs,
    services,
    groups: planGroups(services, networks, containers),
  };
  return { ...plan, findings: findingsOf({ plan, swarm, hosts, options }) };
}

export function planNodes(nodes: readonly Node[]): readonly PlannedNode[] {
  const nameOf = ({ Description, ID }: Node) => Description?.Hostname || ID;
  return nodes
    .toSorted((a, b) => rank(a) - rank(b) || nameOf(a).localeCompare(nameOf(b), "en", { numeric: true }))
    .map((node) => ({
      id: node.ID,
      hostname: nameOf(node),
      address: addressOf(node),
      role: node.Spec.Role,
      availability: node.Spec.Availability,
      labels: node.Spec.Labels ?? {},
      isReady: node.Status.State === "ready",
    }));
}

/** The leader comes first, then the other managers, and then the workers. */
function rank({ ManagerStatus, Spec }: Node): number {
  if (ManagerStatus?.Leader) return 0;
  return Spec.Role === "manager" ? 1 : 2;
}

/** The status of a manager can show 0.0.0.0 or 127.0.0.1, so its address among the managers is preferred. */
function addressOf({ ManagerStatus, Status }: Node): string {
  const asManager = ManagerStatus?.Addr && splitHostPort(ManagerStatus.Addr, 0)?.host;
  return asManager || (Status.Addr ?? "");
}

/** The settings for Skep's swarm. It gets its own CA, starts unlocked, and keeps its growing default heartbeat. */
function settingsOf({ Spec }: ClusterInfo): SwarmSpec {
  const { NodeCertExpiry } = Spec.CAConfig;
  return {
    ...Spec,
    Dispatcher: Spec.Dispatcher.HeartbeatPeriod === dockerHeartbeatNs ? {} : Spec.Dispatcher,
    CAConfig: NodeCertExpiry ? { NodeCertExpiry } : {},
    EncryptionConfig: { AutoLockManagers: false },
  };
}

function checkChoices({ services }: DockerSwarm, choices: Choices): void {
  const names = new Set(services.map(({ Spec }) => Spec.Name));
  for (const flag of ["single", "twice", "drop-anonymous"] as const) {
    const unknown = choices[flag]?.find((name) => !names.has(name));
    if (unknown !== undefined) throw new CliError(`--${flag}: the Docker swarm has no service ${shown(unknown)}`);
  }
  const both = choices.single?.find((name) => choices.twice?.includes(name));
  if (both !== undefined) throw new CliError(`--single and --twice cannot both be used for ${shown(both)}`);
}
