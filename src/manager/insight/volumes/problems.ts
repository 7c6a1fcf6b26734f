// The kinds of problems of a service's data: it is split, another stack writes it, or no backup has it.

import { listSome } from "../../../base/index.ts";
import { type CopyPlace, copyRemedy, type VolumeRecord } from "../../../docker/index.ts";
import { type Service } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  activityOf,
  backupUnsaved,
  copiesOf,
  dataLabel,
  dataName,
  dataWriters,
  hasChosenPrefer,
  hasOneSlot,
  isBindDirectory,
  isJob,
  isLive,
  isOnNode,
  isWanted,
  keepsReplicasTogether,
  type LocalData,
  mayBeSettings,
  oneHomeRemedy,
  sharedDataOf,
  statusAtMs,
} from "../../../model/index.ts";
import {
  allowsNode,
  conflictRemedies,
  contestedConflictOf,
  copiesRowOf,
  dataUserForSpec,
  mapInSteps,
  nameKey,
  nodeNameById,
  specOf,
  splitTreeRemedies,
  treeMountsOf,
  treePartsOf,
  treePartsText,
  type View,
} from "../../../store/index.ts";
import { nodesWriting, runningSuccessorOf } from "../../control/index.ts";
import { areBackupsOn } from "../backups/backups.ts";
import { isAccepted, seemsSettings, unsavedOfService } from "../backups/unsaved-data.ts";
import { compareNatural } from "../names.ts";
import { type ProblemKinds, type ProblemReport, type SwarmFacts } from "../problems/kind.ts";
import type { ServiceFacts } from "../problems/service-facts.ts";

const namesMax = 5;
/** By then the leader knows whether the first tasks of a service only read a directory. */
const firstSearchMs = 90_000;

type Subject = Pick<ServiceFacts, "service" | "spec">;
type Rows = Pick<SwarmFacts, "view">;

export const serviceDataKinds = {
  "data-split": {
    about:
      "Replicas on several nodes write to a volume or bind mount, so each node has different files. Or a part of a mounted directory is on another node.",
    find({ service, spec }: Subject, { view }: Rows) {
      const shared = sharedDataOf(spec, service.id);
      // With the data policy `prefer`, the user has accepted that each node has its own files, as for a cache.
      if (hasChosenPrefer(spec, view.cluster)) return undefined;
      if (shared.length === 0) return splitTreeReports(view, { service, spec });
      return shared.flatMap((data): ProblemReport | readonly [] => {
        const names = nodesWithCopies(view, service, data).map((id) => nodeNameById(view, id));
        if (names.length < 2) return [];
        const nodes = listSome(names.sort(compareNatural), namesMax);
        const message = `The replicas of ${service.name} write separate copies of the ${dataName(data.id)}, on ${nodes}. A file in one copy is missing in the others.`;
        return { severity: "failure", message, remedies: splitRemedies(spec, data), key: data.id };
      });
    },
  },
  "data-shared": {
    about:
      "Services of two stacks write to the same directory or volume, or an orphan runs beside the service that has taken over its data.",
    find({ service, spec }: Subject, { view }: Rows) {
      const conflict = contestedConflictOf(view, spec);
      if (conflict === undefined) return successorReport(view, service);
      const message = `${service.name} and ${conflict.service} both write the ${dataName(conflict.id)}. This can corrupt a database.`;
      return {
        severity: conflict.isSameService ? "failure" : "warning",
        message,
        remedies: conflictRemedies(conflict),
      };
    },
  },
  "data-unsaved": {
    about: "Backups are enabled, but do not cover some data that a service writes.",
    find(facts, { view, nowMs }) {
      const { service, spec, running, waiting, tasks } = facts;
      // Data gets its home when the first task is placed. That task is created a moment after its service.
      const awaitsTask =
        tasks.length === 0 && activityOf(service).hasTasks && !isJob(spec) && facts.convergence.Total > 0;
      const isStarting = running === 0 && (waiting.length > 0 || awaitsTask);
      if (!areBackupsOn(view) || isStarting) return undefined;
      const isNew = tasks.every((task) => isWanted(task) && Math.abs(nowMs - statusAtMs(task)) < firstSearchMs);
      // A new mount that looks like configuration is not reported until the leader can know whether tasks write it.
      const isUnsearched = (name: string, target: string): boolean =>
        isNew && running > 0 && mayBeSettings(target) && view.table("mountedFolder").get(name) !== undefined;
      return unsavedOfService(view, service)
        .filter((each) => !isAccepted(view, spec, each) && !isUnsearched(each.name, each.target))
        .map(({ name, target, reason, remedies }): ProblemReport => {
          const accept = `the label ${backupUnsaved.name}=${target} to accept that`;
          if (seemsSettings({ name, target })) {
            const message = `No backup covers ${name}, which ${service.name} may write. It has changed on its node.`;
            const own = `mount ${name} read-only if the change was yours`;
            const theirs = "a named volume if tasks write it";
            return { severity: "warning", message, remedies: [own, theirs, accept], key: name };
          }
          const [first, ...others] = [...remedies, accept];
          const message = `No backup covers everything that ${service.name} writes to ${name}, because ${reason}.`;
          return { severity: "warning", message, remedies: [first, ...others], key: name };
        });
    },
  },
} satisfies ProblemKinds<ServiceFacts>;

