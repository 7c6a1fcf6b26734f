// The containers of an embedded engine. They change in a single place, each has one timer for its next change, and
// events are recorded here.

import { type Clock, SwarmError, type Timer } from "../../base/index.ts";
import { namespaceOwnerOf } from "../docker/container.ts";
import type { CreateContainer, LogLine } from "../engine.ts";
import {
  type ClockReading,
  dueMs,
  type EmbeddedContainer,
  newContainer,
  publishedPorts,
  startContainer,
  tick,
  withKillAt,
} from "./container.ts";
import { EventBuffer } from "./event-buffer.ts";
import { type EngineEvent, eventForChange } from "./events.ts";
import { allocatePorts, firstEphemeralPort, portKey } from "./ports.ts";
import type { EngineRun } from "./process.ts";
import { rfc3339Nano } from "./times.ts";

/** The maximum number of events and log lines kept; Docker keeps 256 events. */
const eventsKept = 4096;
const logLinesKept = 1000;

export interface ContainerEntry {
  container: EmbeddedContainer;
  timer: Timer | undefined;
  readonly log: EventBuffer<LogLine>;
  /** Called at each change. The argument is undefined once the container is removed. */
  readonly watchers: Set<(container: EmbeddedContainer | undefined) => void>;
}

export class ContainerTable {
  readonly events = new EventBuffer<EngineEvent>(eventsKept);
  /** How often something changed, even if nothing could see it. */
  changes = 0;
  readonly #clock: Clock;
  /** Without a running engine process nothing is recorded: later, only listing the containers again shows a change. */
  readonly #isRecording: () => boolean;
  readonly #containers = new Map<string, ContainerEntry>();
  readonly #idByName = new Map<string, string>();
  #nextPid = 1000;
  #nextPort = firstEphemeralPort;

  constructor(modules: { readonly clock: Clock; readonly isRecording: () => boolean }) {
    this.#clock = modules.clock;
    this.#isRecording = modules.isRecording;
  }

