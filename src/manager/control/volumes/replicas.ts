// Keeps a replica from getting an empty copy of data that has a home. Pure.
//
// - In a Compose project, the replicas run on the home, as they would on Docker Compose's one host. So do those with
//   `skep.data.writers=many`. `withSharedVolumes` stores that in the spec.
// - Any other change that would add such a replica is refused, because two databases on one volume destroy it.
// - Replicas that already have copies of their own are never gathered unasked, because that would hide their files.
//   They keep running, and can be updated, but not scaled up.
//
// For example, `web` has one replica and the volume `uploads` on h1. `compose scale web=2` starts the second replica on
// h1. In a stack, `service scale web=2` is refused until `web` has `skep.data.writers=replicas` or `skep.data=prefer`.

import { listSome, shellQuote } from "../../../base/index.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  asksForOneHome,
  type ChangeFinding,
  copiesOf,
  type DataChange,
  dataLabel,
  dataName,
  dataWriters,
  hasChosenPrefer,
  hasDerivedReplicas,
  isBindDirectory,
  keepsContainers,
  keepsReplicasTogether,
  replacesAllTasks,
  replicasOf,
  replicaWritersOf,
  sharedDataOf,
  sidecarLabel,
  whyReplicasSpread,
  withKeptMounts,
  withPin,
  withReplicas,
} from "../../../model/index.ts";
import {
  copiesRowOf,
  hasFirmHome,
  mayWrite,
  nameKey,
  nodeNameById,
  sidecarsNaming,
  specOf,
  type View,
} from "../../../store/index.ts";
import { nodesWriting } from "./users.ts";

const namesMax = 5;

/** Sets or clears `sharesVolumes`. A change that neither adds nor replaces a task does not set it. */
export function withSharedVolumes(view: View, asked: ServiceSpec, before?: ServiceSpec): ServiceSpec {
  const ids = idsToShare(view, withPin(asked, before));
  // Gathering the replicas on one node hides no files if they are on one node already, or only one node has a copy.
  const isSafe = (): boolean => {
    if (before && (replicasOf(before) === 1 || keepsReplicasTogether(before))) return true;
    const isUnchanged = before && !grows(before, asked) && !replacesAllTasks(before, asked);
    return !isUnchanged && ids.every((id) => nodesWithCopies(view, asked, id).length < 2);
  };
  const shares = ids.length > 0 && mayWrite(view, "revision.spec.sharesVolumes") && isSafe();
  return shares === (asked.sharesVolumes === true) ? asked : { ...asked, sharesVolumes: shares || undefined };
}

/** Refuses the replicas that the change would leave without the data of the others. */
export function emptyCopies(view: View, { cause, before, after, staying }: DataChange): readonly ChangeFinding[] {
  const earlierByName = Map.groupBy(before, nameOf);
  return after
    .filter((asked) => !hasDerivedReplicas(asked))
    .flatMap((asked) => {
      const [earlier] = earlierByName.get(nameOf(asked)) ?? [];
      // The rollback of a service returns to a stored spec as it is.
      const spec = cause === "return" ? asked : withSharedVolumes(view, withPin(asked, earlier), earlier);
      const own = findingsOf(view, spec, earlier);
      // Sidecars need a check of their own only if the service grows, and its replicas may spread across nodes.
      if (own.length > 0 || !earlier || !grows(earlier, spec) || separateIdsOf(spec).length < idsOf(spec).length)
        return own;
      // A sidecar gets a task beside each new replica.
      const known = [...after, ...staying];
      const sidecars = sidecarsNaming(view, nameOf(spec)).map((each) => specOf(view, each));
      return [...known, ...sidecars.filter((each) => !known.some((other) => nameOf(other) === nameOf(each)))]
        .filter((each) => sidecarLabel.of(each)?.owner === nameOf(spec) && replicasOf(each) !== undefined)
        .flatMap((each) => findingsOf(view, withReplicas(withPin(each), replicasOf(spec) ?? 1), undefined));
    });
}