export const splitVolumeKinds = {
  "volume-split": {
    about:
      "Replicas, or a task that moved to another checkout, have left copies on other nodes, with files that the tasks may not see.",
    find({ Name, Services, Split }, { view }: Rows) {
      const row = Split && copiesRowOf(view, Name);
      if (row === undefined) return undefined;
      const services = Services.flatMap((name) => [...view.table("service").by("name", nameKey(name))]);
      if (services.every((service) => hasChosenPrefer(specOf(view, service), view.cluster))) return undefined;
      const written = services.flatMap(({ id }) => nodesWriting(view, id, Name));
      // The copies that replicas have left on existing nodes, apart from those that a task is still writing.
      const left = copiesOf(row)
        .filter(({ nodeId, causes }) => causes.includes("replica") && view.table("node").get(nodeId))
        .filter(({ nodeId, name }) => name !== Name || !written.includes(nodeId))
        .map(({ nodeId, name }) => ({ name, hostname: nodeNameById(view, nodeId) }))
        .sort((a, b) => compareNatural(a.hostname, b.hostname));
      const [first, ...others] = left.slice(0, namesMax);
      if (first === undefined) return undefined;
      const hostnames = listSome([...new Set(left.map(({ hostname }) => hostname))], namesMax);
      // `volume backup` reads only the directories that have a row.
      const remedyFor = (copy: CopyPlace): string =>
        isBindDirectory(Name) && !view.table("volume").get(Name)
          ? `look for the files in ${Name} on ${copy.hostname}`
          : copyRemedy(Name, copy, "to get the files of a copy");
      // For a bind mount, the first service that writes it. If that has one replica, the task runs without the files.
      const [only] = services.filter(
        (service) => isBindDirectory(Name) && nodesWriting(view, service.id, Name).length > 0,
      );
      // The row also lists a copy that somebody else has made, and one replica cannot have written a second copy.
      const hasReplicas = services.some((service) => !hasOneSlot(specOf(view, service)));
      const writers = hasReplicas ? "Replicas" : "Former replicas or other containers";
      const message =
        only && hasOneSlot(specOf(view, only))
          ? `${only.name} runs without the files that tasks wrote to the ${dataName(Name)} on ${hostnames}.`
          : `${writers} wrote their own copies of the ${dataName(Name)} on ${hostnames}. The tasks do not see those files.`;
      return {
        severity: "warning",
        message,
        remedies: [
          remedyFor(first),
          ...others.filter(({ name }) => name !== Name).map(remedyFor),
          `'skep volume dismiss ${Name}' once you no longer need the copies`,
        ],
      };
    },
  },
} satisfies ProblemKinds<VolumeRecord>;

