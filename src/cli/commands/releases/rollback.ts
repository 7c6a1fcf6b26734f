// `skep stack rollback`: asks the leader to return a stack to a release. It needs no file and no build.

import type { StackRollback, StackRollbackRequest } from "../../../docker/index.ts";
import { type CommandContext, oneArgument, verb } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import { checkStackName } from "../../deploy/read/files.ts";
import { CliError, hasCode } from "../../errors.ts";
import { toggle, uint } from "../../flags/basic.ts";
import { positiveDuration } from "../../flags/quantities.ts";
import { quietProgress } from "../../flags/shared.ts";
import { words } from "../../flags/words.ts";
import type { Io } from "../../io.ts";
import { followRollback, printRollback } from "../../releases/follow.ts";
import { readStackHistory, stackPath } from "../../releases/path.ts";
import { messageFlag } from "../../releases/source.ts";
import { stateLines } from "../../releases/state.ts";
import { whenUnlocked } from "../../releases/when-unlocked.ts";
import { holdText } from "../../releases/words.ts";

export const rollback = verb({
  name: "rollback",
  use: "[OPTIONS] STACK",
  about: "Roll back a stack to an earlier release",
  examples: [
    {
      about: "Roll back to the last successful release (volume data is not restored)",
      command: "skep stack rollback shop",
    },
    {
      about: "Undo a bad migration: return to release 3 and its data",
      command: "skep stack rollback --data --to 3 shop",
    },
    { about: "Show what a rollback to release 3 would change", command: "skep stack rollback --plan --to 3 shop" },
  ],
  args: oneArgument,
  offers: { names: ["stack"] },
  flags: {
    allow: words(
      "Override one safety check: " +
        '"data" (a service would lose access to its data) or "room" (no node has capacity for the tasks)',
    ),
    data: toggle("Also restore the release's data from its restore point, which discards all later writes"),
    detach: toggle("Exit immediately instead of waiting for the stack to converge", { short: "d" }),
    except: words("Exclude a service from the rollback", { offers: { names: ["service"] } }),
    force: toggle(
      "Roll back even if services would switch to their earlier volumes, or tasks would stop that no node can replace",
    ),
    message: messageFlag,
    plan: toggle("Show what the rollback would do, without doing it"),
    quiet: quietProgress,
    timeout: positiveDuration("Maximum time to wait for the rollback", { shown: "1h" }),
    to: uint("Release to roll back to, see 'skep stack history' (default the last successful release)"),
    yes: toggle("Do not prompt for confirmation before discarding writes, or undoing a release that has not failed", {
      short: "y",
    }),
  },
  async run({ flags, args: [stack = ""], client, io }) {
    checkStackName(stack);
    const body: StackRollbackRequest = {
      Except: flags.except ?? [],
      ...(flags.allow && { Allow: flags.allow }),
      ...(flags.data && { Data: true }),
      Force: flags.force === true,
      Message: flags.message ?? "",
    };
    const ask = (route: string, To: number | undefined, Unconfirmed = false) =>
      client.post<StackRollback>(stackPath(stack, route), { body: { ...body, To, Unconfirmed } });
    const plan = await ask("rollback-plan", flags.to);
    // @compat 0.10
    if (flags.data && !plan.Steps.some(({ Kind }) => Kind === "volume"))
      throw new CliError("--data needs a newer Skep version on the leader");
    if (flags.plan) return printRollback(stack, plan, io);
    if (flags.data && !flags.yes) await confirmData(stack, plan, io);
    const timeoutMs = flags.timeout ? flags.timeout / 1e6 : undefined;
    // The target is chosen before the wait. Otherwise two users who roll back together would go back by two releases.
    const start = (isUnconfirmed: boolean) =>
      whenUnlocked(stack, () => ask("rollback", plan.To, isUnconfirmed), timeoutMs, io);
    // Unless the user has chosen or confirmed the target, the leader only undoes a failed release, and otherwise asks.
    const started = await start(flags.to === undefined && !flags.yes && !flags.data).catch(async (error: unknown) => {
      if (!hasCode(error, "needs-confirmation") || !io.stdin.isTerminal || !io.stderr.isTerminal) throw error;
      // The stack may have changed during the wait, so the user sees a new plan.
      const terminal = { ...io, stdout: io.stderr };
      printRollback(stack, await ask("rollback-plan", plan.To), terminal);
      if (await confirm("This undoes changes that have not failed. Continue?", terminal)) return start(false);
      throw new CliError("Nothing was changed.");
    });
    printRollback(stack, started, io);
    // A held stack rejects automatic deploys.
    if (started.Holds) io.stdout.write(`Stack ${stack} is now held. ${holdText}\n`);
    if (started.Release === undefined) {
      for (const line of await stateLines(stack, { client, io })) io.stdout.write(`${line}\n`);
      throw new CliError(
        `nothing was rolled back. To choose another release of 'skep stack history ${stack}', pass --to`,
      );
    }
    if (flags.detach) return;
    try {
      await followRollback(started, { stack, timeoutMs, isQuiet: flags.quiet === true }, { client, io });
      if (flags.data) await printUndo(stack, started.Release, { client, io });
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      throw new CliError([error.message, ...(await stateLines(stack, { client, io }))].join("\n"), error.exitCode);
    }
  },
});

async function confirmData(stack: string, plan: StackRollback, io: Io): Promise<void> {
  const terminal = { ...io, stdout: io.stderr };
  printRollback(stack, plan, terminal);
  const question = `This stops ${stack} while its data is replaced. The current data is kept, so you can undo it. Continue?`;
  if (await confirm(question, terminal)) return;
  throw new CliError("Nothing was changed. Use --yes to skip the confirmation prompt.");
}

async function printUndo(stack: string, release: number, { client, io }: CommandContext): Promise<void> {
  const { Releases } = await readStackHistory(stack, client);
  const points = Releases.find((each) => each.Number === release)?.RestorePoints ?? [];
  for (const { Volume, Copy } of points) if (Copy) io.stdout.write(`The replaced data of ${Volume} is in ${Copy}.\n`);
  // An earlier try may have replaced some of the volumes.
  // So the undo goes to the newest earlier release that is not an unfinished rollback.
  const undone = Releases.find((each) => each.Number < release && !(each.RollbackTo && each.Result !== "converged"));
  if (undone) io.stdout.write(`To undo this, run: skep stack rollback --data --to ${undone.Number} ${stack}\n`);
}
