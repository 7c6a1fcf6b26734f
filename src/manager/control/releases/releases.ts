// Handles the API requests with which a deploy locks a stack and records a release, and with which a user rolls it
// back.
//
// For example, a CI job runs `skep compose up` for the stack `shop`:
//
// 1. `lock` returns a token. It refuses if a newer CI run has deployed, or if a manual change has put the stack on
//    hold.
// 2. The CLI builds its images, and calls `renew` meanwhile so that the lock does not expire.
// 3. `start` stores the names of the services that the deploy will send.
// 4. Each create or update carries the token. `underLock` checks it, and adds the change to the release.
// 5. `unlock` stores the result. After a failure, the CLI may call `rollBack` instead, which passes the lock to the
//    leader along with the steps of the rollback. loop.ts then runs those steps.

import { newId, SwarmError } from "../../../base/index.ts";
import {
  type DeployedService,
  type Release,
  ReleaseOrigin,
  type RunningRollback,
  type StackLock,
  type StartedDeploy,
} from "../../../gen/skep/v1/releases.ts";
import { acceptFindings, lockLeaseMs, releasedServicesMax, withAllowed } from "../../../model/index.ts";
import { syncedFilesOf, type Transaction, type View } from "../../../store/index.ts";
import { dropUnusedPreview, endPreview, extendPreview } from "../previews/open.ts";
import { withCurrentFiles } from "../projects/files.ts";
import { updateProject } from "../projects/record.ts";
import { withDeclaration } from "../projects/volumes.ts";
import type { PartModules } from "../requests/write.ts";
import type { NodeFacts } from "../volumes/facts.ts";
import { skipAwaitedPoints } from "./await-point.ts";
import { heldText, needsRelease, otherManualCommit } from "./hold.ts";
import { type Denial, heldError, holderText, type LockRequest, requireUnlocked, takeLock } from "./lock.ts";
import { setHoldReason, setRemovedBy } from "./manual.ts";
import { planRollback, type RollbackOptions, type RollbackPlan } from "./plan.ts";
import { abortLock, endLock, markRefusal, openRelease, recordWrite, settleFiles } from "./record.ts";
import { Stack } from "./stack.ts";
import { trySteps } from "./steps.ts";
import { forgetUnsent, recordUnsent } from "./unsent.ts";

interface RollbackRequest extends RollbackOptions {
  readonly author: string;
  readonly message: string;
  /** A user has named the target, or has agreed to it. */
  readonly isConfirmed: boolean;
  /** The token of the failed deploy that hands its lock over; empty for a user's own rollback. */
  readonly token: string;
  readonly caller: Omit<RunningRollback, "steps">;
  readonly wasConverged: boolean;
}

interface DeployEnd {
  readonly result: "converged" | "failed" | undefined;
  readonly isAborted: boolean;
  readonly holdReason?: string;
  /** The versions of the synced directories of the services that the deploy has left unchanged, by path. */
  readonly files?: ReadonlyMap<string, string>;
}

interface LockResult {
  readonly token?: string;
  /** Why the command has nothing to do. */
  readonly skipped?: string;
  /** Why the command must fail. */
  readonly held?: string;
  readonly needsRelease?: boolean;
  /** The manual deploy that this automatic deploy would replace. */
  readonly manual?: ReleaseOrigin | undefined;
}

export class Releases {
  readonly #modules: PartModules;

  constructor(modules: PartModules) {
    this.#modules = modules;
  }

  /** Takes the stack's lock, unless a newer run has come first or a person has intervened. */
  async lock(requestId: string, name: string, request: LockRequest): Promise<LockResult> {
    const { store, writes, random, clock } = this.#modules;
    const { origin, isRemoval } = request;
    const token = newId(random);
    const answer = await writes.once(requestId, (tx) => {
      const denial = takeLock(tx, name, request, token, clock.now());
      // A deploy that a hold rejects is recorded as refused, although it has sent nothing.
      if (denial && "held" in denial && !isRemoval) {
        recordUnsent(tx, name, { ...origin, release: 0 }, clock.now());
        markRefusal(tx, name, true);
      }
      // The result is stored as a string, in case the request is repeated. A denial is JSON. A token stays bare, so
      // that a leader of any Skep version can return it.
      return denial ? JSON.stringify(denial) : token;
    });
    if (answer.startsWith("{")) return JSON.parse(answer) as Denial;
    if (isRemoval) return { token: answer };
    const stack = new Stack(store, name);
    const manual = origin.auto === undefined ? undefined : otherManualCommit(stack, origin);
    return { token: answer, needsRelease: !request.isRun && needsRelease(stack, origin), manual };
  }

  renew(stack: string, token: string): Promise<void> {
    return this.#modules.writes.step((tx) => tx.put("stackLock", { ...heldLock(tx, stack, token) }));
  }

