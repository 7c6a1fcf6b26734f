// `skep stack rm`
import { plural } from "../../../base/index.js";
import type { Node, Task } from "../../../docker/index.js";
import type { Query } from "../../client.js";
import { type CommandContext, someArguments, verb } from "../../command.js";
import { CliError, DaemonError, forEach, isNotFound } from "../../errors.js";
import { toggle } from "../../flags/basic.js";
import { retryDuringOutage, shortPollMs } from "../../progress/wait.js";
import { withSlowNotice } from "../../slow-notice.js";
import { compareNatural } from "../../words.js";
import { removePreview } from "../previews.js";
import { autoFlag, unlessSkipped } from "../releases/auto.js";
import { StackLock } from "../releases/lock.js";
import { byName, listStackObjects, objectName } from "./members.js";
import { pruneVolumes } from "./prune-volumes.js";

/** The wait fails if no task stops for this long, plus the longest grace period. */
const stopWaitMs = 2 * 60_000;

export const rm = verb({
  name: "rm",
  aliases: ["remove", "down"],
  use: "[OPTIONS] STACK [STACK...]",
  about: "Remove one or more stacks",
  examples: [
    { about: "Remove a stack and keep its volumes", command: "skep stack rm shop" },
    { about: "Remove a stack and delete its volumes", command: "skep stack rm --volumes shop" },
  ],
  args: someArguments,
  offers: { names: ["stack"] },
  flags: {
    auto: autoFlag,
    detach: toggle("Do not wait for the tasks to stop", { short: "d" }),
    volumes: toggle("Also remove the volumes that the stack created, on all nodes", { short: "v" }),
  },
  async run({ flags, args, client, io }) {
    const { detach = false, volumes = false } = flags;
    if (detach && volumes)
      throw new CliError(
        "conflicting options: --volumes must wait for the tasks to stop, so it cannot be used with --detach",
      );
    const remove = async (stack: string, lock: StackLock | undefined): Promise<void> => {
      if (lock?.answer.Preview) return removePreview(stack, lock, detach, { client, io });
      const objects = await removeStack(stack, detach, { client, io });
      const count = objects + (volumes ? await removeVolumes(stack, { client, io }) : 0);
      if (count === 0) io.stderr.write(`Nothing found in stack: ${stack}\n`);
    };
    await forEach(args, (stack) =>
      unlessSkipped(
        whileLocked(stack, flags.auto, (lock) => remove(stack, lock), { client, io }),
        io,
      ),
    );
  },
});

/** Waits for a deploy or a rollback of the stack, and lets the next deploy wait until `work` has ended. */
export async function whileLocked(
  stack: string,
  auto: number | undefined,
  work: (lock: StackLock | undefined) => Promise<void>,
  parts: CommandContext,
): Promise<void> {
  const body = { Removal: true, ...(auto !== undefined && { Auto: auto }) };
  const lock = await StackLock.take(stack, body, undefined, parts).catch((error: unknown) =>
    // Docker allows names that no lock can have. A caller without rights gets the refusal of the removal itself.
    auto === undefined && error instanceof DaemonError && error.status < 500 ? undefined : Promise.reject(error),
  );
  try {
    await (lock ? lock.freeOnSignal(() => work(lock)) : work(undefined));
  } finally {
    await lock?.release();
  }
}

/** Returns the number of removed objects. `spared`: the title of a config that stays. */
export async function removeStack(
  stack: string,
  detaches: boolean,
  parts: CommandContext,
  spared = "",
): Promise<number> {
  const { client, io } = parts;
  const services = await objectPaths(stack, ["service"], parts);
  const others = await objectPaths(stack, ["secret", "config"], parts);
  for (const { Name, Id } of await listStackObjects(stack, "networks", client))
    others.set(`network ${Name}`, `/networks/${Id}`);
  others.delete(spared);
  await removeAll(services, parts);
  try {
    if (!detaches) await withSlowNotice(`the tasks of ${stack} to stop`, untilStopped(stack, parts), io);
  } finally {
    await removeAll(others, parts);
  }
  return services.size + others.size;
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
  const command = only ? "skep compose down --volumes" : `skep stack rm --volumes ${stack}`;
  if (errors.length > 0) throw new CliError(`${errors.join("")}Run '${command}' again later.`);
  return removed.length;
}

/** `service shop_web` → the path of the object */
async function objectPaths(
  stack: string,
  kinds: readonly ("service" | "secret" | "config")[],
  { client }: CommandContext,
): Promise<Map<string, string>> {
  const paths = new Map<string, string>();
  for (const kind of kinds) {
    for (const each of byName(await listStackObjects(stack, `${kind}s`, client)))
      paths.set(`${kind} ${objectName(each)}`, `/${kind}s/${each.ID}`);
  }
  return paths;
}

export function removeAll(
  paths: ReadonlyMap<string, string>,
  { client, io }: CommandContext,
  query: Query = {},
): Promise<void> {
  return forEach([...paths.keys()], async (title) => {
    io.stdout.write(`Removing ${title}\n`);
    await client.delete(paths.get(title) ?? "", { query }).catch((error: Error) => {
      if (!isNotFound(error)) throw new CliError(`Failed to remove ${title}: ${error.message}`);
    });
  });
}

/** Waits until the stack has no awaited task on a node that is up. */
export async function untilStopped(
  stack: string,
  { client, io }: CommandContext,
  isAwaited = (_task: Task): boolean => true,
): Promise<void> {
  let fewest = Number.POSITIVE_INFINITY;
  let movedAtMs = 0;
  const poll = () => Promise.all([listStackObjects(stack, "tasks", client), client.get<readonly Node[]>("/nodes")]);
  for (const startMs = io.monotonic(); ; ) {
    const [all, nodes] = await retryDuringOutage(poll, io);
    const tasks = all.filter(isAwaited);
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
    if (io.monotonic() - movedAtMs > stopWaitMs + longestGraceMs(left)) {
      throw new CliError(`${plural(left.length, "task")} of ${stack} did not stop. See 'skep stack ps ${stack}'.`);
    }
    await io.sleep(shortPollMs(io.monotonic() - startMs));
  }
}

function longestGraceMs(tasks: readonly Task[]): number {
  return tasks.reduce((most, { Spec }) => Math.max(most, (Spec.ContainerSpec?.StopGracePeriod ?? 0) / 1e6), 0);
}
