// `skep compose up`, `create` and `scale`

import { CliError } from "../../errors.ts";
import type { Io } from "../../io.ts";
import { AttachedUp, abortFlags, interruptedCode } from "./attached.ts";
import { deployProject } from "./deploy.ts";
import { type ComposeCall, isScale, type scaleFlags, type upFlags } from "./flags.ts";
import { withStopTimeout } from "./timeout.ts";

type UpFlag = keyof typeof upFlags;

/** No flag on the left goes with one on the right. */
const conflicts: readonly (readonly [readonly UpFlag[], readonly UpFlag[]])[] = [
  [["force-recreate", "always-recreate-deps", "renew-anon-volumes"], ["no-recreate"]],
  [
    ["detach", "wait"],
    [...abortFlags, "attach", "attach-dependencies"],
  ],
  [["abort-on-container-failure"], ["abort-on-container-exit"]],
  [["attach"], ["attach-dependencies"]],
];

export async function up(given: ComposeCall<typeof upFlags>): Promise<number> {
  const call = withStopTimeout(given);
  const { flags, io } = call;
  for (const sides of conflicts) {
    const [left, right] = sides.map((names) => names.find((name) => flags[name]));
    if (left && right) throw new CliError(`--${left} and --${right} are incompatible`);
  }
  const scales = (flags.scale ?? []).map((pair) => pair.split("="));
  const overrides = new Map(scales.map(([key = "", replicas = ""]) => [key, { deploy: { replicas } }]));
  if (flags["no-start"] || flags.detach || flags.wait) {
    await deployProject(flags["no-start"] ? "create" : "up", call, overrides);
    return 0;
  }
  // With a flag such as --abort-on-container-exit, an interrupt during the deploy also stops the services.
  const aborts = abortFlags.some((name) => flags[name]);
  // CI cancels a job with SIGTERM.
  const onInterrupt: Io["onInterrupt"] = (callback, signals = ["SIGINT", "SIGTERM"]) =>
    io.onInterrupt(callback, signals);
  const own = aborts ? { ...call, io: { ...io, onInterrupt } } : call;
  let attached: AttachedUp | undefined;
  const done = await deployProject("up", own, overrides, (project) => {
    attached = new AttachedUp(project, own);
    return attached.prepare();
  }).catch(async (error: unknown) => {
    if (aborts && error instanceof CliError && error.exitCode === interruptedCode) await attached?.stop();
    throw error;
  });
  return done && attached ? attached.follow() : 0;
}

export function scale(call: ComposeCall<typeof scaleFlags>): Promise<number> {
  const invalid = call.args.find((pair) => !isScale(pair));
  if (invalid !== undefined) throw new CliError(`invalid scale specifier: ${invalid}. Use SERVICE=NUMBER`);
  const args = call.args.map((pair) => pair.replace(/=.*/, ""));
  return up({ ...call, args, flags: { ...call.flags, scale: call.args, detach: true } });
}
