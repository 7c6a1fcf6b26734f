// `skep system backup`: writes a swarm's state to a file.

import { resolve } from "node:path";
import { oneArgument, verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { text } from "../../flags/basic.ts";
import { showBytes } from "../../flags/quantities.ts";
import { withSlowNotice } from "../../slow-notice.ts";
import { fileErrorText } from "../../text-file.ts";
import { backupComparison } from "../backups/comparison.ts";
import { keyHeader, readOrMakeKeyFile } from "./key-file.ts";

export const backup = verb({
  name: "backup",
  use: "[OPTIONS] FILE",
  about: "Save the swarm state, including its keys but no volume data, to a file",
  details: backupComparison,
  examples: [
    {
      about: "Save an encrypted copy of the swarm state",
      command: "skep system backup --key-file state.key state.backup",
    },
  ],
  args: oneArgument,
  offers: "files",
  flags: {
    "key-file": text("Encrypt the backup with the key in this file (generated if the file does not exist)", {
      offers: "files",
    }),
  },
  async run({ flags: { "key-file": keyFile }, args: [file = ""], client, io }) {
    if (keyFile !== undefined && resolve(keyFile) === resolve(file))
      throw new CliError("the backup would overwrite its --key-file: use two different files");
    const sent = keyFile === undefined ? {} : { [keyHeader]: await readOrMakeKeyFile(keyFile, io) };
    const { body } = await client.stream("/skep/v1/backup", { headers: sent });
    const written = io.writeSecretFile(file, whole(body)).catch((error: unknown) => {
      throw error instanceof CliError ? error : new CliError(fileErrorText(file, error));
    });
    const bytes = await withSlowNotice("the manager to send its state", written, io);
    io.stdout.write(`Swarm state written to ${file} (${showBytes(bytes)}).\n`);
    io.stderr.write(
      keyFile !== undefined
        ? `It can only be decrypted with the key in ${keyFile}. Store a copy of the key separately.\n`
        : "It contains the swarm's keys: anyone who can read it can become a manager.\n" +
            "Without autolock or --key-file, they can also read all secrets.\n",
    );
    return undefined;
  },
});

async function* whole(body: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, void> {
  try {
    yield* body;
  } catch (error) {
    const why = error instanceof Error ? error.message : String(error);
    throw new CliError(`the backup was interrupted (${why}): nothing was written, try again`);
  }
}
