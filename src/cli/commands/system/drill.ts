// `skep system end-drill`, and the part of `skep system restore` that concerns drills.

import { type CommandContext, noArguments, verb } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import { CliError } from "../../errors.ts";

export const endDrill = verb({
  name: "end-drill",
  use: "",
  about: "Turn a swarm restored with --drill into the production swarm, replacing the original",
  args: noArguments,
  flags: {},
  async run({ client, io }) {
    await client.delete("/skep/v1/drill");
    io.stdout.write(
      "The drill has ended. Schedules, webhooks and certificate orders are active.\n" +
        "Run 'skep backup init TARGET' to resume backups.\n",
    );
  },
});

/** Says what a drill still does for real, before any task starts. A user at a terminal must agree. */
export async function confirmDrill({ io }: CommandContext): Promise<void> {
  io.stderr.write(
    "WARNING: a drill starts all services with their real secrets, so they can send mail, " +
      "charge cards and write to external databases. Block this host's access to such systems first.\n",
  );
  if (io.stdin.isTerminal && !(await confirm("Start the drill?", io))) throw new CliError("nothing was restored");
}

export function drillNotice(isDrill: boolean): string {
  return isDrill
    ? "This is a drill: scheduled jobs, webhooks, " +
        "certificate orders and backups are disabled. If the original swarm is gone, 'skep system end-drill' enables them.\n" +
        "Services run with their real secrets.\n"
    : "This swarm now runs scheduled jobs, calls webhooks and orders certificates. " +
        "To test recovery without these side effects, restore with --drill.\n";
}
