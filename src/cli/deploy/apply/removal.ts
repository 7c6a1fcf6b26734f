// Removes the objects of a stack, and waits for its tasks to stop.

import { escapeControls, listSome, plural } from "../../../base/index.ts";
import { containerNameOf, type Node, stateProgress, type Task } from "../../../docker/index.ts";
import { hooksTimeoutMs, isPreStopError } from "../../../model/index.ts";
import type { Query } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { CliError, forEach, hasCode, isNotFound } from "../../errors.ts";
import { type Io, warn } from "../../io.ts";
import { retryDuringOutage, shortPollMs } from "../../progress/wait.ts";
import { stackPath } from "../../releases/path.ts";
import { withSlowNotice } from "../../slow-notice.ts";
import { compareNatural } from "../../words.ts";
import { byName, listStackObjects, objectName } from "../read/members.ts";
import { pruneVolumes } from "./prune-volumes.ts";

interface Removed {
  readonly kind: string;
  readonly name: string;
  readonly id: string;
}

/** The wait fails if no task stops for this long, plus the longest grace period. */
const stopWaitMs = 2 * 60_000;

/** Removes the remaining services, including those of one-off tasks, and then `others`. Returns how many there were. */
export async function removeStack(
  stack: string,
  others: readonly Removed[],
  detaches: boolean,
  context: CommandContext,
): Promise<number> {
  const services = byName(await listStackObjects(stack, "services", context.client));
  await removeAll(
    services.map((each) => ({ kind: "service", name: objectName(each), id: each.ID })),
    context,
  );
  try {
    if (!detaches) await withSlowNotice(`the tasks of ${stack} to stop`, untilStopped(stack, context), context.io);
  } finally {
    await removeAll(others, context);
  }
  return services.length + others.length;
}

export function removeAll(
  objects: readonly Removed[],
  { client, io }: CommandContext,
  query: Query = {},
): Promise<void> {
  const paths = new Map(objects.map(({ kind, name, id }) => [`${kind} ${name}`, `/${kind}s/${id}`]));
  return forEach([...paths.keys()], async (title) => {
    io.stdout.write(`Removing ${title}\n`);
    await client.delete(paths.get(title) ?? "", { query }).catch((error: Error) => {
      if (!isNotFound(error)) throw new CliError(`Failed to remove ${title}: ${error.message}`);
    });
  });
}

/** Returns the number of removed volumes. `only`: the volumes that the Compose file declares as the stack's own. */
export async function removeVolumes(
  stack: string,
  { client, io }: CommandContext,
  only?: readonly string[],
): Promise<number> {
  const request = pruneVolumes(stack, only, client);
  const nodes = await withSlowNotice(`the nodes to remove the volumes of ${stack}`, request, io);
  nodes.sort((a, b) => compareNatural(a.Hostname, b.Hostname));
  const removed = nodes.flatMap(({ Hostname, VolumesDeleted }) =>
    VolumesDeleted.map((name) => `${name} on ${Hostname}`),
  );
  for (const volume of removed) io.stdout.write(`Removing volume ${volume}\n`);
  for (const text of nodes.flatMap(({ Warnings = [] }) => Warnings)) io.stderr.write(`WARNING: ${text}\n`);
  const errors = nodes.flatMap(({ Hostname, Errors }) =>
    Errors.map((text) => `Failed to remove volumes on ${Hostname}: ${text}\n`),
  );
  if (errors.length > 0) throw new CliError(`${errors.join("")}Run the same command again later.`);
  return removed.length;
}

export function untilServicesStop(stack: string, ids: readonly string[], context: CommandContext): Promise<void> {
  const stopped = untilStopped(stack, context, (task) => mayRun(task) && ids.includes(task.ServiceID ?? ""));
  return withSlowNotice(`the tasks of ${stack} to stop`, stopped, context.io);
}

/** Whether the task has a node and has not ended. A progress of 1 is the state "running". */
export function mayRun({ Status: { State } }: Task): boolean {
  return stateProgress(State) >= stateProgress("assigned") && stateProgress(State) <= 1;
}

