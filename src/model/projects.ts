// The limits of a Compose project's record, which holds what must survive `compose down`, and the name of the config
// that represents it. Removing that config deletes the record.

import { networkRowHash } from "./networks/rows.ts";

export const projectLabel = "skep.stack.record";
export const projectConfigData = "Managed by skep compose\n";

const configSuffix = "_skep-compose";
const configNameMax = 64;

/** A name that would be too long is cut. Its hash follows a dot, which the name of no other project has. */
export function projectConfigName(project: string): string {
  if (project.length + configSuffix.length <= configNameMax) return `${project}${configSuffix}`;
  const end = `.${networkRowHash(new TextEncoder().encode(project)).toString(36)}${configSuffix}`;
  return `${project.slice(0, configNameMax - end.length)}${end}`;
}

/** @limit Stacks: images, and answers of each kind, that a Compose project remembers; the oldest is dropped first */
export const projectEntriesMax = 200;
/** @limit Stacks: named volumes of a file that a project's record describes, and as many other external objects */
export const projectVolumesMax = 2_000;
/** @limit Stacks: mounted paths that a project's record holds; with more, a deploy warns that the order of starts can decide where they live */
export const projectPathsMax = 1_000;

/** @limit Stacks: dependencies that a project's record holds */
const projectDependenciesMax = 4_000;

interface DeclaredCounts {
  readonly dependencies: number;
  readonly volumes: number;
  readonly externalObjects: number;
}

/** What a file has too many of for its project's record, such as `more than 2000 volumes`. */
export function recordExcess({ dependencies, volumes, externalObjects }: DeclaredCounts): string | undefined {
  if (dependencies > projectDependenciesMax) return `more than ${projectDependenciesMax} dependencies`;
  if (volumes > projectVolumesMax) return `more than ${projectVolumesMax} volumes`;
  return externalObjects > projectVolumesMax ? `more than ${projectVolumesMax} external objects` : undefined;
}
