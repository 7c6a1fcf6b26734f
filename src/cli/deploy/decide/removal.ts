// The planner of `compose down` and `rm`. Pure.
import { mountsOf, type Service } from "../../../docker/index.ts";
import { stackIn } from "../../../model/index.ts";
import { objectName } from "../read/members.ts";
import type { RemovalSnapshot } from "../read/removal-snapshot.ts";
import type { RemovalRequest } from "../request.ts";
import { chooseMembers, keyOf, type Outline, ownerKeyOf } from "./keys.ts";
import type { Operation, ProjectPlan } from "./operations.ts";
import { hasFinished } from "./started.ts";
import { stopWaves } from "./waves.ts";

/** @throws CliError if the command line names an unknown service */
export function planRemoval(project: Outline, request: RemovalRequest, snapshot: RemovalSnapshot): ProjectPlan {
  const plan = request.command === "rm" ? planRm(project, request, snapshot) : planDown(project, request, snapshot);
  return { name: project.name, operations: [], warnings: [], refusals: [], ...plan };
}

function planRm(project: Outline, request: RemovalRequest, snapshot: RemovalSnapshot): Partial<ProjectPlan> {
  const { members, convergences } = snapshot;
  const chosen = chooseMembers(project, members, request.targets).filter(
    (each) => request.stops || each.Stopped || hasFinished(each, convergences.get(each.ID)),
  );
  if (chosen.length === 0) return {};
  return {
    operations: [...keepImages(project, request, chosen), ...removeInOrder(chosen, snapshot)],
    warnings: request.deletesVolumes ? ["--volumes is ignored. To delete a volume, use 'skep volume rm'"] : [],
  };
}

function planDown(project: Outline, request: RemovalRequest, snapshot: RemovalSnapshot): Partial<ProjectPlan> {
  const { name } = project;
  const { targets, deletesVolumes } = request;
  const { members, objects, recordId } = snapshot;
  // A preview is a temporary copy of a stack, as for a pull request. `targets` are the services on the command line.
  if (snapshot.isPreview && targets.length === 0) {
    if (deletesVolumes) return { operations: [{ type: "remove preview", name, reasons: ["with all of its volumes"] }] };
    const fix = `add --volumes, or use 'skep compose -p ${name} stop'`;
    return { refusals: [`${name} is a preview, which is removed only with its volumes: ${fix}`] };
  }
  const chosen = chooseRemoved(project, request, members);
  const staying = members.flatMap((each) => (chosen.includes(each) ? [] : keyOf(each.Spec))).join(", ");
  const fix = `To remove the whole project, run 'skep compose -p ${name} --profile "*" down --remove-orphans'`;
  if (deletesVolumes && (staying || targets.length > 0)) {
    const refusal =
      `--volumes deletes all volumes of ${name}, so every service must be removed${staying && `, including ${staying}`}. Nothing was changed.\n` +
      `${fix} with --volumes. To delete one volume, use 'skep volume rm'.`;
    return { refusals: [refusal] };
  }
  // An object keeps the project's label after the file has declared it external.
  const external = project.externalObjects ?? snapshot.record?.externalObjects;
  const own = objects.filter(({ kind, name }) => !external?.includes(`${kind} ${name}`));
  // Objects are removed only with the last service. One of them stores the project's record, which remembers its images
  // and volumes for the next `up`, so it stays unless the volumes are deleted too.
  const unused = staying ? [] : own.filter(({ id }) => deletesVolumes || id !== recordId);
  return {
    operations: [
      ...(deletesVolumes ? [] : keepImages(project, request, chosen)),
      ...removeInOrder(chosen, snapshot),
      ...unused.map((object) => ({ ...object, type: "remove object", reasons: [] }) as const),
      ...(deletesVolumes ? [deleteVolumes(project, snapshot)] : []),
    ],
    warnings: staying && targets.length === 0 ? [`not removed: ${staying}. ${fix}`] : [],
  };
}

/** As in Compose, orphans and the services of inactive profiles stay, unless they have no containers. */
function chooseRemoved(project: Outline, { targets, prunes }: RemovalRequest, members: readonly Service[]) {
  const named = chooseMembers(project, members, targets);
  return members.filter(
    (each) =>
      named.includes(each) ||
      (prunes && project.services?.has(ownerKeyOf(each.Spec, project.services)) === false) ||
      (targets.length === 0 && each.Spec.Mode.Replicated?.Replicas === 0),
  );
}

/**
 * Saves the services' images in the project's record, so that the next `up` does not upgrade a database just because
 * its tag has moved. `--rmi` forgets them again, but only for the named services if there are any.
 */
function keepImages(
  { name, services }: Outline,
  { targets, rmi }: RemovalRequest,
  chosen: readonly Service[],
): readonly Operation[] {
  const named = [...chosen.map(objectName), ...targets.flatMap((key) => services?.get(key)?.name ?? [])];
  const forget = rmi && { services: targets.length > 0 ? [...new Set(named)] : undefined, images: rmi };
  return [{ type: "record", name, change: { keep: true, ...(forget && { forget }) }, reasons: [] }];
}

/** An application stops before its database. */
function removeInOrder(chosen: readonly Service[], { released }: RemovalSnapshot): readonly Operation[] {
  const awaited = new Map(released.map(({ Name, After }) => [Name, After]));
  const services = chosen
    .map((each) => ({ Name: objectName(each), After: awaited.get(objectName(each)) ?? [], id: each.ID }))
    .sort((a, b) => (a.Name < b.Name ? -1 : 1));
  return stopWaves(services).flatMap((members, wave) =>
    members.map(({ Name, id }) => ({ type: "remove service", name: Name, id, wave, reasons: [] }) as const),
  );
}

/** A volume that the file or a deployed service calls external is never the project's own. */
function deleteVolumes({ name, volumes }: Outline, { members, record }: RemovalSnapshot): Operation {
  const external = new Set([
    ...(record?.externalVolumes ?? []),
    ...(volumes ?? []).flatMap((each) => (each.isExternal ? each.name : [])),
    ...members
      .flatMap(({ Spec }) => mountsOf(Spec))
      .flatMap(({ Source = "", VolumeOptions }) => (stackIn(VolumeOptions?.Labels ?? {}) === name ? [] : Source)),
  ]);
  const only = (volumes?.map((each) => each.name) ?? record?.ownVolumes)?.filter((each) => !external.has(each));
  const named = only ? only.map((each) => `the volume ${each}`) : ["the volumes that the project has created"];
  return { type: "delete volumes", name, only, reasons: [...named, "the project's anonymous volumes"] };
}
