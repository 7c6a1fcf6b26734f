// `skep stack stop`, `start` and `restart`. They follow `depends_on` as the last release stored it, and need no file.

import { isJob, type Service, type ServiceRelease, type StackHistory, type Task } from "../../../docker/index.js";
import { type CommandContext, oneArgument, verb } from "../../command.js";
import { Deployment, StoppedMeanwhile } from "../../deploy/apply/deployment.js";
import { mayRun, untilStopped } from "../../deploy/apply/removal.js";
import { type DeployedChange } from "../../deploy/decide/operations.js";
import { startWaves, stopWaves } from "../../deploy/decide/waves.js";
import { listStackObjects } from "../../deploy/read/members.js";
import { CliError, needsNewerManagers } from "../../errors.js";
import { toggle } from "../../flags/basic.js";
import { quietProgress } from "../../flags/shared.js";
import { stackPath } from "../../releases/path.js";
import { whenUnlocked } from "../../releases/when-unlocked.js";
import { withSlowNotice } from "../../slow-notice.js";

type Action = "stop" | "start" | "restart";
type Member = ServiceRelease & { readonly service: Service };

const common = { use: "[OPTIONS] STACK", args: oneArgument, offers: { names: ["stack"] } } as const;
const detach = toggle("Ignore the dependency order, and exit without waiting for the services", { short: "d" });

export const stop = verb({
  ...common,
  name: "stop",
  about: "Stop all tasks and scheduled jobs of a stack, keeping its data and configuration",
  flags: { detach },
  async run({ flags, args: [stack = ""], client, io }) {
    const context = { client, io };
    if (flags.detach) return send("stop", stack, [], context);
    await stopInOrder(stack, context);
    io.stdout.write(`Stack ${stack} stopped\n`);
  },
});

export const start = verb({
  ...common,
  name: "start",
  about: "Start a stopped stack",
  flags: { detach, quiet: quietProgress },
  async run({ flags, args: [stack = ""], client, io }) {
    if (flags.detach) return send("start", stack, [], { client, io });
    // A service that stayed stopped after a failure would raise no alarm.
    await bringUp("start", stack, flags.quiet === true, { client, io }).catch(async (error: unknown) => {
      if (!(error instanceof StoppedMeanwhile)) await send("start", stack, [], { client, io });
      throw error;
    });
  },
});

export const restart = verb({
  ...common,
  name: "restart",
  about: "Restart all services of a stack, without rerunning its jobs",
  flags: { detach, quiet: quietProgress },
  run: ({ flags, args: [stack = ""], client, io }) =>
    flags.detach
      ? send("restart", stack, [], { client, io })
      : bringUp("restart", stack, flags.quiet === true, { client, io }),
});

/** `only`: the names of the services to stop, by default all. */
export async function stopInOrder(stack: string, context: CommandContext, only?: readonly string[]): Promise<void> {
  const { io } = context;
  const waves = stopWaves((await membersOf("stop", stack, context)).filter(({ Name }) => only?.includes(Name) ?? true));
  for (const wave of waves.filter(({ length }) => length > 0 || !only)) {
    const names = wave.map(({ Name }) => Name);
    const ids = new Set(wave.map(({ ID }) => ID));
    // The last request covers the whole stack, because a deploy may have come between.
    const isLast = !only && wave === waves.at(-1);
    await send("stop", stack, isLast ? [] : names, context);
    for (const name of names) io.stdout.write(`Stopping service ${name}\n`);
    const isAwaited = (task: Task): boolean => mayRun(task) && (isLast || ids.has(task.ServiceID ?? ""));
    await withSlowNotice(`the tasks of ${stack} to stop`, untilStopped(stack, context, isAwaited), io);
  }
}

/** Starts or restarts wave after wave, and waits as a deploy does. Only a restart ends at a service that fails. */
async function bringUp(action: "start" | "restart", stack: string, isQuiet: boolean, context: CommandContext) {
  const isRestart = action === "restart";
  const waves = startWaves(await membersOf(action, stack, context))
    .map((wave) => wave.filter(({ RunsOnce, service }) => !isRestart || !(RunsOnce || isJob(service.Spec))))
    .filter((wave) => wave.length > 0);
  const changes = waves.flatMap((wave, at) => {
    const gate = { condition: "service_healthy", isRequired: isRestart, restarts: false } as const;
    const dependencies = (waves[at - 1] ?? []).map(({ Name }) => ({ ...gate, service: Name }));
    const shared = { action: isRestart ? "update" : "keep", dependencies, after: [] } as const;
    return wave.map(({ Name, service }) => ({ ...shared, name: Name, present: service, spec: service.Spec }));
  });
  const sendOne = async ({ name, present }: DeployedChange & { readonly present: Service }): Promise<string> => {
    if (!isRestart && !present.Stopped) return present.ID;
    await send(action, stack, [name], context);
    context.io.stdout.write(`${isRestart ? "Restarting" : "Starting"} service ${name}\n`);
    return present.ID;
  };
  const options = { stack, changes, isQuiet, detaches: false, timeoutMs: undefined, verb: action, send: sendOne };
  await new Deployment(options, context).run();
}

export async function send(action: Action, stack: string, Services: readonly string[], { client, io }: CommandContext) {
  const request = () => client.post(stackPath(stack, action), { body: { Services } });
  await whenUnlocked(stack, request, undefined, io).catch(needsNewerManagers(`stack ${action}`));
}

export async function membersOf(action: Action, stack: string, { client }: CommandContext): Promise<readonly Member[]> {
  const services = new Map((await listStackObjects(stack, "services", client)).map((each) => [each.ID, each]));
  if (services.size === 0) throw new CliError(`nothing found in stack: ${stack}`);
  const history = await client
    .get<StackHistory>(stackPath(stack, "history"))
    .catch(needsNewerManagers(`stack ${action}`));
  return history.Services.flatMap((each) => {
    const service = services.get(each.ID);
    return service ? { ...each, service } : [];
  });
}
