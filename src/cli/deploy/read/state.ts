// Reads what `start`, `restart` and `stop` need to know about a stack.

import { isJob, type StackHistory } from "../../../docker/index.js";
import { unlessNotFound } from "../../client.js";
import type { CommandContext } from "../../command.js";
import { allInOrder } from "../../parallel.js";
import { ConvergencePoller } from "../../progress/convergence.js";
import { readStackHistory } from "../../releases/path.js";
import type { ProjectState } from "../decide/facts.js";
import type { Outline } from "../decide/keys.js";
import { readRecord } from "../record.js";
import type { StartRequest } from "../request.js";
import { listMembers, listStackObjects } from "./members.js";

export async function readState(
  { name, services }: Outline,
  { command, verb }: Pick<StartRequest, "command" | "verb">,
  context: CommandContext,
): Promise<ProjectState> {
  const { client } = context;
  const [members, history, declared] = await allInOrder([
    listMembers(name, client),
    readHistory(name, context),
    services ?? (command === "compose" ? readRecord(name, client).then((record) => record.services) : new Map()),
  ]);
  const hasJobs = members.some(({ Spec }) => isJob(Spec));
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
