// Sends the services of a stack as their dependencies allow, and waits until all of them run.

import { escapeControls } from "../../../base/index.js";
import type { Dependency } from "../../../compose/index.js";
import { type Convergence, stableMs, stallLimitMs } from "../../../docker/index.js";
import { httpRoutes } from "../../../model/index.js";
import type { CommandContext } from "../../command.js";
import { CliError } from "../../errors.js";
import { ConvergencePoller } from "../../progress/convergence.js";
import { Explainer } from "../../progress/explainer.js";
import { ProgressView } from "../../progress/render.js";
import { printEarlyUrls, waitForSites } from "../../progress/sites.js";
import { pollMs, retryDuringOutage } from "../../progress/wait.js";
import { printHints, warningPrinter } from "../../progress/warnings.js";
import { humanDuration } from "../../words.js";
import { routeSuccessors } from "./moved-routes.js";
import { type DeployedChange } from "./service-change.js";

export interface DeploymentOptions<Change> {
  readonly verb: "deploy" | "start" | "restart";
  /** Makes one change, and returns the id of its service. */
  readonly send: (change: Change, context: CommandContext) => Promise<string>;
  readonly stack: string;
  readonly changes: readonly Change[];
  readonly detaches: boolean;
  readonly isQuiet: boolean;
  readonly timeoutMs: number | undefined;
}

interface Member<Change = DeployedChange> {
  readonly change: Change;
  /** Absent: the service is not sent yet. */
  sent?: { readonly id: string; readonly explainer: Explainer };
  verdict?: Convergence;
}

/** `service_started` holds a service back at most this long after the last progress of its dependency. */
const startWaitMaxMs = 10_000;
const interruptedCode = 130;
/** A terminal cannot redraw more lines than it has. */
const redrawnLinesMax = 20;
/** @limit Stacks: failing services whose last output a deploy prints */
const explainedMax = 10;

/** Another user has stopped the stack. */
export class StoppedMeanwhile extends CliError {}

export class Deployment<Change extends DeployedChange> {
  readonly #options: DeploymentOptions<Change>;
  readonly #context: CommandContext;
  readonly #members: ReadonlyMap<string, Member<Change>>;
  readonly #successors: ReadonlyMap<string, readonly string[]>;
  readonly #view: ProgressView;
  readonly #printedUrls = new Set<string>();
  readonly #stop = new AbortController();

  constructor(options: DeploymentOptions<Change>, parts: CommandContext) {
    this.#options = options;
    this.#context = parts;
    this.#members = new Map(options.changes.map((change) => [change.name, { change }]));
    this.#successors = routeSuccessors(options.detaches ? [] : options.changes);
    const { stdout } = parts.world;
    const isTerminal = stdout.isTerminal && options.changes.length <= redrawnLinesMax;
    this.#view = new ProgressView({ ...stdout, isTerminal, ...(options.isQuiet && { write: () => undefined }) });
  }

