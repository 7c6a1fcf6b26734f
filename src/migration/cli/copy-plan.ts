// The decisions of `skep move copy`: which new node replaces which old node, and which data the user must copy.
import { CliError } from "../../cli/errors.ts";
import type { Node, Service, Task } from "../../docker/index.ts";
import type { MigrationIssue, MigrationPlan, PlannedNode } from "./plan.ts";
import { shown } from "./plan-text.ts";
import { blocks, differs } from "./survey/findings.ts";
import { isBind, isDockerSocket, mountsOf } from "./survey/services.ts";
import { isOnNode, sourceIn } from "./survey/volumes.ts";
import { constrainedNodeIds } from "./translate.ts";

/** The new node by the id of the old node. */
export type NodePairs = ReadonlyMap<string, Node>;

/** Pairs old nodes with new nodes. Without `--node`, a node is replaced by the one with its hostname. */
export function pairNodes(
  old: readonly PlannedNode[],
  fresh: readonly Node[],
  chosen: readonly (readonly [string, string])[],
): NodePairs {
  const named = (name: string) => fresh.filter(({ ID, Description }) => ID === name || Description.Hostname === name);
  const pairs = new Map<string, Node>();
  for (const { id, hostname } of old) {
    const [node, other] = named(hostname);
    if (node && !other) pairs.set(id, node);
  }
  for (const [from, to] of chosen) {
    const source = onlyOne(
      old.filter(({ id, hostname }) => id === from || hostname === from),
      from,
      "Docker",
    );
    pairs.set(source.id, onlyOne(named(to), to, "Skep"));
  }
  return pairs;
}

function onlyOne<T>([node, other]: readonly T[], name: string, side: string): T {
  if (node === undefined) throw new CliError(`--node: the ${side} swarm has no node ${shown(name)}`);
  if (other !== undefined)
    throw new CliError(`--node: several nodes of the ${side} swarm are named ${shown(name)}: use the id`);
  return node;
}

/** `present`: the services that the new swarm had before. */
export function copyFindings(
  plan: MigrationPlan,
  pairs: NodePairs,
  present: readonly Service[],
): readonly MigrationIssue[] {
  const taken = new Set(present.map(({ Spec }) => Spec.Name?.toLowerCase()));
  const unpaired = new Map(plan.nodes.filter(({ id }) => !pairs.has(id)).map((node) => [node.id, node]));
  const remedy = ({ hostname }: PlannedNode) => `specify its replacement with --node ${hostname}=NEW`;
  return [
    ...plan.services.flatMap(({ name, spec }) => [
      ...(taken.has(name.toLowerCase())
        ? [blocks(`service ${name}: the new swarm already has a service with this name: remove it`)]
        : []),
      ...constrainedNodeIds(spec)
        .flatMap((id) => unpaired.get(id) ?? [])
        .map((node) =>
          blocks(`service ${name}: a placement constraint refers to the ID of node ${node.hostname}: ${remedy(node)}`),
        ),
    ]),
    ...[...unpaired.values()]
      .filter(({ labels }) => Object.keys(labels).length > 0)
      .map((node) => differs(`the labels of ${node.hostname} are not copied to any new node: ${remedy(node)}`)),
  ];
}

/** Service, data, old node and new node: for each volume on a node's disk, and each bind mount. */
export function dataRows(
  plan: MigrationPlan,
  pairs: NodePairs,
  fresh: readonly Node[],
  serviceIds: ReadonlyMap<string, string>,
  tasks: readonly Task[],
): readonly (readonly string[])[] {
  const oldNames = new Map(plan.nodes.map(({ id, hostname }) => [id, hostname]));
  const newNames = new Map(fresh.map(({ ID, Description }) => [ID, Description.Hostname ?? ID]));
  const placed = new Map(
    tasks.map(({ ServiceID, Slot, NodeID = "" }) => [`${ServiceID}.${Slot}`, newNames.get(NodeID)]),
  );
  const rows = plan.services.flatMap((service) => {
    // `homes` has the old node of each replica. Its data goes to the node on which Skep has placed that replica.
    const places = service.homes.map(({ slot, nodeId }) => ({
      slot,
      from: oldNames.get(nodeId) ?? nodeId,
      to:
        placed.get(`${serviceIds.get(service.name)}.${slot}`) ??
        pairs.get(nodeId)?.Description.Hostname ??
        "no node yet",
    }));
    const anywhere = [{ slot: 1, from: "its nodes", to: "its nodes" }];
    return mountsOf(service.spec)
      .filter((mount) => isOnNode(mount) || (isBind(mount) && !isDockerSocket(mount)))
      .flatMap((mount) =>
        (places.length > 0 ? places : anywhere).map(({ slot, from, to }) => {
          // A source with a template such as `{{.Node.Hostname}}` has another name on the new node.
          const [old, renamed] = [from, to].map((node) =>
            sourceIn(mount.Source ?? "", service, slot, places.length > 0 ? node : undefined),
          );
          return [
            service.name,
            `${isBind(mount) ? "directory" : "volume"} ${old}${old === renamed ? "" : ` as ${renamed}`}`,
            from,
            to,
          ];
        }),
      );
  });
  return [...new Map(rows.map((row) => [JSON.stringify(row), row])).values()];
}

/** One finding for each service with a task that fits no node. */
export function unplaced(serviceIds: ReadonlyMap<string, string>, tasks: readonly Task[]): readonly MigrationIssue[] {
  const waiting = Map.groupBy(
    tasks.filter(({ NodeID }) => !NodeID),
    ({ ServiceID }) => ServiceID,
  );
  return [...serviceIds].flatMap(([name, id]) => {
    const [task] = waiting.get(id) ?? [];
    return task ? differs(`service ${name} cannot be scheduled yet: ${task.Status.Err ?? task.Status.State}`) : [];
  });
}
