// Stores the record of a project, and forgets the project when its config is removed.

import type { Payload } from "../../../gen/skep/v1/objects.ts";
import { Project } from "../../../gen/skep/v1/projects.ts";
import { deepEqual } from "../../../model/index.ts";
import { projectConfigOf, projectOf, projectOfConfig, type Transaction } from "../../../store/index.ts";

export function updateProject(tx: Transaction, name: string, change: (project: Project) => Project): void {
  const before = projectOf(tx, name);
  const after = change(before);
  if (!deepEqual(before, after)) tx.put("project", after);
}

/**
 * Follows a client's write of a config; `after` is undefined for a removal. One config stands for each Compose project.
 * Once that is gone, the project's record is trimmed.
 */
export function recordConfig(tx: Transaction, before: Payload | undefined, after: Payload | undefined): void {
  const name = (after && projectOfConfig(after)) ?? (before && projectOfConfig(before));
  if (name !== undefined && tx.table("project").get(name) && !projectConfigOf(tx, name))
    updateProject(tx, name, withoutMemory);
}

/**
 * What stays of a stack that was removed. The engines' labels cannot tell which volumes were external, or no longer
 * declared, and a later command may be asked to delete the stack's volumes. Its bind-mounted data stays too. Undefined: nothing stays.
 */
export function remainsOf({ id, meta, declared, externalVolumes, hostnames }: Project): Project | undefined {
  const { volumes = [], source } = declared ?? {};
  if (volumes.length + externalVolumes.length + hostnames.length === 0 && source === undefined) return undefined;
  const remains = Project.fromPartial({ id, externalVolumes, hostnames, declared: declared && { volumes, source } });
  return { ...remains, meta };
}

/** Leaves only what describes the services that still run. */
function withoutMemory(project: Project): Project {
  const answers = { sent: [], accepted: [], hadDefaults: false };
  return { ...project, ...answers, builds: [], removedServices: [], removedNetworks: [] };
}
