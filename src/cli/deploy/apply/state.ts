// Applies the plans of `start`, `restart` and `stop`.

import { type Convergence, isJob, type Task } from "../../../docker/index.ts";
import type { CommandContext } from "../../command.ts";
import { CliError, DaemonError } from "../../errors.ts";
import { warn } from "../../io.ts";
import { allInOrder } from "../../parallel.ts";
import { stackPath } from "../../releases/path.ts";
import { whenUnlocked } from "../../releases/when-unlocked.ts";
import { withSlowNotice } from "../../slow-notice.ts";
import { precededBy } from "../decide/preceded.ts";
import { withForceUpdate } from "../decide/specs.ts";
import type { StartOperation, StartPlan } from "../decide/start.ts";
import { hasStarted } from "../decide/started.ts";
import type { StopWave } from "../decide/stop.ts";
import { objectName } from "../read/members.ts";
import type { StartRequest } from "../request.ts";
import { Deployment } from "./deployment.ts";
import { mayRun, untilStopped } from "./removal.ts";
import { updateService } from "./send.ts";

/** Starts or restarts the services, and waits as a deploy does. */
export async function applyStart(plan: StartPlan, request: StartRequest, context: CommandContext): Promise<void> {
  const { name: stack } = plan;
  const { client, io } = context;
  const { verb, until, timeoutMs, isQuiet } = request;
  const run = (changes: readonly StartOperation[]) => {
    const send = (operation: StartOperation) => sendOperation(stack, operation, request, context);
    // A rollback that had completed before the command says nothing about the tasks that it starts.
    const isEarlier = ({ ID }: Convergence) =>
      changes.some(
        ({ action, present }) =>
          action === "keep" && present.ID === ID && present.UpdateStatus?.State === "rollback_completed",
      );
    const isStarted = ({ Update, ...rest }: Convergence) =>
      hasStarted(Update && !isEarlier(rest) ? { ...rest, Update } : rest);
    const suffices = until === "started" ? isStarted : undefined;
    const waiting = { suffices, timeoutMs, isQuiet, detaches: false, isIncomplete: plan.failures.length > 0 };
    return new Deployment({ ...waiting, stack, changes, verb, send }, context).run();
  };
  // `held`: the services whose containers `docker stop` has stopped.
  await allInOrder(
    plan.held.map((service) => {
      if (!service.Stopped) io.stdout.write(`Starting service ${objectName(service)}\n`);
      return client.post(`/skep/v1/services/${service.ID}/signal`, { query: { action: "start" } });
    }),
  );
  if (plan.operations.length > 0 || (request.command === "stack" && plan.failures.length === 0))
    await run(plan.operations);
  // An orphan is no longer in the Compose file, but writes the same data as a service that is. It may be that service
  // under its former name, so each starts last and alone, and the leader can refuse it.
  for (const orphan of plan.orphans) {
    try {
      await changeStack("start", stack, [orphan.name], context);
    } catch (error) {
      if (!(error instanceof DaemonError && error.status === 400)) throw error;
      warn([`${orphan.name} stays stopped: ${error.message}`], io);
      continue;
    }
    await run([orphan]);
  }
  if (plan.failures.length > 0) throw new CliError(plan.failures.join("\n"));
}

async function sendOperation(
  stack: string,
  { name, action, present, spec }: StartOperation,
  { command, verb }: StartRequest,
  context: CommandContext,
): Promise<string> {
  const { client, io } = context;
  // "keep" only ends a stop. "update" restarts the service, or runs a job again.
  if (action === "keep" && !present.Stopped) {
    // The leader ends the pause if the tasks have recovered by themselves.
    if (verb === "start" && present.UpdateStatus?.State?.endsWith("paused"))
      await changeStack(verb, stack, [name], context);
    return present.ID;
  }
  const line = `${verb === "start" ? "Starting" : "Restarting"} service ${name}\n`;
  if (command === "stack" && verb === "restart") {
    await changeStack(verb, stack, [name], context);
    io.stdout.write(line);
    return present.ID;
  }
  // A `pre_start` step gets no separate start: its update also ends the stop, and it must not run twice.
  const isRetry = action === "update" && precededBy(spec) !== undefined;
  if (present.Stopped && !isRetry) await changeStack("start", stack, [name], context);
  io.stdout.write(line);
  if (action === "update")
    await (isJob(spec)
      ? updateService(present.ID, { body: withForceUpdate(spec) }, client)
      : client.post(`/skep/v1/services/${present.ID}/restart`, { query: { inPlace: true } }));
  return present.ID;
}

export async function applyStop(stack: string, waves: readonly StopWave[], context: CommandContext): Promise<void> {
  const { io } = context;
  for (const { services, isWhole } of waves) {
    const names = services.map(({ Name }) => Name);
    const ids = new Set(services.map(({ ID }) => ID));
    await changeStack("stop", stack, isWhole ? [] : names, context);
    for (const name of names) io.stdout.write(`Stopping service ${name}\n`);
    const isAwaited = (task: Task): boolean => mayRun(task) && (isWhole || ids.has(task.ServiceID ?? ""));
    await withSlowNotice(`the tasks of ${stack} to stop`, untilStopped(stack, context, isAwaited), io);
  }
}

/** `Services`: their names. Empty: all. */
export async function changeStack(
  action: "stop" | "start" | "restart",
  stack: string,
  Services: readonly string[],
  { client, io }: CommandContext,
): Promise<void> {
  const request = () => client.post(stackPath(stack, action), { body: { Services } });
  await whenUnlocked(stack, request, undefined, io);
}
