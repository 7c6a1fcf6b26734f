// `skep stack deploy`
import { verb } from "../../command.ts";
import { deployStack, requireCheckedImages } from "../../deploy/deploy.ts";
import { buildFlags, changeFlags, expiresFlag, releaseFlags } from "../../deploy/flags.ts";
import { deployedDefaults } from "../../deploy/read/defaults.ts";
import { fileFlags, readStack } from "../../deploy/read/files.ts";
import { readForRelease } from "../../deploy/release.ts";
import type { DeployRequest } from "../../deploy/request.ts";
import { CliError } from "../../errors.ts";
import { text, toggle } from "../../flags/basic.ts";
import { positiveDuration } from "../../flags/quantities.ts";
import { quietProgress } from "../../flags/shared.ts";
import { asPreview } from "../../previews.ts";
import { humanDuration } from "../../words.ts";

const notWithArchive = ["compose-file", "env-file", "profile", "expires", "auto"] as const;

export const deploy = verb({
  name: "deploy",
  aliases: ["up"],
  use: "[OPTIONS] [STACK]",
  about: "Deploy a new stack or update an existing stack",
  examples: [
    { about: 'Deploy compose.yaml from the current directory as the stack "shop"', command: "skep stack deploy shop" },
    {
      about: "Merge two Compose files, and roll back if the deploy fails",
      command: "skep stack deploy -c compose.yaml -c prod.yaml --rollback-on-failure shop",
    },
    {
      about: "Deploy a preview that is deleted, with its volumes, after 7 days",
      command: "skep stack deploy --expires 7d shop-pr-42",
    },
    { about: "Deploy an exported stack with its data", command: "skep stack deploy --archive shop.tar" },
  ],
  args: { min: 0, max: 1 },
  offers: { names: ["stack"] },
  flags: {
    ...fileFlags,
    ...changeFlags,
    ...buildFlags,
    ...releaseFlags,
    archive: text("Deploy the archive of 'skep stack export' with its data, and unpack its files into ./STACK", {
      offers: "files",
    }),
    "replace-data": toggle("With --archive, replace the data of existing volumes, and keep the previous data aside"),
    detach: toggle("Exit once all services are submitted, instead of waiting for them to converge", { short: "d" }),
    expires: expiresFlag,
    quiet: quietProgress,
    timeout: positiveDuration("Fail if the stack has not converged within this time", { shown: "5m without progress" }),
  },
  async run({ flags, args: [name], client, io }) {
    if (flags.detach && flags["rollback-on-failure"])
      throw new CliError(
        "conflicting options: --rollback-on-failure must wait for the result, so it cannot be used with --detach",
        125,
      );
    const request: DeployRequest = {
      command: "stack deploy",
      targets: [],
      flags,
      file: flags["compose-file"]?.[0],
      isDryRun: false,
      prunes: flags.prune === true,
      until: flags.detach ? "submitted" : "converged",
      timeoutMs: flags.timeout ? flags.timeout / 1e6 : undefined,
      isQuiet: flags.quiet === true,
    };
    if (flags.archive !== undefined) {
      const conflict = notWithArchive.find((each) => flags[each] !== undefined);
      if (conflict) throw new CliError(`conflicting options: --archive cannot be used with --${conflict}`, 125);
      const { deployArchive } = await import("../../export/import.ts");
      return deployArchive({ path: flags.archive, name, replaces: flags["replace-data"] === true }, request, {
        client,
        io,
      });
    }
    if (flags["replace-data"]) throw new CliError("--replace-data needs --archive", 125);
    const defaults = (stack: string) => deployedDefaults(stack, client);
    const file = await readForRelease(request, (onName) => readStack(name, flags, io, defaults, onName), {
      client,
      io,
    });
    const done = await deployStack(asPreview(file, flags.expires), request, { client, io });
    if (done === undefined) return;
    if (flags.expires)
      io.stdout.write(
        `Preview ${file.name} expires in ${humanDuration(flags.expires / 1e6).toLowerCase()}, ` +
          "and will then be deleted with its volumes\n",
      );
    requireCheckedImages(done.plan);
  },
});