/** Waits until the stack has no awaited task on a node that is up. */
export async function untilStopped(
  stack: string,
  { client, io }: CommandContext,
  isAwaited = (_task: Task): boolean => true,
): Promise<void> {
  let fewest = Number.POSITIVE_INFINITY;
  let movedAtMs = 0;
  const warnOfHooks = hookFailurePrinter(io);
  const poll = () => Promise.all([listStackObjects(stack, "tasks", client), client.get<readonly Node[]>("/nodes")]);
  for (const startMs = io.monotonic(); ;) {
    const [all, nodes] = await retryDuringOutage(poll, io);
    const tasks = all.filter(isAwaited);
    warnOfHooks(tasks, all);
    const down = new Set(nodes.filter(({ Status }) => Status.State === "down").map(({ ID }) => ID));
    const left = tasks.filter(({ NodeID = "" }) => !down.has(NodeID));
    if (left.length === 0) {
      if (tasks.length > 0)
        io.stderr.write(
          "WARNING: " +
            `${plural(tasks.length, "task")} on nodes that are down cannot be stopped until those nodes reconnect\n`,
        );
      return;
    }
    if (left.length < fewest) [fewest, movedAtMs] = [left.length, io.monotonic()];
    if (io.monotonic() - movedAtMs > stopWaitMs + longestGraceMs(left) + client.stopTimeoutMs) {
      throw new CliError(`${plural(left.length, "task")} of ${stack} did not stop. See 'skep stack ps ${stack}'.`);
    }
    await io.sleep(shortPollMs(io.monotonic() - startMs));
  }
}

/** A node removes a container after the leader has deleted its task, so only the nodes know when all are gone. */
export function untilContainersGo(stack: string, { client, io }: CommandContext): Promise<void> {
  type Answer = { readonly Nodes: readonly { readonly ID: string; readonly Hostname: string }[] };
  const ask = ({ Nodes }: Answer) =>
    client
      .post<Answer>(stackPath(stack, "leftovers"), { body: { Nodes: Nodes.map(({ ID }) => ID) } })
      .catch((error: unknown): Answer => {
        // @compat 0.10: its managers lack the route.
        if (hasCode(error, "unknown-route")) return { Nodes: [] };
        throw error;
      });
  const wait = async (): Promise<void> => {
    let left: Answer = { Nodes: [] };
    for (const startMs = io.monotonic(); ; await io.sleep(shortPollMs(io.monotonic() - startMs))) {
      left = await retryDuringOutage(() => ask(left), io);
      if (left.Nodes.length === 0) return;
      if (io.monotonic() - startMs < stopWaitMs) continue;
      const names = escapeControls(
        listSome(
          left.Nodes.map(({ Hostname }) => Hostname),
          5,
        ),
      );
      throw new CliError(`containers of ${stack} have stopped, but are still on ${names}. See the daemon's log there.`);
    }
  };
  return withSlowNotice(`the containers of ${stack} to be removed`, wait(), io);
}

/** Warns once of each failed `pre_stop` hook of a task that was seen stopping. */
function hookFailurePrinter(io: Io): (awaited: readonly Task[], all: readonly Task[]) => void {
  const stopping = new Set<string>();
  const printed = new Set<string>();
  return (awaited, all) => {
    for (const { ID } of awaited.filter(mayRun)) stopping.add(ID);
    for (const { ID, Slot, Spec, Status } of all) {
      if (!stopping.has(ID) || printed.has(ID) || !isPreStopError(Status.Err)) continue;
      printed.add(ID);
      warn([`${containerNameOf(Spec.ContainerSpec?.Labels, Slot ?? 1) ?? ID}: ${Status.Err}`], io);
    }
  };
}

function longestGraceMs(tasks: readonly Task[]): number {
  const hooksMs = tasks.some(({ Spec }) => Spec.ContainerSpec?.Hooks?.PreStop) ? hooksTimeoutMs : 0;
  return (
    hooksMs + tasks.reduce((most, { Spec }) => Math.max(most, (Spec.ContainerSpec?.StopGracePeriod ?? 0) / 1e6), 0)
  );
}
