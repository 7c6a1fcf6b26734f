// Learns the engine's version and headers from its ping. They limit the cluster's API version, and go on every
// response.

import { type Clock, within } from "../base/index.ts";
import { type ApiVersion, minVersion, versionMax } from "../docker/index.ts";
import type { EngineHttp } from "./modules.ts";

/** A response is cached for this long. Then the next request pings again in the background. */
const cacheTtlMs = 5_000;
/** After a ping without a response, the next one may follow this soon. */
const retryMs = 500;
/** Only the first request of a process waits for the engine, and at most this long. */
const firstWaitMs = 1_000;

export interface EngineFacts {
  readonly apiVersion: ApiVersion;
  /** The engine's headers that go on every response. */
  readonly headers: Readonly<Record<string, string>>;
  readonly builderVersion: string | undefined;
}

const fallbackHeaders = { "Docker-Experimental": "false", Ostype: "linux", Server: "Skep (linux)" } as const;
/** Until the engine has answered once, the newest version is assumed. So no field of a request is dropped. */
const defaultFacts: EngineFacts = { apiVersion: versionMax, headers: fallbackHeaders, builderVersion: undefined };

export class EngineProbe {
  readonly #engine: EngineHttp;
  readonly #clock: Clock;
  #facts = defaultFacts;
  /** When to ping again; undefined before the first ping. */
  #dueAt: number | undefined;
  #pendingPing: Promise<void> | undefined;

  constructor(modules: { readonly engine: EngineHttp; readonly clock: Clock }) {
    this.#engine = modules.engine;
    this.#clock = modules.clock;
  }

  /** The known facts; starts a new ping if they are old. */
  get facts(): EngineFacts {
    this.#refresh();
    return this.#facts;
  }

  /** The version to advertise. It is never above the engine's, because many calls go to the engine. */
  get advertised(): ApiVersion {
    return minVersion(versionMax, this.#facts.apiVersion);
  }

  /** Resolves once the engine was asked. Only the first caller of a process has to wait. */
  async known(): Promise<EngineFacts> {
    if (this.#dueAt === undefined) this.#refresh();
    if (this.#pendingPing !== undefined && this.#facts === defaultFacts) await this.#pendingPing;
    return this.facts;
  }

  #refresh(): void {
    const now = this.#clock.monotonic();
    const isDue = this.#dueAt === undefined || now >= this.#dueAt;
    if (!isDue || this.#pendingPing !== undefined) return;
    this.#dueAt = now + cacheTtlMs;
    this.#pendingPing = this.#ping().finally(() => {
      this.#pendingPing = undefined;
    });
  }

  /** Never rejects. If the engine is silent, its last answer stays in use. */
  async #ping(): Promise<void> {
    const answer = await within(this.#clock, firstWaitMs, (signal) =>
      this.#engine.fetch({ method: "HEAD", path: "/_ping", query: "", signal }),
    ).catch(() => undefined);
    if (answer?.status === 200) this.#facts = parseEngineFacts(answer.headers);
    else this.#dueAt = this.#clock.monotonic() + retryMs;
  }
}

function parseEngineFacts(headers: Readonly<Record<string, string>>): EngineFacts {
  return {
    apiVersion: headers["api-version"] ?? versionMax,
    headers: {
      "Docker-Experimental": headers["docker-experimental"] ?? fallbackHeaders["Docker-Experimental"],
      Ostype: headers["ostype"] ?? fallbackHeaders.Ostype,
      Server: headers["server"] ?? fallbackHeaders.Server,
    },
    builderVersion: headers["builder-version"],
  };
}
