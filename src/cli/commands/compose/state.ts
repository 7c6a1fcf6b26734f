// `skep compose stop`, `kill`, `pause`, `unpause`, `start` and `restart`

import { isJob, modelOf, type Service } from "../../../docker/index.js";
import { isSignal, manualStopError, writtenDataOf } from "../../../model/index.js";
import { type Query } from "../../client.js";
import { Deployment } from "../../deploy/apply/deployment.js";
import { untilServicesStop } from "../../deploy/apply/removal.js";
import { updateService } from "../../deploy/apply/send.js";
import { chooseMembers, closureOf, keyOf } from "../../deploy/decide/keys.js";
import { withForceUpdate } from "../../deploy/decide/specs.js";
import { hasFinished, hasStarted, isRepeatable } from "../../deploy/decide/started.js";
import { listMembers, listStackObjects, objectName } from "../../deploy/read/members.js";
import { hasOlderNodes } from "../../deploy/read/versions.js";
import { type ProjectRecord, readRecord } from "../../deploy/record.js";
import { CliError, DaemonError, needsNewerManagers } from "../../errors.js";
import { warn } from "../../io.js";
import { allInOrder } from "../../parallel.js";
import { ConvergencePoller } from "../../progress/convergence.js";
import { membersOf, send, stopInOrder } from "../stack/state.js";
import { type ComposeCall, type killFlags, type restartFlags, type startFlags, type stopFlags } from "./flags.js";
import { findProject, type ProjectOutline } from "./project.js";
import { withStopTimeout } from "./timeout.js";

export async function stop(given: ComposeCall<typeof stopFlags>): Promise<void> {
  const call = await withStopTimeout(given);
  const project = await findProject(call);
  const chosen = chooseMembers(project, await listMembers(project.name, call.client), call.args);
  if (chosen.length > 0) await stopInOrder(project.name, call, chosen.map(objectName));
}

/** As in Docker, a container stays stopped after SIGKILL or its stop signal. */
export async function kill(call: ComposeCall<typeof killFlags>): Promise<void> {
  const {
    flags: { signal },
    client,
  } = call;
  if (signal !== undefined && !isSignal(signal)) throw new CliError(`invalid signal: ${signal}`);
  // @compat 0.7
  if (signal !== undefined && (await hasOlderNodes(client)))
    throw new CliError("kill --signal needs Skep 0.8 on every node");
  const project = await findProject(call);
  const all = chooseMembers(project, await listMembers(project.name, client), call.args);
  const stops = ({ Spec }: Service): boolean =>
    signal === undefined ||
    ["KILL", signalName(Spec.TaskTemplate.ContainerSpec?.StopSignal ?? "TERM")].includes(signalName(signal));
  // A service that is already stopping gets no second stop request.
  const signalled = all.filter((each) => signal !== undefined && (each.Stopped || !stops(each)));
  await signalAll(signalled, "Signalling", { signal }, call);
  const chosen = all.filter(stops);
  if (chosen.length === 0) return;
  await send("stop", project.name, chosen.map(objectName), { ...call, client: client.withWriteQuery({ signal }) });
  for (const each of chosen) call.io.stdout.write(`Stopping service ${objectName(each)}\n`);
  const ids = chosen.map(({ ID }) => ID);
  await untilServicesStop(project.name, ids, call);
}

function signalName(signal: string): string {
  return { 2: "INT", 3: "QUIT", 9: "KILL", 15: "TERM" }[Number(signal)] ?? signal.toUpperCase().replace(/^SIG/, "");
}

export async function setPaused(action: "pause" | "unpause", call: ComposeCall): Promise<void> {
  const project = await findProject(call);
  const chosen = chooseMembers(project, await listMembers(project.name, call.client), call.args);
  await signalAll(chosen, action === "pause" ? "Pausing" : "Unpausing", { action }, call);
}

async function signalAll(services: readonly Service[], verb: string, query: Query, { client, io }: ComposeCall) {
  const signalOne = (service: Service) => {
    if (!service.Stopped) io.stdout.write(`${verb} service ${objectName(service)}\n`);
    return client.post(`/skep/v1/services/${service.ID}/signal`, { query }).catch(needsNewerManagers("this command"));
  };
  await allInOrder(services.map(signalOne));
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
  const tasks = await listStackObjects(project.name, "tasks", call.client);
  const isHeld = ({ ID }: Service) =>
    tasks.some((task) => task.ServiceID === ID && task.Status.Err === manualStopError);
  await signalAll(chosen.filter(isHeld), "Starting", { action: "start" }, call);
  await bringUpWithOrphans("start", project, chosen, call);
}

export async function restart(given: ComposeCall<typeof restartFlags>): Promise<void> {
  const call = await withStopTimeout(given);
  const project = await readRunning(call);
  const dependents = (key: string) =>
    [...project.declared].flatMap(([other, { restartsWith }]) => (restartsWith.includes(key) ? other : []));
  const keys = call.flags["no-deps"] ? call.args : closureOf(call.args, dependents);
  // Without the file, a dependent that a user has stopped stays stopped.
  const staysStopped = ({ Stopped, Spec }: Service) =>
    Stopped && !project.services && call.args.length > 0 && !call.args.includes(keyOf(Spec));
  const chosen = chooseStartable(project, call.args, keys).filter((each) => !staysStopped(each));
  if (chosen.length > 0) await bringUpWithOrphans("restart", project, chosen, call);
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
  const { members, services } = project;
  // Without the file, a job runs again only if it is named. Scripts rely on that, as a seed may not be repeatable.
  const isServer = (key: string) => members.some(({ Spec }) => keyOf(Spec) === key && !isJob(Spec));
  const known = keys.filter((key) => services !== undefined || named.includes(key) || isServer(key));
  return chooseMembers(project, members, known).filter((each) => !each.Placeholder);
}

/** Orphans that share the project's data start last, so that the leader can refuse one that was renamed. */
async function bringUpWithOrphans(...[verb, project, chosen, call]: Parameters<typeof bringUp>): Promise<void> {
  const names = new Set([...project.declared.values()].map(({ name }) => name));
  const isDeclared = (each: Service): boolean => names.has(objectName(each));
  const dataOf = ({ Spec }: Service) => writtenDataOf(modelOf(Spec)).map(({ id }) => id);
  const used = new Set(project.members.filter(isDeclared).flatMap(dataOf));
  const orphans = chosen.filter(
    (each) => each.Stopped && !isDeclared(each) && !isJob(each.Spec) && dataOf(each).some((id) => used.has(id)),
  );
  const others = chosen.filter((each) => !orphans.includes(each));
  if (call.args.length > 0 || others.length === 0) return bringUp(verb, project, chosen, call);
  await bringUp(verb, project, others, call);
  for (const orphan of orphans) {
    try {
      await send("start", project.name, [objectName(orphan)], call);
    } catch (error) {
      if (!(error instanceof DaemonError && error.status === 400)) throw error;
      warn([`${objectName(orphan)} stays stopped: ${error.message}`], call.io);
      continue;
    }
    await bringUp(verb, project, [orphan], call);
  }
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
        : client.post(`/skep/v1/services/${present.ID}/restart`, { query: { inPlace: true } }));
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
