// Ends a pull without progress. Only changed messages count as progress. The containerd image store repeats the message
// of each layer ten times a second, even if the registry sends nothing.

import { type Clock, SwarmError, type Timer } from "../../base/index.js";
import { bounds } from "../bounds.js";
import type { PullProgress } from "../engine.js";

/** The engine's messages for a layer that is still loading. */
const isLoading = /^(Pulling fs layer|Waiting|Downloading|Retrying)/;
/** The engine's messages for a fully loaded layer. */
const isLoaded = /^(Verifying Checksum|Download complete|Extracting|Pull complete|Already exists)/;
const minuteMs = 60_000;

export class PullGuard {
  readonly #image: string;
  readonly #clock: Clock;
  readonly #tell: (progress: PullProgress) => void;
  readonly #end = new AbortController();
  /** Layer → its last message. */
  readonly #said = new Map<string, string>();
  readonly #loading = new Set<string>();
  #hasLoaded = false;
  #stall: Timer | undefined;
  #minute: Timer | undefined;

  /** `tell` also gets one message a minute while the engine unpacks, because many engines are silent then. */
  constructor(image: string, clock: Clock, tell: (progress: PullProgress) => void) {
    this.#image = image;
    this.#clock = clock;
    this.#tell = tell;
    this.#wait(bounds.pullStallMs);
  }

  /** Aborts when the pull has made no progress for too long. */
  get signal(): AbortSignal {
    return this.#end.signal;
  }

  /** False for a repeated message. The announcement of a retry is new, but it is no progress. */
  isNews(layer: string, { status, currentBytes }: PullProgress): boolean {
    const said = `${status} ${currentBytes}`;
    if (this.#said.get(layer) === said) return false;
    this.#said.set(layer, said);
    if (isLoading.test(status)) this.#loading.add(layer);
    else this.#loading.delete(layer);
    this.#hasLoaded ||= isLoaded.test(status);
    if (!status.startsWith("Retrying")) this.#moved();
    return true;
  }

  stop(): void {
    this.#stall?.cancel();
    this.#minute?.cancel();
    this.#minute = undefined;
  }

  #moved(): void {
    const isUnpacking = this.#hasLoaded && this.#loading.size === 0;
    this.#wait(isUnpacking ? bounds.pullUnpackMs : bounds.pullStallMs);
    if (!isUnpacking) {
      this.#minute?.cancel();
      this.#minute = undefined;
    } else if (this.#minute === undefined) this.#tellEachMinute(1);
  }

  #wait(boundMs: number): void {
    this.#stall?.cancel();
    this.#stall = this.#clock.after(boundMs, () => {
      const text = `pulling ${this.#image} made no progress for ${boundMs / 1000} s`;
      this.#end.abort(new SwarmError("DeadlineExceeded", text));
    });
  }

  #tellEachMinute(minutes: number): void {
    this.#minute = this.#clock.after(minuteMs, () => {
      this.#tell({ status: `Extracting for ${minutes} min`, currentBytes: 0, totalBytes: 0 });
      this.#tellEachMinute(minutes + 1);
    });
  }
}
