// Finds the services of a Compose file that must run on one node because they share local data, and labels them as a
// group.
//
// For example, `api` writes the volume `uploads`, and `thumbs` reads it and reserves 2 CPUs:
//
// 1. `usersOfSharedData` ties the two together, and `groupNames` names the group after the first, `shop_api`.
// 2. Each gets the label `skep.group: shop_api`.
// 3. A deploy may create `api` before `thumbs` exists. So `api` also gets a label with the needs of `thumbs`, and the
//    scheduler picks a node that has those 2 CPUs too.

import { isJob, type Mount, modelOf, type ServiceSpec } from "../../docker/index.ts";
import {
  allowancesOf,
  antiAffinity,
  autoscalingOf,
  dataLabel,
  type ExpectedMember,
  expectedMembersLabel,
  expectedMembersMax,
  hasOneSlot,
  isDataSource,
  isLocalVolume,
  noGroup,
  placementGroup,
  sidecarLabel,
  volumesFrom,
} from "../../model/index.ts";
import type { StackService } from "./service.ts";

/**
 * A range of ports must not make the other members' specs too large.
 * @limit Stacks: host ports of a group's member that count before a deploy has created it
 */
const expectedPortsMax = 64;

/** `projectDirectories`: the sources of the bind mounts that belong to the project. */
export function withGroups(
  services: readonly StackService[],
  projectDirectories: ReadonlyMap<string, string>,
  warn: (service: StackService, message: string) => void,
): readonly StackService[] {
  const byName = new Map(services.map((service) => [service.name, service]));
  /** A sidecar goes with its owner, and a `pre_start` step with its service. */
  const leaderOf = (service: StackService): StackService => {
    // The loop also visits the services that it adds, and ends at one that follows no other.
    const chain = new Set([service]);
    for (const each of chain) chain.add(byName.get(each.precedes?.service ?? ownerOf(each) ?? "") ?? each);
    return [...chain].at(-1) ?? service;
  };
  const eligible = services.filter((service) => mayJoin(leaderOf(service).spec));
  // Each *tie* lists services that must share a node.
  const ties = [
    ...usersOfSharedData(eligible, projectDirectories),
    ...eligible.map((service) => [service, ...sourcesOf(service).flatMap((name) => byName.get(name) ?? [])]),
  ];
  const names = groupNames(ties.map((tied) => tied.map(leaderOf).filter(({ spec }) => mayJoin(spec))));
  const groupOf = (service: StackService): string | undefined => {
    const leader = leaderOf(service);
    const name = labelOf(leader) ?? names.get(leader);
    return hasOneTask(leader.spec) && name !== noGroup ? name : undefined;
  };
  // A service without a group still forms a unit with its sidecars and steps, under its leader.
  const members = Map.groupBy(services, (service) => groupOf(service) ?? leaderOf(service));
  const needs = new Map<StackService, ExpectedMember | undefined>();
  return services.map((service) => {
    const name = groupOf(service);
    // A sidecar runs on its owner's node anyway, so it gets no labels.
    if (ownerOf(service) !== undefined) return { ...service, group: name };
    const group = members.get(name ?? service) ?? [];
    // `expected` has the needs of the other members. `pre_start` steps (with `precedes`) do not count as such members.
    const isLoneStep = name === undefined && service.precedes !== undefined;
    const others = isLoneStep ? [] : group.filter((other) => other !== service && !other.precedes);
    const all = others.flatMap((other) => needs.getOrInsertComputed(other, () => needsOf(other)) ?? []);
    const expected = all.slice(0, expectedMembersMax);
    if (all.length > expected.length) warn(service, tooManyText(`${expectedMembersMax} other members`));
    const isMember = group.length > 1;
    if (isMember && !isJob(service.spec) && hostPortsOf(service.spec).length > expectedPortsMax)
      warn(service, tooManyText(`${expectedPortsMax} host ports of this service`));
    const Labels = {
      ...service.spec.Labels,
      ...(name !== undefined && { [placementGroup.name]: name }),
      ...(expected.length > 0 && { [expectedMembersLabel]: JSON.stringify(expected) }),
    };
    return { ...service, group: name, spec: { ...service.spec, Labels } };
  });
}

const tooManyText = (counted: string): string =>
  `its group's first deploy considers only ${counted}, so it can choose a node on which a member does not fit: add a placement constraint`;

export function hasOneTask(spec: ServiceSpec): boolean {
  return hasOneSlot(modelOf(spec)) && autoscalingOf(modelOf(spec)) === undefined;
}

/** Whether the file may ask for different nodes for these services. */
export function areKeptApart(specs: readonly ServiceSpec[]): boolean {
  const differ = (valueIn: (spec: ServiceSpec) => string | undefined) =>
    new Set(specs.map(valueIn).filter(Boolean)).size > 1;
  const hostPorts = specs.flatMap(hostPortsOf);
  return (
    specs.some((spec) => optsOut(spec) || spec.Labels?.[antiAffinity.name] !== undefined) ||
    differ(({ TaskTemplate }) => TaskTemplate.Placement?.Constraints?.join()) ||
    differ(({ Labels }) => Labels?.[placementGroup.name]) ||
    new Set(hostPorts).size < hostPorts.length
  );
}

function hostPortsOf({ EndpointSpec }: ServiceSpec): readonly string[] {
  return (EndpointSpec?.Ports ?? []).flatMap(({ PublishMode, PublishedPort, Protocol = "tcp" }) =>
    PublishMode === "host" && PublishedPort ? `${PublishedPort}/${Protocol}` : [],
  );
}

