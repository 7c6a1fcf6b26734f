// Sends the services of a stack as their dependencies allow, and waits until all of them run.
//
// The loop polls the leader, sends each service that has become ready, and ends in success or with a reason.
//
// - A service is sent once nothing holds it back: its `depends_on`, a service that must first free one of its ports, or
//   a service that takes over its routes.
// - `service_healthy` and `service_completed_successfully` hold it back until they are met. `service_started` and a
//   dependency that is not required only order the start: if the dependency fails or is stuck, the service starts with
//   a warning.
// - A service that is unchanged and not stopped waits for no dependency.
// - The service in which the command itself runs is sent when the others are done. They do not wait for it, since it runs.
// - A detached command ends when the last service is sent. It therefore still waits for dependencies.
// - The command fails when no service that was sent can make progress, or at its timeout. Only without a timeout does
//   it also give up on crash loops and stalled services.
//
// For example, `web` depends on `db` with `service_healthy`:
//
// 1. `db` is sent. `web` shows "not created yet, waiting for db".
// 2. A poll finds `db` verifying: its task runs and is healthy, but not yet for 5 s. `web` is sent.
// 3. A later poll finds both converged. The command waits for their sites, and succeeds.
//
// If the update of `db` had rolled back before step 2, `db` would count as failed, and `web` would never be sent.

import type { Dependency } from "../../../compose/index.ts";
import { type Convergence, stableMs, stallLimitMs } from "../../../docker/index.ts";
import { httpRoutes, isExitError, stoppedLabel } from "../../../model/index.ts";
import type { CommandContext } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { ConvergencePoller } from "../../progress/convergence.ts";
import { DeployFailure, describeUnfinished, readExplanation } from "../../progress/failure.ts";
import { briefHints } from "../../progress/hint-styles.ts";
import { HintWatcher } from "../../progress/hints.ts";
import type { ProgressView } from "../../progress/render.ts";
import { type ServiceLine, ServiceLines } from "../../progress/service-lines.ts";
import { printEarlyUrls, waitForSites } from "../../progress/sites.ts";
import { isDeployed, progressLine, statusText } from "../../progress/status.ts";
import { pollMs, retryDuringOutage, shortPollMs } from "../../progress/wait.ts";
import { printHints, warningPrinter } from "../../progress/warnings.ts";
import { humanDuration } from "../../words.ts";
import { hasPassedShortMonitor, isShortMonitor, LongMonitor } from "../decide/monitor.ts";
import { type DeployedChange } from "../decide/operations.ts";
import { routeSuccessors } from "./moved-routes.ts";
import { lastServices } from "./own-service.ts";

export interface DeploymentOptions<Change> {
  readonly verb: "deploy" | "start" | "restart";
  /** Makes one change, and returns the id of its service. */
  readonly send: (change: Change, context: CommandContext) => Promise<string>;
  /** Removes the services that have waited for others to be ready. Returns whether there were any. */
  readonly release?: (isReady: (name: string) => boolean, beforeOutput: () => void) => Promise<boolean>;
  readonly stack: string;
  readonly changes: readonly Change[];
  readonly detaches: boolean;
  readonly isQuiet: boolean;
  /** The command will fail for other services, so it must not report success. */
  readonly isIncomplete?: boolean;
  readonly timeoutMs: number | undefined;
  /** As in Compose, a dependency that exits keeps its dependents from starting. It may recover only without `suffices`. */
  readonly failsWithDependency?: boolean;
  /** Ends the wait before convergence, once it holds for every service. The leader then evaluates the release. */
  readonly suffices?: ((convergence: Convergence) => boolean) | undefined;
  /** Replaces the 5 s for which tasks are watched, by the rules of `decide/monitor.ts`. */
  readonly monitorMs?: number | undefined;
  /** The service in whose container this command runs. */
  readonly ownService?: string | undefined;
  /** Prints what belongs before the last line, once all services are done. */
  readonly beforeResult?: (() => Promise<void>) | undefined;
}

interface Member<Change = DeployedChange> {
  readonly change: Change;
  readonly monitor: LongMonitor;
  /** Absent: the service is not sent yet. */
  sent?: { readonly id: string };
  convergence?: Convergence;
  /** Whether a line has shown the service short of its goal. */
  wasOpen?: boolean;
  /** Whether the service has been without an error during this command, so that a present one is new. */
  wasClean?: boolean;
}

/** `service_started` holds a service back at most this long after the last progress of its dependency. */
const startWaitMaxMs = 10_000;
const uncheckedStartMs = 2_000;
const interruptedCode = 130;

