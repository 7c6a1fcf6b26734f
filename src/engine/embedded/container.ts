// One embedded container: its state, and all transitions as pure functions. Time is passed in. `dueMs` says when the
// next change happens by itself, and `tick` makes it.

import type {
  ContainerEndpoint,
  ContainerState,
  ContainerSummary,
  CreateContainer,
  EndpointConfig,
  PublishedPort,
} from "../engine.ts";
import {
  type HealthcheckConfig,
  type HealthState,
  healthAfterProbe,
  initialHealth,
  resolveHealthcheck,
} from "./health.ts";
import { parseScript, type SimScript, simLabel } from "./label.ts";
import { type Program, simulateCommand } from "./program.ts";
import { rfc3339 } from "./times.ts";

/** Both clocks at one moment, milliseconds. */
export interface ClockReading {
  readonly monotonicMs: number;
  readonly wallMs: number;
}

export interface EmbeddedContainer {
  readonly id: string;
  readonly name: string;
  readonly config: CreateContainer;
  readonly createdWallMs: number;
  readonly script: SimScript;
  readonly program: Program;
  readonly healthcheck: HealthcheckConfig | undefined;
  readonly phase: Phase;
  /** The container whose namespaces it joins. */
  readonly ownerId?: string | undefined;
}

export type Phase = { readonly kind: "created" } | Running | Exited;

export interface Running {
  readonly kind: "running";
  readonly pid: number;
  readonly startedMs: number;
  readonly startedWallMs: number;
  readonly ports: readonly PublishedPort[];
  readonly health: HealthState | undefined;
  /** The number of the program's lines that were written. */
  readonly written: number;
  readonly end: PlannedExit | undefined;
  /** Nothing happens in a paused container until it is resumed, or is told to end. */
  readonly isPaused?: boolean;
  /** As in Docker, the kill of any process sets `OOMKilled` until the next start. */
  readonly hasLostChild?: boolean;
}

/** When the container will end, and how, unless something ends it sooner. */
export interface PlannedExit {
  readonly atMs: number;
  readonly code: number;
  readonly oom: boolean;
}

export interface Exited {
  readonly kind: "exited";
  readonly startedWallMs: number;
  readonly finishedWallMs: number;
  readonly code: number;
  readonly oom: boolean;
}

export type ContainerChange =
  | { readonly kind: "wrote"; readonly stream: "stdout" | "stderr"; readonly text: string }
  | { readonly kind: "health"; readonly status: string }
  | { readonly kind: "oom" }
  | { readonly kind: "died"; readonly code: number };

/** Fails with InvalidArgument when its label `skep.sim` is invalid. */
export function newContainer(id: string, name: string, config: CreateContainer, now: ClockReading): EmbeddedContainer {
  const script = parseScript(config.Labels[simLabel] ?? "");
  const argv = [...(config.Entrypoint ?? []), ...(config.Cmd ?? [])];
  return {
    id,
    name,
    config,
    createdWallMs: now.wallMs,
    script,
    program: simulateCommand(argv, Boolean(config.OpenStdin || config.Tty)),
    healthcheck: resolveHealthcheck(config.Healthcheck, script),
    phase: { kind: "created" },
  };
}

/** created, exited → running. */
export function startContainer(
  container: EmbeddedContainer,
  now: ClockReading,
  pid: number,
  ports: readonly PublishedPort[],
): EmbeddedContainer {
  const { healthcheck, program, script } = container;
  const exit = script.exit ?? (program.exit && { ...program.exit, oom: false });
  const end = exit && { atMs: now.monotonicMs + exit.afterMs, code: exit.code, oom: exit.oom };
  const health = healthcheck && initialHealth(healthcheck, now.monotonicMs);
  const times = { startedMs: now.monotonicMs, startedWallMs: now.wallMs };
  return { ...container, phase: { kind: "running", pid, ...times, ports, health, written: 0, end } };
}

/** Handles a signal, which may bring the end nearer. `delayMs`: the time that a process needs to end. */
export function withSignal(
  container: EmbeddedContainer,
  now: ClockReading,
  signal: number,
  isStop: boolean,
  delayMs: number,
): EmbeddedContainer {
  const code = exitCodeOn(container, signal, isStop);
  if (code === undefined) return container;
  return withEarlierExit(container, { atMs: now.monotonicMs + (signal === sigkill ? 0 : delayMs), code, oom: false });
}

/** Kills the container at `atMs` if it still runs then. */
export function withKillAt(container: EmbeddedContainer, atMs: number): EmbeddedContainer {
  return withEarlierExit(container, { atMs, code: 128 + sigkill, oom: false });
}

/** When the container will change by itself; monotonic. */
export function dueMs(container: EmbeddedContainer): number | undefined {
  const { phase } = container;
  if (phase.kind !== "running" || phase.isPaused) return undefined;
  const line = container.program.output[phase.written];
  const dues = [line && phase.startedMs + line.afterMs, phase.health?.probeAtMs, phase.end?.atMs];
  const known = dues.filter((each) => each !== undefined);
  return known.length === 0 ? undefined : Math.min(...known);
}

/** Makes the changes that are due. At the same moment it first writes, then runs the probe, then ends. */
export function tick(
  container: EmbeddedContainer,
  now: ClockReading,
): { container: EmbeddedContainer; changes: readonly ContainerChange[] } {
  const changes: ContainerChange[] = [];
  let current = container;
  for (let due = dueMs(current); due !== undefined && due <= now.monotonicMs; due = dueMs(current)) {
    const step = nextTransition(current, due, now);
    changes.push(...step.changes);
    current = step.container;
  }
  return { container: current, changes };
}

