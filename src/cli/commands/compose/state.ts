// `skep compose stop`, `kill`, `start` and `restart`

import { isJob, type Service } from "../../../docker/index.js";
import { Deployment } from "../../deploy/apply/deployment.js";
import { untilServicesStop } from "../../deploy/apply/removal.js";
import { updateService } from "../../deploy/apply/send.js";
import { chooseMembers, closureOf, keyOf } from "../../deploy/decide/keys.js";
import { withForceUpdate } from "../../deploy/decide/specs.js";
import { hasFinished, hasStarted, isRepeatable } from "../../deploy/decide/started.js";
import { listMembers, objectName } from "../../deploy/read/members.js";
import { CliError } from "../../errors.js";
import { ConvergencePoller } from "../../progress/convergence.js";
import { membersOf, send, stopInOrder } from "../stack/state.js";
import type { ComposeCall, restartFlags, startFlags, stopFlags } from "./flags.js";
import { findProject, type ProjectOutline, warnOfTimeout } from "./project.js";

export async function stop(call: ComposeCall<typeof stopFlags>): Promise<void> {
  warnOfTimeout(call.flags.timeout, call.io);
  const project = await findProject(call);
  const chosen = chooseMembers(project, await listMembers(project.name, call.client), call.args);
  if (chosen.length > 0) await stopInOrder(project.name, call, chosen.map(objectName));
}

export async function kill(call: ComposeCall): Promise<void> {
  const project = await findProject(call);
  const chosen = chooseMembers(project, await listMembers(project.name, call.client), call.args);
  if (chosen.length === 0) return;
  await send("stop", project.name, chosen.map(objectName), call);
  for (const each of chosen) call.io.stdout.write(`Stopping service ${objectName(each)}\n`);
  const ids = chosen.map(({ ID }) => ID);
  await untilServicesStop(project.name, ids, call);
}

export async function start(call: ComposeCall<typeof startFlags>): Promise<void> {
  const project = await findProject(call);
  const keys = closureOf(call.args, (key) => project.services?.get(key)?.dependencies);
  const chosen = chooseMembers(project, await listMembers(project.name, call.client), keys);
  if (chosen.length === 0)
    throw new CliError(`project "${project.name}" has no container to start: use 'skep compose up -d'`);
  await bringUp("start", project, chosen, call);
}

export async function restart(call: ComposeCall<typeof restartFlags>): Promise<void> {
  warnOfTimeout(call.flags.timeout, call.io);
  const project = await findProject(call);
  const dependents = (key: string) =>
    [...(project.services ?? [])].flatMap(([other, { restartsWith }]) => (restartsWith.includes(key) ? other : []));
  const keys = call.flags["no-deps"] ? call.args : closureOf(call.args, dependents);
  const chosen = chooseMembers(project, await listMembers(project.name, call.client), keys);
  if (chosen.length > 0) await bringUp("restart", project, chosen, call);
}

async function bringUp(
  verb: "start" | "restart",
  { name: stack, services }: ProjectOutline,
  chosen: readonly Service[],
  call: ComposeCall<typeof startFlags>,
) {
  const { flags, client, io } = call;
  const [released, convergences] = await Promise.all([
    membersOf(verb, stack, call),
    new ConvergencePoller({ stack }, call).poll(),
  ]);
  const changes = chosen.map((present) => {
    const { After = [] } = released.find(({ ID }) => ID === present.ID) ?? {};
    const dependencies = chosen
      .filter((other) => After.includes(objectName(other)))
      .map((other) => {
        const isAwaited = isJob(other.Spec) || services?.get(keyOf(present.Spec))?.awaits.includes(keyOf(other.Spec));
        return {
          service: objectName(other),
          condition: isAwaited ? "service_healthy" : "service_started",
          isRequired: true,
          restarts: false,
        } as const;
      });
    const reruns =
      hasFinished(present, convergences.get(present.ID)) ||
      (verb === "restart" && isRepeatable(present) && !present.Stopped);
    return {
      name: objectName(present),
      action: reruns ? "update" : "keep",
      present,
      spec: present.Spec,
      dependencies,
      after: [],
    } as const;
  });
  const sendOne = async ({ name, action, present, spec }: (typeof changes)[number]): Promise<string> => {
    if (action === "update" || present.Stopped)
      io.stdout.write(`${verb === "start" ? "Starting" : "Restarting"} service ${name}\n`);
    if (present.Stopped) await send("start", stack, [name], call);
    if (action === "update")
      await (isJob(spec)
        ? updateService(present.ID, { body: withForceUpdate(spec) }, client)
        : client.post(`/skep/v1/services/${present.ID}/restart`));
    return present.ID;
  };
  const timeoutMs = flags["wait-timeout"] ? flags["wait-timeout"] * 1000 : undefined;
  const waiting = {
    detaches: false,
    timeoutMs,
    isQuiet: flags.progress === "quiet",
    suffices: flags.wait ? undefined : hasStarted,
  };
  await new Deployment({ ...waiting, stack, changes, verb, send: sendOne }, call).run();
}
