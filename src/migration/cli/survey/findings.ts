// Finds what blocks a migration, and what will differ after it. Each text that blocks names its remedy.

import { isAddress, listSome, plural } from "../../../base/index.ts";
import { type Task } from "../../../docker/index.ts";
import { isParked } from "../../docker/index.ts";
import {
  type MigrationIssue,
  type MigrationPlan,
  migrationPorts,
  type PlannedNetwork,
  type PlannedService,
} from "../plan.ts";
import { constrainedNodeIds } from "../translate.ts";
import type { PlanOptions } from "./choices.ts";
import type { HostFacts } from "./hosts.ts";
import type { DockerSwarm } from "./read.ts";
import { networkRefusal, payloadRefusal, serviceRefusal, settingsRefusal } from "./refusals.ts";
import { hasExclusiveData, isBind, isDockerSocket, mountsOf, writtenMounts } from "./services.ts";
import { idIn, sourceIn, splitVolumes } from "./volumes.ts";

interface Survey {
  readonly plan: Omit<MigrationPlan, "findings">;
  readonly swarm: DockerSwarm;
  readonly hosts: readonly HostFacts[];
  readonly options: PlanOptions;
}

export const blocks = (text: string): MigrationIssue => ({ level: "blocks", text });
export const differs = (text: string): MigrationIssue => ({ level: "differs", text });

export function findingsOf(survey: Survey): readonly MigrationIssue[] {
  const { plan, swarm, hosts, options } = survey;
  const groupOf = new Map(
    plan.groups.flatMap((group) => [...group.serviceIds, ...group.networkIds].map((id) => [id, group.name])),
  );
  const about = (kind: string, { id, name }: PlannedService | PlannedNetwork, findings: Iterable<MigrationIssue>) => {
    const group = groupOf.get(id);
    return [...findings].map(({ level, text }) => ({
      level,
      text: `${kind} ${name}: ${text}`,
      ...(group && { group }),
    }));
  };
  const networks = new Map(plan.networks.map((network) => [network.id, network]));
  const updates = new Map(swarm.services.map(({ ID, UpdateStatus }) => [ID, UpdateStatus?.State]));
  const tasks = Map.groupBy(swarm.tasks, ({ ServiceID }) => ServiceID);
  const volumes = Map.groupBy(
    hosts.flatMap((host) => host.volumes),
    ({ serviceId }) => serviceId,
  );
  return [
    ...parkedFindings(survey),
    ...settingsFindings(survey),
    ...(options.isCopy ? [] : [...nodeFindings(survey), ...besideDockerFindings(survey)]),
    ...payloadFindings(survey),
    ...splitVolumes(plan.services).map(({ volume, services }) => ({
      ...blocks(
        `volume ${volume}: ${names(services)} use it on different nodes, ` +
          "but Skep keeps a volume on a single node: use a separate volume name for each service",
      ),
      group: groupOf.get(services[0]?.id ?? "") ?? "",
    })),
    ...plan.networks.flatMap((network) => about("network", network, networkFindings(network, survey))),
    ...plan.services.flatMap((service) =>
      about("service", service, [
        ...refused(serviceRefusal(service, networks)),
        ...stateFindings(service, updates.get(service.id), tasks.get(service.id) ?? []),
        ...anonymousFindings(service, volumes.get(service.id) ?? [], options),
        ...mountFindings(service, options),
      ]),
    ),
  ];
}

function refused(refusal: string | undefined): readonly MigrationIssue[] {
  return refusal === undefined ? [] : [blocks(`Skep rejects it: ${refusal}`)];
}

/** Reports parked services that the journal does not know. */
function* parkedFindings({ plan }: Survey): Generator<MigrationIssue> {
  // The plan leaves out the services that the journal knows as migrated. Without the journal, Docker's state is misleading.
  const parked = plan.services.filter(({ spec }) => isParked(spec));
  if (parked.length > 0)
    yield blocks(
      `an earlier migration parked ${names(parked)} (scaled to zero), but no Skep manager with the ` +
        "record of that migration is reachable on this host: start Skep, or specify another manager",
    );
}

function* settingsFindings({ plan, swarm, options }: Survey): Generator<MigrationIssue> {
  const { CAConfig, EncryptionConfig } = swarm.cluster.Spec;
  const refusal = options.isCopy ? undefined : settingsRefusal(plan.cluster);
  if (refusal) yield blocks(`Skep rejects a setting of the swarm: ${refusal}`);
  if (EncryptionConfig.AutoLockManagers)
    yield differs("autolock is not carried over: run skep swarm update --autolock after the migration");
  if (CAConfig.ExternalCAs?.length)
    yield differs("the external CA is not carried over: run skep swarm ca --rotate --external-ca after the migration");
  const pinned = plan.services.filter(({ spec }) => constrainedNodeIds(spec).length > 0);
  if (pinned.length > 0)
    yield differs(
      `nodes get new ids: the node.id constraints of ${names(pinned)} are rewritten, so change them in your files`,
    );
  const clients = plan.services.filter(({ spec }) => mountsOf(spec).some(isDockerSocket));
  if (clients.length > 0)
    yield differs(`docker.sock in ${names(clients)} will connect to Skep, and list only the services that run in Skep`);
}

