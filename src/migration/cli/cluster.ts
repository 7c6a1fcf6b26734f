// Starts Skep's cluster beside Docker's, on the same hosts. A second run does only what is missing.

import { mapAtMost, plural } from "../../base/index.ts";
import { type Client, segment } from "../../cli/client.ts";
import { CliError } from "../../cli/errors.ts";
import type { Io } from "../../cli/io.ts";
import { ensureDaemon, type InstallFlags } from "../../cli/machines/install.ts";
import { pollMs, retryDuringOutage } from "../../cli/progress/wait.ts";
import { withRepeatedNotice } from "../../cli/slow-notice.ts";
import type { InitRequest, JoinRequest, Node, NodeSpec, Swarm, SwarmInfo } from "../../docker/index.ts";
import { swarmInfo } from "./connect.ts";
import type { MigrationHost, MigrationHosts } from "./hosts.ts";
import type { NodeRecord, SwarmRecord } from "./journal.ts";
import { type MigrationPlan, migrationPorts, type PlannedNode } from "./plan.ts";
import { shown } from "./plan-text.ts";
import { pollUntil } from "./poll.ts";
import { retryIfStale } from "./switch/docker-writes.ts";

interface Member {
  readonly node: PlannedNode;
  readonly host: MigrationHost;
  readonly info: SwarmInfo;
}

const hostsAtOnce = 8;
const readyMaxMs = 120_000;

/** `known`: the record of an earlier run. Its nodes keep what the user has set in Skep since. */
export async function startCluster(
  plan: MigrationPlan,
  known: SwarmRecord | undefined,
  { hosts, flags, io }: { readonly hosts: MigrationHosts; readonly flags: InstallFlags; readonly io: Io },
): Promise<SwarmRecord> {
  let installs = 0;
  const starting = mapAtMost(
    plan.nodes.filter(({ isReady }) => isReady),
    hostsAtOnce,
    async (node): Promise<Member> => {
      const host = await hosts.of(node);
      const answers = await host.skep.negotiate().then(
        ({ isSkep }) => isSkep,
        () => false,
      );
      if (!answers && (await ensureDaemon(host.machine, flags, io)).installed) installs++;
      return { node, host, info: await swarmInfo(host.skep) };
    },
  );
  const members = await withRepeatedNotice("installing and starting Skep on the nodes", starting, io);
  if (installs > 0) io.stdout.write(`Installed Skep on ${plural(installs, "node")}.\n`);
  const skep = await withRepeatedNotice(
    "joining the nodes to the Skep swarm",
    formSwarm(plan, members, hosts.first, io),
    io,
  );
  const ids = await withRepeatedNotice("waiting until all nodes are ready in Skep", untilReady(members, skep, io), io);
  const earlier = known?.nodes ?? [];
  const added = members.filter(({ node }) => !earlier.some((each) => each.skepId === ids.get(node.id)));
  const records = await mapAtMost(added, hostsAtOnce, async ({ node }): Promise<NodeRecord> => {
    const { id: dockerId, hostname, address, availability, labels } = node;
    const skepId = ids.get(dockerId) ?? "";
    await updateNode(skep, skepId, { Labels: labels, Availability: availability });
    return { dockerId, skepId, hostname, address, availability };
  });
  if (records.length > 0) io.stdout.write(`Skep runs on ${plural(members.length, "node")}, alongside Docker Swarm.\n`);
  const kept = earlier.filter(({ dockerId }) => !records.some((record) => record.dockerId === dockerId));
  return { ...known, dockerId: plan.swarmId, nodes: [...kept, ...records] };
}

export function updateNode(skep: Client, id: string, change: Partial<NodeSpec>): Promise<void> {
  return retryIfStale(async () => {
    const { Spec, Version } = await skep.get<Node>(`/nodes/${segment(id)}`);
    await skep.post(`/nodes/${segment(id)}/update`, {
      query: { version: Version.Index },
      body: { ...Spec, ...change },
    });
  });
}

/** Returns the manager through which the others have joined. */
async function formSwarm(
  plan: MigrationPlan,
  members: readonly Member[],
  first: MigrationHost,
  io: Io,
): Promise<Client> {
  const sponsor = await findOrInit(plan, members, first);
  const { skep } = sponsor.host;
  await retryDuringOutage(() => skep.post("/skep/v1/move/begin", { body: { DockerClusterID: plan.swarmId } }), io);
  const waiting = members.filter((member) => member !== sponsor && member.info.LocalNodeState === "inactive");
  const { JoinTokens } = await skep.get<Swarm>("/swarm");
  // The consensus takes one new member at a time.
  for (const member of waiting.filter(isManager)) await join(member, sponsor, JoinTokens.Manager, io);
  const workers = waiting.filter((member) => !isManager(member));
  await mapAtMost(workers, hostsAtOnce, (member) => join(member, sponsor, JoinTokens.Worker, io));
  return skep;
}

