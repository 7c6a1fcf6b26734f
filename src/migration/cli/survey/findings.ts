// Finds what blocks a migration, and what will differ after it. Each text that blocks names its remedy.

import { groupBy, isAddress, listSome, plural } from "../../../base/index.js";
import { type Task } from "../../../docker/index.js";
import { isParked } from "../../docker/index.js";
import { type Finding, type MigrationPlan, migrationPorts, type PlannedNetwork, type PlannedService } from "../plan.js";
import { constrainedNodeIds } from "../translate.js";
import type { PlanOptions } from "./choices.js";
import type { HostFacts } from "./hosts.js";
import type { DockerSwarm } from "./read.js";
import { networkRefusal, payloadRefusal, serviceRefusal, settingsRefusal } from "./refusals.js";
import { hasExclusiveData, isBind, isDockerSocket, mountsOf, writtenMounts } from "./services.js";
import { idIn, sourceIn, splitVolumes } from "./volumes.js";

interface Survey {
  readonly plan: Omit<MigrationPlan, "findings">;
  readonly swarm: DockerSwarm;
  readonly hosts: readonly HostFacts[];
  readonly options: PlanOptions;
}

export const blocks = (text: string): Finding => ({ level: "blocks", text });
export const differs = (text: string): Finding => ({ level: "differs", text });

