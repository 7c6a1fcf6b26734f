// Reports which node has each volume and what is wrong with it, for the list of volumes, `service explain`, the
// dashboards and the metrics.

import { listSome, type Metrics } from "../../../base/index.ts";
import {
  type DataSummary,
  type ExplainedData,
  encodeVolumeRecord,
  stateOfHome,
  type VolumeRecord,
  withNestedProblems,
} from "../../../docker/index.ts";
import type { Service, Task } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import type { Volume } from "../../../gen/skep/v1/volume.ts";
import {
  dataLabel,
  dataPolicyOf,
  hasLocalMounts,
  isBindDirectory,
  isGlobal,
  isJob,
  isWanted,
  localDataOf,
  settingOf,
  withKeptMounts,
} from "../../../model/index.ts";
import {
  anonymousVolumesOf,
  atOnce,
  copiesRowOf,
  departedRowsOf,
  mapInSteps,
  nestedVolumesOf,
  specOf,
  type View,
} from "../../../store/index.ts";
import { volumeUsers } from "../../control/index.ts";
import { areBackupsOn } from "../backups/backups.ts";
import { compareNatural } from "../names.ts";
import { countWriterProblems } from "./problems.ts";

/**
 * The most volumes in an explanation, and the most problems and services in a summary.
 * @limit Volumes: volumes in an explanation or a plan, and problems in `system status`
 */
export const volumesListedMax = 20;

/** Lists the volumes' records. A volume without a row has a record only while it has a problem. */
export function volumeRecords(view: View): readonly VolumeRecord[] {
  return atOnce(volumeRecordsInSteps(view));
}

export function* volumeRecordsInSteps(view: View): Generator<void, readonly VolumeRecord[]> {
  // `nested`: anonymous volumes that are mounted inside another volume. `left`: volumes of which a departed replica has
  // left a copy on its node. Both are problems, even for a volume without a row.
  const nested = (yield* mapInSteps(view.table("service").all(), (service) => nestedVolumesOf(view, service))).flat();
  const left = departedRowsOf(view).map(({ id }) => id);
  if (view.table("volume").size + nested.length + left.length === 0) return [];
  const users = volumeUsers(view);
  const rowless = [...new Set([...nested.flatMap(({ ids }) => ids), ...left])].filter(
    (id) => !view.table("volume").get(id),
  );
  const nestedById = Map.groupBy(
    nested.flatMap((each) => each.ids.map((id) => ({ id, each }))),
    ({ id }) => id,
  );
  return yield* mapInSteps([...view.table("volume").all(), ...rowless.map((id) => copiesRowOf(view, id))], (row) => {
    const below = (nestedById.get(row.id) ?? []).map(({ each }) => each);
    const services = (users.get(row.id) ?? []).map(({ service }) => service.name).sort(compareNatural);
    return withNestedProblems(encodeVolumeRecord(row, services, view), below);
  });
}

/** Explains a service's data. Volumes with problems come first. Undefined: no data of the service has a home. */
export function explainData(
  view: View,
  service: Service,
  tasks: readonly Task[],
  nowMs: number,
): ExplainedData | undefined {
  const spec = specOf(view, service);
  if (!hasLocalMounts(spec) || isGlobal(spec) || view.table("volume").size === 0) return undefined;
  const rows = new Set<Volume>();
  for (const slot of new Set([1, ...tasks.filter(isWanted).map(({ slot }) => slot)])) {
    for (const { id } of localDataOf(spec, service.id, slot)) {
      const row = view.table("volume").get(id);
      if (row !== undefined) rows.add(row);
    }
  }
  if (rows.size === 0) return undefined;
  const { nested } = anonymousVolumesOf(view, service);
  const records = [...rows]
    .map((row) => withNestedProblems(encodeVolumeRecord(row, [service.name], view, nowMs), nested))
    .sort((a, b) => b.Problems.length - a.Problems.length || compareNatural(a.Name, b.Name));
  return {
    Policy: dataPolicyOf(spec, view.cluster),
    Volumes: records.slice(0, volumesListedMax),
    LeftOut: Math.max(0, records.length - volumesListedMax),
  };
}