  /**
   * Resolves with whether all services have converged. `cancelled` ends the deploy with its reason.
   * @throws CliError that names each service that does not run
   */
  async run(cancelled?: AbortSignal): Promise<boolean> {
    cancelled?.addEventListener("abort", () => this.#stop.abort(), { once: true });
    const forget = this.#context.world.onInterrupt(() => this.#stop.abort());
    try {
      await this.#converge();
      return this.#allMembers.every(({ verdict }) => verdict?.State === "converged");
    } catch (error) {
      cancelled?.throwIfAborted();
      throw this.#stop.signal.aborted ? this.#failure("was interrupted", interruptedCode) : error;
    } finally {
      forget();
    }
  }

  async #converge(): Promise<void> {
    const { world } = this.#context;
    const { signal } = this.#stop;
    const startMs = world.monotonic();
    const poller = new ConvergencePoller({ stack: this.#options.stack }, this.#context);
    const warn = warningPrinter(this.#view, world);
    await this.#sendReady();
    while (!(this.#options.detaches && this.#allMembers.every(({ sent }) => sent))) {
      this.#record(await retryDuringOutage(() => poller.poll(signal), world, signal));
      for (const { verdict } of this.#allMembers) if (verdict) warn(verdict);
      await this.#sendReady();
      await this.#show();
      if (this.#allMembers.every(({ verdict }) => isDeployed(verdict))) {
        await this.#explainEnd();
        await this.#awaitSites(poller, startMs);
        return this.#view.note(this.#successText());
      }
      const reason = this.#abortReason(startMs, world.monotonic());
      if (reason !== undefined) {
        await this.#explainEnd();
        throw this.#failure(reason);
      }
      await world.sleep(pollMs, signal);
    }
  }

  async #awaitSites(poller: ConvergencePoller, startMs: number): Promise<void> {
    const [{ world }, { signal }, { timeoutMs }] = [this.#context, this.#stop, this.#options];
    const poll = async (): Promise<readonly Convergence[]> => {
      const verdicts = await retryDuringOutage(() => poller.poll(signal), world, signal);
      return this.#allMembers.flatMap(({ sent }) => verdicts.get(sent?.id ?? "") ?? []);
    };
    const verdicts = this.#allMembers.flatMap(({ verdict }) => verdict ?? []);
    const withinMs = timeoutMs && startMs + timeoutMs - world.monotonic();
    await waitForSites({ verdicts, poll, withinMs, printed: this.#printedUrls, view: this.#view, world, signal });
  }

  /** Prints the hints for the services that run, and the last output of those that fail. */
  async #explainEnd(): Promise<void> {
    for (const { verdict } of this.#allMembers) if (verdict) printHints(verdict, this.#view, this.#context.world);
    const failing = this.#allMembers.filter(({ sent, verdict }) => sent && !isDeployed(verdict));
    for (const { sent } of failing.slice(0, explainedMax)) await sent?.explainer.explainFailure(this.#stop.signal);
  }

  #successText(): string {
    const { stack } = this.#options;
    const names = this.#allMembers.flatMap(({ change, verdict }) => (verdict?.State === "waiting" ? change.name : []));
    if (names.length === 0) return `Stack ${stack} converged`;
    return `Stack ${stack} waits for 'skep service promote': ${names.join(", ")}`;
  }

  get #allMembers(): readonly Member<Change>[] {
    return [...this.#members.values()];
  }

  async #sendReady(): Promise<void> {
    const { world } = this.#context;
    const isReady = ({ sent, change }: Member): boolean => !sent && this.#awaitedBy(change).length === 0;
    for (let member = this.#allMembers.find(isReady); member !== undefined; member = this.#allMembers.find(isReady)) {
      this.#stop.signal.throwIfAborted();
      this.#view.erase();
      const late = this.#dependenciesAt(member.change, "waived");
      const subject = `${late.join(", ")} ${late.length === 1 ? "is" : "are"}`;
      if (late.length > 0) world.stderr.write(`WARNING: ${member.change.name} starts although ${subject} not ready\n`);
      const id = await this.#options.send(member.change, this.#context);
      member.sent = { id, explainer: new Explainer(id, { ...this.#context, view: this.#view }, "") };
    }
  }

  #awaitedBy(change: DeployedChange): readonly string[] {
    // Sites need their ports for good, and the update that frees them may still roll back.
    const hasSites = change.spec.Labels?.[httpRoutes.name] !== undefined;
    const hasFreed = ({ sent, verdict }: Member): boolean => (hasSites ? isDeployed(verdict) : sent !== undefined);
    const blockers = change.after.filter((name) => {
      const other = this.#members.get(name);
      return other !== undefined && other.change !== change && !hasFreed(other);
    });
    const takers = this.#successors.get(change.name)?.filter((name) => !isDeployed(this.#members.get(name)?.verdict));
    return [
      ...this.#dependenciesAt(change, "closed"),
      ...(takers ?? []),
      ...blockers.map((name) => `a port of ${name}`),
    ];
  }

  /** The dependencies whose gate has this state. */
  #dependenciesAt({ action, dependencies, present }: DeployedChange, gate: "closed" | "waived"): readonly string[] {
    if (action === "keep" && !present?.Stopped) return [];
    return dependencies.flatMap((dependency) => {
      const other = this.#members.get(dependency.service);
      return other && dependencyGate(dependency, other.verdict) === gate ? [dependency.service] : [];
    });
  }

  /** A rollback that this deploy caused is a failure of the deploy, although the service converges. */
  #record(verdicts: ReadonlyMap<string, Convergence>): void {
    for (const member of this.#allMembers) {
      const { sent, change } = member;
      if (sent === undefined) continue;
      const verdict = verdicts.get(sent.id);
      if (verdict === undefined) throw new CliError(`service ${change.name} was removed during the deploy`);
      if (verdict.Reason === "stopped") throw new StoppedMeanwhile(`service ${change.name} was stopped meanwhile`);
      const update = verdict.Update?.State;
      if (update === "rollback_completed" && change.action !== "keep") member.verdict = { ...verdict, State: "failed" };
      else if (update === "rollback_started" && verdict.State === "verifying")
        member.verdict = { ...verdict, State: "progressing" };
      else if (update === "paused" && verdict.Update?.Canary && !verdict.Update.PausedByUser)
        member.verdict = { ...verdict, State: "waiting", Reason: "canaries" };
      else member.verdict = verdict;
    }
  }

  async #show(): Promise<void> {
    for (const { verdict } of this.#allMembers) if (verdict) printEarlyUrls(verdict, this.#view, this.#printedUrls);
    this.#view.show(
      this.#allMembers.map((member) => this.#statusLine(member)),
      [],
      [],
    );
    for (const { sent, verdict } of this.#allMembers) {
      if (verdict) await sent?.explainer.explainStart(verdict, this.#stop.signal);
      if (verdict?.State === "progressing" || verdict?.State === "stalled")
        await sent?.explainer.explain(verdict.IdleMs, this.#stop.signal);
    }
  }

  #statusLine({ change, sent, verdict }: Member): string {
    if (sent) return `${change.name}: ${verdict ? statusText(verdict) : "starting"}`;
    const { verb } = this.#options;
    const done = verb !== "deploy" ? `${verb}ed` : change.present ? "updated" : "created";
    return `${change.name}: not ${done} yet, waits for ${this.#awaitedBy(change).join(", ")}`;
  }

  #abortReason(startMs: number, nowMs: number): string | undefined {
    const { timeoutMs } = this.#options;
    const verdicts = this.#allMembers.filter(({ sent }) => sent).map(({ verdict }) => verdict);
    const open = verdicts.filter((verdict) => !["converged", "failed", "waiting"].includes(verdict?.State ?? ""));
    if (open.length === 0) return "failed";
    if (timeoutMs !== undefined)
      return nowMs - startMs < timeoutMs ? undefined : `timed out after ${humanDuration(timeoutMs).toLowerCase()}`;
    if (onlyCrashLoopsRemain(verdicts, open)) return "failed, because tasks keep failing";
    // The progress of any service may still help the stalled ones.
    const idleMs = Math.min(...verdicts.map((verdict) => verdict?.IdleMs ?? 0));
    const isStalled = idleMs >= stallLimitMs && open.every((verdict) => verdict?.State === "stalled");
    return isStalled ? `made no progress for ${humanDuration(idleMs)}` : undefined;
  }

  #failure(reason: string, exitCode = 1): CliError {
    const { stack, verb } = this.#options;
    const lines = [
      `the ${verb} of ${stack} ${reason}:`,
      ...this.#allMembers
        .filter(({ verdict }) => !isDeployed(verdict))
        .map((member) => `  ${this.#statusLine(member)}`),
      `See 'skep stack logs ${stack}' and 'skep service explain SERVICE', then ${verb} again.`,
    ];
    return new CliError(lines.join("\n"), exitCode);
  }
}

/**
 * Whether only crash loops keep the deploy waiting. A program may crash until its database is ready. So its last try
 * must have failed a while after the last progress of all other services.
 */
function onlyCrashLoopsRemain(all: readonly (Convergence | undefined)[], open: typeof all): boolean {
  const idleMs = Math.min(...all.filter((verdict) => !verdict?.CrashLoop).map((verdict) => verdict?.IdleMs ?? 0));
  const loops = open.flatMap((verdict) => verdict?.CrashLoop ?? []);
  // Nobody but a user ends the wait of a task that fits no node.
  const isStuck = (verdict: Convergence | undefined): boolean =>
    verdict?.CrashLoop !== undefined || verdict?.Reason === "unschedulable";
  return loops.length > 0 && open.every(isStuck) && loops.every(({ FailedAgoMs }) => FailedAgoMs + stableMs <= idleMs);
}

/** Whether a service has reached its goal. Canaries that wait are the goal of their deploy. */
function isDeployed(verdict: Convergence | undefined): boolean {
  return verdict?.State === "converged" || (verdict?.State === "waiting" && verdict.Reason === "canaries");
}

/** `2/3 running` */
function statusText({ State, Reason, Update, Mode, Done, Total, Error }: Convergence): string {
  if (Reason === "port-closed" || Reason === "slow-start") return escapeControls(Error ?? "");
  if (Reason === "held") return "held, so it does not run in Skep: 'skep move start' releases it";
  if (Reason === "update-paused" || Update?.Canary || Update?.State === "rollback_started")
    return Update?.Message ?? "";
  if (State === "failed" && Update?.State === "rollback_completed")
    return `the update failed and was rolled back${escapeControls(/: .*/.exec(Update.Message ?? "")?.[0] ?? "")}`;
  if (Reason === "scheduled") return "scheduled";
  if (Reason === "tasks-ended") return State === "failed" ? `failed: ${escapeControls(Error ?? "")}` : "completed";
  const counts = `${Done}/${Total} ${(Mode.ReplicatedJob ?? Mode.GlobalJob) ? "completed" : "running"}`;
  if (State === "verifying") return `${counts}, verifying`;
  return Error ? `${counts} (${escapeControls(Error)})` : counts;
}

/** `waived`: the condition does not hold, but the dependent service starts. A task runs only once it is healthy. */
function dependencyGate(
  { condition, isRequired }: Dependency,
  verdict: Convergence | undefined,
): "open" | "waived" | "closed" {
  if (verdict === undefined) return "closed";
  const { State, Started, IdleMs } = verdict;
  const isOrderOnly = condition === "service_started";
  if (State === "converged" || State === "verifying" || (isOrderOnly && Started)) return "open";
  if (isDeployed(verdict)) return "open";
  return (State === "failed" || State === "waiting" || IdleMs >= startWaitMaxMs) && (isOrderOnly || !isRequired)
    ? "waived"
    : "closed";
}
