// The one container of a task (W1): what is known of it, and the calls of the engine for it.

import { isKind, messageOf, SwarmError } from "../../base/index.ts";
import type { Container, ContainerSummary, CreateContainer } from "../../engine/index.ts";
import { macOf } from "../../model/index.ts";
import { mayNeedLogBound, withLogBound } from "../container/log-bound.ts";
import { hasTaskName, taskIdOf } from "../container/names.ts";
import type { TaskModules } from "./modules.ts";
import { isRunning, type ObservedContainer } from "./step.ts";

const unknown: ObservedContainer = { kind: "unknown" };
const absent: ObservedContainer = { kind: "absent" };
/** Lists and events say only that a container runs, without details. */
const runningWithoutDetails: Container["state"] = { kind: "running", pid: 0, startedAt: "", health: "none" };

/** The part of a container that lists and events describe. */
export type ContainerIdentity = Pick<ContainerSummary, "id" | "name" | "labels">;

export type RunningState = Extract<Container["state"], { readonly kind: "running" | "paused" }>;
type HealthEvaluator = (state: RunningState, container: Pick<Container, "lastCheck">) => RunningState["health"];

export interface TaskContainerOptions {
  readonly taskId: string;
  readonly name: string;
  /** Absent until the container was created. */
  readonly id: string | undefined;
  readonly order: number;
  readonly isRun?: boolean;
  /**
   * Whether the task has yet to start an *adopted* container: that of an earlier task, which it reuses for its files.
   */
  readonly isAdopting: () => boolean;
}

export class TaskContainer {
  readonly #options: TaskContainerOptions;
  readonly #modules: TaskModules;
  #id: string | undefined;
  #observed: ObservedContainer = unknown;
  /** Once another task may have the container, only its name shows that it is still this one's. */
  #isReleased = false;
  /** Counts hints of changes: an answer that is older than the last hint is not used. */
  #generation = 0;
  readonly #evaluators: HealthEvaluator[] = [];

  constructor(options: TaskContainerOptions, modules: TaskModules) {
    this.#options = options;
    this.#id = options.id;
    this.#modules = modules;
  }