/** Finds Skep's swarm, or creates it. An earlier run may have begun on another host. */
async function findOrInit(
  { cluster }: MigrationPlan,
  members: readonly Member[],
  first: MigrationHost,
): Promise<Member> {
  const own = members.find(({ host }) => host === first);
  if (own === undefined) throw new CliError("this manager is not a ready node of the Docker swarm");
  const locked = members.find(({ info }) => info.LocalNodeState === "locked");
  if (locked) throw new CliError(`Skep is locked on ${nameOf(locked)}: run skep swarm unlock there`);
  // The *sponsor* is a running Skep manager, through which the others join.
  const sponsor = [own, ...members].find(({ info }) => info.ControlAvailable);
  const skepIds = new Set((await sponsor?.host.skep.get<Node[]>("/nodes"))?.map(({ ID }) => ID));
  // A migration's swarm is recognized by its own VXLAN port. A host that is in any other Skep swarm is a *stranger*.
  const isForMigration = sponsor?.info.Cluster?.DataPathPort === cluster.DataPathPort;
  const stranger = members.find(
    ({ info }) =>
      info.LocalNodeState !== "inactive" && !(isForMigration && (info.NodeID === "" || skepIds.has(info.NodeID))),
  );
  if (stranger)
    throw new CliError(
      `${nameOf(stranger)} is in another Skep swarm: use skep move copy. If that swarm is no longer needed, you can run skep swarm leave --force there instead`,
    );
  if (sponsor) return sponsor;
  const body: InitRequest = {
    ...cluster,
    ...addressesOf(own.node),
    ForceNewCluster: false,
    AutoLockManagers: false,
  };
  await first.skep.post("/swarm/init", { body });
  return own;
}

/** After 20 s the daemon answers with an error, and goes on joining. */
async function join(member: Member, sponsor: Member, JoinToken: string, io: Io): Promise<void> {
  const { skep } = member.host;
  const body: JoinRequest = { ...addressesOf(member.node), RemoteAddrs: [managerAddress(sponsor.node)], JoinToken };
  const endMs = io.monotonic() + readyMaxMs;
  try {
    await skep.post("/swarm/join", { body });
  } catch (error) {
    if (!(error instanceof CliError)) throw error;
    const info = await pollUntil(
      () => swarmInfo(skep),
      ({ LocalNodeState }) => LocalNodeState !== "pending",
      { io, timeoutMs: endMs - io.monotonic(), everyMs: 5 * pollMs },
    );
    if (info.LocalNodeState !== "active")
      throw new CliError(`${nameOf(member)} did not join: ${shown(info.Error || error.message)}`);
  }
}

function addressesOf(node: PlannedNode) {
  const ListenAddr = `${node.address.includes(":") ? "[::]" : "0.0.0.0"}:${migrationPorts.manager}`;
  return { ListenAddr, AdvertiseAddr: managerAddress(node), DataPathAddr: "", Availability: node.availability };
}

function managerAddress({ address }: PlannedNode): string {
  return `${address.includes(":") ? `[${address}]` : address}:${migrationPorts.manager}`;
}

/** Returns Skep's id of each node. */
async function untilReady(members: readonly Member[], skep: Client, io: Io): Promise<ReadonlyMap<string, string>> {
  const ids = new Map<string, string>();
  const firstLate = async () => {
    const unnamed = members.filter(({ node }) => !ids.get(node.id));
    await mapAtMost(unnamed, hostsAtOnce, async ({ node, host }) =>
      ids.set(node.id, (await swarmInfo(host.skep)).NodeID),
    );
    const nodes = new Map(
      (await retryDuringOutage(() => skep.get<Node[]>("/nodes"), io)).map((node) => [node.ID, node]),
    );
    const inSkep = ({ node }: Member) => nodes.get(ids.get(node.id) ?? "");
    const late = members.find((member) => inSkep(member)?.Status.State !== "ready");
    return late && { name: nameOf(late), why: shown(inSkep(late)?.Status.Message ?? "it has not joined") };
  };
  const late = await pollUntil(firstLate, (found) => !found, { io, timeoutMs: readyMaxMs });
  if (late === undefined) return ids;
  throw new CliError(
    `${late.name} did not become ready in Skep: ${late.why}\nRun skep doctor, then run this command again.`,
  );
}

function isManager({ node }: Member): boolean {
  return node.role === "manager";
}

function nameOf({ node }: Member): string {
  return `node ${shown(node.hostname)}`;
}
