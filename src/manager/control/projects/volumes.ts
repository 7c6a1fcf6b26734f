// Tracks which volumes are external to a project. A volume keeps the label of the stack that created it for life, so the
// label cannot tell. Pure.

import { rpcError } from "../../../base/index.ts";
import type { Project, ProjectDeclaration } from "../../../gen/skep/v1/projects.ts";
import { MountType, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { stackIn, stackOf } from "../../../model/index.ts";

/**
 * Half of a transaction, and enough for the 2,000 volumes of a declaration.
 * @limit Stacks: names of external volumes in a project's record; beyond it, a change that adds one is refused
 */
export const externalBytesMax = 512 * 1024;

/**
 * Stores what the Compose file declares. `declared` is undefined if the client sends no such description. The stored
 * one is then dropped, because this deploy makes it outdated.
 */
export function withDeclaration(project: Project, declared: ProjectDeclaration | undefined): Project {
  const namesOf = (isExternal: boolean) =>
    (declared?.volumes ?? []).flatMap((each) => (each.isExternal === isExternal ? each.name : []));
  // Only `skep compose` says where the project is.
  const source = declared?.source ?? project.declared?.source;
  const next = withVolumes(
    { ...project, declared: declared && { ...declared, source } },
    namesOf(false),
    namesOf(true),
  );
  checkExternalVolumes(project, next);
  return next;
}

/**
 * Refuses a user's change that adds a name to a full list. A rollback and a removal only add names that had space
 * before.
 */
export function checkExternalVolumes(before: Project, after: Project): void {
  if (externalBytesOf(after) <= Math.max(externalBytesMax, externalBytesOf(before))) return;
  throw rpcError(
    "ResourceExhausted",
    `stack ${after.id} has used too many external volumes: their names take more than ${externalBytesMax / 1024} KiB. Remove those that are no longer needed from their nodes. Within a minute, the stack forgets each name that no node has`,
  );
}

export function externalBytesOf({ externalVolumes }: Project): number {
  return externalVolumes.reduce((sum, name) => sum + name.length, 0);
}

/**
 * Takes `own` off the project's list of external volumes, and adds `external`, which wins if a name is in both. The
 * list is never cut to fit its limit, because removing the stack could then delete an external volume.
 */
export function withVolumes(project: Project, own: readonly string[], external: readonly string[]): Project {
  const declared = (project.declared?.volumes ?? []).flatMap(({ name, isExternal }) => (isExternal ? name : []));
  const owned = new Set(own);
  const names = new Set([...project.externalVolumes.filter((name) => !owned.has(name)), ...declared, ...external]);
  return { ...project, externalVolumes: [...names].sort() };
}

/** Every client gives the mounts of a stack's own volumes the stack's label, and those of external volumes none. */
export function mountedVolumesOf(spec: ServiceSpec | undefined, kind: "own" | "external"): readonly string[] {
  return (spec?.task?.container?.mounts ?? []).flatMap(({ type, source, volume }) => {
    const isOwn = stackIn(volume?.labels) === stackOf(spec);
    return type === MountType.VOLUME && source !== "" && isOwn === (kind === "own") ? source : [];
  });
}
