// `skep backup update`

import { verifyModes } from "../../../model/index.ts";
import { noArguments, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { oneOf, text } from "../../flags/basic.ts";

const outcomes = {
  restore: "Skep will test-restore the latest backups every month, without loading the dumps.",
  load: "Skep will test-restore the latest backups every month, and load each dump into a temporary database.",
  read: "Skep will verify a quarter of the backup data every week.",
  off: "Skep will check only the structure of the backups, so corrupted data will not be detected.",
} as const;

export const update = verb({
  name: "update",
  use: "[OPTIONS]",
  about: "Change the default schedule, what the backups include, and how they are verified",
  args: noArguments,
  flags: {
    checkouts: oneOf(
      ["on", "off"],
      'Back up the paths that projects mount from checkouts on the nodes ("on" or "off")',
    ),
    schedule: text('Cron pattern in UTC for the volumes without the label skep.backup (e.g. "*/10 * * * *")'),
    verify: oneOf(
      verifyModes,
      'Verification mode: "load" (monthly test restore, the default), "restore" (without loading the dumps), ' +
        '"read" (read a quarter of the data each week) or "off" (check the structure only)',
    ),
  },
  async run({ flags, client, io }) {
    const Verify = verifyModes.find((mode) => mode === flags.verify);
    const { schedule: Schedule } = flags;
    const Checkouts = flags.checkouts === undefined ? undefined : flags.checkouts === "on";
    if (Checkouts === false && flags.checkouts !== "off") throw new CliError("--checkouts must be on or off");
    if (Verify === undefined && flags.verify !== undefined)
      throw new CliError(`--verify must be one of ${verifyModes.join(", ")}`);
    if ((Verify ?? Checkouts ?? Schedule) === undefined)
      throw new CliError("nothing to update: give --checkouts, --schedule or --verify");
    await client.post("/skep/v1/backups/update", { body: { Verify, Checkouts, Schedule } });
    if (Schedule) io.stdout.write(`Skep will back up the volumes without a label on the schedule ${Schedule} (UTC).\n`);
    if (Verify) io.stdout.write(`${outcomes[Verify]}\n`);
    if (Checkouts !== undefined)
      io.stdout.write(`Skep will ${Checkouts ? "" : "not "}back up the mounted paths of checkouts on the nodes.\n`);
  },
});
