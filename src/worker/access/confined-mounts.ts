// Checks the mounts of a deployer's task against this node. They must reach no more than the deployer's grants allow.

import { compareVersions, orAborted, SwarmError } from "../../base/index.ts";
import type { Engine, EngineMount, EngineVolume } from "../../engine/index.ts";
import { isPlainVolume, stackIn } from "../../model/index.ts";
import { taskLabel } from "../container/names.ts";
import type { HostFiles } from "../volumes/copies.ts";

export interface ConfinedMountsModules {
  readonly engine: Pick<Engine, "describeVolumes" | "info">;
  readonly files?: HostFiles | undefined;
}

export interface VolumeClaim {
  readonly name: string;
  /** The deployer's stacks. Empty: all stacks. */
  readonly stacks: readonly string[];
  /** The swarm knows the volume on this node as the data of the task. */
  readonly isKnown: boolean;
}

/** Refuses a foreign volume. A mount gets a volume that exists as it is, with the options that it was made with. */
export async function requireOwnVolume(
  claim: VolumeClaim,
  { engine }: ConfinedMountsModules,
  signal: AbortSignal,
): Promise<void> {
  const { name } = claim;
  const [volume] = await engine.describeVolumes(signal, name);
  const fault = volume && volumeFault(volume, claim);
  if (fault) throw refusal(`the volume ${name} ${fault} on this node needs the grant volume=${name}`);
}

function volumeFault(
  { driver, options, labels, containers }: EngineVolume,
  { stacks, isKnown }: VolumeClaim,
): string | undefined {
  if (!isPlainVolume(driver, options)) return "with a driver or driver options";
  const stack = stackIn(labels);
  if (stack !== undefined) return stacks.length === 0 || stacks.includes(stack) ? undefined : `of the stack ${stack}`;
  // A standalone container beside the tasks, such as a backup, takes no volume away from them.
  if (isKnown || containers.some((each) => taskLabel in each.labels)) return undefined;
  return containers[0] && `of the container ${containers[0].name}`;
}

/** Engine 25 is the first that can make the submounts of a bind mount read-only. */
const recursiveSince = "1.44";

/**
 * Returns the bind options that keep everything below `source` read-only. Without them the engine leaves submounts
 * writable: before version 25 always, and later on a kernel before 5.12.
 */
export async function readOnlyBindOptions(
  source: string,
  { engine, files }: ConfinedMountsModules,
  signal: AbortSignal,
): Promise<EngineMount["BindOptions"]> {
  const canForce = async (): Promise<boolean> =>
    compareVersions((await engine.info(signal)).apiVersion, recursiveSince) >= 0;
  if (!files?.submounts) return (await canForce()) ? { ReadOnlyForceRecursive: true } : { NonRecursive: true };
  const below = await orAborted(files.submounts(source), signal);
  // The engine refuses the missing source, or creates an empty directory.
  if (below === undefined) return {};
  // The option also leaves out a submount that this daemon cannot see.
  if (below.length === 0) return { NonRecursive: true };
  if (await canForce()) return { ReadOnlyForceRecursive: true };
  const writable = below.find(({ isReadOnly }) => !isReadOnly);
  if (writable === undefined) return {};
  throw refusal(
    `${writable.point} would be writable in the read-only bind mount of ${source}: use bind-recursive=disabled, Docker Engine 25, or the grant bind=${source}`,
  );
}

function refusal(reason: string): SwarmError {
  return new SwarmError("PermissionDenied", `permission denied: ${reason}`);
}
