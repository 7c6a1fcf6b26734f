// `skep compose config` and `version`, which need no daemon.

import {
  checkStack,
  convertStack,
  type LoadOptions,
  outlineOf,
  printProject,
  withOnlyServices,
} from "../../../compose/index.js";
import { closureOf } from "../../deploy/decide/keys.js";
import { cliVersion } from "../../version.js";
import type { ComposeCall, configFlags, versionFlags } from "./flags.js";
import { loadWith } from "./project.js";

/** Install scripts compare this with the oldest Docker Compose that they support. */
const composeVersion = "2.40.0";

export function config(call: ComposeCall<typeof configFlags>): Promise<void> {
  const { flags, args, io } = call;
  const list = (["services", "volumes", "networks", "profiles", "images"] as const).find((name) => flags[name]);
  const keysIn: LoadOptions["chooseInputs"] = (services) => closureOf(args, (key) => services.get(key)?.dependencies);
  const chooseInputs = list ? () => [] : args.length > 0 ? keysIn : undefined;
  return loadWith(call, { skipsInterpolation: flags["no-interpolate"], targets: args, chooseInputs }, async (whole) => {
    const project = args.length > 0 ? withOnlyServices(whole, keysIn(outlineOf(whole).services)) : whole;
    if (list)
      return io.stdout.write(
        outlineOf(project)
          .names[list].map((name) => `${name}\n`)
          .join(""),
      );
    if (!flags["no-interpolate"]) checkStack(await convertStack(whole, whole.name ?? "", false, "compose"));
    if (!flags.quiet) io.stdout.write(printProject(project, flags.format ?? "yaml"));
  });
}

export function version({ flags, io }: ComposeCall<typeof versionFlags>): void {
  const long =
    flags.format === "json"
      ? JSON.stringify({ version: `v${composeVersion}`, skep: cliVersion })
      : `Skep version ${cliVersion}, with the commands of Docker Compose v${composeVersion}`;
  io.stdout.write(`${flags.short ? composeVersion : long}\n`);
}