function optsOut({ Labels }: ServiceSpec): boolean {
  return Labels?.[placementGroup.name] === noGroup || Labels?.[dataLabel] === "prefer";
}

function mayJoin(spec: ServiceSpec): boolean {
  return hasOneTask(spec) && !optsOut(spec);
}

/**
 * The services that mount each volume or directory that one of them writes.
 *
 * The stack's own volumes always count. A directory or an external volume may exist on several nodes, as on NFS, so
 * it does not count if the file asks for different nodes for its users. Otherwise a directory of the project counts.
 * Any other source counts only if one of its users also shares data with a different set of services. If not, the
 * scheduler brings the users together on the node with the data, should that turn out to be local.
 */
function usersOfSharedData(
  services: readonly StackService[],
  projectDirectories: ReadonlyMap<string, string>,
): readonly (readonly StackService[])[] {
  const uses = services.flatMap((service) =>
    (service.precedes ? [] : mountsOf(service).filter(mayBeLocal)).map((mount) => ({ service, mount })),
  );
  const shared = [...Map.groupBy(uses, ({ mount }) => mount.Source ?? "")]
    .filter(([, list]) => list.some(({ mount }) => !mount.ReadOnly))
    .map(([source, list]) => ({
      source,
      isOwnVolume: list.some(({ mount }) => mount.VolumeOptions?.Labels !== undefined),
      users: new Set(list.map(({ service }) => service)),
    }))
    .filter(({ users }) => users.size > 1);
  const overlaps = (a: ReadonlySet<StackService>, b: ReadonlySet<StackService>): boolean =>
    !a.isDisjointFrom(b) && !a.isSubsetOf(b) && !b.isSubsetOf(a);
  return shared
    .filter(({ source, isOwnVolume, users }) => {
      if (isOwnVolume) return true;
      if (areKeptApart([...users].map(({ spec }) => spec))) return false;
      return projectDirectories.has(source) || shared.some((other) => overlaps(users, other.users));
    })
    .map(({ users }) => [...users]);
}

function mayBeLocal({ Type, Source = "", VolumeOptions }: Mount): boolean {
  const { Name = "", Options } = VolumeOptions?.DriverConfig ?? {};
  if (Type !== "bind" && Type !== "volume") return false;
  const isTemplate = Source.includes("{{");
  return isDataSource(Source) && !isTemplate && isLocalVolume(Name, Options ?? {});
}

/** Merges the ties. A group takes the label that one of its members has, or else the name of its first member. */
function groupNames(ties: readonly (readonly StackService[])[]): ReadonlyMap<StackService, string | undefined> {
  const sets = new Map<StackService, ReadonlySet<StackService>>();
  for (const tied of ties) {
    const merged = new Set([...new Set(tied.map((each) => sets.get(each) ?? [each]))].flatMap((set) => [...set]));
    if (merged.size > 1) for (const each of merged) sets.set(each, merged);
  }
  return new Map(
    [...new Set(sets.values())].flatMap((set) => {
      const members = [...set];
      const name = members.map(labelOf).find(Boolean) ?? members.map((each) => each.name).sort()[0];
      return members.map((each) => [each, name] as const);
    }),
  );
}

/** Undefined: any node suits the service. */
function needsOf(service: StackService): ExpectedMember | undefined {
  const { Placement, Resources } = service.spec.TaskTemplate;
  // A job needs its resources only while it runs.
  const reserved = isJob(service.spec) ? undefined : Resources?.Reservations;
  const { NanoCPUs: cpus = 0, MemoryBytes: memory = 0 } = reserved ?? {};
  const generic = (reserved?.GenericResources ?? []).map(({ DiscreteResourceSpec }) => ({
    kind: DiscreteResourceSpec?.Kind ?? "",
    count: DiscreteResourceSpec?.Value ?? 0,
  }));
  const hostPorts = isJob(service.spec) ? [] : hostPortsOf(service.spec).slice(0, expectedPortsMax);
  const constraints = Placement?.Constraints ?? [];
  const allowances = allowancesOf(modelOf(service.spec));
  const isSidecar = ownerOf(service) !== undefined || sourcesOf(service).length > 0;
  const hasNeeds =
    isSidecar || cpus + memory > 0 || [constraints, allowances, hostPorts, generic].some(({ length }) => length > 0);
  if (!hasNeeds) return undefined;
  const optional = { ...(hostPorts.length > 0 && { hostPorts }), ...(generic.length > 0 && { generic }) };
  return { name: service.name, isSidecar, cpus, memory, constraints, allowances, ...optional };
}

const labelOf = ({ spec }: StackService): string | undefined => spec.Labels?.[placementGroup.name];
const mountsOf = ({ spec }: StackService): readonly Mount[] => spec.TaskTemplate.ContainerSpec?.Mounts ?? [];

function ownerOf({ spec }: StackService): string | undefined {
  return sidecarLabel.parse(spec.TaskTemplate.ContainerSpec?.Labels?.[sidecarLabel.name] ?? "")?.owner;
}

/** The services in this one's `volumes_from`. */
function sourcesOf({ spec }: StackService): readonly string[] {
  const label = spec.TaskTemplate.ContainerSpec?.Labels?.[volumesFrom.name] ?? "";
  return volumesFrom.parse(label)?.map(({ service }) => service) ?? [];
}
