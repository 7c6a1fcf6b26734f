// Finds in the store what belongs to a stack, and what other stacks use. Pure.

import { isStoredImage, storedImageId } from "../../base/index.ts";
import { StackParts } from "../../gen/skep/v1/erasure.ts";
import { MountType, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  checkoutIdOf,
  isBindDirectory,
  isDataMount,
  isDirectoryPath,
  siteClaimsOf,
  sparingSource,
  stackIn,
  stackOf,
  withPlainSlashes,
} from "../../model/index.ts";
import { imageIdsOf, projectOf, releasesOf, specOf, type View } from "../../store/index.ts";
import { livingProjects, volumeUsers } from "../control/index.ts";

/** Adds what the store says now to the parts that are known. Each list keeps its order. */
export function partsOf(view: View, stack: string, known: Partial<StackParts> = {}): StackParts {
  const revisions = [...view.table("revision").by("stack", stack)];
  const specs = revisions.flatMap(({ spec }) => spec ?? []);
  const project = projectOf(view, stack);
  const tombstones = [...view.table("tombstone").all()].filter((row) => row.stack === stack);
  const left = [...view.table("leftFolders").all()].filter((row) => row.stack === stack);
  const backups = [...view.table("backup").all()].filter(
    (row) => row.stack === stack || row.id === checkoutIdOf(stack),
  );
  // A tombstone keeps the name of a removed service. One that Skep 0.10 removed has none, so the journal names it.
  const events = [...view.table("journalEvent").all()].filter(
    (row) => row.stack === stack && row.objectType === "service",
  );
  const services = [
    ...servicesOf(view, stack),
    ...tombstones,
    ...releasesOf(view, stack).flatMap((row) => row.services.map(({ serviceId, name }) => ({ id: serviceId, name }))),
    ...events.map(({ objectId, objectName }) => ({ id: objectId, name: objectName })),
  ];
  // A name that a service of another stack has taken since must not be erased.
  const namesakes = new Set(
    [...view.table("service").all()].flatMap((row) => (stackOf(specOf(view, row)) === stack ? [] : row.name)),
  );
  const { volumes = [], paths = [] } = project.declared ?? {};
  const data = [
    ...specs.flatMap(ownSourcesOf),
    ...[...view.table("volume").all()].flatMap((row) => (ownerOfRow(view, row.id) === stack ? row.id : [])),
    ...volumes.flatMap(({ name, isExternal }) => (isExternal ? [] : name)),
    ...[...paths, ...project.files.map(({ path }) => path), ...left.flatMap(({ targets }) => Object.keys(targets))],
    ...backups.map(({ id }) => id).filter(isBindDirectory),
  ];
  const images = [...specs.map(imageOf), ...project.removedServices.map(({ build }) => build?.image ?? "")];
  const sites = [...specs.flatMap(siteClaimsOf).map(({ name }) => name), ...tombstones.flatMap((row) => row.sites)];
  const union = (field: Exclude<keyof StackParts, "_unknownFields">, found: readonly string[]) =>
    [...new Set([...(known[field] ?? []), ...found])].filter(Boolean);
  const allData = union("data", data.filter(isExact));
  return StackParts.fromPartial({
    serviceIds: union("serviceIds", [...services.map(({ id }) => id), ...revisions.map((row) => row.serviceId)]),
    serviceNames: union(
      "serviceNames",
      services.flatMap(({ name }) => (namesakes.has(name) ? [] : name)),
    ),
    data: allData,
    foreignVolumes: union(
      "foreignVolumes",
      allData.filter((id) => (ownerOfRow(view, id) || stack) !== stack),
    ),
    images: union(
      "images",
      images.filter((image) => !isStoredImage(image)),
    ),
    sites: union("sites", sites),
    backups: union("backups", [
      ...backups.map(({ id }) => id),
      ...allData.filter((id) => view.table("backup").get(id)),
    ]),
  });
}

