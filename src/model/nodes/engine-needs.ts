// The minimum Docker Engine version of each container option that older engines silently ignore, which would cost data
// or protection.

import { type ContainerSpec, type Mount, MountType } from "../../gen/skep/v1/specs.ts";
import { mountsSentFiles } from "../project-files.ts";

export interface EngineRequirement {
  /** The first major version of Docker Engine that supports the option. */
  readonly major: number;
  /** The option's name on the command line. */
  readonly option: string;
}

const requirements: readonly (EngineRequirement & { readonly isUsed: (mount: Mount) => boolean })[] = [
  { major: 25, option: "bind-recursive=readonly", isUsed: ({ bind }) => bind?.readOnlyForceRecursive === true },
  { major: 26, option: "volume-subpath", isUsed: ({ volume }) => (volume?.subpath ?? "") !== "" },
  { major: 28, option: "type=image", isUsed: (mount) => mount.type === MountType.IMAGE && !mountsSentFiles(mount) },
];

/** The option that requires the newest engine; undefined: any engine will do. */
export function engineRequirementOf(container: ContainerSpec | undefined): EngineRequirement | undefined {
  const mounts = container?.mounts ?? [];
  return requirements.findLast(({ isUsed }) => mounts.some(isUsed));
}

/**
 * Whether an engine of this version is certainly too old. Engines other than Docker's have their own version numbers,
 * which say nothing.
 */
export function isEngineTooOld(version: string, { major }: EngineRequirement): boolean {
  const own = Number(/^(\d+)\.\d/.exec(version)?.[1]);
  // Docker's versions were years for a time, and then went on from 17.
  return own >= 17 && own < major;
}
