// `skep compose logs`

import { containerNameLabel } from "../../../docker/index.ts";
import { chooseMembers, keyOf, ownerKeyOf } from "../../deploy/decide/keys.ts";
import { findMembers, listMembers } from "../../deploy/read/members.ts";
import { CliError } from "../../errors.ts";
import { retryDuringOutage } from "../../progress/wait.ts";
import type { LogSource } from "../service/log-lines.ts";
import { printLogs, removedMembers } from "../stack/logs.ts";
import { findContainers, listContainers } from "./containers.ts";
import { exitPollMs } from "./exits.ts";
import type { ComposeCall, logsFlags } from "./flags.ts";
import { findProject } from "./project.ts";

type LogsCall = ComposeCall<typeof logsFlags>;

export async function logs(call: LogsCall): Promise<number> {
  const { flags, args, client, io } = call;
  const { index } = flags;
  if (index && args.length !== 1) throw new CliError("--index requires one service to be selected");
  const project = await findProject(call);
  const existing = await findMembers(project.name, client);
  const removed = await removedMembers(project.name, existing, args, flags, call);
  // The file no longer has a service that was renamed.
  const services = [
    ...new Set([...chooseMembers(project, [...existing, ...removed], args), ...(args.length === 0 ? removed : [])]),
  ];
  if (index) await findContainers(project, args[0] ?? "", { index, mayHaveExited: true }, client);
  const shown = new Map<string, Promise<boolean>>();
  // Whether a line's task belongs to the replica of `--index`. The task may be deleted, so its slot counts too.
  const hasIndex = async (id: string, slot: string | undefined): Promise<boolean> =>
    (await listContainers(project, [], client)).some(
      ({ number, key, task, earlier }) =>
        number === index &&
        ([task, ...earlier].some(({ ID }) => ID === id) || (key === args[0] && slot === `${task.Slot ?? 0}`)),
    );
  /** With `--follow`, adds the logs of services that are created later. It ends when no selected service is left. */
  async function addLater(signal: AbortSignal, add: (service: LogSource) => void, broken: AbortSignal): Promise<void> {
    for (let present: readonly LogSource[] = services; present.length > 0 && !broken.aborted;) {
      await io.sleep(exitPollMs, signal);
      const members = await retryDuringOutage(() => listMembers(project.name, client), io, signal);
      present =
        args.length === 0
          ? chooseMembers(project, members, [])
          : members.filter(
              ({ Spec }) => args.includes(keyOf(Spec)) || args.includes(ownerKeyOf(Spec, project.services, members)),
            );
      const added = present.filter(({ ID }) => !services.some((each) => each.ID === ID));
      services.push(...added);
      added.forEach(add);
    }
  }
  return printProjectLogs(services, call, {
    during: flags.follow && !flags.until ? addLater : undefined,
    showsTask: index ? (id, slot) => shown.getOrInsertComputed(id, () => hasIndex(id, slot)) : undefined,
  });
}

export const logNameOf = ({ Spec }: LogSource, slot: number): string =>
  Spec.TaskTemplate.ContainerSpec?.Labels?.[containerNameLabel] || `${keyOf(Spec)}-${slot || 1}`;

/** A caller that adds a service later also appends it to `services`. */
export function printProjectLogs(
  services: readonly LogSource[],
  { flags, client, io }: LogsCall,
  style: Parameters<typeof printLogs>[3],
): Promise<number> {
  const prefixOf = (id: string, slot: string): string => {
    const width = Math.max(...services.map((each) => logNameOf(each, 1).length));
    const service = services.find(({ ID }) => ID === id);
    return service && !flags["no-log-prefix"] ? `${logNameOf(service, Number(slot)).padEnd(width)}  | ` : "";
  };
  // Compose prints both streams of a container to stdout, so that `logs | grep` finds everything.
  return printLogs(services, flags, { client, io }, { ...style, prefixOf, stream: "stdout" });
}
