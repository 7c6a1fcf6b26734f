// The embedded engine: containers in memory, driven only by the injected clock. Each container is a pure state machine
// (container.ts) in the container table (container-table.ts). This class adds Docker's calls with their durations and
// failures.

import { type Clock, type Random, SwarmError } from "../../base/index.ts";
import { bounds, stopGraceDefaultSeconds } from "../bounds.ts";
import type {
  Container,
  ContainerEvent,
  ContainerStats,
  ContainerSummary,
  CreateContainer,
  CreateNetwork,
  EndpointConfig,
  Engine,
  EngineInfo,
  EngineNetwork,
  LogLine,
  LogOptions,
  Outage,
  PullProgress,
} from "../engine.ts";
import type { EngineVolume } from "../volumes.ts";
import {
  containerEndpoints,
  containerState,
  containerSummary,
  type EmbeddedContainer,
  publishedPorts,
  withKillAt,
  withNetwork,
  withoutNetwork,
  withSignal,
} from "./container.ts";
import { ContainerTable } from "./container-table.ts";
import { type EngineEvent, matchesLabels, toContainerEvent } from "./events.ts";
import { familiarName, type Image, Images, type PullFault } from "./images.ts";
import { embeddedInfo } from "./info.ts";
import { readLogLines } from "./log-lines.ts";
import { type LocalNetwork, LocalNetworks } from "./networks.ts";
import type { EmbeddedOptions } from "./options.ts";
import { EngineProcess } from "./process.ts";
import { signalNumber } from "./signals.ts";
import { NamedVolumes } from "./volumes.ts";

export class EmbeddedEngine implements Engine {
  slackMs = 0;
  readonly id: string;
  readonly options: EmbeddedOptions;
  readonly clock: Clock;
  readonly namedVolumes = new NamedVolumes();
  readonly #random: Random;
  readonly #process: EngineProcess;
  readonly #containerTable: ContainerTable;
  readonly #images = new Images();
  readonly #networks = new LocalNetworks();
  /** Containers that ended because the engine did, until they are started again. */
  readonly #outages = new Map<string, Outage>();
  #responsesToDrop = 0;
  /** Monotonic time until which earlier starts keep the engine busy. */
  #busyUntilMs = 0;

  constructor(options: EmbeddedOptions, modules: { readonly clock: Clock; readonly random: Random }) {
    this.options = options;
    this.clock = modules.clock;
    this.#random = modules.random;
    this.#process = new EngineProcess(modules.clock, () => bounds.answerMs + this.slackMs);
    this.#containerTable = new ContainerTable({ clock: modules.clock, isRecording: () => !this.#process.isCrashed });
    this.id = this.#hexId();
  }

  // The methods for a worker follow.

  async ping(signal: AbortSignal): Promise<void> {
    await this.#process.enter(signal);
  }

  async info(signal: AbortSignal): Promise<EngineInfo> {
    await this.#process.enter(signal);
    return embeddedInfo(this.id, this.options);
  }

  async hasImage(image: string, signal: AbortSignal): Promise<boolean> {
    await this.#process.enter(signal);
    return this.#images.has(image);
  }

  async pull(
    image: string,
    _registryAuth: string,
    onProgress: (progress: PullProgress) => void,
    signal: AbortSignal,
    _platform?: string,
  ): Promise<void> {
    const engineRun = await this.#process.enter(signal);
    await this.#images.fetch(image, this.options.pullMs ?? 0, onProgress, engineRun, signal);
    this.addImage(image);
  }

