// `skep compose stop`, `kill`, `pause`, `unpause`, `start` and `restart`

import type { Service } from "../../../docker/index.ts";
import { isSignal } from "../../../model/index.ts";
import { type Query } from "../../client.ts";
import { untilServicesStop } from "../../deploy/apply/removal.ts";
import { changeStack } from "../../deploy/apply/state.ts";
import { chooseMembers } from "../../deploy/decide/keys.ts";
import { findMembers, objectName } from "../../deploy/read/members.ts";
import type { StartRequest } from "../../deploy/request.ts";
import { startServices, stopServices } from "../../deploy/state.ts";
import { CliError } from "../../errors.ts";
import { allInOrder } from "../../parallel.ts";
import { warnOfChangedPayloads } from "./changed-payloads.ts";
import { type ComposeCall, type killFlags, type restartFlags, type startFlags, type stopFlags } from "./flags.ts";
import { findProject } from "./project.ts";
import { withStopTimeout } from "./timeout.ts";

export async function stop(given: ComposeCall<typeof stopFlags>): Promise<void> {
  const call = withStopTimeout(given);
  await stopServices(await findProject(call), call.args, call);
}

/** As in Docker, a container stays stopped after SIGKILL or its stop signal. */
export async function kill(call: ComposeCall<typeof killFlags>): Promise<void> {
  const {
    flags: { signal },
    client,
  } = call;
  if (signal !== undefined && !isSignal(signal)) throw new CliError(`invalid signal: ${signal}`);
  const project = await findProject(call);
  const all = chooseMembers(project, await findMembers(project.name, client), call.args);
  const stops = ({ Spec }: Service): boolean =>
    signal === undefined ||
    ["KILL", signalName(Spec.TaskTemplate.ContainerSpec?.StopSignal ?? "TERM")].includes(signalName(signal));
  // A service that is already stopping gets no second stop request.
  const signalled = all.filter((each) => signal !== undefined && (each.Stopped || !stops(each)));
  await signalAll(signalled, "Signalling", { signal }, call);
  const chosen = all.filter(stops);
  if (chosen.length === 0) return;
  await changeStack("stop", project.name, chosen.map(objectName), {
    ...call,
    client: client.withWriteQuery({ signal }),
  });
  for (const each of chosen) call.io.stdout.write(`Stopping service ${objectName(each)}\n`);
  const ids = chosen.map(({ ID }) => ID);
  await untilServicesStop(project.name, ids, call);
}

function signalName(signal: string): string {
  return { 2: "INT", 3: "QUIT", 9: "KILL", 15: "TERM" }[Number(signal)] ?? signal.toUpperCase().replace(/^SIG/, "");
}

export async function setPaused(action: "pause" | "unpause", call: ComposeCall): Promise<void> {
  const project = await findProject(call);
  const chosen = chooseMembers(project, await findMembers(project.name, call.client), call.args);
  await signalAll(chosen, action === "pause" ? "Pausing" : "Unpausing", { action }, call);
}

async function signalAll(services: readonly Service[], verb: string, query: Query, { client, io }: ComposeCall) {
  const signalOne = (service: Service) => {
    if (!service.Stopped) io.stdout.write(`${verb} service ${objectName(service)}\n`);
    return client.post(`/skep/v1/services/${service.ID}/signal`, { query });
  };
  await allInOrder(services.map(signalOne));
}

export async function start(call: ComposeCall<typeof startFlags>): Promise<void> {
  await warnOfChangedPayloads(call);
  await startServices(await findProject(call), requestOf("start", call), call);
}

export async function restart(given: ComposeCall<typeof restartFlags>): Promise<void> {
  const call = withStopTimeout(given);
  await warnOfChangedPayloads(call);
  await startServices(await findProject(call), { ...requestOf("restart", call), noDeps: call.flags["no-deps"] }, call);
}

function requestOf(verb: StartRequest["verb"], { flags, args }: ComposeCall<typeof startFlags>): StartRequest {
  return {
    command: "compose",
    verb,
    targets: args,
    until: flags.wait ? "converged" : "started",
    timeoutMs: flags["wait-timeout"] ? flags["wait-timeout"] * 1000 : undefined,
    isQuiet: flags.progress === "quiet",
  };
}
