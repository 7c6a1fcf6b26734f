// Keeps a task with routes at STARTING until it listens on their ports, and not only for TLS. So an update stops no old
// task for a task that cannot answer. The step never stops a task, so a program may start as slowly as it needs.

import { sleep } from "../../base/index.ts";
import type { Container } from "../../engine/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { PortConfig, PortProtocol } from "../../gen/skep/v1/specs.ts";
import { deepEqual } from "../../model/index.ts";
import { ActivityWatch } from "../listeners/activity.ts";
import { closedPorts, serverPortsIn } from "../listeners/sockets.ts";
import { speaksOnlyTls } from "../probe/tls-only.ts";
import type { RunningState } from "../tasks/container.ts";
import type { MakeTaskStep } from "./task-step.ts";

/** The time between two looks is a tenth of the time so far, within these bounds. */
const pauseMs = { min: 50, max: 2_000 };
/** Most programs listen before the first report is due. */
const reportEveryMs = 2_000;
/** The sockets of an ended process cannot be read either. So only this time without a list shows that none will come. */
const unreadableMs = 5_000;

/** One run of the container. */
interface Watch {
  readonly pid: number;
  readonly startedAt: string;
  isListening: boolean;
}

export const routedPortsStep: MakeTaskStep = (task, { readSockets, runProbe, clock, engine }) => {
  const ports = task.assignment.routed?.ports ?? [];
  if (!readSockets || ports.length === 0) return undefined;
  const routed = ports.map((targetPort) => PortConfig.fromPartial({ protocol: PortProtocol.TCP, targetPort }));
  let watch: Watch | undefined;
  const watchOf = ({ pid, startedAt }: RunningState): Watch | undefined =>
    watch?.pid === pid && watch.startedAt === startedAt ? watch : undefined;
  /** A container that an earlier daemon has reported as running keeps its requests. */
  const isProven = ({ pid }: RunningState): boolean =>
    task.status.state === TaskState.RUNNING &&
    task.status.container?.pid === pid &&
    !Number.isFinite(task.sinceStartMs);
  // The container's health reads "starting" until it listens, which keeps the task at STARTING.
  task.container.addHealthEvaluator((state) =>
    state.health === "unhealthy" || (watchOf(state)?.isListening ?? isProven(state)) ? state.health : "starting",
  );

  const report = (closed: ReturnType<typeof closedPorts>): void => {
    const { status } = task;
    if (status.state !== TaskState.STARTING || !status.container || deepEqual(closed, status.container.closedPorts))
      return;
    const next = { ...status, container: { ...status.container, closedPorts: closed } };
    task.report({ state: status.state, message: status.message }, next);
  };

  const isPaused = (): boolean => {
    const { observed } = task.container;
    return !("kind" in observed) && observed.state.kind === "paused";
  };

  const tlsOnlyPorts = async (
    { pid }: Watch,
    { id: containerId, endpoints }: Container,
  ): Promise<ReturnType<typeof closedPorts>> => {
    if (!runProbe) return undefined;
    const addresses = [...endpoints.map(({ ip }) => ip), "127.0.0.1"];
    const target = { containerId, pid, addresses, host: task.assignment.routed?.siteName?.replace("*", "www") };
    const plain = ports.filter((port) => !task.assignment.routed?.tlsPorts.includes(port));
    const results = await Promise.all(plain.map((port) => speaksOnlyTls({ ...target, port }, runProbe)));
    const found = plain.flatMap((port, at) => (results[at] ? `${port}/tcp` : []));
    return found.length > 0 ? { ports: found, listening: found, isTlsOnly: true } : undefined;
  };

  const awaitSockets = async (own: Watch, container: Container): Promise<void> => {
    const startMs = clock.monotonic();
    // The container may be older than this daemon.
    const firstAgeMs = Math.max(0, clock.now() - Date.parse(own.startedAt)) || 0;
    const watcher = new ActivityWatch();
    let reportAtMs = startMs + reportEveryMs;
    for (let readMs = startMs; ;) {
      const lists = await readSockets(own.pid);
      const closed = lists && (closedPorts(routed, lists) ?? (await tlsOnlyPorts(own, container)));
      if (watch !== own || task.waits.aborted) return;
      const nowMs = clock.monotonic();
      // The wait ends when all ports are open, or when the sockets have been unreadable for too long.
      if (lists ? closed === undefined : nowMs - readMs >= unreadableMs) break;
      if (lists) readMs = nowMs;
      if (closed && nowMs >= reportAtMs) {
        const stats = await engine.stats(container.id, task.waits).catch(() => undefined);
        if (watch !== own || task.waits.aborted) return;
        const ageMs = firstAgeMs + nowMs - startMs;
        // The report says what the container is doing, so that users can tell a slow start from a wrong port.
        const activity = watcher.observe({ ageMs, stats, serverPorts: serverPortsIn(lists), isPaused: isPaused() });
        report({ ...closed, activity });
        reportAtMs = nowMs + reportEveryMs;
      }
      // Each check for TLS leaves a line in the server's log, so those checks get the longest pause.
      const leastMs = closed?.isTlsOnly ? pauseMs.max : pauseMs.min;
      await sleep(clock, Math.min(pauseMs.max, Math.max(leastMs, Math.round((nowMs - startMs) / 10))), task.waits);
    }
    report(undefined);
    own.isListening = true;
    task.wake.notify();
  };

  return {
    follow() {
      const { observed } = task.container;
      if (!task.isWanted || task.status.state > TaskState.RUNNING) watch = undefined;
      // Only an unknown or absent container has a `kind`, so there is nothing to watch.
      else if ("kind" in observed) return;
      else if (observed.state.kind !== "running" && observed.state.kind !== "paused") watch = undefined;
      else if (!watchOf(observed.state)) {
        const { pid, startedAt } = observed.state;
        watch = { pid, startedAt, isListening: isProven(observed.state) };
        if (watch.isListening) return;
        awaitSockets(watch, observed).catch((error: unknown) => {
          if (!task.waits.aborted) throw error;
        });
      }
    },
  };
};
