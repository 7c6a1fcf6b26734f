// Refuses a change that would put data into a pool which cannot hold it, or hide a pool's data from a task. Pure.

import { NodeAvailability, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  asksForOneHome,
  type ChangeFinding,
  type DataChange,
  dataName,
  dataPolicy,
  dataUsesOf,
  failoverManagersMin,
  formerPointsKeptMs,
  groupKeyOf,
  hasOneSlot,
  isBindDirectory,
  isBlankDirectory,
  isJob,
  isResponsive,
  isWithin,
  nodeName,
  oneHomeRemedy,
  snapshotsLabel,
  writtenDataOf,
} from "../../../model/index.ts";
import {
  allowsNode,
  hasFailoverLabel,
  hasFirmHome,
  hasPoolLabel,
  isInPool,
  managerCount,
  specOf,
  type View,
} from "../../../store/index.ts";
import type { NodeFacts } from "./facts.ts";

// A *pool* is a file system with snapshots, which a label asks for. Removing the label resolves most refusals here.
const withoutLabel = `remove the label ${snapshotsLabel.name}`;

/** A rollback is never refused for a pool. Data that cannot move in stays where it is, and becomes a problem. */
export function poolFindings(view: View, change: DataChange, facts: NodeFacts): readonly ChangeFinding[] {
  const { cause, before, after, staying } = change;
  // `rollback` is that of a stack, and `return` that of one service.
  if (cause === "rollback" || cause === "return") return [];
  // `before` and `after` are the specs of the changed services, and `staying` those of the rest of the stack.
  const known = pooledData([...before, ...staying]);
  const wanted = pooledData([...after, ...staying]);
  const added = [...wanted].filter(([id]) => !known.has(id) && !view.table("volume").get(id)?.pool?.nodeId);
  return [
    ...tooFewManagers(view, change),
    ...hiddenLinks(
      view,
      change,
      [...wanted.keys()],
      added.map(([id]) => id),
    ),
    ...added.flatMap(([id, spec]) => [
      // A finding with remedies refuses the change. One without only warns that the tasks stop briefly, which does not
      // concern a new service, even if its `pre_start` step has written the data.
      ...obstacles(view, id, spec, facts).filter(({ remedies }) => remedies || before.length > 0),
      ...homeless(view, id, spec, facts),
    ]),
    ...[...known].flatMap(([id, spec]) => (wanted.has(id) ? [] : departure(view, id, spec, after))),
  ].filter((finding, at, all) => all.findIndex(({ text }) => text === finding.text) === at);
}

/** A service that has the label keeps it in a swarm that has shrunk. A problem then says that it has no effect. */
function tooFewManagers(view: View, { before, after }: DataChange): readonly ChangeFinding[] {
  const known = new Set(before.filter(hasFailoverLabel).map(nameOf));
  const added = after.filter((spec) => hasFailoverLabel(spec) && !known.has(nameOf(spec))).map(nameOf);
  const count = added.length > 0 ? managerCount(view) : failoverManagersMin;
  return (count < failoverManagersMin ? added : []).map((service) => ({
    service,
    text: `${snapshotsLabel.name}=failover of ${service} needs three managers, but the swarm has ${count}`,
    remedies: ["add managers", `use ${snapshotsLabel.name}=standby`],
  }));
}

/** The data of the labelled services, of their groups, and of the services that write any of it, each with a writer. */
function pooledData(specs: readonly ServiceSpec[]): ReadonlyMap<string, ServiceSpec> {
  const found = new Map<string, ServiceSpec>();
  const members = new Set(specs.filter(hasPoolLabel));
  for (const member of members) {
    for (const { id, place } of writtenDataOf(member)) if (place === "local") found.getOrInsert(id, member);
    for (const other of specs) {
      const isGrouped = groupKeyOf(member) !== "" && groupKeyOf(other) === groupKeyOf(member);
      if (isGrouped || writtenDataOf(other).some(({ id }) => found.has(id))) members.add(other);
    }
  }
  return found;
}

/** A directory in a pool is a symlink, which leads nowhere in a container that mounts its parent. */
function hiddenLinks(
  view: View,
  { before, after, staying }: DataChange,
  wanted: readonly string[],
  added: readonly string[],
) {
  const pathsOf = (spec: ServiceSpec) =>
    dataUsesOf(spec).flatMap(({ id }) => (isBindDirectory(id) ? { id, spec } : []));
  const old = new Set(before.flatMap(pathsOf).map(({ id }) => id));
  const fresh = after.flatMap(pathsOf).filter(({ id }) => !old.has(id));
  const newLinks = added.filter(isBindDirectory);
  if (fresh.length + newLinks.length === 0) return [];
  const replaced = new Set([...before, ...after].map(nameOf));
  const others =
    newLinks.length > 0
      ? [...view.table("service").all()].flatMap((each) => (replaced.has(each.name) ? [] : specOf(view, each)))
      : [];
  const stored = [...view.table("volume").by("pool", "any")].flatMap(({ id, pool }) => (pool?.nodeId ? id : []));
  // Only what this change introduces is checked: a new symlink against all mounts, and a new mount against all links.
  const pairs = [
    ...[...after, ...staying, ...others].flatMap(pathsOf).flatMap((outer) => newLinks.map((link) => ({ outer, link }))),
    ...fresh.flatMap((outer) => [...wanted, ...stored].map((link) => ({ outer, link }))),
  ];
  return pairs.flatMap(({ outer: { id, spec }, link }): ChangeFinding | readonly [] => {
    if (id === link || !isWithin(link, id)) return [];
    const text = `${nameOf(spec)} mounts ${id}, and would not see the files of ${link}, which is a symlink while it is in a pool`;
    return {
      service: nameOf(spec),
      text,
      remedies: ["mount directories that do not contain each other", withoutLabel],
    };
  });
}