  /** Names the container to the engine, also while an event has made `observed` unknown. */
  get ref(): string {
    return (this.#isReleased ? undefined : this.#id) ?? this.#options.name;
  }

  /**
   * The container as last seen, with the health that the task's steps give it. It may also be `unknown` or `absent`.
   */
  get observed(): ObservedContainer {
    const observed = this.#options.isAdopting() ? this.#asCreated : this.#observed;
    // An observation with a `kind` is no container, but `unknown` or `absent`.
    if (this.#evaluators.length === 0 || "kind" in observed) return observed;
    const { state } = observed;
    if (state.kind !== "running" && state.kind !== "paused") return observed;
    return {
      ...observed,
      state: this.#evaluators.reduce(
        (before, evaluator) => ({ ...before, health: evaluator(before, observed) }),
        state,
      ),
    };
  }

  /**
   * Lets a step replace the health of the running container. A later evaluator gets the result of the evaluator before
   * it.
   */
  addHealthEvaluator(evaluator: HealthEvaluator): void {
    this.#evaluators.push(evaluator);
  }

  /** Whether the container has never run, so that it holds no data. */
  get isFresh(): boolean {
    return !("kind" in this.#observed) && this.#observed.state.kind === "created";
  }

  /** To its next task, a stopped container is like a new one. It has no ID until the task has renamed it. */
  get #asCreated(): ObservedContainer {
    const observed = this.#observed;
    if (observed === unknown || isRunning(observed)) return observed;
    const id = "kind" in observed ? "" : observed.id;
    return {
      id,
      name: this.#options.name,
      image: "",
      labels: {},
      ports: [],
      endpoints: [],
      state: { kind: "created" },
    };
  }

  /** Lets another task adopt the container. Later calls of this task cannot reach it under its new name. */
  release(): void {
    this.#isReleased = true;
    this.invalidate();
  }

  /** Has the container inspected again. The known state may be out of date. */
  invalidate(): void {
    this.#generation += 1;
    this.#observed = unknown;
  }

  /** A list or an event showed the container running, without details. */
  markRunning({ id, name, labels }: ContainerIdentity): void {
    this.#id ??= id;
    this.#observed = { id, name, image: "", labels, ports: [], endpoints: [], state: runningWithoutDetails };
  }

  /** Whether a list contradicts the known state. Undefined: the list does not have the container. */
  isContradictedBy(summary: ContainerSummary | undefined): boolean {
    this.#id ??= summary?.id;
    if ("kind" in this.#observed) return this.#observed.kind === "absent" && summary !== undefined;
    return summary?.state !== this.#observed.state.kind;
  }

  async inspect(signal: AbortSignal): Promise<void> {
    const generation = this.#generation;
    const { engine } = this.#modules;
    let found = await engine.inspect(this.ref, signal);
    // The daemon may have ended between creating the container again and storing the new id.
    if (!found && this.#id !== undefined) found = await engine.inspect(this.#options.name, signal);
    if (generation !== this.#generation) return;
    this.#observed = this.#isOurs(found) ? found : absent;
    if (this.#isOurs(found)) this.#id = found.id;
    // Another task has adopted the container.
    else if (found) this.#isReleased = true;
  }

  /**
   * Creates the container. The container has the task's name, so a second create finds the first one. `waits` ends the
   * wait for a place, `signal` the call.
   */
  create(config: CreateContainer, waits: AbortSignal, signal: AbortSignal): Promise<void> {
    return this.#modules.starts.run(this.#options.order, () => this.#createOrAdopt(config, signal), waits);
  }

  async start(waits: AbortSignal, signal: AbortSignal): Promise<void> {
    const { engine, starts } = this.#modules;
    await starts.run(this.#options.order, () => engine.start(this.ref, signal), waits);
  }

  /** Refuses a MAC address that does not follow from the IP address. Other hosts could not reach the container. */
  checkMacAddresses(): void {
    if ("kind" in this.#observed) return;
    for (const { ip, mac } of this.#observed.endpoints) {
      if (mac === "" || mac === macOf(ip)) continue;
      throw new SwarmError("Unknown", `the engine gave ${ip} the MAC address ${mac} instead of ${macOf(ip)}`);
    }
  }

  /** A container that no longer exists counts as stopped. `onSend` is called when the stop has its turn. */
  async stop(graceSeconds: number | undefined, onSend: () => void, signal: AbortSignal): Promise<void> {
    const { engine, stops } = this.#modules;
    const stop = (): Promise<void> => {
      onSend();
      return engine.stop(this.ref, graceSeconds, signal);
    };
    try {
      await stops.run(this.#options.order, stop, signal);
    } catch (error) {
      if (!isKind(error, "NotFound")) throw error;
    }
  }

  /** Succeeds if the container has already exited. */
  async kill(signalName: string, signal: AbortSignal): Promise<void> {
    await this.#modules.engine.kill(this.ref, signalName, signal).catch(async (error: unknown) => {
      await this.inspect(signal);
      if (isRunning(this.#observed)) throw error;
    });
  }

  async remove(signal: AbortSignal): Promise<void> {
    const { engine, stops, anonymous } = this.#modules;
    const remove = async (): Promise<void> => {
      // The removal would delete the container's anonymous volumes, so they are set aside first.
      if (anonymous) await anonymous.setAside(this.ref, signal, { isRun: this.#options.isRun === true });
      await engine.remove(this.ref, signal);
    };
    await stops.run(this.#options.order, remove, signal);
    this.#observed = absent;
  }

  /** Asks the engine whether the container was removed, or is being removed. */
  async isGone(signal: AbortSignal): Promise<boolean> {
    const found = await this.#modules.engine.inspect(this.ref, signal);
    return found === undefined || found.state.kind === "removing";
  }

  /** Makes room for another create. A container that has run stays, and that create finds it. */
  async discard(signal: AbortSignal): Promise<void> {
    const { engine } = this.#modules;
    const found = await engine.inspect(this.#options.name, signal);
    if (this.#isOurs(found) && ["created", "removing"].includes(found.state.kind))
      await engine.remove(found.id, signal);
    this.invalidate();
  }

  async #createOrAdopt(config: CreateContainer, signal: AbortSignal): Promise<void> {
    const { engine } = this.#modules;
    const { name } = this.#options;
    const bounded = engine.logDefaults && mayNeedLogBound(config) ? await this.#withLogBound(config, signal) : config;
    try {
      const id = await engine.create(name, bounded, signal);
      this.#id = id;
      const observed = { id, name, image: config.Image, labels: config.Labels, ports: [], endpoints: [] };
      this.#observed = { ...observed, state: { kind: "created" } };
    } catch (error) {
      if (!isKind(error, "AlreadyExists")) throw error;
      const found = await engine.inspect(name, signal);
      // A prune has taken it, or the conflict was about something else, such as a volume.
      if (found === undefined) throw new SwarmError("NotFound", messageOf(error));
      if (!this.#isOurs(found)) throw error;
      this.#id = found.id;
      await this.#connectMissing(found, config, signal);
      this.#observed = found;
    }
  }

  async #withLogBound(config: CreateContainer, signal: AbortSignal): Promise<CreateContainer> {
    const { engine, log } = this.#modules;
    try {
      const defaults = await engine.logDefaults?.(`skep-log-check.${this.#options.taskId}`, config.Image, signal);
      return defaults ? withLogBound(config, defaults) : config;
    } catch (error) {
      if (signal.aborted || isKind(error, "NotFound") || isKind(error, "Unavailable")) throw error;
      // @log The task starts with the engine's log settings. Set `max-size` in the engine's `log-opts`.
      log.warn("log of a task not bounded", { task: this.#options.name, error });
      return config;
    }
  }

  /** A container joins its networks one after the other. The engine or this daemon may have ended in between. */
  async #connectMissing(found: Container, config: CreateContainer, signal: AbortSignal): Promise<void> {
    const joined = new Set(found.endpoints.map(({ ip }) => ip));
    for (const [networkId, endpoint] of Object.entries(config.NetworkingConfig?.EndpointsConfig ?? {})) {
      if (endpoint.IPAMConfig && joined.has(endpoint.IPAMConfig.IPv4Address)) continue;
      await this.#modules.engine.connect(found.id, networkId, endpoint, signal);
    }
  }

  #isOurs(found: Container | undefined): found is Container {
    if (found === undefined) return false;
    // The container belongs to this task, or has the known ID and was renamed by a user rather than by another task.
    return taskIdOf(found) === this.#options.taskId || (found.id === this.#id && !hasTaskName(found));
  }
}
