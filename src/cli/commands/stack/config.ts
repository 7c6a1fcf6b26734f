// `skep stack config`: needs no daemon.
import { verb } from "../../command.js";
import { CliError } from "../../errors.js";
import { oneOf, toggle } from "../../flags/basic.js";
import { fileFlags, withProject } from "./files.js";

export const config = verb({
  name: "config",
  use: "[OPTIONS] [STACK]",
  about: "Print the final Compose file, after merges and interpolation",
  args: { min: 0, max: 1 },
  offers: { names: ["stack"] },
  anyEngine: true,
  flags: {
    ...fileFlags,
    format: oneOf(["yaml", "json"], 'Format of the output ("yaml", "json")', { shown: '"yaml"' }),
    "skip-interpolation": toggle("Skip interpolation and output only merged config"),
  },
  async run({ flags, args: [name], world }) {
    const { format = "yaml" } = flags;
    if (format !== "yaml" && format !== "json") throw new CliError(`invalid format "${format}": use yaml or json`);
    await withProject(name, flags, world, async (project, { printProject, stackOf, ComposeError }) => {
      world.stdout.write(printProject(project, format));
      if (flags["skip-interpolation"] === true) return;
      // The conversion finds the keys that a deploy ignores. A file that is only a part of a stack is not an error
      // here.
      await stackOf(project, project.name ?? "STACK").catch((error: unknown) => {
        if (!(error instanceof ComposeError)) throw error;
        world.stderr.write(`WARNING: cannot be deployed as it is: ${error.message}\n`);
      });
    });
    return undefined;
  },
});
