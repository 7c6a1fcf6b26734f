// Migrates one group of services from Docker's swarm into Skep, or back: looks at both swarms, asks for the next step,
// and carries it out.

import { messageOf } from "../../../base/index.ts";
import { filtersParam } from "../../../cli/client.ts";
import { CliError, ignoreCliError } from "../../../cli/errors.ts";
import { isTemporary, pollMs, retryDuringOutage } from "../../../cli/progress/wait.ts";
import { humanDuration, parseTimeMs } from "../../../cli/words.ts";
import { differences, type Service, type Task } from "../../../docker/index.ts";
import { isParked } from "../../docker/index.ts";
import { type GroupRecord, type GroupState, TakenOver } from "../journal.ts";
import { stepTimeoutMs } from "../run-flags.ts";
import { nextStepBack } from "./backward.ts";
import { isReturning } from "./docker-specs.ts";
import { Downtime } from "./downtime.ts";
import { nextStepForward, watchKey } from "./forward.ts";
import { recordSkepHomes } from "./homes.ts";
import type { Migration } from "./migration.ts";
import { Observer } from "./observer.ts";
import { revivedText, withActiveNodes } from "./pause.ts";
import { type Importer, perform } from "./perform.ts";
import type { MigrationProgress } from "./progress.ts";
import type { Action, ServiceView, Step, Wait } from "./steps.ts";

type Direction = "forward" | "back";

export interface DriveParts {
  readonly progress: MigrationProgress;
  readonly importer: Importer;
  /** The limit of each wait. A service's start period and stop grace period come on top. */
  readonly timeoutMs: number;
}

/** A shorter limit would not outlast an election. */
const outageMinMs = 30_000;

const actionTexts: Readonly<Record<Action["kind"], string>> = {
  import: "creating the services in Skep",
  remove: "removing the services and their networks from Skep",
  park: "scaling the services to zero in Docker",
  restore: "restoring the services in Docker",
  tidy: "restoring the original service specs in Docker",
  pause: "pausing Docker's nodes",
  switch: "switching the services and ports of Skep",
  signal: "signalling Docker's containers",
  disconnect: "disconnecting standalone containers",
  connect: "connecting standalone containers",
};

export class Driver {
  readonly #migration: Migration;
  readonly #parts: DriveParts;
  readonly #observer: Observer;

  constructor(migration: Migration, parts: DriveParts) {
    this.#migration = migration;
    this.#parts = parts;
    this.#observer = new Observer(migration);
  }

