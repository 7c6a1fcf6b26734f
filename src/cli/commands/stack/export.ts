// `skep stack export`
import { oneArgument, verb } from "../../command.ts";
import { checkStackName } from "../../deploy/read/files.ts";
import { CliError } from "../../errors.ts";
import { text, toggle } from "../../flags/basic.ts";
import { quietProgress } from "../../flags/shared.ts";
import { saveArchive } from "../volumes/backup.ts";

export const exportStack = verb({
  name: "export",
  use: "[OPTIONS] STACK",
  about: "Export a stack with its images and data to a tar archive (streamed to STDOUT by default)",
  examples: [
    {
      about: "Export a stack for Docker Compose or another swarm",
      command: "skep stack export --secrets -o shop.tar shop",
    },
  ],
  args: oneArgument,
  offers: { names: ["stack"] },
  flags: {
    output: text("Write to a file, instead of STDOUT", { short: "o", offers: "files" }),
    quiet: quietProgress,
    secrets: toggle("Include the values of the stack's secrets"),
  },
  async run({ flags: { output: path = "-", quiet = false, secrets = false }, args: [name = ""], client, io }) {
    checkStackName(name);
    const { writeExport } = await import("../../export/write.ts");
    const outcome = await saveArchive({ path, quiet, what: "export" }, io, (signal) =>
      writeExport({ name, withSecrets: secrets, quiet, signal }, { client, io }),
    );
    if (!quiet) io.stderr.write(`exported ${name}\n`);
    if (outcome?.WriterDown) throw new CliError(`the archive is complete, but a task of stack ${name} is down`);
  },
});