/** Counts split and shared data for the line `data` of `system status`. */
export function* countWriterProblems(view: View, records: readonly VolumeRecord[]): Generator<void, number> {
  const kinds = [serviceDataKinds["data-split"], serviceDataKinds["data-shared"]];
  const ofServices = yield* mapInSteps(view.table("service").all(), (service) =>
    kinds.flatMap(
      (kind): ProblemReport | readonly ProblemReport[] =>
        kind.find({ service, spec: specOf(view, service) }, { view }) ?? [],
    ),
  );
  return (
    ofServices.flat().length +
    records.filter((record) => splitVolumeKinds["volume-split"].find(record, { view })).length
  );
}

function successorReport(view: View, orphan: Service): ProblemReport | undefined {
  const successor = runningSuccessorOf(view, orphan);
  if (successor === undefined) return undefined;
  return {
    severity: "warning",
    message: `${orphan.name} is no longer in the Compose file, but writes the ${dataName(successor.dataId)} alongside ${successor.name}. This can corrupt a database.`,
    remedies: [
      `'skep service rm ${orphan.name}' if ${successor.name} has replaced it`,
      `the label ${dataWriters.name}=many if they share the files on purpose`,
    ],
  };
}

/** Reports a mounted directory whose parts are on other nodes, as when `/srv` is on h1, and `/srv/db` on h2. */
function splitTreeReports(view: View, { service, spec }: Subject): readonly ProblemReport[] {
  const user = dataUserForSpec(view, { serviceId: service.id, slot: 1 }, spec);
  return treeMountsOf(view, user).flatMap((mount): ProblemReport | readonly [] => {
    const parts = treePartsOf(view, user, mount).filter(({ nodeId }) => allowsNode(view, spec, nodeId));
    if (parts.length === 0) return [];
    const tasks = [...view.table("task").by("service", service.id)].filter((task) => isLive(task) && isOnNode(task));
    // A scheduled job has no task between its runs, and its next one gets at most one of the nodes.
    const seen = tasks.length === 0 && service.schedule ? parts.slice(0, 1) : tasks;
    const unseen = parts.filter(({ nodeId }) => seen.some((each) => each.nodeId !== nodeId));
    if (unseen.length === 0) return [];
    const message = `${service.name} does not see all files in ${mount.id}: ${treePartsText(view, unseen)}.`;
    return { severity: "warning", message, remedies: splitTreeRemedies, key: mount.id };
  });
}

/** The nodes that have a copy of the data. */
function nodesWithCopies(view: View, service: Service, data: LocalData): readonly string[] {
  // Data without a home may be on a network file system, where all nodes see the same files. So a volume that is pinned
  // or binds a directory has no copies, and a directory counts only where a task found it on a local disk.
  const { id, directory, isOnlyCopy } = data;
  const home = view.table("volume").get(id)?.home;
  if (home) return [...new Set([home, ...nodesWriting(view, service.id, id)])];
  if (!isBindDirectory(id)) return isOnlyCopy || directory !== undefined ? [] : nodesWriting(view, service.id, id);
  const tasks = [...view.table("task").by("service", service.id)];
  return [...new Set(tasks.flatMap((task) => (isWanted(task) && task.localFolders.includes(id) ? task.nodeId : [])))];
}

function splitRemedies(spec: ServiceSpec, { id, directory }: LocalData): ProblemReport["remedies"] {
  const canHaveHome = !isBindDirectory(id) || directory !== undefined;
  if (canHaveHome && keepsReplicasTogether(spec))
    return [`'skep service update --force ${spec.annotations?.name}' to bring all replicas to the home`];
  return [
    canHaveHome ? oneHomeRemedy(spec) : "a constraint such as node.hostname==NAME to keep all tasks on one node",
    `the label ${dataLabel}=prefer for a cache or for network storage`,
    "a read-only mount if the replicas only read",
  ];
}
