// `skep stack rm`
import type { Node, Task } from "../../../docker/index.js";
import { someArguments, verb } from "../../command.js";
import { CliError, forEach, isNotFound } from "../../errors.js";
import { toggle } from "../../flags/basic.js";
import { patiently } from "../../patience.js";
import { plural } from "../service/explain-text.js";
import { byName, membersOf, nameOf, type Parts } from "./members.js";
import { despiteOutage, pollMs, stackStandstillMaxMs } from "./polling.js";

export const rm = verb({
  name: "rm",
  aliases: ["remove", "down"],
  use: "[OPTIONS] STACK [STACK...]",
  about: "Remove one or more stacks",
  args: someArguments,
  offers: { names: ["stack"] },
  flags: {
    detach: toggle("Do not wait for the tasks to stop", { short: "d" }),
  },
  async run({ flags, args, client, world }) {
    await forEach(args, (stack) => removeStack(stack, flags, { client, world }));
    return undefined;
  },
});

async function removeStack(stack: string, { detach }: { readonly detach?: boolean }, parts: Parts): Promise<void> {
  const { client, world } = parts;
  const services = await pathsOf(stack, ["service"], parts);
  const others = await pathsOf(stack, ["secret", "config"], parts);
  for (const { Name, Id } of await membersOf(stack, "networks", client))
    others.set(`network ${Name}`, `/networks/${Id}`);
  if (services.size + others.size === 0) world.stderr.write(`Nothing found in stack: ${stack}\n`);
  await removeAll(services, parts);
  try {
    if (detach !== true) await patiently(`the tasks of ${stack} to stop`, untilStopped(stack, parts), world);
  } finally {
    await removeAll(others, parts);
  }
}

/** `service shop_web` → the path of the object */
async function pathsOf(
  stack: string,
  kinds: readonly ("service" | "secret" | "config")[],
  { client }: Parts,
): Promise<Map<string, string>> {
  const paths = new Map<string, string>();
  for (const kind of kinds) {
    for (const each of byName(await membersOf(stack, `${kind}s`, client)))
      paths.set(`${kind} ${nameOf(each)}`, `/${kind}s/${each.ID}`);
  }
  return paths;
}

function removeAll(paths: ReadonlyMap<string, string>, { client, world }: Parts): Promise<void> {
  return forEach([...paths.keys()], async (title) => {
    world.stdout.write(`Removing ${title}\n`);
    await client.delete(paths.get(title) ?? "").catch((error: Error) => {
      if (!isNotFound(error)) throw new CliError(`Failed to remove ${title}: ${error.message}`);
    });
  });
}

async function untilStopped(stack: string, { client, world }: Parts): Promise<void> {
  let [fewest, movedAtMs] = [Number.POSITIVE_INFINITY, 0];
  const look = () => Promise.all([membersOf(stack, "tasks", client), client.get<readonly Node[]>("/nodes")]);
  for (;;) {
    const [tasks, nodes] = await despiteOutage(look, world);
    const down = new Set(nodes.filter(({ Status }) => Status.State === "down").map(({ ID }) => ID));
    const left = tasks.filter(({ NodeID = "" }) => !down.has(NodeID));
    if (left.length === 0) {
      if (tasks.length > 0)
        world.stderr.write(`WARNING: nodes that are down keep ${plural(tasks.length, "task")} until they return\n`);
      return;
    }
    if (left.length < fewest) [fewest, movedAtMs] = [left.length, world.monotonic()];
    if (world.monotonic() - movedAtMs > stackStandstillMaxMs + longestGraceMs(left)) {
      throw new CliError(`${plural(left.length, "task")} of ${stack} did not stop. See 'skep stack ps ${stack}'.`);
    }
    await world.sleep(pollMs);
  }
}

function longestGraceMs(tasks: readonly Task[]): number {
  return tasks.reduce((most, { Spec }) => Math.max(most, (Spec.ContainerSpec?.StopGracePeriod ?? 0) / 1e6), 0);
}
