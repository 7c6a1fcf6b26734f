// `skep compose up` and `create`
import { CliError } from "../../errors.js";
import { deployProject } from "./deploy.js";
import type { ComposeCall, upFlags } from "./flags.js";
import { followUntilExit } from "./logs.js";
import { warnOfTimeout } from "./project.js";

export async function up(call: ComposeCall<typeof upFlags>): Promise<number> {
  const { flags, io } = call;
  for (const name of ["force-recreate", "always-recreate-deps"] as const)
    if (flags[name] && flags["no-recreate"]) throw new CliError(`--${name} and --no-recreate are incompatible`);
  warnOfTimeout(flags.timeout, io);
  const scales = (flags.scale ?? []).map((pair) => pair.split("="));
  const overrides = new Map(scales.map(([key = "", replicas = ""]) => [key, { deploy: { replicas } }]));
  const since = new Date(io.now()).toISOString();
  const done = await deployProject(flags["no-start"] ? "create" : "up", call, overrides);
  if (done === undefined || flags["no-start"] || flags.detach || flags.wait) return 0;
  return followUntilExit(done.project, { ...call, flags: { ...flags, since } });
}
