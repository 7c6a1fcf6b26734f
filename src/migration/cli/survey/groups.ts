// Finds the groups: services that reach each other through a network, or that share data, must migrate together.
import { type Mount, stackLabel } from "../../../docker/index.ts";
import type { Group, PlainContainer, PlannedNetwork, PlannedService } from "../plan.ts";
import { isBind, isDockerSocket, mountsOf, networkTargets } from "./services.ts";
import { sourcesOf } from "./volumes.ts";

export function planGroups(
  services: readonly PlannedService[],
  networks: readonly PlannedNetwork[],
  containers: readonly PlainContainer[],
): readonly Group[] {
  // The ingress network and the predefined ones, which have no `request`, do not tie services together.
  const shared = networks.filter(({ request }) => request && !request.Ingress);
  const sharedIds = new Set(shared.map(({ id }) => id));
  const sets = new DisjointSets();
  for (const service of services) {
    for (const id of networkTargets(service.spec)) if (sharedIds.has(id)) sets.join(service.id, id);
    for (const key of dataKeys(service)) sets.join(service.id, key);
  }
  joinNestedDirectories(services, sets);
  for (const { id, networkId } of containers) sets.join(id, networkId);
  const servicesIn = Map.groupBy(services, ({ id }) => sets.find(id));
  const networksIn = Map.groupBy(shared, ({ id }) => sets.find(id));
  const containersIn = Map.groupBy(containers, ({ id }) => sets.find(id));
  const found = [...new Set([...servicesIn.keys(), ...containersIn.keys()])].map((root) => {
    const members = (servicesIn.get(root) ?? []).toSorted(byName);
    const used = networksIn.get(root) ?? [];
    // Such a network cannot exist in both swarms on one host, so the whole group must stop in Docker first.
    const stopsFirst = used.some(
      ({ fixedSubnets, request }) => fixedSubnets.length > 0 || request?.Driver !== "overlay",
    );
    const group: Group = {
      name: largestStack(members) ?? members[0]?.name ?? used[0]?.name ?? "",
      serviceIds: members.map(({ id }) => id),
      networkIds: used.map(({ id }) => id),
      stopsFirst,
      containers: containersIn.get(root) ?? [],
    };
    // A `single` service must stop in Docker before it starts in Skep. Groups without downtime are sorted first.
    const isInterrupted = stopsFirst || members.some(({ single, job }) => single && !job);
    return { group, isInterrupted, name: members[0]?.name ?? group.name };
  });
  const names = uniqueNames(found.toSorted(byName));
  return found
    .map(({ group, isInterrupted }) => ({ group, isInterrupted, name: names.get(group) ?? "" }))
    .toSorted((a, b) => Number(a.isInterrupted) - Number(b.isInterrupted) || byName(a, b))
    .map(({ group, name }) => ({ ...group, name }));
}

/** The keys of a service's data. Volumes with different names can still be one directory or one export. */
function dataKeys(service: PlannedService): readonly string[] {
  return mountsOf(service.spec)
    .filter(({ Type }) => Type === "volume")
    .flatMap((mount) => {
      const { device, type } = mount.VolumeOptions?.DriverConfig?.Options ?? {};
      const names = sourcesOf(mount, service).map((name) => `volume ${name}`);
      return device && type !== "tmpfs" ? [...names, `device ${device}`] : names;
    });
}

/**
 * Joins services that write the same directory, or one inside the other's. Only writers count, because monitoring tools
 * read `/` on every node.
 */
function joinNestedDirectories(services: readonly PlannedService[], sets: DisjointSets): void {
  const isWritten = (mount: Mount) => isBind(mount) && !mount.ReadOnly && !isDockerSocket(mount);
  const directories = services.flatMap((service) =>
    mountsOf(service.spec)
      .filter(isWritten)
      .flatMap((mount) => sourcesOf(mount, service))
      .map((path) => ({ id: service.id, parts: path.split("/").filter(Boolean) })),
  );
  const writers = new Map(directories.map(({ id, parts }) => [parts.join("/"), id]));
  for (const { id, parts } of directories) {
    for (let depth = 0; depth <= parts.length; depth++)
      sets.join(id, writers.get(parts.slice(0, depth).join("/")) ?? id);
  }
}

function largestStack(services: readonly PlannedService[]): string | undefined {
  const stacks = Map.groupBy(services, ({ spec }) => spec.Labels?.[stackLabel] ?? "");
  stacks.delete("");
  return [...stacks].toSorted(([, a], [, b]) => b.length - a.length)[0]?.[0];
}

/** The parts of a stack that share nothing are named after their first services. */
function uniqueNames(found: readonly { readonly group: Group; readonly name: string }[]): ReadonlyMap<Group, string> {
  const sharing = Map.groupBy(found, ({ group }) => group.name);
  const taken = new Set<string>();
  return new Map(
    found.map(({ group, name: first }) => {
      const wanted = sharing.get(group.name)?.length === 1 ? group.name : first;
      let name = wanted;
      for (let number = 2; taken.has(name); number++) name = `${wanted}-${number}`;
      taken.add(name);
      return [group, name];
    }),
  );
}

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name < b.name ? -1 : Number(a.name > b.name);
}

class DisjointSets {
  readonly #parents = new Map<string, string>();

  find(key: string): string {
    const path: string[] = [];
    let root = key;
    for (let parent = this.#parents.get(root); parent !== undefined; parent = this.#parents.get(root)) {
      path.push(root);
      root = parent;
    }
    for (const each of path) this.#parents.set(each, root);
    return root;
  }

  join(a: string, b: string): void {
    const rootA = this.find(a);
    const rootB = this.find(b);
    if (rootA !== rootB) this.#parents.set(rootA, rootB);
  }
}
