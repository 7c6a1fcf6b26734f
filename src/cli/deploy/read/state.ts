// Reads what `start`, `restart` and `stop` need to know about a stack.

import { isJob, type StackHistory } from "../../../docker/index.ts";
import { unlessNotFound } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { allInOrder } from "../../parallel.ts";
import { ConvergencePoller } from "../../progress/convergence.ts";
import { readStackHistory } from "../../releases/path.ts";
import type { ProjectState } from "../decide/facts.ts";
import type { Outline } from "../decide/keys.ts";
import { readRecord } from "../record.ts";
import type { StartRequest } from "../request.ts";
import { findMembers, listStackObjects } from "./members.ts";

export async function readState(
  { name, services }: Outline,
  { command, verb }: Pick<StartRequest, "command" | "verb">,
  context: CommandContext,
): Promise<ProjectState> {
  const { client } = context;
  const [members, history, declared] = await allInOrder([
    findMembers(name, client),
    readHistory(name, context),
    services ?? (command === "compose" ? readRecord(name, client).then((record) => record.services) : new Map()),
  ]);
  const hasJobs = members.some(({ Spec }) => isJob(Spec));
  // The state of the tasks matters only for a Compose project, or for a stack with jobs.
  const isCompose = command === "compose" && members.length > 0;
  const [convergences, tasks] = await allInOrder([
    isCompose || hasJobs ? new ConvergencePoller({ stack: name }, context).poll() : new Map(),
    (isCompose && verb === "start") || hasJobs ? listStackObjects(name, "tasks", client) : [],
  ]);
  return { members, history, declared, convergences, tasks };
}

/** Empty for a stack that does not exist. */
export function readHistory(stack: string, { client }: CommandContext): Promise<StackHistory> {
  const none = { Releases: [], Services: [], Differences: [] };
  return unlessNotFound(readStackHistory(stack, client)).then((history) => history ?? none);
}