  /**
   * Whether the group now runs in Skep. Otherwise it has gone back, or the progress says where it is stuck. `onWatch` is
   * called when all its tasks run in Skep, and must only keep running.
   */
  async forward(group: GroupRecord, onWatch: () => void): Promise<boolean> {
    const { progress } = this.#parts;
    progress.activity(group.name, "inspecting both swarms");
    await this.#record(group, "moving");
    const downtime = new Downtime("forward");
    const failure = await this.#follow(group, "forward", downtime, this.#parts.timeoutMs, onWatch);
    if (failure !== undefined) {
      progress.problem(group.name, `did not move: ${failure}`);
      await this.back(group, downtime);
      return false;
    }
    await retryDuringOutage(() => this.#recordSkepSpecs(group), this.#migration.io);
    await this.#record(group, "skep");
    progress.done(group.name, `moved${downtime.text()}`);
    return true;
  }

  /**
   * Returns whether the group runs in Docker again. `earlier` is the downtime of a failed move that this call undoes.
   */
  async back(given: GroupRecord, earlier?: Downtime): Promise<boolean> {
    const { progress } = this.#parts;
    progress.activity(given.name, "inspecting both swarms");
    // Records on which nodes Skep has the services' data, unless an interrupted return has done so already.
    const group =
      given.state === "returning"
        ? given
        : await retryDuringOutage(() => recordSkepHomes(this.#migration, given), this.#migration.io);
    await this.#record(group, "returning");
    const downtime = new Downtime("back", earlier);
    // A user's short timeout makes a move fail early, but must not also cut short the return after that failure.
    const timeoutMs = Math.max(this.#parts.timeoutMs, earlier ? stepTimeoutMs : 0);
    const failure = await withActiveNodes(this.#migration, () =>
      this.#follow(group, "back", downtime, timeoutMs),
    ).catch((error: unknown) => {
      if (error instanceof TakenOver || !(error instanceof CliError)) throw error;
      return error.message;
    });
    if (failure !== undefined) {
      progress.problem(group.name, `is not back in Docker yet: ${failure}`);
      return false;
    }
    await this.#record(group, "docker");
    progress.done(group.name, `is back in Docker${downtime.text()}`);
    return true;
  }

  #record(group: GroupRecord, state: GroupState): Promise<void> {
    return retryDuringOutage(() => this.#migration.journal.putGroup({ ...group, state }), this.#migration.io);
  }

  /** Carries out steps until the group has arrived, and then returns undefined. Otherwise it returns why it gave up. */
  async #follow(
    group: GroupRecord,
    direction: Direction,
    downtime: Downtime,
    timeoutMs: number,
    onWatch?: () => void,
  ): Promise<string | undefined> {
    const { io } = this.#migration;
    const { progress, importer } = this.#parts;
    const done = new Set<string>();
    const firstSeenMs = new Map<string, number>();
    const facts = { stopsFirst: group.stopsFirst, hasContainers: group.containers.length > 0, done };
    let last = "";
    let sinceMs = io.monotonic();
    for (let failingSinceMs: number | undefined; ;) {
      try {
        const view = {
          ...facts,
          ...(await this.#observer.look(group)),
          needsActiveNodes: this.#migration.needsActiveNodes,
        };
        const step = direction === "forward" ? nextStepForward(view) : nextStepBack(view);
        const nowMs = io.monotonic();
        const isRepeated = last === nameOf(step);
        if (!isRepeated) [last, sinceMs] = [nameOf(step), nowMs];
        downtime.see(view, step, nowMs);
        if (step.kind === "end") return undefined;
        if (step.kind === "fail") return step.why;
        // An action is repeated until it shows an effect. A wait with `endsAfterMs` is simply over after that time. Any
        // other wait lasts until the swarms reach the awaited state, and fails at its limit.
        if (step.kind !== "wait") {
          if (nowMs - sinceMs > Math.max(timeoutMs, outageMinMs)) return `the step "${step.kind}" has no effect`;
          this.#warnOfRevived(group, step, direction);
          progress.activity(group.name, actionTexts[step.kind]);
          await perform(step, group, this.#migration, importer);
          for (const key of keysOf(step)) done.add(key);
        } else if (step.endsAfterMs !== undefined && nowMs - sinceMs >= step.endsAfterMs) {
          done.add(step.key);
        } else if (
          step.endsAfterMs === undefined &&
          nowMs - firstSeenMs.getOrInsertComputed(step.key, () => nowMs) > limitOf(step, timeoutMs)
        ) {
          return await this.#explain(step, direction, limitOf(step, timeoutMs));
        } else {
          if (step.key === watchKey) onWatch?.();
          progress.step(group.name, step.text);
          await io.sleep(pollMs);
        }
        failingSinceMs = undefined;
      } catch (error) {
        if (error instanceof TakenOver || !(error instanceof CliError)) throw error;
        failingSinceMs ??= io.monotonic();
        const isOver = io.monotonic() - failingSinceMs > Math.max(timeoutMs, outageMinMs);
        if (!isTemporary(error) || isOver) return messageOf(error).replaceAll("\n", " ");
        progress.activity(group.name, `retrying: ${messageOf(error).replaceAll("\n", " ")}`);
        await io.sleep(pollMs);
      }
    }
  }

  /** Warns before a service that somebody has redeployed in Docker is scaled to zero again. */
  #warnOfRevived({ name }: GroupRecord, step: Action, direction: Direction): void {
    if (step.kind !== "park") return;
    for (const service of step.services.filter((each) => direction === "back" || isRevived(each)))
      this.#parts.progress.problem(name, revivedText(service.record.name));
  }

  /** Adds the newest error of the first service that is late. */
  async #explain(step: Wait, direction: Direction, limitMs: number): Promise<string> {
    const [late] = step.services;
    // A wait for a stop concerns the swarm that the group leaves. All other waits concern the one that it goes to.
    const isInSkep = (direction === "forward") !== step.key.startsWith("stop");
    const client = isInSkep ? this.#migration.skep : this.#migration.hosts.first.engine;
    const query = { filters: filtersParam({ service: [late?.record.name ?? ""] }) };
    const tasks = (await client.get<Task[]>("/tasks", { query }).catch(ignoreCliError)) ?? [];
    const newestFirst = tasks.sort((a, b) => parseTimeMs(b.UpdatedAt) - parseTimeMs(a.UpdatedAt));
    const why = [...newestFirst.map(({ Status }) => Status.Err), ...newestFirst.map(({ Wait }) => Wait?.Reason)].find(
      Boolean,
    );
    const limit = humanDuration(limitMs).toLowerCase();
    return `${step.text} timed out after ${limit}${why ? ` (${why})` : ""}`;
  }

  /** `back` compares these specs with the later ones. */
  async #recordSkepSpecs({ services }: GroupRecord): Promise<void> {
    const { skep, journal } = this.#migration;
    const filters = services.length > 20 ? undefined : filtersParam({ name: services.map(({ name }) => name) });
    const specs = new Map(
      (await skep.get<Service[]>("/services", { query: { filters } })).map(({ Spec }) => [Spec.Name, Spec]),
    );
    await journal.putServices(
      services.flatMap((record) => {
        const skepSpec = specs.get(record.name);
        return skepSpec ? { ...record, skepSpec } : [];
      }),
    );
  }
}

/** Whether somebody has redeployed the service in Docker after the migration had scaled it to zero (*parked* it). */
function isRevived({ docker, record }: ServiceView): boolean {
  if (docker?.PreviousSpec === undefined || !isParked(docker.PreviousSpec)) return false;
  return !isParked(docker.Spec) && !isReturning(docker.Spec) && differences(record.spec, docker.Spec).length > 0;
}

function limitOf({ services }: Wait, timeoutMs: number): number {
  const extraNs = services.map(({ record }) => {
    const { Healthcheck, StopGracePeriod } = record.spec.TaskTemplate.ContainerSpec ?? {};
    return Math.max(Healthcheck?.StartPeriod ?? 0, StopGracePeriod ?? 0);
  });
  return timeoutMs + Math.max(0, ...extraNs) / 1e6;
}

function nameOf(step: Step): string {
  return step.kind === "wait" ? `wait ${step.key}` : step.kind;
}

function keysOf(action: Action): readonly string[] {
  return action.kind === "signal" ? action.tasks.map(({ ID }) => ID) : action.key === undefined ? [] : [action.key];
}