/** For `skep system status`. Undefined: the swarm keeps no data on its nodes. */
export function* summarizeData(
  view: View,
): Generator<void, { summary: DataSummary; warnings: readonly string[] } | undefined> {
  const records = yield* volumeRecordsInSteps(view);
  const atRisk = servicesAtRisk(view);
  const risk = dataRiskText(view, atRisk);
  if (records.length + atRisk.length === 0) return undefined;
  const problems = records.flatMap(({ Problems }) => Problems);
  const listed = problems
    .slice(0, volumesListedMax)
    .map((each) => `${each.Message} Possible fix: ${each.WouldHelp.join(", or ")}.`);
  const left = problems.length - listed.length;
  return {
    summary: {
      Volumes: records.length,
      Moving: records.filter((record) => stateOfHome(record) === "moving").length,
      Problems: problems.length + (yield* countWriterProblems(view, records)),
      AtRisk: atRisk.map(({ name }) => name),
      BackupsOn: areBackupsOn(view),
    },
    warnings: [
      ...listed,
      ...(left > 0 ? [`The volumes have ${left} more problems: 'skep volume ls' shows them.`] : []),
      ...(risk ? [`${risk} 'skep swarm update --data-policy follow' keeps each task with its data.`] : []),
    ],
  };
}

/** The services whose only copy stays behind when their node fails. */
function servicesAtRisk(view: View): readonly Service[] {
  // Retained anonymous volumes do not count, and a bind-mounted directory counts only if Skep tracks it in a row.
  const hasOnlyCopy = (spec: ServiceSpec, { id }: Service): boolean =>
    localDataOf(withKeptMounts(spec, []), id, 1).some(
      (data) => data.isOnlyCopy && (!isBindDirectory(data.id) || view.table("volume").get(data.id) !== undefined),
    );
  return [...view.table("service").all()]
    .filter((service) => {
      const spec = specOf(view, service);
      return !isJob(spec) && dataPolicyOf(spec, view.cluster) === "prefer" && hasOnlyCopy(spec, service);
    })
    .sort((a, b) => compareNatural(a.name, b.name));
}

/**
 * Warns if the whole swarm has the data policy `prefer`, which lets a task start on another node without its data. A
 * service with that label has chosen the risk, and is left out. One that kept `prefer` through an upgrade is reported
 * as a problem instead.
 */
function dataRiskText(view: View, atRisk: readonly Service[]): string | undefined {
  if (settingOf("data-policy", view.cluster) !== "prefer") return undefined;
  const names = atRisk
    .filter((each) => specOf(view, each).annotations?.labels[dataLabel] !== "prefer")
    .map(({ name }) => name);
  if (names.length === 0) return undefined;
  return `${listSome(names, volumesListedMax)} would start without data on another node after a failure, because the swarm's data policy is prefer.`;
}

const problemKinds = ["lost home", "left behind", "failed move", "anonymous volume"] as const;

/** `read`: undefined while this manager does not lead, so that the swarm has each value once. */
export function exposeData(metrics: Metrics, read: () => View | undefined): void {
  // @metric {kind} On the leader: `lost_home`, `failed_move`, an `anonymous_volume` below it, or data that a task `left_behind`.
  metrics.collected("skep_volume_problems", "Volumes with a problem of this kind.", () => {
    const view = read();
    if (view === undefined) return [];
    const problems = volumeRecords(view).flatMap(({ Problems }) => Problems);
    return problemKinds.map((kind) => ({
      labels: { kind: kind.replace(" ", "_") },
      value: problems.filter(({ Kind }) => Kind === kind).length,
    }));
  });
  metrics.collected("skep_services_at_risk", "Services with an only copy under the data policy prefer.", () => {
    const view = read();
    return view === undefined ? [] : [{ labels: {}, value: servicesAtRisk(view).length }];
  });
}