/** The state in the form of an inspection. */
export function containerState({ phase }: EmbeddedContainer): ContainerState {
  switch (phase.kind) {
    case "created":
      return { kind: "created" };
    case "running": {
      const startedAt = rfc3339(phase.startedWallMs);
      return {
        kind: phase.isPaused ? "paused" : "running",
        pid: phase.pid,
        startedAt,
        health: phase.health?.status ?? "none",
      };
    }
    case "exited":
      return { kind: "exited", exitCode: phase.code, oomKilled: phase.oom, error: "" };
    default:
      return phase satisfies never;
  }
}

export function publishedPorts({ phase }: EmbeddedContainer): readonly PublishedPort[] {
  return phase.kind === "running" ? phase.ports : [];
}

export function containerEndpoints({ config, phase }: EmbeddedContainer): readonly ContainerEndpoint[] {
  return Object.values(config.NetworkingConfig?.EndpointsConfig ?? {}).flatMap(({ IPAMConfig, MacAddress = "" }) =>
    IPAMConfig ? [{ ip: IPAMConfig.IPv4Address, mac: phase.kind === "running" ? MacAddress : "" }] : [],
  );
}

/** The same container, with a place in one more network. */
export function withNetwork(
  container: EmbeddedContainer,
  networkId: string,
  endpoint: EndpointConfig,
): EmbeddedContainer {
  const endpoints = { ...container.config.NetworkingConfig?.EndpointsConfig, [networkId]: endpoint };
  return { ...container, config: { ...container.config, NetworkingConfig: { EndpointsConfig: endpoints } } };
}

export function withoutNetwork(container: EmbeddedContainer, networkId: string): EmbeddedContainer {
  const { [networkId]: _, ...EndpointsConfig } = container.config.NetworkingConfig?.EndpointsConfig ?? {};
  return { ...container, config: { ...container.config, NetworkingConfig: { EndpointsConfig } } };
}

const sigkill = 9;
/** A server also ends on these signals: HUP is for reloading. */
const terminationSignals: ReadonlySet<number> = new Set([2, 3, 15]);

/** undefined: the process ignores the signal. */
function exitCodeOn(container: EmbeddedContainer, signal: number, isStop: boolean): number | undefined {
  if (signal === sigkill) return 128 + sigkill;
  if (container.script.hang === "stop") return undefined;
  const trapped = container.program.traps.get(signal);
  if (trapped !== undefined) return trapped;
  if (container.program.isServer) return isStop || terminationSignals.has(signal) ? 0 : undefined;
  // Process 1 ignores a signal without a handler. With an init the program is not process 1.
  return container.config.HostConfig.Init ? 128 + signal : undefined;
}

function withEarlierExit(container: EmbeddedContainer, end: PlannedExit): EmbeddedContainer {
  const { phase } = container;
  if (phase.kind !== "running") return container;
  const earlier = phase.end && phase.end.atMs <= end.atMs ? phase.end : end;
  return { ...container, phase: { ...phase, end: earlier, isPaused: false } };
}

function nextTransition(
  container: EmbeddedContainer,
  due: number,
  now: ClockReading,
): { container: EmbeddedContainer; changes: readonly ContainerChange[] } {
  const { phase } = container;
  if (phase.kind !== "running") return { container, changes: [] };
  const line = container.program.output[phase.written];
  if (line && phase.startedMs + line.afterMs <= due) {
    const written = { ...container, phase: { ...phase, written: phase.written + 1 } };
    return { container: written, changes: [{ kind: "wrote", stream: line.stream, text: line.text }] };
  }
  if (phase.health && phase.health.probeAtMs <= due) return afterProbe(container, phase, phase.health);
  return phase.end ? afterExit(container, phase, phase.end, now) : { container, changes: [] };
}

function afterProbe(container: EmbeddedContainer, phase: Running, run: HealthState): ReturnType<typeof nextTransition> {
  if (!container.healthcheck)
    return { container: { ...container, phase: { ...phase, health: undefined } }, changes: [] };
  const health = healthAfterProbe(container.healthcheck, run, container.script, run.probeAtMs - phase.startedMs);
  const changed = health.status !== run.status;
  return {
    container: { ...container, phase: { ...phase, health } },
    changes: changed ? [{ kind: "health", status: health.status }] : [],
  };
}

function afterExit(
  container: EmbeddedContainer,
  phase: Running,
  end: PlannedExit,
  now: ClockReading,
): ReturnType<typeof nextTransition> {
  const times = { startedWallMs: phase.startedWallMs, finishedWallMs: now.wallMs };
  return {
    container: {
      ...container,
      phase: { kind: "exited", ...times, code: end.code, oom: end.oom || phase.hasLostChild === true },
    },
    changes: [...(end.oom ? [{ kind: "oom" } as const] : []), { kind: "died", code: end.code }],
  };
}

export function containerSummary({ id, name, config, phase }: EmbeddedContainer): ContainerSummary {
  const writable = (config.HostConfig.Mounts ?? []).flatMap(({ Type, Source, ReadOnly }) =>
    Source && !ReadOnly && (Type === "volume" || Type === "bind") ? [Source] : [],
  );
  return { id, name, labels: config.Labels, state: stateName(phase), writable };
}

/** Docker's State column. */
export function stateName(phase: Phase): string {
  return phase.kind === "running" && phase.isPaused ? "paused" : phase.kind;
}