function* nodeFindings({ plan, swarm, hosts }: Survey): Generator<MigrationIssue> {
  const failures = new Map(hosts.map(({ nodeId, failure }) => [nodeId, failure]));
  const systems = new Map(swarm.nodes.map(({ ID, Description }) => [ID, Description?.Platform?.OS]));
  for (const { id, hostname, address, isReady } of plan.nodes) {
    const system = systems.get(id) ?? "linux";
    if (!isReady) yield blocks(`node ${hostname} is down: bring it back, or remove it with docker node rm`);
    else if (system !== "linux") yield blocks(`node ${hostname} runs ${system}, and Skep needs Linux: remove the node`);
    else if (!isAddress(address))
      yield blocks(`node ${hostname} has no IP address in Docker: rejoin it to the Docker swarm`);
    else if (failures.get(id)) yield blocks(`node ${hostname}: ${failures.get(id)}`);
  }
}

/** What follows from two clusters on the same hosts. */
function* besideDockerFindings({ plan, swarm, hosts }: Survey): Generator<MigrationIssue> {
  const [pool] = plan.cluster.DefaultAddrPool;
  const renumbered = plan.networks.filter(
    (each) => each.request?.Driver === "overlay" && each.fixedSubnets.length === 0,
  );
  if (pool === undefined)
    yield blocks(
      "Docker's subnets and the hosts' routes leave no private address range free for Skep: " +
        "remove a route that covers a large range",
    );
  else if (renumbered.length > 0) yield differs(`new subnets from ${pool}: ${names(renumbered)}`);
  yield differs(
    `nodes use ${migrationPorts.manager}/tcp and ${migrationPorts.dataPath}/udp instead of Docker's ports, ` +
      "during and after the migration",
  );
  const withData = plan.services.filter(hasExclusiveData);
  if (withData.length > 0) {
    const text = `the Docker Swarm nodes will be paused to protect the migrated data of ${names(withData)}`;
    yield plan.groups.length === 1
      ? differs(text)
      : {
          level: "warns",
          text:
            `${text}. A group that stays in Docker keeps running, but Docker will not restart or update its tasks: ` +
            "migrate all groups, or pass --keep-active",
        };
  }
  for (const { name, ports } of plan.services) {
    for (const { PublishedPort: port, Protocol } of ports) {
      if (port === (Protocol === "udp" ? migrationPorts.dataPath : migrationPorts.manager))
        yield blocks(`service ${name} publishes ${port}/${Protocol}, which Skep's nodes need: publish another port`);
    }
  }
  const routed = new Set(
    plan.services
      .filter(({ ports }) => ports.some(({ PublishMode, Protocol }) => PublishMode !== "host" && Protocol === "udp"))
      .map(({ id }) => id),
  );
  for (const { name: group } of plan.groups.filter(({ serviceIds }) => serviceIds.some((id) => routed.has(id)))) {
    const text = `group ${group}: taking over a UDP port from Docker's ingress (IPVS) is untested, so monitor that port`;
    yield { level: "warns", group, text };
  }
  if (swarm.cluster.DataPathPort === migrationPorts.dataPath)
    yield blocks(`Docker's overlay networks use ${migrationPorts.dataPath}/udp, which Skep needs: use skep move copy`);
  for (const { name: group, stopsFirst, containers } of plan.groups) {
    if (!stopsFirst || containers.length === 0) continue;
    const text =
      `group ${group}: standalone containers lose their IP addresses, including those set with --ip: ` +
      `${names(containers)}. A newer Docker Engine may refuse to reconnect them, in which case the group ` +
      "is rolled back after it has been stopped. Remove them first, and recreate them after the migration";
    yield { level: "warns", group, text };
  }
  const stopped = hosts.flatMap(({ containers }) => containers).filter(({ isRunning }) => !isRunning);
  if (stopped.length > 0)
    yield differs(`stopped containers must be connected to their networks again: ${names(stopped)}`);
}

function* payloadFindings({ plan }: Survey): Generator<MigrationIssue> {
  for (const kind of ["secret", "config"] as const) {
    for (const payload of plan[`${kind}s`]) {
      const refusal = payloadRefusal(kind, payload);
      if (refusal) yield blocks(`${kind} ${payload.Spec.Name}: Skep rejects it: ${refusal}`);
    }
  }
}

