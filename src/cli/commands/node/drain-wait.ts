// `node update --wait`: follows a drain, and succeeds only when the host can be switched off.

import { escapeControls } from "../../../base/index.ts";
import type { DrainPlan, DrainStatus, DrainStep, Node, NodeSpec } from "../../../docker/index.ts";
import { dataName } from "../../../model/index.ts";
import type { CommandContext } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { fetchNodePlan } from "../../explain/node-plan.ts";
import { untilInterrupted } from "../../interrupt.ts";
import { retryDuringOutage } from "../../progress/wait.ts";
import { ByteProgress } from "../volumes/progress.ts";

const pollMs = 500;
/**
 * The wait fails only after the drain has been blocked this long, because a cause may have just been removed, as when
 * another node was made active.
 */
const blockedMs = 3_000;

/** Refuses a drain that is known not to finish, before it stops any task. `name`: the node as the user typed it. */
export async function checkDrain(name: string, node: Node, spec: NodeSpec, { client }: CommandContext): Promise<void> {
  const status = await client.get<DrainStatus>(statusPath(node));
  if (status.IsDrained) return;
  const reasons = [
    // The status does not know the new role yet.
    ...(spec.Role === node.Spec.Role ? messagesOf(status, "blocked") : []),
    ...dataBlockers(await fetchNodePlan(client, node, spec)),
  ];
  if (reasons.length > 0) throw failure(name, reasons, "Nothing was changed. A reboot needs no drain.");
}

export async function waitForDrain(name: string, node: Node, { client, io }: CommandContext): Promise<void> {
  const bar = new ByteProgress(io.stdout);
  const shown = new Set<string>();
  const last = await untilInterrupted(io, async (signal) => {
    for (let blockedSinceMs: number | undefined; ; await io.sleep(pollMs, signal)) {
      const status = await retryDuringOutage(() => client.get<DrainStatus>(statusPath(node), { signal }), io, signal);
      if (!status.IsDrained) throw failure(name, ["somebody has ended its drain"]);
      const reasons = messagesOf(status, "blocked");
      const waits = status.Steps.filter(({ State }) => State === "waiting");
      if (reasons.length + waits.length === 0) return status;
      blockedSinceMs = reasons.length === 0 ? undefined : (blockedSinceMs ?? io.monotonic());
      if (blockedSinceMs !== undefined && io.monotonic() - blockedSinceMs >= blockedMs)
        throw failure(name, reasons, `It stays drained until 'skep node update --availability active ${name}'.`);
      // A terminal redraws the progress bar of the first copy in each round. Every other message is printed once.
      const redrawn = io.stdout.isTerminal ? waits.filter(({ TotalBytes }) => TotalBytes).slice(0, 1) : [];
      const added = waits.filter((step) => !shown.has(step.Message) && !redrawn.includes(step));
      for (const { Message, DoneBytes = 0, TotalBytes = 0 } of [...added, ...redrawn]) {
        shown.add(Message);
        bar.show(escapeControls(Message), DoneBytes, TotalBytes);
      }
    }
  });
  if (last === undefined) throw new CliError(`the drain continues in the background: do not switch ${name} off yet`);
  for (const message of messagesOf(last, "stays")) io.stderr.write(`Note: ${escapeControls(message)}.\n`);
  if (last.LeftOut > 0) io.stderr.write(`… and ${last.LeftOut} more.\n`);
  io.stdout.write(`${name} can be switched off.\n`);
}

const statusPath = ({ ID }: Node): string => `/skep/v1/nodes/${ID}/drain`;

function messagesOf({ Steps }: DrainStatus, state: DrainStep["State"]): readonly string[] {
  return Steps.flatMap(({ State, Message }) => (State === state ? Message : []));
}

function dataBlockers({ Data = [] }: DrainPlan): readonly string[] {
  return Data.flatMap(({ Effect, Volume, Task, From, Reason }) => {
    if (Effect === "cannot move") return `the ${dataName(Volume)} cannot leave ${From}: ${Reason}`;
    return Effect === "waits" ? `${Task} would stop, and wait for the ${dataName(Volume)} on ${From}` : [];
  });
}

function failure(name: string, reasons: readonly string[], ...advice: readonly string[]): CliError {
  const lines = reasons.map((reason) => `  ${escapeControls(reason)}`);
  return new CliError([`${name} cannot be switched off:`, ...lines, ...advice].join("\n"));
}
