// `skep compose logs`, and the output of an attached `up`.

import { containerNameLabel, type Service } from "../../../docker/index.js";
import { chooseMembers, keyOf } from "../../deploy/decide/keys.js";
import { hasFinished } from "../../deploy/decide/started.js";
import { listMembers } from "../../deploy/read/members.js";
import { untilInterrupted } from "../../interrupt.js";
import { ConvergencePoller } from "../../progress/convergence.js";
import { retryDuringOutage } from "../../progress/wait.js";
import { printLogs } from "../stack/logs.js";
import type { ComposeCall, logsFlags } from "./flags.js";
import { findProject, type ProjectOutline } from "./project.js";

type LogsCall = ComposeCall<typeof logsFlags>;

const exitPollMs = 2_000;

export async function logs(call: LogsCall): Promise<number> {
  const project = await findProject(call);
  return print(chooseMembers(project, await listMembers(project.name, call.client), call.args), call);
}

/** Follows the logs until every service has exited, or until Ctrl-C. */
export async function followUntilExit(project: ProjectOutline, call: LogsCall): Promise<number> {
  const { client, io } = call;
  const services = chooseMembers(project, await listMembers(project.name, client), call.args);
  const poller = new ConvergencePoller({ stack: project.name }, call);
  const untilExited = async (signal: AbortSignal): Promise<number> => {
    for (let hasExited = false; !hasExited; await io.sleep(exitPollMs, signal)) {
      const all = await retryDuringOutage(() => poller.poll(signal), io, signal);
      hasExited = services.every(
        (each) =>
          !all.get(each.ID)?.Total || all.get(each.ID)?.Reason === "stopped" || hasFinished(each, all.get(each.ID)),
      );
    }
    return 0;
  };
  const code = await untilInterrupted(io, async (signal) => {
    const first = await Promise.race([
      untilExited(signal),
      print(services, { ...call, flags: { ...call.flags, follow: true } }, signal),
    ]);
    signal.throwIfAborted();
    return first;
  });
  if (code === undefined)
    io.stderr.write("\nDetached. The services keep running: use 'skep compose stop' to stop them.\n");
  return code ?? 130;
}

function print(services: readonly Service[], { flags, client, io }: LogsCall, until?: AbortSignal): Promise<number> {
  const nameOf = ({ Spec }: Service, slot: number): string =>
    Spec.TaskTemplate.ContainerSpec?.Labels?.[containerNameLabel] || `${keyOf(Spec)}-${slot || 1}`;
  const width = Math.max(...services.map((each) => nameOf(each, 1).length));
  const prefixOf = (id: string, slot: string): string => {
    const service = services.find(({ ID }) => ID === id);
    return service && !flags["no-log-prefix"] ? `${nameOf(service, Number(slot)).padEnd(width)}  | ` : "";
  };
  // Compose prints both streams of a container to stdout, so that `logs | grep` finds everything.
  return printLogs(services, flags, { client, io }, { prefixOf, until, stream: "stdout" });
}
