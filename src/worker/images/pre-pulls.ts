// Pulls the images of updates before this node gets their tasks. A failure has no effect: the task pulls again.

import { SwarmError } from "../../base/index.ts";
import type { PrePull } from "../../gen/skep/v1/dispatcher.ts";
import type { AbortFanOut } from "../tasks/abort-fan-out.ts";
import { Semaphore } from "../tasks/semaphore.ts";
import { type Images, pullKey, pullsMax } from "./pull.ts";

export class PrePuller {
  readonly #images: Images;
  readonly #abortFanOut: AbortFanOut;
  /** One of the node's pulls stays free for a task that waits. */
  readonly #semaphore = new Semaphore(() => pullsMax - 1);
  /** The pulls of the leader's last list, also those that have ended. */
  #listed = new Map<string, AbortController>();
  #listedImages: readonly string[] = [];
  /**
   * By the ID of an old task, the pull that must end before that task stops. The task does that pull itself, so it is
   * only listed here.
   */
  #awaited = new Map<string, PrePull>();
  readonly #onChange: (serviceId: string) => void;

  /** `onChange`: a pull of the service is awaited from now on, or no longer. */
  constructor(images: Images, abortFanOut: AbortFanOut, onChange: (serviceId: string) => void) {
    this.#onChange = onChange;
    this.#images = images;
    this.#abortFanOut = abortFanOut;
  }

  get listedImages(): readonly string[] {
    return this.#listedImages;
  }

  awaitedBy(taskId: string): PrePull | undefined {
    return this.#awaited.get(taskId);
  }

  /** Takes the leader's whole list. A pull that is no longer listed is given up, unless a task waits for it. */
  set(all: readonly PrePull[]): void {
    const before = this.#listed;
    const awaitedBefore = this.#awaited;
    const pulls = all.filter(({ awaited }) => !awaited);
    this.#listedImages = all.map(({ image }) => image);
    this.#awaited = new Map(all.flatMap((pull) => (pull.awaited ? [[pull.awaited.taskId, pull] as const] : [])));
    const changed = [...awaitedBefore.values(), ...this.#awaited.values()].map(({ serviceId }) => serviceId);
    for (const serviceId of new Set(changed)) this.#onChange(serviceId);
    this.#listed = new Map(pulls.map((pull) => [pullKey(pull), before.get(pullKey(pull)) ?? this.#start(pull)]));
    for (const [key, stop] of before)
      if (!this.#listed.has(key)) stop.abort(new SwarmError("Aborted", "the update has ended"));
  }

  #start(pull: PrePull): AbortController {
    const stop = new AbortController();
    this.#abortFanOut
      .withSignal((daemon) => {
        const signal = AbortSignal.any([daemon, stop.signal]);
        return this.#semaphore.run(0, () => this.#images.prePull(pull, signal), signal);
      })
      // `Images` logs a failed pull.
      .catch(() => {});
    return stop;
  }
}
