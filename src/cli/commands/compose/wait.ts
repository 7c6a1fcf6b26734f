// `skep compose wait`

import { chooseMembers } from "../../deploy/decide/keys.ts";
import { findMembers } from "../../deploy/read/members.ts";
import { CliError } from "../../errors.ts";
import { type Container, targetOf } from "./containers.ts";
import { down } from "./down.ts";
import { ExitWatcher, exitCodeOf, exitPollMs, hasEnded } from "./exits.ts";
import type { ComposeCall, waitForExitFlags } from "./flags.ts";
import { findProject } from "./project.ts";

/** Exits with the code of a container that has failed, also if it did so before the command started. */
export async function wait(call: ComposeCall<typeof waitForExitFlags>): Promise<number> {
  const { flags, args, client, io } = call;
  const project = await findProject(call);
  const ids = chooseMembers(project, await findMembers(project.name, client), args).map(({ ID }) => ID);
  const watcher = new ExitWatcher(project, call);
  const chosen = (await watcher.poll()).containers.filter(({ service, task }) => task.ID && ids.includes(service.ID));
  if (chosen.length === 0) throw new CliError(`no containers for project "${project.name}"`);
  const awaited = new Map(chosen.map((each) => [targetOf(each), each]));
  let code = 0;
  const report = (container: Container): void => {
    if (!awaited.delete(targetOf(container))) return;
    const { task, name } = container;
    io.stdout.write(
      `container "${task.Status.ContainerStatus?.ContainerID ?? name}" exited with status code ${exitCodeOf(task)}\n`,
    );
    code ||= exitCodeOf(task);
  };
  for (const each of chosen) {
    // A task with the desired state "ready" waits out a restart delay. The failed task before it has the exit code.
    const task =
      (each.task.DesiredState === "ready" && each.earlier.find(({ Status }) => Status.State === "failed")) || each.task;
    if (hasEnded(task)) report({ ...each, task });
  }
  while (awaited.size > 0) {
    await io.sleep(exitPollMs);
    const { containers, exits } = await watcher.poll();
    const present = new Set(containers.map(targetOf));
    for (const each of [...exits, ...chosen.filter((each) => !present.has(targetOf(each)))]) report(each);
  }
  if (flags["down-project"]) await down({ ...call, args: [], flags: { ...flags, "remove-orphans": true } });
  return code;
}
