// `skep backup update`
import { verifyModes } from "../../../model/index.js";
import { noArguments, verb } from "../../command.js";
import { CliError, needsNewerManagers } from "../../errors.js";
import { oneOf } from "../../flags/basic.js";

const outcomes = {
  restore: "Each month, Skep restores each latest backup as a test.",
  read: "Each week, Skep reads a quarter of the backups' data.",
  off: "Skep checks only the structure of the backups, so damaged data goes unnoticed.",
} as const;

export const update = verb({
  name: "update",
  use: "[OPTIONS]",
  about: "Change how the backups are verified",
  args: noArguments,
  flags: {
    verify: oneOf(
      verifyModes,
      'Verification mode: "restore" (monthly test restore), ' +
        '"read" (read a quarter of the data each week) or "off" (check the structure only)',
    ),
  },
  async run({ flags, client, world }) {
    const Verify = verifyModes.find((mode) => mode === flags.verify);
    if (Verify === undefined) throw new CliError(`--verify must be one of ${verifyModes.join(", ")}`);
    await client.post("/skep/v1/backups/update", { body: { Verify } }).catch(needsNewerManagers("backup update"));
    world.stdout.write(`${outcomes[Verify]}\n`);
  },
});