export function findingsOf(survey: Survey): readonly Finding[] {
  const { plan, swarm, hosts, options } = survey;
  const groupOf = new Map(
    plan.groups.flatMap((group) => [...group.serviceIds, ...group.networkIds].map((id) => [id, group.name])),
  );
  const about = (kind: string, { id, name }: PlannedService | PlannedNetwork, findings: Iterable<Finding>) => {
    const group = groupOf.get(id);
    return [...findings].map(({ level, text }) => ({
      level,
      text: `${kind} ${name}: ${text}`,
      ...(group && { group }),
    }));
  };
  const networks = new Map(plan.networks.map((network) => [network.id, network]));
  const updates = new Map(swarm.services.map(({ ID, UpdateStatus }) => [ID, UpdateStatus?.State]));
  const tasks = groupBy(swarm.tasks, ({ ServiceID }) => ServiceID);
  const volumes = groupBy(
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
        `volume ${volume}: ${names(services)} use it on different nodes, and Skep gives it one home: give each its own name`,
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

function refused(refusal: string | undefined): readonly Finding[] {
  return refusal === undefined ? [] : [blocks(`Skep refuses it: ${refusal}`)];
}

/** Reports parked services that the journal does not know. */
function* parkedFindings({ plan }: Survey): Generator<Finding> {
  // The plan leaves out the services that the journal knows as migrated. Without the journal, Docker's state is misleading.
  const parked = plan.services.filter(({ spec }) => isParked(spec));
  if (parked.length > 0)
    yield blocks(
      `an earlier move has parked ${names(parked)}, but no Skep manager with its journal answers here: start Skep, or name another manager`,
    );
}

function* settingsFindings({ plan, swarm, options }: Survey): Generator<Finding> {
  const { CAConfig, EncryptionConfig } = swarm.cluster.Spec;
  const refusal = options.isCopy ? undefined : settingsRefusal(plan.cluster);
  if (refusal) yield blocks(`Skep refuses a setting of the swarm: ${refusal}`);
  if (EncryptionConfig.AutoLockManagers)
    yield differs("Skep's managers are not locked: run skep swarm update --autolock after the move");
  if (CAConfig.ExternalCAs?.length)
    yield differs("Skep uses a CA of its own: run skep swarm ca --rotate --external-ca after the move");
  const pinned = plan.services.filter(({ spec }) => constrainedNodeIds(spec).length > 0);
  if (pinned.length > 0)
    yield differs(
      `nodes get new ids: the node.id constraints of ${names(pinned)} are rewritten, so change them in your files`,
    );
  const clients = plan.services.filter(({ spec }) => mountsOf(spec).some(isDockerSocket));
  if (clients.length > 0)
    yield differs(`docker.sock in ${names(clients)} leads to Skep, and shows only the services there`);
}

function* nodeFindings({ plan, swarm, hosts }: Survey): Generator<Finding> {
  const failures = new Map(hosts.map(({ nodeId, failure }) => [nodeId, failure]));
  const systems = new Map(swarm.nodes.map(({ ID, Description }) => [ID, Description?.Platform?.OS]));
  for (const { id, hostname, address, isReady } of plan.nodes) {
    const system = systems.get(id) ?? "linux";
    if (!isReady) yield blocks(`node ${hostname} is down: bring it back, or remove it with docker node rm`);
    else if (system !== "linux") yield blocks(`node ${hostname} runs ${system}, and Skep needs Linux: remove the node`);
    else if (!isAddress(address)) yield blocks(`node ${hostname} has no IP address in Docker: let it join again`);
    else if (failures.get(id)) yield blocks(`node ${hostname}: ${failures.get(id)}`);
  }
}

/** What follows from two clusters on the same hosts. */
function* besideDockerFindings({ plan, swarm, hosts }: Survey): Generator<Finding> {
  const [pool] = plan.cluster.DefaultAddrPool;
  const renumbered = plan.networks.filter(
    (each) => each.request?.Driver === "overlay" && each.fixedSubnets.length === 0,
  );
  if (pool === undefined)
    yield blocks("Docker's subnets and the hosts' routes leave no private addresses for Skep: remove a wide route");
  else if (renumbered.length > 0) yield differs(`new subnets from ${pool}: ${names(renumbered)}`);
  yield differs(
    `nodes use ${migrationPorts.manager}/tcp and ${migrationPorts.dataPath}/udp instead of Docker's ports, also after the move`,
  );
  const withData = plan.services.filter(hasExclusiveData);
  if (withData.length > 0) {
    const text = `Docker's nodes are paused while Skep has the data of ${names(withData)}`;
    yield plan.groups.length === 1
      ? differs(text)
      : {
          level: "warns",
          text: `${text}. A group that stays in Docker keeps running, but Docker restarts and updates none of its tasks: move all groups, or pass --keep-active`,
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
    const text = `group ${group}: the switch of a UDP port from Docker's own ingress (IPVS) is unproven, so watch that port`;
    yield { level: "warns", group, text };
  }
  if (swarm.cluster.DataPathPort === migrationPorts.dataPath)
    yield blocks(`Docker's overlay networks use ${migrationPorts.dataPath}/udp, which Skep needs: use skep move copy`);
  for (const { name: group, stopsFirst, containers } of plan.groups) {
    if (!stopsFirst || containers.length === 0) continue;
    const text = `group ${group}: plain containers lose their addresses, also one from --ip: ${names(containers)}. A newer engine may refuse to reconnect them, and the group then goes back after its stop. Remove them first, and create them again in Skep`;
    yield { level: "warns", group, text };
  }
  const stopped = hosts.flatMap(({ containers }) => containers).filter(({ isRunning }) => !isRunning);
  if (stopped.length > 0)
    yield differs(`stopped containers must be connected to their networks again: ${names(stopped)}`);
}

function* payloadFindings({ plan }: Survey): Generator<Finding> {
  for (const kind of ["secret", "config"] as const) {
    for (const payload of plan[`${kind}s`]) {
      const refusal = payloadRefusal(kind, payload);
      if (refusal) yield blocks(`${kind} ${payload.Spec.Name}: Skep refuses it: ${refusal}`);
    }
  }
}

function* networkFindings(network: PlannedNetwork, { plan, hosts, options }: Survey): Generator<Finding> {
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
): Generator<Finding> {
  if (job === "running")
    yield blocks("the job still runs, and would run again in Skep: wait for its end, or remove it");
  if (update === "updating" || update === "rollback_started") yield blocks("Docker is updating it: wait for the end");
  const wanted = JSON.stringify(spec.TaskTemplate.ContainerSpec);
  const isOld = ({ Spec, Status }: Task) => Status.State === "running" && JSON.stringify(Spec.ContainerSpec) !== wanted;
  if ((update === "paused" || update === "rollback_paused") && tasks.some(isOld))
    yield blocks(
      "its update is paused, and Skep would run the new spec in all slots: update it again, or roll it back",
    );
}

/** Reports anonymous volumes. A container has a volume that its spec does not name if the image declares it. */
function* anonymousFindings(
  { name, spec }: PlannedService,
  volumes: HostFacts["volumes"],
  { choices, isCopy }: PlanOptions,
): Generator<Finding> {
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

function* mountFindings(service: PlannedService, { choices }: PlanOptions): Generator<Finding> {
  const { name, spec, single, homes } = service;
  for (const mount of mountsOf(spec)) {
    const id = idIn(mount, service);
    const what = `${isBind(mount) ? "folder" : "volume"} ${mount.Source} depends on the ${id}'s id`;
    if (id === "task") yield differs(`${what}, so it starts empty, as after each restart`);
    else if (id) yield blocks(`${what}, which changes: use .Service.Name, .Node.Hostname or a fixed name`);
  }
  const written = writtenMounts(spec).filter((mount) => !isDockerSocket(mount));
  if (choices.twice?.includes(name)) {
    if (single) yield blocks(`a ${single} cannot run twice: leave out --twice`);
    else if (written.length > 0) yield differs("with --twice, Docker and Skep write its data at the same time");
  }
  const lastSlot = homes.at(-1)?.slot ?? 0;
  const hasSlotData = written.some(({ Source = "" }) => sourceIn(Source, service, 1) !== sourceIn(Source, service, 2));
  if (hasSlotData && lastSlot > (spec.Mode.Replicated?.Replicas ?? 1))
    yield blocks(`its slots have gaps, and new numbers would miss their data: scale it to ${lastSlot} for the move`);
  const homeless = spec.Mode.Replicated ? Math.max(spec.Mode.Replicated.Replicas ?? 1, 1) - homes.length : 0;
  if (homeless > 0 && written.some((mount) => !isBind(mount)))
    yield differs(`Docker knows no node for ${plural(homeless, "slot")}, so Skep may start it away from its volume`);
}

function names(objects: readonly { readonly name: string }[]): string {
  return listSome(
    objects.map(({ name }) => name),
    10,
  );
}