function* networkFindings(network: PlannedNetwork, { plan, hosts, options }: Survey): Generator<MigrationIssue> {
  yield* refused(networkRefusal(network, plan.cluster, options.isCopy ? [] : plan.nodes));
  if (!Object.hasOwn(network.request?.Options ?? {}, "encrypted")) return;
  yield differs(`WireGuard encrypts it instead of IPsec: open ${migrationPorts.encrypted}/udp between the nodes`);
  const lacking = new Set(hosts.filter((host) => !host.failure && !host.hasWireGuard).map(({ nodeId }) => nodeId));
  const nodes = plan.nodes.filter(({ id }) => lacking.has(id)).map(({ hostname }) => ({ name: hostname }));
  if (nodes.length > 0 && !options.isCopy)
    yield blocks(`it is encrypted, and WireGuard is missing on ${names(nodes)}: install wireguard-tools and Linux 5.6`);
}

function* stateFindings(
  { job, spec }: PlannedService,
  update: string | undefined,
  tasks: readonly Task[],
): Generator<MigrationIssue> {
  if (job === "running")
    yield blocks("the job is still running, and would run again in Skep: wait for it to finish, or remove it");
  if (update === "updating" || update === "rollback_started")
    yield blocks("Docker is updating it: wait for the update to finish");
  const wanted = JSON.stringify(spec.TaskTemplate.ContainerSpec);
  const isOld = ({ Spec, Status }: Task) => Status.State === "running" && JSON.stringify(Spec.ContainerSpec) !== wanted;
  if ((update === "paused" || update === "rollback_paused") && tasks.some(isOld))
    yield blocks(
      "its update is paused, and Skep would apply the unfinished update to all replicas: " +
        "update it again, or roll it back",
    );
}

/** Reports anonymous volumes. A container has a volume that its spec does not name if the image declares it. */
function* anonymousFindings(
  { name, spec }: PlannedService,
  volumes: HostFacts["volumes"],
  { choices, isCopy }: PlanOptions,
): Generator<MigrationIssue> {
  const clean = (path = "") =>
    `/${path
      .split("/")
      .filter((part) => part !== "" && part !== ".")
      .join("/")}`;
  const mounts = mountsOf(spec);
  const named = mounts.filter(({ Source }) => Source).map(({ Target }) => clean(Target));
  const declared = new Set(mounts.map(({ Target }) => clean(Target)));
  // A template in a target stands for any text.
  const isNamed = (path: string) =>
    named.some((target) =>
      target.includes("{{") ? path.startsWith(target.slice(0, target.indexOf("{{"))) : path === target,
    );
  for (const target of new Set(volumes.map((volume) => clean(volume.target)))) {
    if (isNamed(target)) continue;
    const volume = `the anonymous volume at ${target}${declared.has(target) ? "" : " (a VOLUME of the image)"}`;
    if (isCopy || choices["drop-anonymous"]?.includes(name)) yield differs(`${volume} starts empty`);
    else
      yield blocks(`Docker would delete ${volume}: copy its data to a named volume, or pass --drop-anonymous ${name}`);
  }
}

function* mountFindings(service: PlannedService, { choices }: PlanOptions): Generator<MigrationIssue> {
  const { name, spec, single, homes } = service;
  for (const mount of mountsOf(spec)) {
    // Which ID, if any, a template in the mount uses, as in `data-{{.Node.ID}}`. All IDs are different in Skep.
    const id = idIn(mount, service);
    const what = `${isBind(mount) ? "directory" : "volume"} ${mount.Source} has a name that depends on the ${id} ID`;
    if (id === "task") yield differs(`${what}, so it starts empty, as after each restart`);
    else if (id)
      yield blocks(`${what}, which changes in the migration: use .Service.Name, .Node.Hostname or a fixed name`);
  }
  const written = writtenMounts(spec).filter((mount) => !isDockerSocket(mount));
  if (choices.twice?.includes(name)) {
    // `--twice` lets a service run in both swarms at once. `single` is a reason against that which it cannot override.
    if (single) yield blocks(`a ${single} cannot run in both swarms at once: omit --twice`);
    else if (written.length > 0) yield differs("with --twice, Docker and Skep write its data at the same time");
  }
  // `homes` has the node of each replica. A source with `{{.Task.Slot}}` gives each replica its own data.
  const lastSlot = homes.at(-1)?.slot ?? 0;
  const hasSlotData = written.some(({ Source = "" }) => sourceIn(Source, service, 1) !== sourceIn(Source, service, 2));
  if (hasSlotData && lastSlot > (spec.Mode.Replicated?.Replicas ?? 1))
    yield blocks(
      "its replica numbers have gaps, and renumbered replicas would not find their volumes: " +
        `scale it to ${lastSlot} before migrating`,
    );
  const homeless = spec.Mode.Replicated ? Math.max(spec.Mode.Replicated.Replicas ?? 1, 1) - homes.length : 0;
  if (homeless > 0 && written.some((mount) => !isBind(mount)))
    yield differs(
      `Docker has no record of the node for ${plural(homeless, "slot")}, ` +
        "so Skep may start the task on a node without its volume",
    );
}

function names(objects: readonly { readonly name: string }[]): string {
  return listSome(
    objects.map(({ name }) => name),
    10,
  );
}