/** Finds what keeps the data out of a pool on its *home* (the node that has it), or on each possible home. */
function obstacles(view: View, id: string, spec: ServiceSpec, facts: NodeFacts): readonly ChangeFinding[] {
  const service = nameOf(spec);
  const home = hasFirmHome(view, id) ? view.table("volume").get(id)?.home : undefined;
  return facts.poolAnswersOn(id).flatMap((answer): ChangeFinding | readonly [] => {
    const { node } = answer;
    const isCandidate =
      node.spec?.availability === NodeAvailability.ACTIVE && isResponsive(node) && allowsNode(view, spec, node.id);
    if (!(home ? node.id === home : isCandidate) || !node.description?.engine) return [];
    const name = nodeName(node);
    // A node that can make a pool reports an empty obstacle. One that knows no pools reports none at all.
    const obstacle = answer.copies
      ? (answer.poolObstacle ?? "its Skep version or its engine has no pools")
      : `it ${answer.unanswered.message}`;
    const elsewhere = home ? [] : [`keep ${service} off ${name} with a constraint`];
    if (obstacle)
      return {
        service,
        text: `${name} cannot make a pool for ${service}: ${obstacle}`,
        remedies: [`check the node with 'skep doctor --snapshots'`, ...elsewhere, withoutLabel],
      };
    const copy = answer.copies?.find((each) => each.name === id);
    if (copy?.poolObstacle)
      return {
        service,
        text: `the directory ${id} cannot move into a pool, because ${copy.poolObstacle}`,
        remedies: ["keep the data in a directory of its own", withoutLabel],
      };
    if (!home || !copy || copy.isFile) return [];
    return {
      service,
      text: `${id} moves into a pool after this change, which stops its tasks briefly. ${copy.mountpoint} then is a symlink, so a backup script on ${name} must follow it`,
    };
  });
}

/** Warns that data leaves its pool because the label is removed. Data whose services are removed stays in its pool. */
function departure(
  view: View,
  id: string,
  writer: ServiceSpec,
  after: readonly ServiceSpec[],
): readonly ChangeFinding[] {
  const isWritten = after.some((spec) => !isJob(spec) && writtenDataOf(spec).some((use) => use.id === id));
  if (!isWritten || !isInPool(view.table("volume").get(id))) return [];
  const days = formerPointsKeptMs / 86_400_000;
  const text = `without the label ${snapshotsLabel.name}, ${id} moves out of its pool after this change, which stops its tasks briefly. It gets no more restore points, and the existing ones are deleted after ${days} days`;
  return [{ service: nameOf(writer), text }];
}

/** Only data with a home moves into a pool, and the label must not seem to cover other data. */
function homeless(view: View, id: string, spec: ServiceSpec, facts: NodeFacts): readonly ChangeFinding[] {
  // The data has a home already, or the service's settings will give it one.
  if (hasFirmHome(view, id) || asksForOneHome(spec) || dataPolicy.of(spec) === "pin") return [];
  const service = nameOf(spec);
  if (!hasOneSlot(spec) && writtenDataOf(spec).some((use) => use.id === id && use.mount.source === id))
    return [
      { service, text: `the ${dataName(id)} moves into a pool only if all replicas of ${service} run on one node` },
    ];
  const copies = facts.poolAnswersOn(id).flatMap(({ copies = [] }) => copies.filter(({ name }) => name === id));
  // Such a directory gets a home with its first task: it is missing, empty, or made of synced project files (`laid`).
  const isAdopted = copies.length <= 1 && copies.every((copy) => isBlankDirectory(copy) || copy.laid);
  if (!isBindDirectory(id) || isAdopted || copies.some((copy) => copy.isFile || copy.isShared || copy.poolObstacle))
    return [];
  const text = `the directory ${id} existed before ${service} mounted it, so it has no home, and would stay outside the pool`;
  return [{ service, text, remedies: [oneHomeRemedy(spec), "mount it read-only, if no task writes there"] }];
}

function nameOf({ annotations }: ServiceSpec): string {
  return annotations?.name ?? "";
}
