// Gets the image of a task. A pull is always tried, unless the reference is an image id or a digest that is here
// already, or the pull policy says otherwise.
// Its failure counts only if the image is not here. Unlike Docker, a task does not wait long for a silent
// registry while the image is here.
// A task does not usually ask whether a tag is here, because the create tells. Engine 28 needs 15 ms for that question.
//
// Tasks share a pull if they have the same `pullKey`. One that has ended counts for another 10 s, so the replicas of an
// update ask the registry once. At most three pulls run at a time, and one that no task waits for is aborted after 10
// s.
//
// For example, a service restarts its task while the registry is unreachable, and the node has the image:
//
// 1. `#refresh` starts a pull. The registry sends nothing for 2 s.
// 2. The engine confirms that it has the image, so the task is created from it.
// 3. For a minute, tasks with images from that registry skip the pull, unless their image is missing.
//
// Without the image, the task waits for the pull in step 2, and fails with the registry's error.

import { asError, isKind, isStoredImage, messageOf, orAborted, SwarmError, type Timer } from "../../base/index.ts";
import type { PullProgress } from "../../engine/index.ts";
import type { PrePull, TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import { pullPolicyOf } from "../../model/index.ts";
import type { EngineModules } from "../engine-modules.ts";
import type { AbortFanOut } from "../tasks/abort-fan-out.ts";
import { Semaphore } from "../tasks/semaphore.ts";
import { countsAgainstLimit, duringBackoff, pullBackoffMs } from "./backoff.ts";
import type { ImageCollector } from "./collector.ts";

/** How long a registry may take to answer at all while the image is here. */
const registryTimeoutMs = 2_000;
/** A pull that ended less than this ago also counts for the other tasks of the same update. */
const reuseMs = 10_000;
/** For this long after a registry did not respond, tasks whose image is here do not wait for it. */
const registryCooldownMs = 60_000;
/** The maximum number of ended pulls that are remembered. */
const finishedPullsMax = 1_000;
/** A pull that no task waits for ends after this time. The next task of the same update may need it until then. */
const idlePullMs = 10_000;
/**
 * The maximum number of images pulled at once: more would only share the same network link and disk.
 * @limit Images: concurrent pulls per node
 */
export const pullsMax = 3;

interface Pull {
  readonly startedMs: number;
  /** The registry's error, or undefined once the pull succeeded. Never rejects. */
  readonly ended: Promise<Error | undefined>;
  readonly watchers: Set<(progress: PullProgress) => void>;
  /** The number of tasks that wait for the pull. */
  waiterCount: number;
  /** Runs while no task waits. */
  idleTimer: Timer | undefined;
  readonly stop: AbortController;
  hasAnswered: boolean;
  /**
   * It began before any task needed the image. Its failure may have a passing cause, so each task gets a second try.
   */
  isAhead: boolean;
  endedMs: number | undefined;
  /** The pulls in a row that have failed at the cost of the registry's rate limit, up to this one. */
  failures: number;
  /** The service's newest spec version when the pull began. */
  readonly specVersion: number;
  /** Set while this failed pull stands in for new ones. */
  backoff?: { readonly untilMs: number; readonly error: Error };
}

/** A task that needs its image. */
export interface ImageUser {
  readonly wanted: PrePull;
  readonly order: number;
  readonly onProgress: (progress: PullProgress) => void;
  /** Ends the task's waits. A pull continues while other tasks wait. */
  readonly signal: AbortSignal;
}

interface ImagesModules extends EngineModules {
  /** Absent: this node removes no images. */
  readonly imageCollector?: Pick<ImageCollector, "removal" | "recording" | "tags"> | undefined;
}

export class Images {
  readonly #modules: ImagesModules;
  readonly #pulls = new Map<string, Pull>();
  readonly #lookups = new Map<string, Promise<boolean>>();
  readonly #cooldownUntilMs = new Map<string, number>();
  readonly #semaphore = new Semaphore(() => pullsMax);
  /** A pull may outlive the tasks that need it for a short time, but not the daemon. */
  readonly #abortFanOut: AbortFanOut;

  constructor(abortFanOut: AbortFanOut, modules: ImagesModules) {
    this.#abortFanOut = abortFanOut;
    this.#modules = modules;
  }

  /**
   * Calls `create` when the task may use its image. If the engine then lacks the image, `create` is called again after a
   * pull. Rejects with the error of the registry or of `create`.
   */
  async use(user: ImageUser, create: () => Promise<void>): Promise<void> {
    const { image, policy, platform } = user.wanted;
    const removal = this.#modules.imageCollector?.removal;
    if (removal) await orAborted(removal, user.signal);
    if (isImageId(image)) return create();
    // The image must be the user's own. A tag that only Skep has set on this node does not count.
    if (policy === "never") {
      const isSkepsTag = await this.#modules.imageCollector?.tags.isOwn(image, user.signal);
      if (!isSkepsTag && (await orAborted(this.#hasImage(image), user.signal))) return create();
      throw new SwarmError("NotFound", `No such image: ${image}: the service has pull_policy: never`);
    }
    if (this.#isUnresponsive(image) || (await this.#mayUseLocal(user.wanted, user.signal))) {
      await this.#pullIfMissing(image, user);
      return platform ? this.#createOrPull(user, create) : create();
    }
    const failure = await this.#refresh(image, user);
    // The engine itself is unreachable. Any other failure counts only if the create then finds no image.
    if (isKind(failure, "Unavailable")) throw failure;
    return this.#createOrPull(user, create, failure);
  }

  /** Only a create tells whether the engine has the image for another platform. */
  async #createOrPull(user: ImageUser, create: () => Promise<void>, failure?: Error): Promise<void> {
    const { image, platform } = user.wanted;
    try {
      await create();
    } catch (error) {
      if (!isKind(error, "NotFound")) throw error;
      await (platform ? this.#pull(image, user, failure) : this.#pullIfMissing(image, user, failure));
      await create();
    }
  }

  /** Resolves when a task could be created from the image. Rejects with the error that such a task would get. */
  ensure(wanted: PrePull, signal: AbortSignal, onProgress: ImageUser["onProgress"]): Promise<void> {
    return this.use({ wanted, order: 0, onProgress, signal }, async () => {
      if (await orAborted(this.#hasImage(wanted.image), signal)) return;
      throw new SwarmError("NotFound", `No such image: ${wanted.image}`);
    });
  }

  /** Pulls ahead of a task, behind the pulls of all tasks. A task that comes meanwhile shares the pull. */
  async prePull(wanted: PrePull, signal: AbortSignal): Promise<void> {
    const { image } = wanted;
    const removal = this.#modules.imageCollector?.removal;
    if (removal) await orAborted(removal, signal);
    if (isImageId(image) || this.#isUnresponsive(image) || wanted.policy === "never") return;
    if (this.#backoffError(wanted)) return;
    if ((await this.#mayUseLocal(wanted, signal)) && (await orAborted(this.#hasImage(image), signal))) return;
    const pull = this.#getOrStartPull(wanted, Number.POSITIVE_INFINITY, reuseMs);
    pull.isAhead ||= pull.waiterCount === 0;
    await this.#withWaiter(pull, image, { onProgress: () => {} }, () => orAborted(pull.ended, signal));
  }

  /** Call it once the task's container exists. Never rejects. */
  async noteContainer(task: TaskAssignment, signal: AbortSignal, isNew: boolean): Promise<void> {
    await this.#modules.imageCollector?.tags.noteContainer(task, signal, isNew);
  }

  /** Call it for a container that runs, which may be older than the node's notes on its tags. */
  noteRunning(task: TaskAssignment, signal: AbortSignal): void {
    void this.#modules.imageCollector?.tags.noteSeen(task, signal);
  }

  /** A tag that Skep has set for another service does not spare this one its pull. */
  async #mayUseLocal(wanted: PrePull, signal: AbortSignal): Promise<boolean> {
    return isPulledOnce(wanted) && !(await this.#modules.imageCollector?.tags.isOwn(wanted.image, signal));
  }

  #isUnresponsive(image: string): boolean {
    return (this.#cooldownUntilMs.get(registryHost(image)) ?? 0) > this.#modules.clock.monotonic();
  }

  /** The last pull's error, if no new pull may start yet. A deploy ends the backoff. */
  #backoffError(wanted: PrePull): Error | undefined {
    if (wanted.specVersion === undefined) return undefined;
    const { backoff, specVersion = 0 } = this.#pulls.get(pullKey(wanted)) ?? {};
    const holds = backoff && backoff.untilMs > this.#modules.clock.monotonic() && wanted.specVersion <= specVersion;
    return holds ? backoff.error : undefined;
  }

  /** `failure`: the error of a pull that this task has already waited for. Then the registry is not asked again. */
  async #pullIfMissing(image: string, user: ImageUser, failure?: Error): Promise<void> {
    if (!(await orAborted(this.#hasImage(image), user.signal))) await this.#pull(image, user, failure);
  }

  async #pull(image: string, user: ImageUser, failure?: Error): Promise<void> {
    if (failure) throw failure;
    const earlier = this.#backoffError(user.wanted);
    if (earlier) throw duringBackoff(earlier);
    const pull = this.#getOrStartPull(user.wanted, user.order, 0);
    const error = await this.#withWaiter(pull, image, user, () => orAborted(pull.ended, user.signal));
    // A pull that began before this task may have failed for a cause that has passed.
    if (error && pull.isAhead) return this.#pullIfMissing(image, user);
    if (error) throw error;
  }

  /**
   * Pulls a tag, so that a new image is used. Returns the error of a pull that the task waited for. An earlier failure
   * does not count, because a user may have repaired its cause.
   */
  async #refresh(image: string, user: ImageUser): Promise<Error | undefined> {
    if (this.#backoffError(user.wanted)) return undefined;
    const pull = this.#getOrStartPull(user.wanted, user.order, reuseMs);
    if (pull.endedMs !== undefined) return undefined;
    const error = await this.#withWaiter(pull, image, user, () =>
      this.#waitUnlessUnresponsive(pull, image, user.signal),
    );
    return pull.isAhead && !isKind(error, "Unavailable") ? undefined : error;
  }

  /** Whether the engine has the image. Tasks that ask at the same time share one call of the engine. */
  #hasImage(image: string): Promise<boolean> {
    let lookup = this.#lookups.get(image);
    if (lookup === undefined) {
      lookup = this.#abortFanOut.withSignal((signal) => this.#modules.engine.hasImage(image, signal));
      this.#lookups.set(image, lookup);
      const forget = (): boolean => this.#lookups.delete(image);
      lookup.then(forget, forget);
    }
    return lookup;
  }

  /** Keeps the pull going, and tells the task of its progress, until `wait` ends. */
  async #withWaiter<T>(
    pull: Pull,
    image: string,
    { onProgress }: Pick<ImageUser, "onProgress">,
    wait: () => Promise<T>,
  ): Promise<T> {
    pull.watchers.add(onProgress);
    pull.waiterCount += 1;
    pull.idleTimer?.cancel();
    try {
      return await wait();
    } finally {
      pull.watchers.delete(onProgress);
      pull.waiterCount -= 1;
      if (pull.waiterCount === 0 && pull.endedMs === undefined) this.#scheduleAbort(pull, image);
    }
  }

  /** Ends an unneeded pull after a while, so that it does not hold up others. */
  #scheduleAbort(pull: Pull, image: string): void {
    pull.idleTimer = this.#modules.clock.after(idlePullMs, () => {
      pull.stop.abort(new SwarmError("Aborted", `no task is waiting for ${image}`));
    });
  }

  /** Waits for the end of the pull, unless the registry is silent and the image is here. Returns the pull's error. */
  async #waitUnlessUnresponsive(pull: Pull, image: string, signal: AbortSignal): Promise<Error | undefined> {
    if (await this.#canSkipPull(pull, image, signal)) {
      const registry = registryHost(image);
      const nowMs = this.#modules.clock.monotonic();
      for (const [each, untilMs] of this.#cooldownUntilMs) if (untilMs <= nowMs) this.#cooldownUntilMs.delete(each);
      this.#cooldownUntilMs.set(registry, nowMs + registryCooldownMs);
      // @log Skep asks the registry again after a minute.
      this.#modules.log.warn("registry not responding: using the local image", { registry });
      return undefined;
    }
    return orAborted(pull.ended, signal);
  }

  /** True when the registry is silent and the image is here. */
  async #canSkipPull(pull: Pull, image: string, signal: AbortSignal): Promise<boolean> {
    const isSilentFor = (ms: number): Promise<boolean> => orAborted(this.#timesOut(pull, ms), signal);
    if (!(await isSilentFor(pull.startedMs + registryTimeoutMs - this.#modules.clock.monotonic()))) return false;
    const askedMs = this.#modules.clock.monotonic();
    if (!(await orAborted(this.#hasImage(image), signal))) return false;
    // A slow answer shows that the engine was stalled. The registry gets that time again.
    return isSilentFor(this.#modules.clock.monotonic() - askedMs);
  }

  /** True when the registry sent nothing and the pull did not end within `leftMs`. */
  #timesOut(pull: Pull, leftMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const onResponse = (): void => {
        timer.cancel();
        pull.watchers.delete(onResponse);
        resolve(false);
      };
      const timer = this.#modules.clock.after(Math.max(0, leftMs), () => {
        pull.watchers.delete(onResponse);
        resolve(true);
      });
      if (pull.hasAnswered) return onResponse();
      pull.watchers.add(onResponse);
      void pull.ended.then(onResponse);
    });
  }

  /** The pull of the same image for the same update, if it is under way or ended within `withinMs`; else a new one. */
  #getOrStartPull(wanted: PrePull, order: number, withinMs: number): Pull {
    const key = pullKey(wanted);
    const known = this.#pulls.get(key);
    if (known && this.#isFresh(known, withinMs)) return known;
    const pull = this.#startPull(wanted, order, known);
    this.#pulls.delete(key);
    this.#pulls.set(key, pull);
    this.#evictOldest();
    return pull;
  }

  #isFresh(pull: Pull, withinMs: number): boolean {
    if (pull.stop.signal.aborted) return false;
    return pull.endedMs === undefined || this.#modules.clock.monotonic() - pull.endedMs < withinMs;
  }

  #startPull(wanted: PrePull, order: number, previous: Pull | undefined): Pull {
    const { image } = wanted;
    const specVersion = Math.max(wanted.specVersion ?? 0, previous?.specVersion ?? 0);
    const startedMs = this.#modules.clock.monotonic();
    const { promise: ended, resolve: end } = Promise.withResolvers<Error | undefined>();
    const pull: Pull = {
      startedMs,
      ended,
      watchers: new Set(),
      waiterCount: 0,
      idleTimer: undefined,
      stop: new AbortController(),
      hasAnswered: false,
      isAhead: false,
      endedMs: undefined,
      failures: previous?.specVersion === specVersion ? previous.failures : 0,
      specVersion,
    };
    const settle = (error: Error | undefined): void => {
      pull.endedMs = this.#modules.clock.monotonic();
      pull.idleTimer?.cancel();
      if (error === undefined) pull.failures = 0;
      else if (!pull.stop.signal.aborted && countsAgainstLimit(image, error, pull.hasAnswered)) {
        pull.failures += 1;
        pull.backoff = { untilMs: pull.endedMs + pullBackoffMs(pull.failures), error };
      }
      end(error);
    };
    this.#abortFanOut
      .withSignal((signal) => this.#run(pull, wanted, order, AbortSignal.any([signal, pull.stop.signal])))
      .then(
        () => settle(undefined),
        (error: unknown) => {
          if (pull.stop.signal.aborted) this.#modules.log.info("pull aborted", { image, why: messageOf(error) });
          // @log `error` has the registry's response. Tasks still start if the node has the image.
          else this.#modules.log.warn("pull failed", { image, error: messageOf(error) });
          // No task reuses this pull, because a silent engine may not have asked the registry.
          if (isKind(error, "Unavailable")) pull.stop.abort(error);
          settle(asError(error));
        },
      );
    return pull;
  }

  #run(pull: Pull, wanted: PrePull, order: number, signal: AbortSignal): Promise<void> {
    const { image, registryAuth: auth } = wanted;
    const onProgress = (progress: PullProgress): void => notifyProgress(pull, progress);
    const { engine, imageCollector } = this.#modules;
    const pullAs = (login: string): Promise<void> => engine.pull(image, login, onProgress, signal, wanted.platform);
    // Registries reject an expired token even for a public image, so a rejected login is followed by an anonymous pull.
    // A registry that has sent the manifest has accepted the login.
    const fetch = (): Promise<void> =>
      pullAs(auth).catch(async (error: unknown) => {
        if (auth === "" || pull.hasAnswered || !isRejection(error) || isStoredImage(image)) throw error;
        await pullAs("").catch((second: unknown) => Promise.reject(isRejection(second) ? error : second));
      });
    return this.#semaphore.run(order, () => imageCollector?.recording(image, fetch, signal) ?? fetch(), signal);
  }

  #evictOldest(): void {
    for (const [key, pull] of this.#pulls) {
      if (this.#pulls.size <= finishedPullsMax) return;
      if (pull.endedMs !== undefined) this.#pulls.delete(key);
    }
  }
}

/** Pulls with the same key are shared. */
export function pullKey({ serviceId, forceUpdate, image, registryAuth, platform }: PrePull): string {
  return JSON.stringify([serviceId, forceUpdate, image, registryAuth, platform]);
}

export function pullOf({ serviceId, serviceLabels, spec, specVersion }: TaskAssignment): PrePull {
  const { image = "", registryAuth = "", platform } = spec?.container ?? {};
  return {
    serviceId,
    forceUpdate: spec?.forceUpdate ?? 0,
    image,
    registryAuth,
    policy: pullPolicyOf(serviceLabels, image),
    specVersion,
    platform,
  };
}

/** Whether the node's own copy of the image will do. */
function isPulledOnce({ image, policy }: PrePull): boolean {
  return policy === "missing" || image.includes("@sha256:");
}

/** The engine reports a denied pull as "repository does not exist or may require 'docker login'". */
function isRejection(error: unknown): boolean {
  return (["Unauthenticated", "PermissionDenied", "NotFound"] as const).some((kind) => isKind(error, kind));
}

function notifyProgress(pull: Pull, progress: PullProgress): void {
  pull.hasAnswered = true;
  for (const watcher of [...pull.watchers]) watcher(progress);
}

/** `sha256:…` or its bare digits: no registry can deliver that. */
function isImageId(image: string): boolean {
  return /^(sha256:)?[0-9a-f]{64}$/.test(image);
}

/** The host part of a reference; Docker's own registry if it has none. */
function registryHost(image: string): string {
  const [first = "", ...rest] = image.split("/");
  const isHost = rest.length > 0 && (/[.:]/.test(first) || first === "localhost");
  return isHost ? first : "docker.io";
}
