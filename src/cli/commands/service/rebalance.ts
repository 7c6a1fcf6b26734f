// `skep service rebalance`: shows the steps of a rebalance, asks for them and follows them.

import { plural } from "../../../base/index.ts";
import type { PlannedRebalance, PlannedTaskMove, RebalanceStatus } from "../../../docker/index.ts";
import { anyArguments, type Invocation, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { toggle } from "../../flags/basic.ts";
import { quietProgress } from "../../flags/shared.ts";
import { type Listing, renderListing } from "../../format.ts";
import { untilInterrupted } from "../../interrupt.ts";
import { pollMs, retryDuringOutage } from "../../progress/wait.ts";

const path = "/skep/v1/rebalance";

const flags = {
  detach: toggle("Exit immediately instead of waiting for the tasks to move", { short: "d" }),
  plan: toggle("Show which tasks would move, without moving them"),
  quiet: quietProgress,
};

export const rebalance = verb({
  name: "rebalance",
  use: "[OPTIONS] [SERVICE...]",
  about: "Spread tasks evenly across nodes, moving as few as possible",
  args: anyArguments,
  offers: { names: ["service"] },
  flags,
  async run(invocation) {
    const { args, client, io } = invocation;
    const { plan: isPlan, detach, quiet } = invocation.flags;
    const planned = await client.post<PlannedRebalance>(isPlan ? `${path}/plan` : path, { body: { Services: args } });
    if (isPlan || !quiet) io.stdout.write(planText(planned, args.length > 0));
    if (isPlan) return;
    const errors = args.length === 0 ? [] : planned.Staying.filter(({ Reason }) => tryLater.includes(Reason));
    const failures = detach ? [] : await untilInterrupted(io, (signal) => follow(planned, invocation, signal));
    if (failures === undefined) {
      io.stderr.write("Operation continuing in background.\nUse `skep service explain` to check progress.\n");
      return;
    }
    const lines = [
      ...errors.map(({ Service, Message }) => `${Service}: not rebalanced, because ${Message}`),
      ...failures,
    ];
    if (lines.length > 0) throw new CliError(lines.join("\n"));
  },
});

/** If a service on the command line is skipped for one of these temporary reasons, the command fails. */
const tryLater = ["updating", "not-running", "held"];

function planText({ Moves, Complete, Staying }: PlannedRebalance, isNamed: boolean): string {
  const table =
    Moves.length === 0 ? "No task has to move.\n" : renderListing(listing, Moves, { format: undefined, quiet: false });
  const shown = isNamed ? Staying : Staying.filter(({ Reason }) => Reason !== "balanced" && Reason !== "mode");
  const notes = [
    ...(Complete ? [] : [`The plan is limited to ${plural(Moves.length, "move")}. Run the command again afterwards.`]),
    ...shown.map(({ Service, Message }) => `${Service} stays: ${Message}.`),
  ];
  return table + notes.map((line) => `${line}\n`).join("");
}

const listing: Listing<PlannedTaskMove> = {
  typeName: "*service.moveContext",
  headers: { Task: "TASK", From: "FROM", To: "TO", Reason: "REASON", Order: "ORDER" },
  table: "{{.Task}}\t{{.From}}\t{{.To}}\t{{.Reason}}\t{{.Order}}",
  quiet: "{{.Task}}",
  columns: ({ Task, From, To, Reason, Order }) => ({
    Task: () => Task,
    From: () => From,
    To: () => To,
    Reason: () => Reason,
    Order: () => Order,
  }),
};

/** Prints each action until all requests are over. Returns their errors. */
async function follow(
  { Moves }: PlannedRebalance,
  { client, io, flags: { quiet } }: Invocation<typeof flags>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const ids = new Set(Moves.map(({ ServiceID }) => ServiceID));
  const shown = new Map<string, string>();
  while (ids.size > 0) {
    const all = await retryDuringOutage(() => client.get<RebalanceStatus[]>(path, { signal }), io, signal);
    const statuses = all.filter(({ ServiceID }) => ids.has(ServiceID));
    for (const { ServiceID, Service, Message, Error: error } of statuses) {
      if (quiet || Message === (shown.get(ServiceID) ?? "") || Message === error) continue;
      shown.set(ServiceID, Message);
      io.stdout.write(`${Service}: ${Message}\n`);
    }
    if (!statuses.some(({ Requested }) => Requested))
      return statuses.flatMap(({ Service, Error: error }) => (error === "" ? [] : `${Service}: ${error}`));
    await io.sleep(pollMs, signal);
  }
  return [];
}
