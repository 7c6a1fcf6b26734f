// The embedded engine: containers in memory, driven only by the injected clock. Each container is a pure machine
// (machine.ts) in the yard (yard.ts). This class adds Docker's calls with their durations and failures.

import { type Clock, type Random, SwarmError } from "../../base/index.js";
import { stopGraceDefaultSeconds } from "../bounds.js";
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
} from "../engine.js";
import type { EngineVolume } from "../volumes.js";
import { type EngineEvent, hintOf, matchesLabels } from "./events.js";
import { familiarName, type Image, Images, type PullFault } from "./images.js";
import { embeddedInfo } from "./info.js";
import { linesOf } from "./lines.js";
import { endpointsOf, joined, killedAt, type Machine, portsOf, signalled, stateOf, summaryOf } from "./machine.js";
import { type LocalNetwork, LocalNetworks } from "./networks.js";
import type { EmbeddedOptions } from "./options.js";
import { Power } from "./power.js";
import { signalNumber } from "./signals.js";
import { NamedVolumes } from "./volumes.js";
import { Yard } from "./yard.js";

export class EmbeddedEngine implements Engine {
  readonly id: string;
  readonly options: EmbeddedOptions;
  readonly clock: Clock;
  readonly namedVolumes = new NamedVolumes();
  readonly #random: Random;
  readonly #power: Power;
  readonly #yard: Yard;
  readonly #images = new Images();
  readonly #networks = new LocalNetworks();
  /** Containers that ended because the engine did, until they are started again. */
  readonly #outages = new Map<string, Outage>();
  #answersToLose = 0;
  /** Monotonic time until which earlier starts keep the engine busy. */
  #busyUntilMs = 0;

  constructor(options: EmbeddedOptions, modules: { readonly clock: Clock; readonly random: Random }) {
    this.options = options;
    this.clock = modules.clock;
    this.#random = modules.random;
    this.#power = new Power(modules.clock);
    this.#yard = new Yard({ clock: modules.clock, isSeen: () => !this.#power.isCrashed });
    this.id = this.#hexId();
  }

  // The methods for a worker follow.

  async ping(signal: AbortSignal): Promise<void> {
    await this.#power.enter(signal);
  }

  async info(signal: AbortSignal): Promise<EngineInfo> {
    await this.#power.enter(signal);
    return embeddedInfo(this.id, this.options);
  }

  async hasImage(image: string, signal: AbortSignal): Promise<boolean> {
    await this.#power.enter(signal);
    return this.#images.has(image);
  }

  async pull(
    image: string,
    _registryAuth: string,
    onProgress: (progress: PullProgress) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const life = await this.#power.enter(signal);
    await this.#images.fetch(image, this.options.pullMs ?? 0, onProgress, life, signal);
    this.addImage(image);
  }

