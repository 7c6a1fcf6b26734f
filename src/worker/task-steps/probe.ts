// Probes a task with the label skep.probe. The results take the place of the engine's health.

import { sleep } from "../../base/index.ts";
import type { Container, CreateContainer } from "../../engine/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import { type Probe, probeOf, startingText } from "../../model/index.ts";
import { afterResult, type ProbeResult, type ProbeState, unknownsMax } from "../probe/probe.ts";
import type { RunningState } from "../tasks/container.ts";
import type { LocalTask } from "../tasks/local-task.ts";
import type { TaskModules } from "../tasks/modules.ts";
import { sourcesOf } from "./pools.ts";
import type { MakeTaskStep, TaskStep } from "./task-step.ts";

/** The first probe of a new container comes this soon. */
const firstProbeMs = 100;

export const probeStep: MakeTaskStep = (task, modules) => {
  const probe = probeOf(task.assignment.spec?.container);
  return probe && task.assignment.desiredState !== TaskState.COMPLETE ? new Probing(probe, task, modules) : undefined;
};

/** The probes of one run of the container. */
interface Watch {
  readonly pid: number;
  readonly startedAt: string;
  state: ProbeState;
}

class Probing implements TaskStep {
  readonly #probe: Probe;
  readonly #task: LocalTask;
  readonly #modules: TaskModules;
  #watch: Watch | undefined;

  constructor(probe: Probe, task: LocalTask, modules: TaskModules) {
    this.#probe = probe;
    this.#task = task;
    this.#modules = modules;
    task.container.addHealthEvaluator((state) => this.#watchOf(state)?.state.health ?? "starting");
  }

  /** Turns the image's own healthcheck off. */
  prepare(config: CreateContainer): CreateContainer {
    return { ...config, Healthcheck: { Test: ["NONE"] } };
  }

  follow(): undefined {
    const task = this.#task;
    const { observed } = task.container;
    if (!task.isWanted || task.status.state > TaskState.RUNNING) this.#watch = undefined;
    else if (!("kind" in observed)) this.#followContainer(observed);
  }

  #followContainer(container: Container): void {
    const { state } = container;
    if (state.kind !== "running" && state.kind !== "paused") this.#watch = undefined;
    else if (!this.#watchOf(state)) {
      const first = { health: this.#firstHealth(state), failures: 0, unknowns: 0, countedAtMs: 0 };
      this.#watch = { pid: state.pid, startedAt: state.startedAt, state: first };
      this.#run(this.#watch, container).catch((error: unknown) => {
        if (!this.#task.waits.aborted) throw error;
      });
    }
  }

  #watchOf({ pid, startedAt }: RunningState): Watch | undefined {
    return this.#watch?.pid === pid && this.#watch.startedAt === startedAt ? this.#watch : undefined;
  }

  /** The health to begin with. A container that an earlier daemon has probed keeps its own through the restart. */
  #firstHealth({ pid }: RunningState): ProbeState["health"] {
    const { status, sinceStartMs } = this.#task;
    // The time is finite only if this daemon has started the container.
    if (Number.isFinite(sinceStartMs)) return "starting";
    if (status.container?.health === "unhealthy") return "unhealthy";
    return status.state === TaskState.RUNNING && status.container?.pid === pid ? "healthy" : "starting";
  }

  async #run(watch: Watch, container: Container): Promise<void> {
    const { clock, random, quiesced, leases } = this.#modules;
    const task = this.#task;
    const probe = this.#probe;
    const beginMs = clock.monotonic();
    // After a restart of the daemon, the probes of all tasks spread over their interval.
    let waitMs = watch.state.health === "starting" ? firstProbeMs : Math.ceil(random.next() * probe.intervalMs);
    for (;;) {
      await sleep(clock, waitMs, task.waits);
      if (this.#watch !== watch) return;
      const mark = quiesced.mark;
      const askedMs = clock.now();
      const result = await this.#ask(watch, container);
      if (this.#watch !== watch || task.waits.aborted) return;
      // A failure does not count if the container awaits a restart, or if a backup or an expired lease has held it.
      const wasFrozen = () => (leases?.frozenUntilMs({ sources: sourcesOf(task, this.#modules) }) ?? 0) >= askedMs;
      const isExcused =
        result.kind !== "passed" && (task.isInterrupted || quiesced.hasHeld(task.id, mark) || wasFrozen());
      if (!isExcused) this.#record(watch, afterResult(probe, watch.state, result, clock.monotonic() - beginMs));
      waitMs = watch.state.health === "starting" ? probe.startIntervalMs : probe.intervalMs;
    }
  }

  async #ask({ pid }: Watch, { id: containerId, endpoints }: Container): Promise<ProbeResult> {
    const { runProbe, countProbe } = this.#modules;
    const { port, path, speaksTls, timeoutMs } = this.#probe;
    const target = { port, ...(path !== undefined && { path }), ...(speaksTls && { speaksTls }) };
    const addresses = ["127.0.0.1", ...endpoints.map(({ ip }) => ip), "::1"];
    const shared = this.#task.assignment.networks.includes("host") && { sharesNetwork: true };
    const result: ProbeResult = runProbe
      ? await runProbe({ containerId, pid, addresses, timeoutMs, ...shared, ...target })
      : { kind: "unknown", reason: "the daemon cannot access the containers of this node's engine" };
    countProbe(result.kind);
    return result;
  }

  #record(watch: Watch, next: ProbeState): void {
    const task = this.#task;
    const before = watch.state;
    watch.state = next;
    const isUnknown = next.unknowns >= unknownsMax;
    // A probe or two without a result are not reported, because the container may just be ending.
    if (next.unknowns > 0 && !isUnknown) return;
    const { probed } = task;
    if (probed && probed.reason === next.reason && probed.isUnknown === isUnknown && next.health === before.health)
      return;
    task.probed = { reason: next.reason, isUnknown };
    if (task.status.state === TaskState.STARTING && next.health === "starting" && !isUnknown)
      task.announce({ message: startingText(next.reason) });
    task.wake.notify();
  }
}
