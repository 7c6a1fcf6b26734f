// Gets the image of a task. A pull is always tried, unless the reference is an image id or a digest that is here
// already. Its failure counts only if the image is not here. Unlike Docker, a task does not wait long for a silent
// registry while the image is here.

import { type Clock, type Log, messageOf, SwarmError, type Timer } from "../base/index.js";
import type { Engine, PullProgress } from "../engine/index.js";
import type { TaskAssignment } from "../gen/skep/v1/dispatcher.js";
import type { AbortFanOut } from "./abort-fan-out.js";
import { Semaphore } from "./semaphore.js";

/** How long a registry may take to answer at all while the image is here. */
const answerMs = 2_000;
/** A pull that ended less than this ago also counts for the other tasks of the same update. */
const reuseMs = 10_000;
/** For this long after a registry did not answer, tasks whose image is here do not wait for it. */
const silenceMs = 60_000;
/** The maximum number of ended pulls that are remembered. */
const endedMax = 1_000;
/** A pull that no task waits for ends after this time. The next task of the same update may need it until then. */
const unwantedMs = 10_000;
/** The maximum number of images pulled at once: more would only share the same network link and disk. */
const pullsMax = 3;

interface Pull {
  readonly startedMs: number;
  /** The registry's error, or undefined once the pull succeeded. Never rejects. */
  readonly ended: Promise<Error | undefined>;
  readonly watchers: Set<(progress: PullProgress) => void>;
  /** The number of tasks that wait for the pull. */
  waiting: number;
  /** Runs while no task waits. */
  unwanted: Timer | undefined;
  readonly stop: AbortController;
  hasAnswered: boolean;
  endedMs: number | undefined;
}

export interface ImagesModules {
  readonly engine: Engine;
  readonly clock: Clock;
  readonly log: Log;
}

export class Images {
  readonly #engine: Engine;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #pulls = new Map<string, Pull>();
  readonly #silentUntilMs = new Map<string, number>();
  readonly #semaphore = new Semaphore(() => pullsMax);
  /** A pull may outlive the tasks that need it for a short time, but not the daemon. */
  readonly #abortFanOut: AbortFanOut;

  constructor(abortFanOut: AbortFanOut, modules: ImagesModules) {
    this.#abortFanOut = abortFanOut;
    this.#engine = modules.engine;
    this.#clock = modules.clock;
    this.#log = modules.log;
  }

