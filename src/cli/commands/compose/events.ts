// `skep compose events`. An engine knows only its own containers, so the events are derived from the project's tasks.

import { stackImageLabel, type Task } from "../../../docker/index.ts";
import { healthPrefixes } from "../../../model/index.ts";
import { untilInterrupted } from "../../interrupt.ts";
import { warn } from "../../io.ts";
import { pollMs, retryDuringOutage } from "../../progress/wait.ts";
import { logQuery } from "../service/logs.ts";
import { type Container, hasHealthCheck, listContainers } from "./containers.ts";
import { exitCodeOf, hasEnded } from "./exits.ts";
import type { ComposeCall, eventsFlags } from "./flags.ts";
import { findProject } from "./project.ts";

/** By task ID. */
type Snapshot = ReadonlyMap<string, Container>;

export async function events(call: ComposeCall<typeof eventsFlags>): Promise<void> {
  const { flags, args, client, io } = call;
  const project = await findProject(call);
  // This is only a warning, because the service may be added to the file later.
  const unknown = args.filter((key) => project.services?.has(key) === false);
  warn(
    unknown.map((key) => `the Compose file has no service ${key}`),
    io,
  );
  const period = logQuery(flags, io.now());
  const sinceMs = flags.since ? Number(period["since"]) * 1000 : 0;
  const untilMs = flags.until ? Number(period["until"]) * 1000 : Number.POSITIVE_INFINITY;
  const read = async (): Promise<Snapshot> =>
    new Map(
      (await listContainers(project, [], client))
        .filter(({ key, service }) => !service.OneOffOf && (args.length === 0 || args.includes(key)))
        .flatMap((each) => [each.task, ...each.earlier].map((task) => [task.ID, { ...each, task }] as const))
        .filter(([, { task }]) => containerIdOf(task))
        .reverse(),
    );
  await untilInterrupted(io, async (signal) => {
    for (let before: Snapshot = flags.since ? new Map() : await read(); ; await io.sleep(pollMs, signal)) {
      const after = await retryDuringOutage(read, io, signal);
      for (const event of changes(before, after, io.now()))
        if (event.atMs >= sinceMs && event.atMs <= untilMs) io.stdout.write(`${eventText(event, flags.json)}\n`);
      if (io.now() >= untilMs) return;
      before = after;
    }
  });
}

interface ContainerEvent {
  readonly container: Container;
  readonly action: string;
  readonly atMs: number;
}

const containerIdOf = ({ Status }: Task) => Status.ContainerStatus?.ContainerID;

function changes(before: Snapshot, after: Snapshot, nowMs: number): readonly ContainerEvent[] {
  const idsIn = (snapshot: Snapshot) => new Set([...snapshot.values()].map(({ task }) => containerIdOf(task)));
  const known = idsIn(before);
  const remaining = idsIn(after);
  const found: ContainerEvent[] = [];
  for (const [id, container] of after) {
    const { task } = container;
    const seen = before.get(id)?.task;
    // A restarted container has several tasks.
    if (!known.has(containerIdOf(task))) found.push({ container, action: "create", atMs: Date.parse(task.CreatedAt) });
    known.add(containerIdOf(task));
    const earlier = seen ? actionsOf(seen) : [];
    for (const action of actionsOf(task).filter((each) => !earlier.includes(each)))
      found.push({
        container,
        action,
        // The status of an ended task has only the time of its end, so its creation stands in for its start.
        atMs: Date.parse(action === "start" && hasEnded(task) ? task.CreatedAt : task.Status.Timestamp),
      });
  }
  // A container that no task has any more was removed. Adding it to `remaining` reports it only once.
  for (const [id, container] of [...before].reverse()) {
    if (after.has(id) || remaining.has(containerIdOf(container.task))) continue;
    remaining.add(containerIdOf(container.task));
    for (const action of hasEnded(container.task) ? ["destroy"] : ["stop", "destroy"])
      found.push({ container, action, atMs: nowMs });
  }
  return found.sort((a, b) => a.atMs - b.atMs);
}

/** The actions that have led to the task's state. */
function actionsOf(task: Task): readonly string[] {
  const { State, Err } = task.Status;
  if (hasEnded(task)) return State === "shutdown" ? ["start", "stop", "die"] : ["start", "die"];
  if (Err?.startsWith(healthPrefixes.unhealthy)) return ["start", "health_status: unhealthy"];
  if (State === "running" && hasHealthCheck(task)) return ["start", "health_status: healthy"];
  return State === "running" || State === "starting" ? ["start"] : [];
}

function eventText({ container: { name, key, service, task }, action, atMs }: ContainerEvent, isJson = false): string {
  const image = service.Spec.Labels?.[stackImageLabel];
  const attributes = { ...(action === "die" && { exitCode: String(exitCodeOf(task)) }), image, name };
  const id = containerIdOf(task);
  const time = new Date(atMs).toISOString();
  if (isJson) return JSON.stringify({ action, attributes, id, service: key, time, type: "container" });
  const pairs = Object.entries(attributes).map((pair) => pair.join("="));
  return `${time.replace("T", " ").replace("Z", "000")} container ${action} ${id} (${pairs.join(", ")})`;
}