  /** Stores what the deploy is about to send. From now on its writes make a release. */
  async start(requestId: string, name: string, token: string, deploy: StartedDeploy): Promise<void> {
    await this.#modules.writes.once(requestId, (tx) => {
      const stack = new Stack(tx, name);
      requireFewServices(stack, deploy.services);
      const lock = { ...heldLock(tx, name, token), deploy };
      const { origin = ReleaseOrigin.fromPartial({}) } = lock;
      // A hotfix does not wait for the lock, so it may have come during the build.
      const held = heldText(stack, origin, this.#modules.clock.now());
      if (held) throw heldError(held);
      setRemovedBy(tx, name, undefined);
      updateProject(tx, name, (project) => withDeclaration(project, lock.declared));
      // `isRun`, here and below: the holder runs a one-off command, which takes the lock but makes no release.
      if (deploy.skipsPoints && !lock.isRun) skipAwaitedPoints(tx, stack);
      // A release normally opens with the first change. A manual deploy that ends a hold needs one even without a
      // change.
      const opens = !lock.release && !lock.isRun && needsRelease(stack, origin);
      const opened = opens ? openRelease(tx, new Stack(tx, name), lock) : undefined;
      const release = opened?.number ?? lock.release;
      // Each write of the deploy stores the lock again.
      tx.put("stackLock", { ...lock, release, declared: undefined });
      return "";
    });
  }

  async unlock(
    requestId: string,
    stack: string,
    token: string,
    { result, isAborted, holdReason, files }: DeployEnd,
  ): Promise<void> {
    await this.#modules.writes.once(requestId, (tx) => {
      const lock = heldLock(tx, stack, token);
      (isAborted ? abortLock : endLock)(tx, lock, result);
      const deploy = { author: lock.origin?.author ?? "", release: lock.release, services: lock.deploy?.services };
      const hasFailed = isAborted || result === "failed";
      if (!hasFailed) recordSuccess(tx, lock, files, this.#modules.clock.now());
      else if (!lock.isRun) recordUnsent(tx, stack, deploy, this.#modules.clock.now());
      // A hold makes the stack reject automatic deploys. Any deploy may set a reason, but only a successful one clears
      // it.
      if (holdReason || !(hasFailed || lock.isRun)) setHoldReason(tx, stack, holdReason || undefined);
      extendPreview(tx, stack, this.#modules.clock.now());
      if (hasFailed) dropUnusedPreview(tx, stack, this.#modules.clock.now());
      return "";
    });
  }

  /** Hands the lock of a preview over to the leader, which removes the preview. */
  async removePreview(requestId: string, stack: string, token: string): Promise<void> {
    await this.#modules.writes.once(requestId, (tx) => {
      endLock(tx, heldLock(tx, stack, token));
      endPreview(tx, stack, this.#modules.clock.now());
      return "";
    });
  }

  /** Takes the lock from its holder, and returns who that was. The changes so far stay. */
  cancel(requestId: string, stack: string): Promise<string> {
    return this.#modules.writes.once(requestId, (tx) => {
      const lock = tx.table("stackLock").get(stack);
      if (!lock) throw new SwarmError("FailedPrecondition", `stack ${stack} has no deploy or rollback in progress`);
      abortLock(tx, lock, "interrupted", `cancelled by ${tx.author ?? "a user"}`);
      dropUnusedPreview(tx, stack, this.#modules.clock.now());
      return holderText(lock);
    });
  }

  /** Fails as the rollback would, also for a deployer's rights. Nothing is written. */
  planRollback(stack: string, options: RollbackOptions, facts: NodeFacts): RollbackPlan {
    const { store, writes, clock } = this.#modules;
    const plan = planRollback(new Stack(store, stack), options, facts, clock.now());
    return { ...plan, steps: store.dryRun((draft) => trySteps(writes.guard(draft), stack, plan.steps, this.#modules)) };
  }

  /** Stores the steps in the stack's lock, where the leader's loop finds them. `release` is 0 if there are no steps. */
  async rollBack(requestId: string, name: string, request: RollbackRequest, facts: NodeFacts) {
    const { writes, random } = this.#modules;
    const { token, author, message, caller, wasConverged } = request;
    const plan = this.planRollback(name, request, facts);
    acceptFindings(withAllowed(plan.findings, request.allowed));
    const planned = new Stack(this.#modules.store, name);
    const { target, steps } = plan;
    const number = await writes.once(requestId, (tx) => {
      // With a token, a failed deploy asks for the rollback. Without one, a user does.
      if (token) endLock(tx, heldLock(tx, name, token), "failed");
      requireUnlocked(tx, name);
      const stack = new Stack(tx, name);
      if (revisionsOf(stack) !== revisionsOf(planned) || !stack.release(target.number))
        throw new SwarmError("AlreadyExists", `stack ${name} was modified concurrently`, { code: "stack-locked" });
      if (!token) markRefusal(tx, name, false);
      if (steps.length === 0) return "0";
      if (!token && !request.isConfirmed) requireFailure(stack, target);
      const services = target.services
        .filter((each) => !each.isOrphan && !stack.runsOnce(each))
        .map(({ name, after }) => ({ name, after, isPending: false }));
      requireFewServices(stack, services);
      const lock: StackLock = {
        meta: undefined,
        release: 0,
        id: name,
        token: newId(random),
        origin: ReleaseOrigin.fromPartial({ ...target.origin, author, message }),
        deploy: { services, wasConverged, replaced: [] },
        rollback: { ...caller, steps: steps.map(({ changes: _changes, spec: _spec, ...step }) => step) },
      };
      const release = openRelease(tx, stack, lock, target);
      if (!token) tx.put("release", { ...release, isRequested: true });
      tx.put("stackLock", { ...lock, release: release.number });
      return String(release.number);
    });
    return { ...plan, release: Number(number) };
  }
}

/**
 * Refuses a rollback that would undo more than a failure. A deploy can fail without the swarm's knowledge, as on a wrong
 * flag, so `deploy || rollback` would undo the deploy before it. Call it once the lock is free: its holder may succeed.
 */
function requireFailure(stack: Stack, target: Release): void {
  const { name, lastGood, hasFailed, hasDrifted } = stack;
  if (hasFailed && !hasDrifted && target.number === lastGood?.number) return;
  const undone = hasDrifted
    ? "changes that were made without a deploy"
    : `release ${hasFailed ? lastGood?.number : stack.releases[0]?.number}, which has not failed`;
  throw new SwarmError(
    "FailedPrecondition",
    `a rollback of ${name} would undo ${undone}. Nothing was changed. To roll back anyway, run: skep stack rollback --to ${target.number} ${name}`,
    { code: "needs-confirmation" },
  );
}

/** Clears the notes of earlier failed deploys, and records the Compose file's declarations and the project files. */
function recordSuccess(tx: Transaction, lock: StackLock, files: DeployEnd["files"], nowMs: number): void {
  const { id: name, declared, isRun, isRemoval } = lock;
  if (!isRun) forgetUnsent(tx, name);
  if (isRemoval) return;
  if (!isRun) markRefusal(tx, name, false);
  if (declared) updateProject(tx, name, (project) => withDeclaration(project, declared));
  const stack = new Stack(tx, name);
  // No release will converge for these files.
  if (lock.release === 0 && lock.deploy && stack.releases[0]?.result !== "deploying") settleFiles(tx, stack);
  // Another service may have received other files for the same directory since.
  const mounted = [...stack.services.values()].flatMap((each) => [...syncedFilesOf(stack.specOf(each))]);
  const kept = new Map(mounted.filter(([path, version]) => files?.get(path) === version));
  if (kept.size > 0) updateProject(tx, name, (project) => withCurrentFiles(project, kept, nowMs));
}

/** Runs a write that carries a deploy's token. It is refused once the deploy has lost its lock. */
export function underLock<T>(tx: Transaction, token: string, write: () => T): T {
  if (token === "") return write();
  const stack = [...tx.table("stackLock").all()].find((each) => each.token === token)?.id ?? "";
  const lock = heldLock(tx, stack, token);
  return lock.deploy ? recordWrite(tx, lock, write) : write();
}

/** Warns of a change beside the holder of the lock. It is not refused, because it may be the way out of a bad deploy. */
export function lockedStackWarning(view: View, stack: string | undefined, token: string): string | undefined {
  const lock = view.table("stackLock").get(stack ?? "");
  if (lock === undefined || lock.token === token) return undefined;
  return `Stack ${stack} is locked for ${holderText(lock)}, which may undo this change. 'skep stack cancel ${stack}' cancels it.`;
}

function heldLock(view: View, stack: string, token: string): StackLock {
  const lock = view.table("stackLock").get(stack);
  if (lock?.token === token) return lock;
  const why = `it was cancelled, or could not reach the managers for ${lockLeaseMs / 1000} s`;
  throw new SwarmError("FailedPrecondition", `the deploy has lost the lock on its stack: ${why}`, {
    code: "lock-lost",
  });
}

function requireFewServices(stack: Stack, listed: readonly DeployedService[]): void {
  if (new Set([...stack.services.keys(), ...listed.map(({ name }) => name)]).size <= releasedServicesMax) return;
  throw new SwarmError("InvalidArgument", `Services: a release can have at most ${releasedServicesMax} services`);
}

function revisionsOf({ services }: Stack): string {
  return [...services.values()].map(({ id, revision }) => `${id}.${revision}`).join();
}