function findingsOf(view: View, spec: ServiceSpec, before: ServiceSpec | undefined): readonly ChangeFinding[] {
  if (hasChosenPrefer(spec, view.cluster)) return [];
  const service = nameOf(spec);
  // Data of which the replicas already have separate copies is accepted, unless the change adds replicas.
  const known = before && !grows(before, spec) ? separateIdsOf(before) : [];
  const wanted = idsToShare(view, spec);
  const blocker = whyReplicasSpread(spec);
  const share = `to share the files on one node, set the label ${dataWriters.name}=replicas${blocker ? `, without ${blocker}` : ""}`;
  const remedies = [
    share,
    "to give each replica its own data, as a database needs, put {{.Task.Slot}} into the name",
    `to accept a separate copy on each node, as for a cache, set the label ${dataLabel}=prefer`,
  ];
  return separateIdsOf(spec).flatMap((id): ChangeFinding | readonly [] => {
    const row = view.table("volume").get(id);
    // The home of another service's data binds every replica.
    const hasOwnHome = hasFirmHome(view, id) && row?.service === service;
    const nodes = wanted.includes(id) ? nodesWithCopies(view, spec, id) : [];
    // Two cases are refused: the data lives on one node, which a new replica may miss, or it is already split up.
    if (known.includes(id) || !(hasOwnHome || nodes.length > 1)) return [];
    if (nodes.length < 2) {
      const home = nodeNameById(view, row?.home ?? "");
      const text = `the ${dataName(id)} is on ${home}, so a replica of ${service} on another node would start without its files, and one on ${home} would be a second writer`;
      return { service, text, remedies };
    }
    const names = listSome(nodes.map((each) => nodeNameById(view, each)).sort(), namesMax);
    const text = `the replicas of ${service} have written separate copies of the ${dataName(id)}, on ${names}, so a new replica would lack some files`;
    const merge = `${share}, and merge the other copies: 'skep volume backup ${shellQuote(id)} --node NODE' exports one`;
    return { service, text, remedies: [merge, ...remedies.slice(1)] };
  });
}

/** The data for which the replicas should run on one node, although no label asks for that. */
function idsToShare(view: View, spec: ServiceSpec): readonly string[] {
  // Only the services of a Compose project keep their containers.
  const isCompose = keepsContainers(spec);
  const writers = dataWriters.of(spec);
  if (!(writers === "many" || (isCompose && writers === undefined)) || hasDerivedReplicas(spec)) return [];
  // The user has decided already: for one node, for separate nodes (as with a host port), or for separate copies.
  if (asksForOneHome(spec) || whyReplicasSpread(spec) || hasChosenPrefer(spec, view.cluster)) return [];
  // The data must be recorded as living on one node for good, or be a named volume of a Compose project.
  return idsOf(spec).filter((id) => hasFirmHome(view, id) || (isCompose && !isBindDirectory(id)));
}

/** The nodes with files that the service's replicas have written, and that nobody has dismissed. */
function nodesWithCopies(view: View, spec: ServiceSpec, id: string): readonly string[] {
  const row = copiesRowOf(view, id);
  const left = copiesOf(row).flatMap(({ nodeId, causes }) => (causes.includes("replica") ? nodeId : []));
  const used = [...view.table("service").by("name", nameKey(nameOf(spec)))].flatMap((each) =>
    nodesWriting(view, each.id, id),
  );
  const replicas = view.table("replicaCopies").get(id);
  return [...new Set([row.home, ...left, ...used, ...(replicas ? replicaWritersOf(replicas) : [])])].filter((nodeId) =>
    view.table("node").get(nodeId),
  );
}

/**
 * The data that several replicas write under one name. It leaves out retained anonymous volumes, which only one mounts.
 */
const dataOf = (spec: ServiceSpec) => sharedDataOf(withKeptMounts(spec, []), "SERVICE");
const idsOf = (spec: ServiceSpec) => dataOf(spec).map(({ id }) => id);
/** The part of that data which has no single home, so that each node with a replica has a copy of its own. */
const separateIdsOf = (spec: ServiceSpec) => dataOf(spec).flatMap(({ id, isOnlyCopy }) => (isOnlyCopy ? [] : id));
const grows = (before: ServiceSpec, after: ServiceSpec) => (replicasOf(after) ?? 0) > (replicasOf(before) ?? 0);
const nameOf = ({ annotations }: ServiceSpec): string => annotations?.name ?? "";
