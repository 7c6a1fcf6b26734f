// Stores the record of a project, keeps its config in step, and forgets the project.

import type { Payload } from "../../../gen/skep/v1/objects.js";
import { Project } from "../../../gen/skep/v1/projects.js";
import { PayloadSpec } from "../../../gen/skep/v1/specs.js";
import { deepEqual, formatProjectLabel, parseProjectLabel, projectLabel } from "../../../model/index.js";
import {
  mayWrite,
  projectConfigOf,
  projectLabelOf,
  projectOf,
  projectOfConfig,
  type Transaction,
} from "../../../store/index.js";
import { labelOf, withLabel } from "./label.js";

/** Until every manager reads format 8, only the part in the config's label is stored. */
export function updateProject(tx: Transaction, name: string, change: (project: Project) => Project): void {
  const before = projectOf(tx, name);
  const after = change(before);
  if (deepEqual(before, after)) return;
  if (mayWrite(tx, "project")) tx.put("project", after);
  const config = projectConfigOf(tx, name);
  const text = config && formatProjectLabel(labelOf(after));
  if (config === undefined || text === formatProjectLabel(parseProjectLabel(projectLabelOf(config)))) return;
  const { name: configName = "", labels } = config.spec?.annotations ?? {};
  const annotations = { name: configName, labels: { ...labels, [projectLabel]: text } };
  tx.put("config", { ...config, spec: PayloadSpec.fromPartial({ ...config.spec, annotations }) });
}

/** Follows a client's write of a config. `after` is undefined for a removal. */
export function recordConfig(tx: Transaction, before: Payload | undefined, after: Payload | undefined): void {
  const name = (after && projectOfConfig(after)) ?? (before && projectOfConfig(before));
  const row = name === undefined ? undefined : tx.table("project").get(name);
  if (row === undefined) return;
  const [old, now] = [before, after].map((each) => parseProjectLabel(projectLabelOf(each)));
  const isRemoved = projectConfigOf(tx, row.id) === undefined;
  const changed = isRemoved ? withoutMemory(row) : old && now && withLabel(row, old, now);
  if (changed && !deepEqual(row, changed)) tx.put("project", changed);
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