  /**
   * Resolves when the task may use its image; rejects with the registry's error. `signal` ends the wait; the pull
   * continues while others wait.
   */
  async ensure(
    task: TaskAssignment,
    order: number,
    onProgress: (progress: PullProgress) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const image = task.spec?.container?.image ?? "";
    if (isImageId(image)) return;
    const isHere = await this.#engine.hasImage(image, signal);
    if (isHere && image.includes("@sha256:")) return;
    const registry = registryOf(image);
    if (isHere && (this.#silentUntilMs.get(registry) ?? 0) > this.#clock.monotonic()) return;
    const pull = this.#pullOf(task, image, order, isHere);
    pull.watchers.add(onProgress);
    pull.waiting += 1;
    pull.unwanted?.cancel();
    try {
      if (isHere) await this.#waitBriefly(pull, registry, signal);
      else await this.#waitFor(pull, signal);
    } finally {
      pull.watchers.delete(onProgress);
      pull.waiting -= 1;
      if (pull.waiting === 0 && pull.endedMs === undefined) this.#endLater(pull, image);
    }
  }

  /** Ends an unneeded pull after a while, so that it does not hold up others. */
  #endLater(pull: Pull, image: string): void {
    pull.unwanted = this.#clock.after(unwantedMs, () => {
      pull.stop.abort(new SwarmError("Aborted", `no task is waiting for ${image}`));
    });
  }

  async #waitFor(pull: Pull, signal: AbortSignal): Promise<void> {
    const error = await orAborted(pull.ended, signal);
    if (error) throw error;
  }

  /**
   * Waits to the end of the pull if the registry answers, so that a new image is used. The pull's failure does not
   * matter.
   */
  async #waitBriefly(pull: Pull, registry: string, signal: AbortSignal): Promise<void> {
    const leftMs = pull.startedMs + answerMs - this.#clock.monotonic();
    const isSilent = await orAborted(this.#firstWord(pull, leftMs), signal);
    if (isSilent) {
      const nowMs = this.#clock.monotonic();
      for (const [each, untilMs] of this.#silentUntilMs) if (untilMs <= nowMs) this.#silentUntilMs.delete(each);
      this.#silentUntilMs.set(registry, nowMs + silenceMs);
      this.#log.warn("registry does not answer; the image that is here is used", { registry });
      return;
    }
    await orAborted(pull.ended, signal);
  }

  /** True when the registry sent nothing and the pull did not end within `leftMs`. */
  #firstWord(pull: Pull, leftMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      const heard = (): void => {
        timer.cancel();
        pull.watchers.delete(heard);
        resolve(false);
      };
      const timer = this.#clock.after(Math.max(0, leftMs), () => {
        pull.watchers.delete(heard);
        resolve(true);
      });
      if (pull.hasAnswered) return heard();
      pull.watchers.add(heard);
      void pull.ended.then(heard);
    });
  }

  /** The pull of the same image for the same update, if it is under way or has just ended; else a new one. */
  #pullOf(task: TaskAssignment, image: string, order: number, isHere: boolean): Pull {
    const auth = task.spec?.container?.registryAuth ?? "";
    const key = JSON.stringify([task.serviceId, task.spec?.forceUpdate ?? 0, image, auth]);
    const known = this.#pulls.get(key);
    if (known && this.#isFresh(known, isHere)) return known;
    const pull = this.#begin(image, auth, order);
    this.#pulls.delete(key);
    this.#pulls.set(key, pull);
    this.#forgetOldest();
    return pull;
  }

  /**
   * A failure counts for other tasks only while the image is here. Otherwise a user who repairs the cause would have to
   * wait.
   */
  #isFresh(pull: Pull, isHere: boolean): boolean {
    if (pull.stop.signal.aborted) return false;
    return pull.endedMs === undefined || (isHere && this.#clock.monotonic() - pull.endedMs < reuseMs);
  }

  #begin(image: string, auth: string, order: number): Pull {
    const startedMs = this.#clock.monotonic();
    let end: (error: Error | undefined) => void = () => {};
    const ended = new Promise<Error | undefined>((resolve) => {
      end = resolve;
    });
    const pull: Pull = {
      startedMs,
      ended,
      watchers: new Set(),
      waiting: 0,
      unwanted: undefined,
      stop: new AbortController(),
      hasAnswered: false,
      endedMs: undefined,
    };
    const settle = (error: Error | undefined): void => {
      pull.endedMs = this.#clock.monotonic();
      pull.unwanted?.cancel();
      end(error);
    };
    this.#abortFanOut
      .lend((signal) => this.#run(pull, image, auth, order, AbortSignal.any([signal, pull.stop.signal])))
      .then(
        () => settle(undefined),
        (error: unknown) => {
          if (pull.stop.signal.aborted) this.#log.info("pull ended", { image, why: messageOf(error) });
          else this.#log.warn("pull failed", { image, error: messageOf(error) });
          settle(error instanceof Error ? error : new Error(String(error)));
        },
      );
    return pull;
  }

  #run(pull: Pull, image: string, auth: string, order: number, signal: AbortSignal): Promise<void> {
    const onProgress = (progress: PullProgress): void => told(pull, progress);
    return this.#semaphore.run(order, () => this.#engine.pull(image, auth, onProgress, signal), signal);
  }

  #forgetOldest(): void {
    for (const [key, pull] of this.#pulls) {
      if (this.#pulls.size <= endedMax) return;
      if (pull.endedMs !== undefined) this.#pulls.delete(key);
    }
  }
}

function told(pull: Pull, progress: PullProgress): void {
  pull.hasAnswered = true;
  for (const watcher of [...pull.watchers]) watcher(progress);
}

/** `sha256:…` or its bare digits: no registry can deliver that. */
function isImageId(image: string): boolean {
  return /^(sha256:)?[0-9a-f]{64}$/.test(image);
}

/** The host part of a reference; Docker's own registry if it has none. */
function registryOf(image: string): string {
  const [first = "", ...rest] = image.split("/");
  const isHost = rest.length > 0 && (/[.:]/.test(first) || first === "localhost");
  return isHost ? first : "docker.io";
}

function orAborted<T>(promise: Promise<T>, signal: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    if (signal.aborted) return reject(signal.reason as Error);
    const onAbort = (): void => reject(signal.reason as Error);
    signal.addEventListener("abort", onAbort, { once: true });
    promise.then(resolve, reject).finally(() => signal.removeEventListener("abort", onAbort));
  });
}