  now(): ClockReading {
    return { monotonicMs: this.#clock.monotonic(), wallMs: this.#clock.now() };
  }

  /** Newest first, as Docker lists them. */
  get containers(): readonly EmbeddedContainer[] {
    return [...this.#containers.values()].map(({ container }) => container).reverse();
  }

  find(idOrName: string): ContainerEntry | undefined {
    return this.#containers.get(idOrName) ?? this.#containers.get(this.#idByName.get(idOrName) ?? "");
  }

  /** Finds a container. NotFound when there is no such container. */
  get(idOrName: string): ContainerEntry {
    const entry = this.find(idOrName);
    if (!entry) throw new SwarmError("NotFound", `No such container: ${idOrName}`);
    return entry;
  }

  /** Makes a container that is stored only by `add`. Refuses what Docker would refuse. */
  build(id: string, name: string, config: CreateContainer): EmbeddedContainer {
    this.#validateName(name);
    const ownerId = this.find(namespaceOwnerOf(config.HostConfig) ?? "")?.container.id;
    return { ...newContainer(id, name, config, this.now()), ownerId };
  }

  rename({ container }: ContainerEntry, name: string): void {
    this.#validateName(name);
    this.#idByName.delete(container.name);
    this.#idByName.set(name, container.id);
    this.set({ ...container, name });
  }

  add(container: EmbeddedContainer): void {
    this.#validateName(container.name);
    const entry = {
      container,
      timer: undefined,
      log: new EventBuffer<LogLine>(logLinesKept),
      watchers: new Set<never>(),
    };
    this.changes += 1;
    this.#containers.set(container.id, entry);
    this.#idByName.set(container.name, container.id);
    this.#emitEvent(container, "create");
  }

  /** created, exited → running. Fails when a host port is in use. */
  start({ container, log }: ContainerEntry): void {
    const taken = container.config.HostConfig.PortBindings ? this.#takenPorts() : new Set<string>();
    const granted = allocatePorts(container.name, container.config, (key) => taken.has(key), this.#nextPort);
    this.#nextPort = granted.nextFree;
    log.reopen();
    const running = startContainer(container, this.now(), this.#nextPid++, granted.ports);
    this.#emitEvent(running, "start");
    this.set(running);
  }

  /**
   * The only place where a container changes. It makes the changes that are due, and sets the timer for the next one.
   */
  set(changed: EmbeddedContainer): void {
    const entry = this.get(changed.id);
    entry.timer?.cancel();
    this.changes += 1;
    const { container, changes } = tick(changed, this.now());
    entry.container = container;
    for (const change of changes) {
      if (change.kind === "wrote") entry.log.push(this.#newLogLine(change.stream, change.text));
      else this.#emitEvent(container, ...eventForChange(change));
    }
    if (container.phase.kind === "exited") entry.log.end();
    this.#scheduleNextChange(entry);
    for (const watcher of [...entry.watchers]) watcher(container);
  }

  /** running ↔ paused. */
  setPaused({ container }: ContainerEntry, isPaused: boolean): void {
    const { phase } = container;
    if (phase.kind !== "running" || (phase.isPaused ?? false) === isPaused) return;
    this.#emitEvent(container, isPaused ? "pause" : "unpause");
    this.set({ ...container, phase: { ...phase, isPaused } });
  }

  /** Kills its process now; no change if it does not run. */
  kill({ container }: ContainerEntry, oom = false): void {
    const { phase } = container;
    if (phase.kind !== "running") return;
    const end = { atMs: this.#clock.monotonic(), code: 137, oom };
    this.set(oom ? { ...container, phase: { ...phase, end, isPaused: false } } : withKillAt(container, end.atMs));
  }

  /** The kernel kills a process other than the main one. */
  killChild({ container }: ContainerEntry): void {
    if (container.phase.kind !== "running") return;
    this.set({ ...container, phase: { ...container.phase, hasLostChild: true } });
    this.#emitEvent(container, "oom");
  }

  remove(entry: ContainerEntry): void {
    this.kill(entry);
    entry.timer?.cancel();
    this.changes += 1;
    this.#containers.delete(entry.container.id);
    this.#idByName.delete(entry.container.name);
    entry.log.end();
    this.#emitEvent(entry.container, "destroy");
    for (const watcher of [...entry.watchers]) watcher(undefined);
  }

  /** Waits until the container no longer runs, or is gone. */
  async stopped(entry: ContainerEntry, engineRun: EngineRun, signal: AbortSignal): Promise<void> {
    if (entry.container.phase.kind !== "running") return;
    await engineRun.wait<void>((resolve) => {
      const watcher = (container: EmbeddedContainer | undefined): void => {
        if (container?.phase.kind !== "running") resolve();
      };
      entry.watchers.add(watcher);
      return () => entry.watchers.delete(watcher);
    }, signal);
  }

  #scheduleNextChange(entry: ContainerEntry): void {
    const due = dueMs(entry.container);
    const delayMs = (due ?? 0) - this.#clock.monotonic();
    entry.timer = due === undefined ? undefined : this.#clock.after(delayMs, () => this.set(entry.container));
  }

  #emitEvent(container: EmbeddedContainer, action: string, attributes: Readonly<Record<string, string>> = {}): void {
    if (this.#isRecording()) this.events.push({ wallMs: this.#clock.now(), container, action, attributes });
  }

  #newLogLine(stream: LogLine["stream"], text: string): LogLine {
    return { stream, timestamp: rfc3339Nano(this.#clock.now()), line: new TextEncoder().encode(text) };
  }

  #takenPorts(): ReadonlySet<string> {
    return new Set(this.containers.flatMap((container) => publishedPorts(container).map(portKey)));
  }

  #validateName(name: string): void {
    if (!/^[a-zA-Z0-9][a-zA-Z0-9_.-]+$/.test(name)) {
      const text = `Invalid container name (${name}), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed`;
      throw new SwarmError("InvalidArgument", text);
    }
    const id = this.#idByName.get(name);
    if (id === undefined) return;
    const remedy = "You have to remove (or rename) that container to be able to reuse that name.";
    const text = `Conflict. The container name "/${name}" is already in use by container "${id}". ${remedy}`;
    throw new SwarmError("AlreadyExists", text);
  }
}
