// Carries out one step in moving a group of services from Docker's swarm to Skep, or back. Each step is safe to repeat.

import { mapAtMost } from "../../../base/index.ts";
import { segment, unlessNotFound } from "../../../cli/client.ts";
import { CliError, ignoreCliError } from "../../../cli/errors.ts";
import { type Network, type Task } from "../../../docker/index.ts";
import { isParked } from "../../docker/index.ts";
import type { GroupRecord, ServiceRecord } from "../journal.ts";
import type { PlainContainer } from "../plan.ts";
import { pollUntil } from "../poll.ts";
import { isReturning, tidySpec } from "./docker-specs.ts";
import { park, updateService } from "./docker-writes.ts";
import { callsAtOnce, type Migration } from "./migration.ts";
import { containerOf } from "./observer.ts";
import { pauseNodes } from "./pause.ts";
import { restore } from "./restore.ts";
import type { Action, ServiceView } from "./steps.ts";

/** Creates services in Skep, staged. */
export type Importer = (services: readonly ServiceRecord[]) => Promise<unknown>;

/** Skep removes a bridge soon after its last container. */
const bridgeMaxMs = 60_000;

export async function perform(
  action: Action,
  group: GroupRecord,
  migration: Migration,
  importer: Importer,
): Promise<unknown> {
  const { engine } = migration.hosts.first;
  const each = <T>(items: readonly T[], work: (item: T) => Promise<unknown> | undefined) =>
    mapAtMost(items, callsAtOnce, async (item) => work(item));
  switch (action.kind) {
    case "import":
      return importer(action.services.map(({ record }) => record));
    case "switch":
      return migration.skep.post("/skep/v1/move/switch", { body: { Services: action.changes } });
    case "pause":
      return pauseNodes(migration);
    // To *park* a service is to stop its tasks in Docker, but keep it there so that `restore` can start it again.
    case "park":
      return each(action.services, ({ docker, record }) => docker && park(engine, docker, record));
    case "signal":
      return each(action.tasks, (task) => signal(migration, task).catch(ignoreCliError));
    case "restore":
      return each(action.services, (service) => restore(migration, service));
    case "tidy":
      return each(action.services, (service) => tidy(migration, service));
    case "remove":
      await each(action.services, ({ skep }) => skep && unlessNotFound(migration.skep.delete(`/services/${skep.ID}`)));
      await each(group.networkIds, (id) => removeSkepNetwork(migration, id));
      return each(migration.swarm.nodes, ({ dockerId }) => untilBridgesAreGone(migration, group, dockerId));
    case "connect":
    case "disconnect":
      return each(group.containers, (container) => setConnection(migration, container, action.side, action.kind));
  }
}

/**
 * Sends a task its stop signal. A call to stop would hold one of the few connections to the engine until the container
 * has ended. Docker stops the container 2 s later in any case, and enforces its grace period. So a failure here does no
 * harm.
 */
async function signal(migration: Migration, task: Task): Promise<void> {
  const { engine } = await migration.hostOf(task.NodeID ?? "");
  const path = `/containers/${segment(containerOf(task))}`;
  const { Config } = await engine.get<{ Config: { StopSignal?: string } }>(`${path}/json`);
  await engine.post(`${path}/kill`, { query: { signal: Config.StopSignal || "SIGTERM" } });
}

/**
 * Writes the final spec. The step runs twice, so that it also replaces the target of a rollback. Neither write replaces
 * a task.
 */
async function tidy({ hosts }: Migration, { docker, record }: ServiceView): Promise<void> {
  if (docker === undefined) return;
  // A temporary spec of the migration is replaced by the original. Any other spec is written again as it is.
  const isOurs = isParked(docker.Spec) || isReturning(docker.Spec);
  await updateService(hosts.first.engine, docker, isOurs ? tidySpec(record.spec, docker.Spec) : docker.Spec);
}

/** Removes a network from Skep. */
async function removeSkepNetwork(migration: Migration, dockerId: string): Promise<void> {
  // A node keeps an unused bridge for a while, unless its network is removed. The next migration creates the network again.
  const id = await skepNetworkId(migration, dockerId);
  if (id !== undefined) await migration.skep.delete(`/networks/${segment(id)}`).catch(ignoreCliError);
}

/** Waits until no bridge of Skep on the node has one of the group's subnets, which Docker needs back. */
async function untilBridgesAreGone(migration: Migration, { networkIds }: GroupRecord, nodeId: string): Promise<void> {
  const { hosts, io } = migration;
  const networks = await Promise.all(networkIds.map((id) => hosts.first.engine.get<Network>(`/networks/${id}`)));
  const subnetsOf = ({ IPAM }: Network) => (IPAM.Config ?? []).map(({ Subnet }) => Subnet);
  const subnets = new Set(networks.flatMap(subnetsOf));
  const { engine, machine } = await migration.hostOf(nodeId);
  const findBridge = async () =>
    (await engine.get<Network[]>("/networks")).find(
      (each) => each.Driver === "bridge" && each.Scope === "local" && subnetsOf(each).some((one) => subnets.has(one)),
    );
  const bridge = await pollUntil(findBridge, (found) => !found, { io, timeoutMs: bridgeMaxMs });
  if (bridge) throw new CliError(`the network ${bridge.Name} on ${machine.name} is still in use`);
}

interface Inspected {
  readonly NetworkSettings: { readonly Networks?: Readonly<Record<string, { readonly NetworkID?: string }>> };
}

/** Connects or disconnects a standalone container. A container that was removed meanwhile needs no network. */
async function setConnection(
  migration: Migration,
  { id, nodeId, networkId, aliases }: PlainContainer,
  side: "docker" | "skep",
  verb: "connect" | "disconnect",
): Promise<void> {
  const host = await migration.hostOf(nodeId);
  const client = side === "docker" ? host.engine : host.skep;
  const network = side === "docker" ? networkId : await skepNetworkId(migration, networkId);
  if (network === undefined && verb === "disconnect") return;
  if (network === undefined) throw new CliError(`Skep has no copy of the network ${networkId}`);
  const container = await unlessNotFound(host.engine.get<Inspected>(`/containers/${segment(id)}/json`));
  if (container === undefined) return;
  // The engine knows Skep's network as NAME.ID. It is asked, because a container can be in both networks of one name.
  const isConnected = Object.entries(container.NetworkSettings.Networks ?? {}).some(
    ([name, { NetworkID }]) => NetworkID === network || name.endsWith(`.${network}`),
  );
  if (isConnected === (verb === "connect")) return;
  const body = { Container: id, ...(verb === "connect" && { EndpointConfig: { Aliases: aliases } }) };
  await client.post(`/networks/${segment(network)}/${verb}`, { body });
}

async function skepNetworkId({ hosts, skep }: Migration, dockerId: string): Promise<string | undefined> {
  const { Name } = await hosts.first.engine.get<Network>(`/networks/${segment(dockerId)}`);
  const network = await unlessNotFound(skep.get<Network>(`/networks/${segment(Name)}`, { query: { scope: "swarm" } }));
  // If the lookup finds Docker's own network, Skep has none of that name.
  return network?.Id === dockerId ? undefined : network?.Id;
}
