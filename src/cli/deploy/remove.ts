// `compose down` and `rm` from start to end: read the swarm, decide and apply.
import type { CommandContext } from "../command.ts";
import { confirm } from "../confirm.ts";
import { CliError, DaemonError } from "../errors.ts";
import { warn } from "../io.ts";
import { removePreview } from "../previews.ts";
import { StackLock } from "../releases/lock.ts";
import { applyPlan } from "./apply/apply.ts";
import { untilContainersGo } from "./apply/removal.ts";
import type { Outline } from "./decide/keys.ts";
import { operationsOf, type ProjectPlan } from "./decide/operations.ts";
import { planRemoval } from "./decide/removal.ts";
import { readRemovalSnapshot } from "./read/removal-snapshot.ts";
import type { RemovalRequest } from "./request.ts";

interface RemovalOptions {
  readonly auto?: number | undefined;
  /** Whether the user must confirm the list of services. */
  readonly asks?: boolean;
}

export function removeFromProject(
  project: Outline,
  request: RemovalRequest,
  { auto, asks }: RemovalOptions,
  context: CommandContext,
): Promise<void> {
  const { io } = context;
  const remove = async (lock: StackLock | undefined): Promise<void> => {
    const plan = await makeRemovalPlan(project, request, context, Boolean(lock?.answer.Preview));
    if (plan.refusals[0] !== undefined) throw new CliError(plan.refusals[0]);
    // The leader removes a preview, and takes over the lock for that.
    if (lock && operationsOf(plan, "remove preview").length > 0) return removePreview(plan.name, lock, false, context);
    const names = operationsOf(plan, "remove service").map(({ name }) => name);
    if (request.command === "rm" && names.length === 0) return io.stderr.write("No stopped containers\n");
    if (asks && !(await confirm(`Going to remove ${names.sort().join(", ")}. Continue?`, io))) return;
    await applyPlan(plan, context);
    if (names.length > 0) await untilContainersGo(plan.name, context);
    warn(plan.warnings, io);
  };
  return whileLocked(project.name, auto, remove, context);
}

/** `isPreview`: what the lock says, if the command has it. */
export async function makeRemovalPlan(
  project: Outline,
  request: RemovalRequest,
  context: CommandContext,
  isPreview?: boolean,
): Promise<ProjectPlan> {
  const snapshot = await readRemovalSnapshot(project.name, request, context);
  return planRemoval(project, request, { ...snapshot, isPreview: isPreview ?? snapshot.isPreview });
}

/** Waits for a deploy or a rollback of the stack, and lets the next deploy wait until `work` has ended. */
export async function whileLocked(
  stack: string,
  auto: number | undefined,
  work: (lock: StackLock | undefined) => Promise<void>,
  context: CommandContext,
): Promise<void> {
  const body = { Removal: true, ...(auto !== undefined && { Auto: auto }) };
  const lock = await StackLock.take(stack, body, undefined, context).catch((error: unknown) =>
    // If the lock is refused, as for a stack name that only Docker allows, a manual removal goes on without it. A 403
    // is passed on, or a caller without rights would just see nothing to remove.
    auto === undefined && error instanceof DaemonError && error.status < 500 && error.status !== 403
      ? undefined
      : Promise.reject(error),
  );
  try {
    await (lock ? lock.freeOnSignal(() => work(lock)) : work(undefined));
  } finally {
    await lock?.release();
  }
}
