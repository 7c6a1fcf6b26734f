// `skep backup update`
import { verifyModes } from "../../../model/index.js";
import { noArguments, verb } from "../../command.js";
import { CliError, needsNewerManagers } from "../../errors.js";
import { oneOf } from "../../flags/basic.js";

const outcomes = {
  restore: "Skep will test-restore the latest backups every month.",
  load: "Skep will test-restore the latest backups every month, and load each dump into a temporary database.",
  read: "Skep will verify a quarter of the backup data every week.",
  off: "Skep will check only the structure of the backups, so corrupted data will not be detected.",
} as const;

export const update = verb({
  name: "update",
  use: "[OPTIONS]",
  about: "Change how the backups are verified",
  args: noArguments,
  flags: {
    verify: oneOf(
      verifyModes,
      'Verification mode: "restore" (monthly test restore), "load" (also load the dumps), ' +
        '"read" (read a quarter of the data each week) or "off" (check the structure only)',
    ),
  },
  async run({ flags, client, io }) {
    const Verify = verifyModes.find((mode) => mode === flags.verify);
    if (Verify === undefined) throw new CliError(`--verify must be one of ${verifyModes.join(", ")}`);
    await client.post("/skep/v1/backups/update", { body: { Verify } }).catch(needsNewerManagers("backup update"));
    io.stdout.write(`${outcomes[Verify]}\n`);
  },
});
