// `skep compose stop`, `kill`, `start` and `restart`

import { isJob, modelOf, type Service } from "../../../docker/index.js";
import { writtenDataOf } from "../../../model/index.js";
import { Deployment } from "../../deploy/apply/deployment.js";
import { untilServicesStop } from "../../deploy/apply/removal.js";
import { updateService } from "../../deploy/apply/send.js";
import { chooseMembers, closureOf, keyOf } from "../../deploy/decide/keys.js";
import { withForceUpdate } from "../../deploy/decide/specs.js";
import { hasFinished, hasStarted, isRepeatable } from "../../deploy/decide/started.js";
import { listMembers, objectName } from "../../deploy/read/members.js";
import { CliError } from "../../errors.js";
import { allInOrder } from "../../parallel.js";
import { ConvergencePoller } from "../../progress/convergence.js";
import { membersOf, send, stopInOrder } from "../stack/state.js";
import type { ComposeCall, restartFlags, startFlags, stopFlags } from "./flags.js";
import { findProject, type ProjectOutline, warnOfTimeout } from "./project.js";
import { type ProjectRecord, readRecord } from "./record.js";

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
  const project = await readRunning(call);
  const keys = closureOf(call.args, (key) => project.declared.get(key)?.dependencies);
  const chosen = chooseStartable(project, call.args, keys);
  const idle = call.args.find((key) => project.members.some((each) => each.Placeholder && keyOf(each.Spec) === key));
  if (chosen.length === 0 || idle !== undefined) {
    const subject = idle === undefined ? `project "${project.name}"` : `service "${idle}"`;
    throw new CliError(`${subject} has no container to start: use 'skep compose up -d'`);
  }
  await bringUp("start", project, chosen, call);
}

export async function restart(call: ComposeCall<typeof restartFlags>): Promise<void> {
  warnOfTimeout(call.flags.timeout, call.io);
  const project = await readRunning(call);
  const dependents = (key: string) =>
    [...project.declared].flatMap(([other, { restartsWith }]) => (restartsWith.includes(key) ? other : []));
  const keys = call.flags["no-deps"] ? call.args : closureOf(call.args, dependents);
  const chosen = chooseStartable(project, call.args, keys);
  if (chosen.length > 0) await bringUp("restart", project, chosen, call);
}

interface RunningProject extends ProjectOutline {
  readonly members: readonly Service[];
  /** From the file, or else from the record of the last deploy. */
  readonly declared: ProjectRecord["services"];
}

async function readRunning(call: ComposeCall): Promise<RunningProject> {
  const project = await findProject(call);
  const { name, services } = project;
  const [members, declared] = await allInOrder([
    listMembers(name, call.client),
    services ?? readRecord(name, call.client).then((record) => record.services),
  ]);
  return { ...project, members, declared };
}

/** `keys`: the `named` services, and those that follow from them. */
function chooseStartable(project: RunningProject, named: readonly string[], keys: readonly string[]) {
  const { members, declared, services } = project;
  const isPresent = (key: string) => members.some(({ Spec }) => keyOf(Spec) === key);
  const known = keys.filter((key) => services !== undefined || named.includes(key) || isPresent(key));
  const names = new Set([...declared.values()].map(({ name }) => name));
  const dataOf = ({ Spec }: Service) => writtenDataOf(modelOf(Spec)).map(({ id }) => id);
  const used = new Set(members.filter((each) => names.has(objectName(each))).flatMap(dataOf));
  // The service from before a rename must not start beside its successor.
  const isReplaced = (each: Service): boolean =>
    named.length === 0 &&
    each.Stopped === true &&
    !names.has(objectName(each)) &&
    !isJob(each.Spec) &&
    dataOf(each).some((source) => used.has(source));
  return chooseMembers(project, members, known).filter((each) => !each.Placeholder && !isReplaced(each));
}

async function bringUp(
  verb: "start" | "restart",
  { name: stack, declared }: RunningProject,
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
        const isAwaited = isJob(other.Spec) || declared.get(keyOf(present.Spec))?.awaits.includes(keyOf(other.Spec));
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