/** False for a service that is to stay stopped, or that only serves a one-off task. */
const isAwaited = ({ goal = "running" }: DeployedChange): boolean => goal === "running";

/** Another user has stopped the stack. */
export class StoppedMeanwhile extends CliError {}

export class Deployment<Change extends DeployedChange> {
  readonly #options: DeploymentOptions<Change>;
  readonly #context: CommandContext;
  readonly #members: ReadonlyMap<string, Member<Change>>;
  /** By service: the services that take over its HTTP routes. */
  readonly #successors: ReadonlyMap<string, readonly string[]>;
  /** The services that are sent after all others, such as the one in which this command runs. */
  readonly #last: ReadonlySet<string>;
  readonly #lines: ServiceLines;
  readonly #view: ProgressView;
  readonly #hints: HintWatcher;
  readonly #printedUrls = new Set<string>();
  readonly #stop = new AbortController();

  constructor(options: DeploymentOptions<Change>, parts: CommandContext) {
    this.#options = options;
    this.#context = parts;
    this.#members = new Map(
      options.changes.map((change) => [change.name, { change, monitor: new LongMonitor(options.monitorMs) }]),
    );
    this.#successors = routeSuccessors(options.detaches ? [] : options.changes);
    this.#last = lastServices(options.changes, options.ownService, this.#successors);
    this.#lines = new ServiceLines(parts.io, options.isQuiet);
    this.#view = this.#lines.view;
    this.#hints = new HintWatcher(briefHints, this.#view, parts);
  }

  /**
   * Resolves with whether all services have converged. `cancelled` ends the deploy with its reason.
   * @throws CliError that names each service that does not run
   */
  async run(cancelled?: AbortSignal): Promise<boolean> {
    cancelled?.addEventListener("abort", () => this.#stop.abort(), { once: true });
    const forget = this.#context.io.onInterrupt(() => this.#stop.abort());
    try {
      await this.#converge();
      return this.#allMembers.every(
        ({ change, convergence }) => convergence?.State === "converged" && isAwaited(change),
      );
    } catch (error) {
      cancelled?.throwIfAborted();
      throw this.#stop.signal.aborted ? await this.#failure("was interrupted", interruptedCode) : error;
    } finally {
      forget();
    }
  }

  async #converge(): Promise<void> {
    const { io } = this.#context;
    const { signal } = this.#stop;
    const startMs = io.monotonic();
    const poller = new ConvergencePoller({ stack: this.#options.stack }, this.#context);
    const warn = warningPrinter(this.#view, io);
    const { verb, monitorMs } = this.#options;
    const endsSoon = verb === "restart" || isShortMonitor(monitorMs);
    const isReady = (name: string): boolean => {
      const member = this.#members.get(name);
      return member === undefined || (this.#options.detaches ? member.sent !== undefined : this.#isDone(member));
    };
    const advance = async (): Promise<boolean> => {
      await this.#sendReady();
      return (await this.#options.release?.(isReady, () => this.#view.erase())) ?? false;
    };
    await advance();
    while (!(this.#options.detaches && this.#allMembers.every(({ sent }) => sent))) {
      this.#record(await retryDuringOutage(() => poller.poll(signal), io, signal));
      for (const { convergence } of this.#allMembers) if (convergence) warn(convergence);
      const exited = this.#options.suffices && this.#exitedDependency();
      if (exited) throw await this.#failure(`failed, because the dependency ${exited} exited with an error`);
      // A removal changes the state of the routes.
      if (await advance()) continue;
      if (this.#allMembers.every((member) => this.#isDone(member)) && !this.#awaitsJob()) {
        this.#show(true);
        await this.#options.beforeResult?.();
        this.#printHints();
        await this.#awaitSites(poller, startMs);
        // Nothing is known about a service that was not awaited.
        return this.#options.isIncomplete || this.#allMembers.some(({ change }) => !isAwaited(change))
          ? undefined
          : this.#view.note(this.#successText());
      }
      const reason = this.#abortReason(startMs, io.monotonic());
      if (reason !== undefined) {
        this.#view.erase();
        this.#printHints();
        throw await this.#failure(reason);
      }
      this.#show();
      for (const { change, convergence } of this.#allMembers)
        if (convergence) await this.#hints.observe(change.name, convergence, signal);
      // A service that is not awaited lacks only its first poll.
      if (!this.#allMembers.some(({ change, sent, convergence }) => !isAwaited(change) && sent && !convergence))
        await io.sleep(endsSoon ? shortPollMs(io.monotonic() - startMs) : pollMs, signal);
    }
  }

  #isDone({ convergence }: Member): boolean {
    const { suffices = isDeployed, monitorMs } = this.#options;
    return convergence !== undefined && (suffices(convergence) || hasPassedShortMonitor(convergence, monitorMs));
  }

  async #awaitSites(poller: ConvergencePoller, startMs: number): Promise<void> {
    const { io } = this.#context;
    const { signal } = this.#stop;
    const { timeoutMs } = this.#options;
    const poll = async (): Promise<readonly Convergence[]> => {
      const convergences = await retryDuringOutage(() => poller.poll(signal), io, signal);
      return this.#allMembers.flatMap(({ sent }) => convergences.get(sent?.id ?? "") ?? []);
    };
    const convergences = this.#allMembers.flatMap(({ convergence }) => convergence ?? []);
    const withinMs = timeoutMs && startMs + timeoutMs - io.monotonic();
    await waitForSites({ convergences, poll, withinMs, printed: this.#printedUrls, view: this.#view, io, signal });
  }

  #printHints(): void {
    for (const { convergence } of this.#allMembers)
      if (convergence) printHints(convergence, this.#view, this.#context.io);
  }

  #successText(): string {
    const { stack } = this.#options;
    const open = this.#allMembers.filter(({ convergence }) => !isDeployed(convergence));
    const failing = open.flatMap(({ change, convergence }) =>
      convergence?.Error ? `${change.name}: ${statusText(convergence)}` : [],
    );
    if (open.length > 0)
      return [`Stack ${stack} started${failing.length > 0 ? ", but has failing services:" : ""}`, ...failing].join(
        "\n  ",
      );
    const names = this.#allMembers.flatMap(({ change, convergence }) =>
      convergence?.State === "waiting" ? change.name : [],
    );
    if (names.length === 0) return `Stack ${stack} converged`;
    return `Stack ${stack} waits for 'skep service promote': ${names.join(", ")}`;
  }

  get #allMembers(): readonly Member<Change>[] {
    return [...this.#members.values()];
  }

  /** Sends every service that nothing holds back. Sending one can release another, such as its sidecar. */
  async #sendReady(): Promise<void> {
    const { io } = this.#context;
    const isReady = ({ sent, change }: Member): boolean => !sent && this.#awaitedBy(change).length === 0;
    for (let member = this.#allMembers.find(isReady); member !== undefined; member = this.#allMembers.find(isReady)) {
      this.#stop.signal.throwIfAborted();
      this.#view.erase();
      const late = this.#dependenciesAt(member.change, "waived");
      const subject = `${late.join(", ")} ${late.length === 1 ? "is" : "are"}`;
      if (late.length > 0) io.stderr.write(`WARNING: ${member.change.name} starts although ${subject} not ready\n`);
      const id = await this.#options.send(member.change, this.#context);
      member.sent = { id };
    }
  }

  /** As in Compose, a job that a service needs must succeed, even if that service runs already. */
  #awaitsJob(): boolean {
    return this.#allMembers.some(({ change }) =>
      change.dependencies.some(({ service, condition, isRequired }) => {
        const job = this.#members.get(service);
        return job && isRequired && condition === "service_completed_successfully" && !isDeployed(job.convergence);
      }),
    );
  }

  /** Finds a service without `restart` that has failed while another one waits for its health. */
  #exitedDependency(): string | undefined {
    return this.#allMembers
      .filter(({ sent }) => !sent && this.#options.failsWithDependency)
      .flatMap(({ change }) => change.dependencies)
      .find(({ service, condition, isRequired }) => {
        const { change, convergence, wasClean } = this.#members.get(service) ?? {};
        // `stoppedLabel` marks a service whose file has no `restart`.
        const hasExited = wasClean && isExitError(convergence?.Error) && change?.spec.Labels?.[stoppedLabel];
        return hasExited && isRequired && condition === "service_healthy";
      })?.service;
  }

  /** What holds the service back, in words for its progress line. Empty: it may be sent. */
  #awaitedBy(change: DeployedChange): readonly string[] {
    // Sites need their ports for good, and the update that frees them may still roll back.
    const hasSites = change.spec.Labels?.[httpRoutes.name] !== undefined;
    const hasFreed = ({ sent, convergence }: Member): boolean =>
      hasSites ? isDeployed(convergence) : sent !== undefined;
    const blockers = change.after.filter((name) => {
      const other = this.#members.get(name);
      return other !== undefined && other.change !== change && !hasFreed(other);
    });
    const takers = this.#successors
      .get(change.name)
      ?.filter((name) => !isDeployed(this.#members.get(name)?.convergence));
    const isAhead = (other: Member): boolean =>
      !this.#last.has(other.change.name) && !(this.#options.detaches ? other.sent : this.#isDone(other));
    const ahead = this.#last.has(change.name) ? this.#allMembers.filter(isAhead).map((each) => each.change.name) : [];
    return [
      ...new Set([...this.#dependenciesAt(change, "closed"), ...ahead]),
      ...(takers ?? []),
      ...blockers.map((name) => `a port of ${name}`),
    ];
  }

  /** The dependencies that hold the service back ("closed"), or that it starts without although they are not ready. */
  #dependenciesAt(
    { action, dependencies, present, goal = "running" }: DeployedChange,
    gate: "closed" | "waived",
  ): readonly string[] {
    if (action === "keep" && !present?.Stopped && goal === "running") return [];
    return dependencies.flatMap((dependency) => {
      const other = this.#members.get(dependency.service);
      // A sidecar needs its owner only to be sent, because the owner may not get ready without the sidecar.
      if (dependency.isOwner) return other && !other.sent && gate === "closed" ? [dependency.service] : [];
      if (this.#last.has(dependency.service)) return [];
      // A dependency without a health check must first run for a moment, so that an immediate crash is noticed.
      if (other && this.#options.failsWithDependency && dependency.condition === "service_healthy" && isUnproven(other))
        return gate === "closed" ? [dependency.service] : [];
      return other && dependencyGate(dependency, other.convergence) === gate ? [dependency.service] : [];
    });
  }

  /**
   * Takes the results of a poll. It throws if another command has removed a service, or stopped one that is awaited.
   */
  #record(convergences: ReadonlyMap<string, Convergence>): void {
    for (const member of this.#allMembers) {
      const { sent, change } = member;
      if (sent === undefined) continue;
      const convergence = convergences.get(sent.id);
      if (convergence === undefined) throw new CliError(`service ${change.name} was removed during the deploy`);
      // A service that is to stay stopped, or only serves a one-off task, counts as done.
      if (!isAwaited(change)) {
        member.convergence = { ...convergence, State: "converged", Sites: [] };
        continue;
      }
      if (convergence.Reason === "stopped")
        throw new StoppedMeanwhile(`service ${change.name} was stopped by another command`);
      member.wasClean ||= change.present === undefined || convergence.Error === undefined;
      member.convergence = member.monitor.observe(asSeenByDeploy(convergence, change), this.#context.io.monotonic());
    }
  }

  #show(isLast = false): void {
    for (const { convergence } of this.#allMembers)
      if (convergence) printEarlyUrls(convergence, this.#view, this.#printedUrls);
    this.#lines.show(
      this.#allMembers.filter(({ change }) => isAwaited(change)).map((member) => this.#lineOf(member)),
      isLast,
    );
  }

  #lineOf(member: Member): ServiceLine {
    const { change, sent, convergence } = member;
    if (convergence === undefined) {
      const text = this.#statusText(member);
      return { name: change.name, live: text, logged: text, states: sent ? [] : ["unsent"], isDone: false };
    }
    const line = progressLine(change.name, convergence);
    // A log has just said that the service is up to date.
    const isKnown = change.action === "keep" && !change.present?.Stopped && line.isDone && !member.wasOpen;
    member.wasOpen ||= !line.isDone;
    return isKnown ? { ...line, states: [] } : line;
  }

  #statusText({ change, sent, convergence }: Member): string {
    if (sent) return convergence ? statusText(convergence) : "starting";
    const { verb } = this.#options;
    const done = verb !== "deploy" ? `${verb}ed` : change.present ? "updated" : "created";
    return `not ${done} yet, waiting for ${this.#awaitedBy(change).join(", ")}`;
  }

  /** Why the command gives up now, as the end of "the deploy of STACK …". Undefined: it keeps waiting. */
  #abortReason(startMs: number, nowMs: number): string | undefined {
    const { timeoutMs } = this.#options;
    const convergences = this.#allMembers
      .filter(({ sent, change }) => sent && !this.#hasFailingOwner(change))
      .map(({ convergence }) => convergence);
    const open = convergences.filter(
      (convergence) => !["converged", "failed", "waiting"].includes(convergence?.State ?? ""),
    );
    // The caller has found no success, and nothing that was sent will change any more.
    if (open.length === 0) return "failed";
    if (timeoutMs !== undefined)
      return nowMs - startMs < timeoutMs ? undefined : `timed out after ${humanDuration(timeoutMs).toLowerCase()}`;
    if (onlyCrashLoopsRemain(convergences, open)) return "failed, because tasks keep failing";
    // The progress of any service may still help the stalled ones.
    const idleMs = Math.min(...convergences.map((convergence) => convergence?.IdleMs ?? 0));
    const isStalled =
      idleMs >= stallLimitMs + this.#context.client.stopTimeoutMs &&
      open.every((convergence) => convergence?.State === "stalled");
    return isStalled ? `made no progress for ${humanDuration(idleMs)}` : undefined;
  }

  /** Whether this is the sidecar of a failing service. Each retry restarts the sidecar, which is no progress. */
  #hasFailingOwner({ dependencies }: DeployedChange): boolean {
    return dependencies.some(({ service, isOwner }) => {
      const owner = isOwner ? this.#members.get(service) : undefined;
      if (owner === undefined) return false;
      return (
        owner.convergence?.State === "failed" || !!owner.convergence?.CrashLoop || this.#hasFailingOwner(owner.change)
      );
    });
  }

  async #failure(reason: string, exitCode = 1): Promise<CliError> {
    const { stack, verb } = this.#options;
    this.#view.erase();
    const unfinished = this.#allMembers
      .filter(({ convergence }) => !isDeployed(convergence))
      .map((member) => ({
        name: member.change.name,
        status: this.#statusText(member),
        convergence: member.convergence,
      }));
    // A user who has pressed Ctrl-C wants the prompt back, and a node may be slow to send its log.
    const explain = async (id: string) =>
      exitCode === 1 ? readExplanation(id, true, this.#context, this.#stop.signal) : undefined;
    const { lines, fix, first = "SERVICE" } = await describeUnfinished(unfinished, explain);
    const otherwise = `See 'skep service explain ${first}', then ${verb} again.`;
    const steps = { fix: this.#hints.hasTold(fix) ? undefined : fix, otherwise };
    return new DeployFailure([`the ${verb} of ${stack} ${reason}:`, ...lines], steps, exitCode);
  }
}

/** A rollback that this deploy caused is a failure of the deploy, although the service converges. */
function asSeenByDeploy(convergence: Convergence, { action }: DeployedChange): Convergence {
  const { State, Reason, Update } = convergence;
  // A rollback does not wait for the tasks with which it refills empty slots.
  const isRefilling = State === "progressing" && Reason === "starting";
  if (Update?.State === "rollback_completed" && action !== "keep" && !isRefilling)
    return { ...convergence, State: "failed" };
  if (Update?.State === "rollback_started" && State === "verifying") return { ...convergence, State: "progressing" };
  const awaitsPromotion = Update?.State === "paused" && Update.Canary && !Update.PausedByUser;
  return awaitsPromotion ? { ...convergence, State: "waiting", Reason: "canaries" } : convergence;
}

/**
 * Whether only crash loops keep the deploy waiting. A program may crash until its database is ready. So its last try
 * must have failed a while after the last progress of all other services.
 */
function onlyCrashLoopsRemain(all: readonly (Convergence | undefined)[], open: typeof all): boolean {
  const idleMs = Math.min(
    ...all.filter((convergence) => !convergence?.CrashLoop).map((convergence) => convergence?.IdleMs ?? 0),
  );
  const loops = open.flatMap((convergence) => convergence?.CrashLoop ?? []);
  // Nobody but a user ends the wait of a task that fits no node.
  const isStuck = (convergence: Convergence | undefined): boolean =>
    convergence?.CrashLoop !== undefined || convergence?.Reason === "unschedulable";
  return loops.length > 0 && open.every(isStuck) && loops.every(({ FailedAgoMs }) => FailedAgoMs + stableMs <= idleMs);
}

/** Without a health check, a task counts as running even if its program fails at once. */
function isUnproven({ change, convergence }: Member): boolean {
  if (convergence?.State !== "verifying" || change.spec.TaskTemplate.ContainerSpec?.Healthcheck?.Test) return false;
  return convergence.Tasks.some(({ AgeMs }) => AgeMs < uncheckedStartMs);
}

/** `waived`: the condition does not hold, but the dependent service starts. A task runs only once it is healthy. */
function dependencyGate(
  { condition, isRequired }: Dependency,
  convergence: Convergence | undefined,
): "open" | "waived" | "closed" {
  if (convergence === undefined) return "closed";
  const { State, Started, IdleMs, Activity } = convergence;
  const isOrderOnly = condition === "service_started";
  if (State === "converged" || State === "verifying" || (isOrderOnly && Started)) return "open";
  if (isDeployed(convergence)) return "open";
  // The old task's grace period bounds the wait for its end.
  const isStuck = IdleMs >= startWaitMaxMs && Activity?.Step !== "stopping";
  return (State === "failed" || State === "waiting" || isStuck) && (isOrderOnly || !isRequired) ? "waived" : "closed";
}
