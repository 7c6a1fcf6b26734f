// Sends requests to the engine, with the negotiated API version and a timeout.

import { setImmediate as nextTurn } from "node:timers/promises";
import { type Clock, isKind, orAborted, SwarmError, tryParseJson } from "../../base/index.ts";
import type { SocketAddress } from "../address.ts";
import { bounds } from "../bounds.ts";
import type { EngineInfo } from "../engine.ts";
import { UnsupportedVersion } from "./errors.ts";
import { type ExecCalls } from "./exec.ts";
import { type Call, EngineHttp, type EngineResponse, path } from "./http.ts";
import { parseInfo } from "./info.ts";
import { object, text } from "./json.ts";
import { Liveness } from "./liveness.ts";
import { lookupName } from "./reference.ts";
import { negotiateApiVersion } from "./version.ts";

/**
 * `quick`: the call needs no work, so it has a short timeout. During other calls, pings check that the engine lives.
 */
type Request = Omit<Call, "quick"> & { readonly quick?: boolean };

export class EngineApi {
  /** Extra time for each response. The worker sets it from the swarm's heartbeat period. */
  slackMs = 0;
  readonly address: SocketAddress;
  readonly clock: Clock;
  readonly #http: EngineHttp;
  readonly #liveness: Liveness;
  /**
   * The API version chosen for this engine. It is dropped when the engine goes away, because another one may follow.
   */
  #version: string | undefined;
  /** The inspections that have not been sent yet, by image. */
  readonly #inspections = new Map<string, Promise<EngineResponse | undefined>>();

  constructor(address: SocketAddress, clock: Clock) {
    this.address = address;
    this.clock = clock;
    this.#liveness = new Liveness({ clock, ping: () => this.ping(new AbortController().signal) });
    this.#http = new EngineHttp(address, { clock, watch: this.#liveness });
  }

  async ping(signal: AbortSignal): Promise<void> {
    await this.#ping(signal);
    this.#liveness.answered();
  }

  async info(signal: AbortSignal): Promise<EngineInfo> {
    const answer = await this.send("GET", "/info", { what: "info", signal, quick: true });
    this.#liveness.answered();
    return parseInfo(tryParseJson(answer.body), await this.negotiateVersion(signal));
  }

  /**
   * Returns undefined if the engine lacks the image. The containerd store needs 15 ms of CPU time for this, so callers
   * in the same turn of the event loop share one request. None gets the answer to a request that is older than its call.
   */
  async inspectImage(image: string, signal: AbortSignal): Promise<ReturnType<typeof object> | undefined> {
    signal.throwIfAborted();
    const inspection = this.#inspections.getOrInsertComputed(image, async () => {
      await nextTurn();
      this.#inspections.delete(image);
      const request = { what: `image ${image}`, signal: new AbortController().signal, quick: true };
      return ignoreNotFound(this.send("GET", path`/images/${lookupName(image)}/json`, request));
    });
    const answer = await orAborted(inspection, signal);
    return answer && object(tryParseJson(answer.body));
  }

  async send(method: string, to: string, request: Request): Promise<EngineResponse> {
    const call = { quick: false, ...(request.quick ? { boundMs: bounds.answerMs + this.slackMs } : {}), ...request };
    try {
      return await this.#http.send(method, await this.#versioned(to, call.signal), call);
    } catch (error) {
      if (!this.#resetVersionAfter(error)) throw error;
      return await this.#http.send(method, await this.#versioned(to, call.signal), call);
    }
  }

  async *stream(method: string, to: string, request: Request): AsyncGenerator<Uint8Array, void, undefined> {
    try {
      yield* this.#http.stream(method, await this.#versioned(to, request.signal), { quick: false, ...request });
    } catch (error) {
      this.#resetVersionAfter(error);
      throw error;
    }
  }

  /** Returns the id of the new object. AlreadyExists when the name is taken. */
  async create(to: string, request: Request): Promise<string> {
    try {
      return text(object(tryParseJson((await this.send("POST", to, request)).body))["Id"]);
    } catch (error) {
      throw isKind(error, "FailedPrecondition") ? new SwarmError("AlreadyExists", error.message) : error;
    }
  }

  execCalls(signal: AbortSignal): ExecCalls {
    return {
      clock: this.clock,
      send: (method, to, call) => this.send(method, to, call),
      upgrade: async (to, call) => this.#http.upgrade(await this.#versioned(to, signal), call),
    };
  }

  async negotiateVersion(signal: AbortSignal): Promise<string> {
    this.#version ??= negotiateApiVersion(await this.#ping(signal));
    return this.#version;
  }

  close(): void {
    this.#http.close();
  }

  /** Whether the engine was replaced by one of another version, and did not carry out the call. */
  #resetVersionAfter(error: unknown): boolean {
    const isVersionMismatch = error instanceof UnsupportedVersion;
    if (isVersionMismatch || isKind(error, "Unavailable")) this.#version = undefined;
    return isVersionMismatch;
  }

  async #versioned(to: string, signal: AbortSignal): Promise<string> {
    return `/v${await this.negotiateVersion(signal)}${to}`;
  }

  /** The engine's API version. */
  async #ping(signal: AbortSignal): Promise<string> {
    const call = { what: "ping", signal, boundMs: bounds.answerMs + this.slackMs, quick: true };
    return String((await this.#http.send("GET", "/_ping", call)).headers["api-version"] ?? "");
  }
}

export async function ignoreNotFound<T>(answer: Promise<T>): Promise<T | undefined> {
  try {
    return await answer;
  } catch (error) {
    if (isKind(error, "NotFound")) return undefined;
    throw error;
  }
}

export function labelFilter(labels: Readonly<Record<string, string>>): string[] {
  return Object.entries(labels).map(([key, value]) => (value === "" ? key : `${key}=${value}`));
}