  async create(name: string, config: CreateContainer, signal: AbortSignal): Promise<string> {
    const life = await this.#power.enter(signal);
    if (!this.#images.has(config.Image))
      throw new SwarmError("NotFound", `No such image: ${familiarName(config.Image)}`);
    const machine = this.#yard.draft(this.#hexId(), name, config);
    if (machine.script.fail === "create") throw new SwarmError("Unknown", "skep.sim: the engine fails to create it");
    await life.sleep((this.options.createMs ?? 0) + (machine.script.pullMs ?? 0), signal);
    await life.answering(signal);
    this.#yard.add(machine);
    this.namedVolumes.addFor(config, this.clock.now());
    this.#answer();
    return machine.id;
  }

  async start(id: string, signal: AbortSignal): Promise<void> {
    const life = await this.#power.enter(signal);
    const { script, phase } = this.#yard.get(id).machine;
    if (phase.kind === "running") return;
    if (script.hang === "start") await life.wait<never>(() => () => {}, signal);
    await life.sleep(this.#startTakesMs(script.startMs ?? 0), signal);
    await life.answering(signal);
    const kept = this.#yard.get(id);
    // Another start may have finished first.
    if (kept.machine.phase.kind === "running") return;
    if (script.fail === "start") throw new SwarmError("Unknown", "skep.sim: the engine fails to start it");
    this.#networks.check(kept.machine);
    this.#yard.start(kept);
    this.#outages.delete(kept.machine.id);
    this.#answer();
  }

  async stop(id: string, graceSeconds: number | undefined, signal: AbortSignal): Promise<void> {
    const life = await this.#power.enter(signal);
    const kept = this.#yard.get(id);
    const { StopSignal, StopTimeout } = kept.machine.config;
    const now = this.#yard.now();
    const graceMs = (graceSeconds ?? StopTimeout ?? stopGraceDefaultSeconds) * 1000;
    const stopSignal = signalNumber(StopSignal ?? "SIGTERM");
    const asked = signalled(kept.machine, now, stopSignal, true, this.options.stopMs ?? 0);
    // A negative grace period never ends.
    this.#yard.set(graceMs < 0 ? asked : killedAt(asked, now.monotonicMs + graceMs));
    await this.#yard.stopped(kept, life, signal);
    await life.answering(signal);
    this.#answer();
  }

  async kill(id: string, signalName: string, signal: AbortSignal): Promise<void> {
    await this.#power.enter(signal);
    const { machine } = this.#yard.get(id);
    const number = signalNumber(signalName);
    if (machine.phase.kind !== "running") {
      const text = `Cannot kill container: ${id}: Container ${machine.id} is not running`;
      throw new SwarmError("FailedPrecondition", text);
    }
    this.#yard.set(signalled(machine, this.#yard.now(), number, false, this.options.stopMs ?? 0));
    this.#answer();
  }

  async remove(id: string, signal: AbortSignal): Promise<void> {
    await this.#power.enter(signal);
    const kept = this.#yard.find(id);
    if (!kept) return;
    this.#yard.remove(kept);
    this.#answer();
  }

  async inspect(idOrName: string, signal: AbortSignal): Promise<Container | undefined> {
    await this.#power.enter(signal);
    const machine = this.#yard.find(idOrName)?.machine;
    if (!machine) return undefined;
    const { id, name, config } = machine;
    const shown = { state: stateOf(machine), ports: portsOf(machine), endpoints: endpointsOf(machine) };
    return { id, name, image: config.Image, labels: config.Labels, ...shown };
  }

  async stats(id: string, signal: AbortSignal): Promise<ContainerStats | undefined> {
    await this.#power.enter(signal);
    const machine = this.#yard.find(id)?.machine;
    if (machine?.phase.kind !== "running" || !machine.script.use) return undefined;
    const { nanoCpus, memoryBytes } = machine.script.use;
    const readMs = this.clock.monotonic();
    return { readMs, cpuNanos: (nanoCpus * readMs) / 1000, memoryBytes, rxBytes: 0, txBytes: 0 };
  }

  async list(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly ContainerSummary[]> {
    await this.#power.enter(signal);
    return this.containers.filter((machine) => matchesLabels(machine.config.Labels, labels)).map(summaryOf);
  }

  async outageOf(id: string, signal: AbortSignal): Promise<Outage | undefined> {
    await this.#power.enter(signal);
    return this.#outages.get(id) ?? "none";
  }

  events(labels: Readonly<Record<string, string>>, signal: AbortSignal): AsyncIterable<ContainerEvent> {
    return this.#hints(this.#yard.events.next, labels, signal);
  }

  async *logs(id: string, options: LogOptions, signal: AbortSignal): AsyncGenerator<LogLine, void, undefined> {
    const life = await this.#power.enter(signal);
    yield* linesOf(this.#yard.get(id).log, options, life, signal);
  }

  async volumes(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly string[]> {
    const volumes = await this.describeVolumes(signal);
    return volumes.filter((volume) => matchesLabels(volume.labels, labels)).map(({ name }) => name);
  }

  async describeVolumes(signal: AbortSignal, name?: string): Promise<readonly EngineVolume[]> {
    await this.#power.enter(signal);
    return this.namedVolumes.describe(this.#yard.containers).filter((each) => name === undefined || each.name === name);
  }

  async createVolume(name: string, labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<void> {
    await this.#power.enter(signal);
    this.namedVolumes.add(name, this.clock.now(), { Labels: labels });
  }

  async removeVolume(name: string, signal: AbortSignal): Promise<void> {
    await this.#power.enter(signal);
    this.namedVolumes.remove(name, this.#yard.containers);
  }

  async createNetwork(config: CreateNetwork, signal: AbortSignal): Promise<string> {
    await this.#power.enter(signal);
    const id = this.#hexId();
    this.#networks.add(id, config);
    this.#answer();
    return id;
  }

  async removeNetwork(id: string, signal: AbortSignal): Promise<void> {
    await this.#power.enter(signal);
    this.#networks.remove(id, this.containers);
    this.#answer();
  }

  async networks(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly EngineNetwork[]> {
    await this.#power.enter(signal);
    return this.localNetworks.filter((network) => matchesLabels(network.labels, labels));
  }

  async *removedNetworks(signal: AbortSignal): AsyncGenerator<string, void, undefined> {
    const life = await this.#power.enter(signal);
    yield* this.#networks.removals.read(this.#networks.removals.next, true, life, signal);
  }

  async connect(containerId: string, networkId: string, endpoint: EndpointConfig, signal: AbortSignal): Promise<void> {
    await this.#power.enter(signal);
    this.#yard.set(joined(this.#yard.get(containerId).machine, networkId, endpoint));
    this.#answer();
  }

  /** Ends the engine with its process: no containers are left, and nothing waits for the clock any more. */
  close(): void {
    this.#power.crash();
    for (const { id } of this.containers) this.#yard.remove(this.#yard.get(id));
  }

  // The methods for the HTTP API and the simulation follow.

  /** Newest first. */
  get containers(): readonly Machine[] {
    return this.#yard.containers;
  }

  /** The networks that were created, each as a bridge on its host. */
  get localNetworks(): readonly LocalNetwork[] {
    return this.#networks.all;
  }

  get images(): readonly Image[] {
    return this.#images.all;
  }

  /** Fails with Unavailable when the engine does not answer. */
  async answering(signal: AbortSignal): Promise<void> {
    await this.#power.enter(signal);
  }

  /** How often a container changed, even if nothing could see it. */
  get changes(): number {
    return this.#yard.changes;
  }

  /** Number the next event will get. */
  get nextEvent(): number {
    return this.#yard.events.next;
  }

  /**
   * All events from number `from` on, except those that were dropped. Without `follow` it ends after the current ones.
   */
  async *eventStream(from: number, follow: boolean, signal: AbortSignal): AsyncGenerator<EngineEvent, void, undefined> {
    const life = await this.#power.enter(signal);
    yield* this.#yard.events.read(from, follow, life, signal);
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

  /** The next `count` changes are made, but their answers get lost (Unavailable). */
  loseAnswers(count: number): void {
    this.#answersToLose = count;
  }

  /** Stops the engine's process: connections stay open, and nothing is answered. Containers keep running. */
  freeze(): void {
    this.#power.freeze();
  }

  /** Kills the engine's process: every call and stream fails. Containers keep running. */
  crash(): void {
    this.#power.crash();
  }

  /** Ends `freeze` or `crash`: the engine answers again. Its containers ended only if `killed` is set. */
  recover(options: { readonly killed?: boolean } = {}): void {
    if (options.killed) this.#endAll("crashed", (machine) => killedAt(machine, this.clock.monotonic()));
    this.#power.up();
  }

  /** Stops the engine properly, as before a restart, and with it each container. `recover` starts it again. */
  shutDown(): void {
    this.#power.crash();
    const stopSignal = signalNumber("SIGTERM");
    this.#endAll("stopped", (machine) => signalled(machine, this.#yard.now(), stopSignal, true, 0));
  }

  #endAll(outage: Outage, ended: (machine: Machine) => Machine): void {
    for (const machine of this.containers.filter(({ phase }) => phase.kind === "running")) {
      this.#outages.set(machine.id, outage);
      this.#yard.set(ended(machine));
    }
  }

  /** Kills a container's process from outside, as an administrator or the kernel (`oom`) would. */
  killProcess(idOrName: string, options: { readonly oom?: boolean } = {}): void {
    this.#yard.kill(this.#yard.get(idOrName), options.oom);
  }

  async *#hints(from: number, labels: Readonly<Record<string, string>>, signal: AbortSignal) {
    for await (const event of this.eventStream(from, true, signal)) {
      if (matchesLabels(event.machine.config.Labels, labels)) yield hintOf(event);
    }
  }

  /** With a rate, the engine starts one container after the other. The latency of a start overlaps the next one. */
  #startTakesMs(extraMs: number): number {
    const nowMs = this.clock.monotonic();
    const perStartMs = this.options.startsPerSecond ? 1000 / this.options.startsPerSecond : 0;
    this.#busyUntilMs = Math.max(this.#busyUntilMs, nowMs) + perStartMs;
    return Math.max(this.#busyUntilMs - nowMs, (this.options.startMs ?? 0) + extraMs);
  }

  /** The change was made, but its answer may get lost. */
  #answer(): void {
    if (this.#answersToLose === 0) return;
    this.#answersToLose -= 1;
    throw new SwarmError("Unavailable", "the connection to the embedded engine broke before its answer");
  }

  #hexId(): string {
    return [...this.#random.bytes(32)].map((byte) => byte.toString(16).padStart(2, "0")).join("");
  }
}