function ownerOfRow(view: View, id: string): string | undefined {
  const row = view.table("volume").get(id);
  return row?.keptAt?.stack ?? row?.stack;
}

export function servicesOf(view: View, stack: string) {
  return [...view.table("service").all()].filter((row) => stackOf(specOf(view, row)) === stack);
}

/** The volumes and the paths that must stay. */
export class SparedData {
  /** Why each stays, by its source in a mount. */
  readonly reasons = new Map<string, string>();

  constructor(view: View, stack: string, { foreignVolumes }: StackParts) {
    const spare = (sources: readonly string[], reason: string): void => {
      for (const each of sources) this.reasons.set(isBindDirectory(each) ? withPlainSlashes(each) : each, reason);
    };
    spare(foreignVolumes, "another stack has created it");
    spare(projectOf(view, stack).externalVolumes, "it is external");
    for (const { stack: owner, targets } of view.table("leftFolders").all())
      if (owner && owner !== stack) spare(Object.keys(targets), `stack ${owner} has written it too`);
    for (const { id, declared, externalVolumes } of livingProjects(view)) {
      const { volumes = [], paths = [], writtenPaths = [] } = declared ?? {};
      const sources = [
        ...externalVolumes,
        ...volumes.map(({ name }) => name).filter(isExact),
        ...paths,
        ...writtenPaths,
      ];
      if (id !== stack) spare(sources, `stack ${id} uses it`);
    }
    for (const [id, users] of volumeUsers(view)) {
      const other = users.find(({ service }) => stackOf(specOf(view, service)) !== stack);
      if (other) spare([id], `service ${other.service.name} uses it`);
    }
  }

  reasonFor(id: string): string | undefined {
    return this.reasons.get(sparingSource(this.reasons.keys(), id) ?? "");
  }
}

/** The stack's stored images, and those of them that other stacks need. */
export function storedImagesOf(view: View, stack: string) {
  const needed = new Set(specsOutside(view, stack).flatMap(imageIdsOf));
  for (const { id, removedServices } of view.table("project").all())
    if (id !== stack) for (const { build } of removedServices) needed.add(storedImageId(build?.image ?? "") ?? "");
  const own = [...view.table("image").all()].filter((image) => image.stack === stack);
  return { erased: own.filter(({ id }) => !needed.has(id)), spared: own.filter(({ id }) => needed.has(id)) };
}

/** The images that no engine may lose, as `EraseRequest` names them. */
export function sparedImagesOf(view: View, stack: string): readonly string[] {
  const erased = new Set(storedImagesOf(view, stack).erased);
  const stored = [...view.table("image").all()].flatMap((row) => (erased.has(row) ? [] : row.id.replace(/@.*/, "")));
  return [
    ...new Set([
      ...stored,
      ...specsOutside(view, stack)
        .map(imageOf)
        .filter((image) => !isStoredImage(image)),
    ]),
  ];
}

/** The specs outside the stack, including the earlier revisions that only a rollback needs. */
function specsOutside(view: View, stack: string): readonly ServiceSpec[] {
  return [...view.table("revision").all()].flatMap(({ spec }) => (spec && stackOf(spec) !== stack ? spec : []));
}

/** A template also matches the names of other stacks. The volumes that it has made have a label or a row. */
const isExact = (source: string): boolean => !source.includes("{{");
const imageOf = (spec: ServiceSpec): string => spec.task?.container?.image ?? "";

/** The volumes that the spec mounts with its stack's label, and the directories that it writes or syncs. */
function ownSourcesOf(spec: ServiceSpec): readonly string[] {
  return (spec.task?.container?.mounts ?? []).flatMap((mount) => {
    const { type, source, volume, files } = mount;
    if (type === MountType.VOLUME) return stackIn(volume?.labels) === stackOf(spec) ? source : [];
    return type === MountType.BIND && isDirectoryPath(source) && (files || isDataMount(mount))
      ? withPlainSlashes(source)
      : [];
  });
}
