// `skep backup init` and `skep backup off`
//
// The CLI makes the recovery key, and shows or saves it before the first repository has it. So no interruption leaves
// backups whose key nobody has seen.

import { messageOf } from "../../../base/index.ts";
import type {
  BackupList,
  BackupSetup,
  BackupSetupLine,
  BackupSetupResult,
  BackupTargetUse,
} from "../../../docker/index.ts";
import { recoveryKeyBytes, recoveryKeyText, type SetupStep } from "../../../model/index.ts";
import { splitLines } from "../../board/lines.ts";
import { type CommandContext, noArguments, oneArgument, verb } from "../../command.ts";
import { confirm } from "../../confirm.ts";
import { CliError } from "../../errors.ts";
import { text, toggle } from "../../flags/basic.ts";
import { type Io, warn } from "../../io.ts";
import { fileFailure } from "../../text-file.ts";
import { ByteProgress } from "../volumes/progress.ts";
import { checkedAddress, readRecoveryKey, readTargetEnv } from "./keys.ts";

const yes = toggle("Do not prompt for confirmation", { short: "y" });

const tokenWarning =
  "AWS_SESSION_TOKEN expires, usually within hours, and the backups then fail: " +
  "use long-term access keys, or AWS_INSTANCE_ROLE=true";

const stepTexts: Readonly<Record<SetupStep, string>> = {
  opening: "opening the target",
  creating: "creating the repositories",
  writing: "writing to the target",
  reading: "reading from the target",
};

export const init = verb({
  name: "init",
  use: "[OPTIONS] TARGET",
  about: "Set up nightly backups of volumes and the swarm state to a target, such as an S3 bucket",
  examples: [
    {
      about: "Back up to an S3 bucket, with the AWS credentials in keys.env",
      command: "skep backup init --env-file keys.env --recovery-key-file recovery.key s3:https://s3.example.com/acme",
    },
  ],
  args: oneArgument,
  flags: {
    "env-file": text("File of environment variables with the credentials for the target", { offers: "files" }),
    "recovery-key-file": text(
      "File with the recovery key that decrypts the backups (generated if the file does not exist)",
      { offers: "files" },
    ),
    yes,
  },
  async run({ flags, args: [address = ""], client, io }) {
    const { env, recoveryKey: fromEnv } = await readTargetEnv(flags["env-file"], io);
    const file = flags["recovery-key-file"];
    const isFileMissing = file !== undefined && !(await io.exists(file));
    const source = { file: isFileMissing ? undefined : file, fromEnv };
    const base = { Target: checkedAddress(address, env), Env: env };
    if (env["AWS_SESSION_TOKEN"]) warn([tokenWarning], io);
    const bar = new ByteProgress(io.stderr);
    const send = (more: Partial<BackupSetup>, dryRun: boolean) =>
      setUp({ ...base, ...more }, dryRun, bar, { client, io });

    // A dry run finds out what the target holds. `locked`: backups that need another key. `taken`: another swarm's.
    let key = (source.file ?? fromEnv) === undefined ? undefined : await readRecoveryKey(source, io);
    let found = await send(key === undefined ? {} : { RecoveryKey: key }, true);
    if (isFileMissing && found.Use !== "empty")
      throw new CliError(
        `${file} does not exist. The target already contains backups, so provide their existing recovery key`,
      );
    if (found.Use === "locked") {
      io.stderr.write("The target already contains backups, so their recovery key is required.\n");
      key = await readRecoveryKey({}, io);
      found = await send({ RecoveryKey: key }, true);
    }
    if (found.Use === "taken" && !flags.yes && !(await confirm(takeOverQuestion(found), io)))
      throw new CliError("nothing was changed: confirm with --yes, or use another directory in the target");
    const isNewKey = isFileMissing || (key === undefined && !found.HasKey);
    if (isNewKey) key = await handOutKey(key, file, io);

    const choices = { ...(key && { RecoveryKey: key }), TakeOver: found.Use === "taken" };
    const { Warnings = [] } = await send(choices, false).catch((error: unknown) => {
      throw isNewKey
        ? new CliError(`${messageOf(error)}\nKeep the recovery key: you may need it when you retry.`)
        : error;
    });
    io.stdout.write(
      `Backups go to ${base.Target}${key === undefined ? ", with the same recovery key as before" : ""}.\n` +
        "The first backup has started. " +
        "Run 'skep backup ls' to see its progress and any data that is not backed up.\n",
    );
    warn(Warnings, io);
  },
});

export const off = verb({
  name: "off",
  use: "[OPTIONS]",
  about: "Disable backups and remove the target's credentials and the recovery key from the swarm",
  args: noArguments,
  flags: { yes },
  async run({ flags, client, io }) {
    // No volume has the name "-", so the response has only the target and its state.
    const { State } = await client.get<BackupList>("/skep/v1/backups", { query: { names: "-" } });
    const question =
      "WARNING! This disables backups and removes the recovery key from the swarm. " +
      "Existing backups remain in the target,\n" +
      "but can only be decrypted with your own copy of that key.\nAre you sure you want to continue?";
    if (State !== "off" && !flags.yes && !(await confirm(question, io)))
      throw new CliError("cancelled: backups remain enabled. Use --yes to skip the confirmation prompt.");
    await client.post("/skep/v1/backups/off");
    io.stdout.write("Backups are off.\n");
  },
});

function takeOverQuestion({ LastWrite }: Partial<BackupTargetUse>): string {
  const when = LastWrite ? `, last saved by ${LastWrite.Hostname} at ${LastWrite.At.slice(0, 19)}Z` : "";
  return (
    `WARNING! The target already contains the backups of a swarm${when}.\n` +
    "This swarm's admins will be able to read all of them, with every project's data and secrets. " +
    "To move only some volumes, use 'skep volume backup' in that swarm instead.\n" +
    "If that swarm is still running, it will stop making backups. " +
    "If this swarm was restored from it, its managers will also stop starting tasks that write data.\n" +
    "Its existing backups are kept, " +
    "but 'skep system restore' will use this swarm's state from now on.\nAre you sure you want to continue?"
  );
}

async function handOutKey(given: string | undefined, file: string | undefined, io: Io): Promise<string> {
  const key = given ?? recoveryKeyText(crypto.getRandomValues(new Uint8Array(recoveryKeyBytes)));
  const advice = "Store it outside the swarm. Without it, the backups cannot be decrypted if the swarm is lost.";
  if (file === undefined)
    io.stdout.write(`This is the recovery key. It is shown only once:\n\n    ${key}\n\n${advice}\n`);
  else {
    await io.createSecretFile(file, Buffer.from(`${key}\n`)).catch(fileFailure(file));
    io.stdout.write(`The recovery key is in ${file}.\n${advice}\n`);
  }
  await io.stdout.drained?.();
  return key;
}

async function setUp(
  body: BackupSetup,
  dryRun: boolean,
  bar: ByteProgress,
  { client }: CommandContext,
): Promise<BackupSetupResult> {
  const answer = await client.stream("/skep/v1/backups/init", { body, query: { dryRun } }, "POST");
  try {
    for await (const texts of splitLines(answer.body)) {
      for (const line of texts.map((each) => JSON.parse(each) as BackupSetupLine)) {
        if ("Result" in line) return line.Result;
        if ("Error" in line) throw new CliError(line.Error);
        bar.show(stepTexts[line.Step] ?? line.Step, 0, 0);
      }
    }
  } catch (error) {
    if (error instanceof CliError) throw error;
  }
  throw new CliError("the connection was lost: run 'skep backup ls' to check whether the target was configured");
}