  async create(name: string, config: CreateContainer, signal: AbortSignal): Promise<string> {
    const engineRun = await this.#process.enter(signal);
    if (!this.#images.has(config.Image))
      throw new SwarmError("NotFound", `No such image: ${familiarName(config.Image)}`);
    const container = this.#containerTable.build(this.#hexId(), name, config);
    if (container.script.fail === "create") throw new SwarmError("Unknown", "skep.sim: the engine fails to create it");
    await engineRun.sleep((this.options.createMs ?? 0) + (container.script.pullMs ?? 0), signal);
    await engineRun.untilResponsive(signal);
    this.#containerTable.add(container);
    this.namedVolumes.addFor(config, this.clock.now());
    this.#maybeDropResponse();
    return container.id;
  }

  async start(id: string, signal: AbortSignal): Promise<void> {
    const engineRun = await this.#process.enter(signal);
    const { script, phase } = this.#containerTable.get(id).container;
    if (phase.kind === "running") return;
    if (script.hang === "start") await engineRun.wait<never>(() => () => {}, signal);
    await engineRun.sleep(this.#startDurationMs(script.startMs ?? 0), signal);
    await engineRun.untilResponsive(signal);
    const entry = this.#containerTable.get(id);
    // Another start may have finished first.
    if (entry.container.phase.kind === "running") return;
    if (script.fail === "start") throw new SwarmError("Unknown", "skep.sim: the engine fails to start it");
    this.#networks.check(entry.container);
    this.#containerTable.start(entry);
    this.#outages.delete(entry.container.id);
    this.#maybeDropResponse();
  }

  async stop(id: string, graceSeconds: number | undefined, signal: AbortSignal): Promise<void> {
    const engineRun = await this.#process.enter(signal);
    const entry = this.#containerTable.get(id);
    const { StopSignal, StopTimeout } = entry.container.config;
    const now = this.#containerTable.now();
    const graceMs = (graceSeconds ?? StopTimeout ?? stopGraceDefaultSeconds) * 1000;
    const stopSignal = signalNumber(StopSignal ?? "SIGTERM");
    const stopping = withSignal(entry.container, now, stopSignal, true, this.options.stopMs ?? 0);
    // A negative grace period never ends.
    this.#containerTable.set(graceMs < 0 ? stopping : withKillAt(stopping, now.monotonicMs + graceMs));
    await this.#containerTable.stopped(entry, engineRun, signal);
    await engineRun.untilResponsive(signal);
    this.#maybeDropResponse();
  }

  async rename(id: string, name: string, signal: AbortSignal): Promise<void> {
    await this.#process.enter(signal);
    this.#containerTable.rename(this.#containerTable.get(id), name);
    this.#maybeDropResponse();
  }

  async pause(id: string, signal: AbortSignal): Promise<void> {
    await this.#process.enter(signal);
    const entry = this.#containerTable.get(id);
    if (entry.container.phase.kind !== "running") {
      throw new SwarmError("FailedPrecondition", `container ${entry.container.id} is not running`);
    }
    this.#containerTable.setPaused(entry, true);
    this.#maybeDropResponse();
  }

  async unpause(id: string, signal: AbortSignal): Promise<void> {
    await this.#process.enter(signal);
    const entry = this.#containerTable.find(id);
    if (entry) this.#containerTable.setPaused(entry, false);
    this.#maybeDropResponse();
  }

  async kill(id: string, signalName: string, signal: AbortSignal): Promise<void> {
    await this.#process.enter(signal);
    const { container } = this.#containerTable.get(id);
    const number = signalNumber(signalName);
    if (container.phase.kind !== "running") {
      const text = `Cannot kill container: ${id}: Container ${container.id} is not running`;
      throw new SwarmError("FailedPrecondition", text);
    }
    this.#containerTable.set(
      withSignal(container, this.#containerTable.now(), number, false, this.options.stopMs ?? 0),
    );
    this.#maybeDropResponse();
  }

  async remove(id: string, signal: AbortSignal): Promise<void> {
    await this.#process.enter(signal);
    const entry = this.#containerTable.find(id);
    if (!entry) return;
    this.#containerTable.remove(entry);
    this.#maybeDropResponse();
  }

  async inspect(idOrName: string, signal: AbortSignal): Promise<Container | undefined> {
    await this.#process.enter(signal);
    const container = this.#containerTable.find(idOrName)?.container;
    if (!container) return undefined;
    const { id, name, config } = container;
    const details = {
      state: containerState(container),
      ports: publishedPorts(container),
      endpoints: containerEndpoints(container),
      networks: Object.keys(config.NetworkingConfig?.EndpointsConfig ?? {}),
      volumes: config.HostConfig.Mounts?.flatMap(({ Type, Source }) => (Type === "volume" && Source) || []) ?? [],
      ownerId: container.ownerId,
    };
    return { id, name, image: config.Image, labels: config.Labels, ...details };
  }

  async stats(id: string, signal: AbortSignal): Promise<ContainerStats | undefined> {
    await this.#process.enter(signal);
    const container = this.#containerTable.find(id)?.container;
    if (container?.phase.kind !== "running" || !container.script.use) return undefined;
    const { nanoCpus, memoryBytes } = container.script.use;
    const readMs = this.clock.monotonic();
    const { burst } = container.script;
    // The label `skep.sim` sets a steady CPU use, and optionally a burst of extra use after the start.
    const inBurst = burst ? burst.nanoCpus * Math.min(burst.forMs, readMs - container.phase.startedMs) : 0;
    return { readMs, cpuNanos: (nanoCpus * readMs + inBurst) / 1000, memoryBytes, rxBytes: 0, txBytes: 0 };
  }

  async list(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly ContainerSummary[]> {
    await this.#process.enter(signal);
    return this.containers.filter((container) => matchesLabels(container.config.Labels, labels)).map(containerSummary);
  }

  async outageOf(id: string, signal: AbortSignal): Promise<Outage | undefined> {
    await this.#process.enter(signal);
    return this.#outages.get(id) ?? "none";
  }

  events(labels: Readonly<Record<string, string>>, signal: AbortSignal): AsyncIterable<ContainerEvent> {
    return this.#containerEvents(this.#containerTable.events.next, labels, signal);
  }

  async *logs(id: string, options: LogOptions, signal: AbortSignal): AsyncGenerator<LogLine, void, undefined> {
    const engineRun = await this.#process.enter(signal);
    const { container, log } = this.#containerTable.get(id);
    if (container.config.HostConfig.LogConfig?.Type === "none")
      throw new SwarmError("Unimplemented", "configured logging driver does not support reading");
    yield* readLogLines(log, options, engineRun, signal);
  }

  async volumes(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly string[]> {
    const volumes = await this.describeVolumes(signal);
    return volumes.filter((volume) => matchesLabels(volume.labels, labels)).map(({ name }) => name);
  }

  async describeVolumes(signal: AbortSignal, names?: string | readonly string[]): Promise<readonly EngineVolume[]> {
    await this.#process.enter(signal);
    return this.namedVolumes.describe(this.#containerTable.containers, names);
  }

  async createVolume(name: string, labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<void> {
    await this.#process.enter(signal);
    this.namedVolumes.add(name, this.clock.now(), { Labels: labels });
  }

  async removeVolume(name: string, signal: AbortSignal): Promise<void> {
    await this.#process.enter(signal);
    this.namedVolumes.remove(name, this.#containerTable.containers);
  }

  async createNetwork(config: CreateNetwork, signal: AbortSignal): Promise<string> {
    await this.#process.enter(signal);
    const id = this.#hexId();
    this.#networks.add(id, config);
    this.#maybeDropResponse();
    return id;
  }

  async removeNetwork(id: string, signal: AbortSignal): Promise<void> {
    await this.#process.enter(signal);
    this.#networks.remove(id, this.containers);
    this.#maybeDropResponse();
  }

  async networks(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly EngineNetwork[]> {
    await this.#process.enter(signal);
    return this.localNetworks.filter((network) => matchesLabels(network.labels, labels));
  }

  async *removedNetworks(signal: AbortSignal): AsyncGenerator<string, void, undefined> {
    const engineRun = await this.#process.enter(signal);
    yield* this.#networks.removals.read(this.#networks.removals.next, true, engineRun, signal);
  }

  async connect(containerId: string, networkId: string, endpoint: EndpointConfig, signal: AbortSignal): Promise<void> {
    await this.#process.enter(signal);
    this.#containerTable.set(withNetwork(this.#containerTable.get(containerId).container, networkId, endpoint));
    this.#maybeDropResponse();
  }

  async disconnect(containerId: string, network: string, signal: AbortSignal): Promise<void> {
    await this.#process.enter(signal);
    this.#containerTable.set(withoutNetwork(this.#containerTable.get(containerId).container, network));
    this.#maybeDropResponse();
  }

  /** Ends the engine with its process: no containers are left, and nothing waits for the clock any more. */
  close(): void {
    this.#process.crash();
    for (const { id } of this.containers) this.#containerTable.remove(this.#containerTable.get(id));
  }

  // The methods for the HTTP API and the simulation follow.

  /** Newest first. */
  get containers(): readonly EmbeddedContainer[] {
    return this.#containerTable.containers;
  }

  /** The networks that were created, each as a bridge on its host. */
  get localNetworks(): readonly LocalNetwork[] {
    return this.#networks.all;
  }

  get images(): readonly Image[] {
    return this.#images.all;
  }

  /** How often a container changed, even if nothing could see it. */
  get changes(): number {
    return this.#containerTable.changes;
  }

  /** Number the next event will get. */
  get nextEvent(): number {
    return this.#containerTable.events.next;
  }

  /**
   * All events from number `from` on, except those that were dropped. Without `follow` it ends after the current ones.
   */
  async *eventStream(from: number, follow: boolean, signal: AbortSignal): AsyncGenerator<EngineEvent, void, undefined> {
    const engineRun = await this.#process.enter(signal);
    yield* this.#containerTable.events.read(from, follow, engineRun, signal);
  }

  /** Adds an image without a pull. */
  addImage(image: string): void {
    this.#images.add(image, `sha256:${this.#hexId()}`, this.clock.now());
  }

  // The methods that cause faults follow.

  /** From now on pulls of this image fail this way; undefined: they work again. */
  failPull(image: string, fault: PullFault | undefined): void {
    this.#images.fail(image, fault);
  }

  /** As `docker container prune`, `network prune` and `image prune --all`. Only running containers hold a network. */
  prune(what: "containers" | "networks" | "images"): void {
    if (what === "images") return this.#images.keepOnly(this.containers.map(({ config }) => config.Image));
    if (what === "networks") return this.#networks.prune(this.containers);
    for (const { id, phase } of this.containers)
      if (phase.kind !== "running") this.#containerTable.remove(this.#containerTable.get(id));
  }

  /** Plants a fault. The next `count` changes are made, but their answers get lost (Unavailable). */
  loseAnswers(count: number): void {
    this.#responsesToDrop = count;
  }

  /** Stops the engine's process: connections stay open, and nothing is answered. Containers keep running. */
  freeze(): void {
    this.#process.freeze();
  }

  /** Kills the engine's process: every call and stream fails. Containers keep running. */
  crash(): void {
    this.#process.crash();
  }

  /** Ends `freeze` or `crash`: the engine answers again. Its containers ended only if `killed` is set. */
  recover(options: { readonly killed?: boolean } = {}): void {
    if (options.killed) this.#terminateAll("crashed", (container) => withKillAt(container, this.clock.monotonic()));
    this.#process.up();
  }

  /** Stops the engine properly, as before a restart, and with it each container. `recover` starts it again. */
  shutDown(): void {
    this.#process.crash();
    const stopSignal = signalNumber("SIGTERM");
    this.#terminateAll("stopped", (container) =>
      withSignal(container, this.#containerTable.now(), stopSignal, true, 0),
    );
  }

  #terminateAll(outage: Outage, ended: (container: EmbeddedContainer) => EmbeddedContainer): void {
    for (const container of this.containers.filter(({ phase }) => phase.kind === "running")) {
      this.#outages.set(container.id, outage);
      this.#containerTable.set(ended(container));
    }
  }

  /** Kills a container's process from outside, as an administrator or the kernel (`oom`) would. */
  killProcess(idOrName: string, options: { readonly oom?: boolean | "child" } = {}): void {
    const entry = this.#containerTable.get(idOrName);
    if (options.oom === "child") this.#containerTable.killChild(entry);
    else this.#containerTable.kill(entry, options.oom);
  }

  async *#containerEvents(from: number, labels: Readonly<Record<string, string>>, signal: AbortSignal) {
    for await (const event of this.eventStream(from, true, signal)) {
      if (matchesLabels(event.container.config.Labels, labels)) yield toContainerEvent(event);
    }
  }

  /** With a rate, the engine starts one container after the other. The latency of a start overlaps the next one. */
  #startDurationMs(extraMs: number): number {
    const nowMs = this.clock.monotonic();
    const perStartMs = this.options.startsPerSecond ? 1000 / this.options.startsPerSecond : 0;
    this.#busyUntilMs = Math.max(this.#busyUntilMs, nowMs) + perStartMs;
    return Math.max(this.#busyUntilMs - nowMs, (this.options.startMs ?? 0) + extraMs);
  }

  /** Throws if `loseAnswers` asked for it. The change was made, but its answer may get lost. */
  #maybeDropResponse(): void {
    if (this.#responsesToDrop === 0) return;
    this.#responsesToDrop -= 1;
    throw new SwarmError("Unavailable", "the connection to the embedded engine was lost before it responded");
  }

  #hexId(): string {
    return [...this.#random.bytes(32)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
  }
}
