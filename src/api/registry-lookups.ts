// Resolves an image's tag to a digest with the logins that a node would use, and with as few pulls as possible.
// The engine's lookup downloads the manifest, which registries count as a pull. A HEAD request is free, so the engine's
// last response is reused while the registry still reports its digest.

import { authConfigIn, errorMessageIn, isRecord, redactAuthConfig, tryParseJson, within } from "../base/index.ts";
import { registryFaultOf } from "../model/index.ts";
import type { EngineText } from "./collect.ts";
import type { ApiModules } from "./modules.ts";

/** Tags whose last lookup a manager remembers. */
const imagesMax = 1_000;
const responseLengthMax = 16 * 1024;
/** Timeout for checking whether a tag has moved, before the engine looks it up. */
const headMs = 10_000;
/** The pause after a failed HEAD. Perhaps only the engine reaches the registry, through its proxy or certificates. */
const unreachableMs = 10 * 60_000;

type AskEngine = (auth: string) => Promise<EngineText>;
type LookupModules = Pick<ApiModules, "clock" | "headManifest">;
/** `text` is the engine's JSON for status 200, and otherwise an error message without credentials. */
type Result = Pick<EngineText, "status" | "text">;

interface Known {
  readonly text: string;
  nextHeadMs: number;
}

export class RegistryLookups {
  readonly #modules: LookupModules;
  readonly #known = new Map<string, Known>();

  constructor(modules: LookupModules) {
    this.#modules = modules;
  }

  /** Tries each value of X-Registry-Auth in turn, and then none. If all are rejected, it returns the first error. */
  async find(image: string, logins: readonly string[], askEngine: AskEngine, signal: AbortSignal): Promise<Result> {
    const [auth = "", ...others] = logins;
    const result = (await this.#unchanged(image, auth, signal)) ?? (await this.#ask(image, auth, askEngine));
    if (result.status === 200 || auth === "" || registryFaultOf(image, result.text) !== "login") return result;
    const next = await this.find(image, others, askEngine, signal);
    // Some registries hide a private repository as "not found", which must not pass for a mistyped tag.
    return next.status === 200 || registryFaultOf(image, next.text) === "limit" ? next : result;
  }

  /** The request has the caller's login, so the caller learns nothing that the registry would withhold. */
  async #unchanged(image: string, auth: string, signal: AbortSignal): Promise<Result | undefined> {
    const { clock, headManifest } = this.#modules;
    const known = this.#known.get(image);
    if (!known || !headManifest || known.nextHeadMs > clock.monotonic()) return undefined;
    try {
      const digest = await within(clock, headMs, (each) => headManifest(image, authConfigIn(auth), each), signal);
      return digest && digest === digestIn(known.text) ? { status: 200, text: known.text } : undefined;
    } catch {
      signal.throwIfAborted();
      known.nextHeadMs = clock.monotonic() + unreachableMs;
      return undefined;
    }
  }

  async #ask(image: string, auth: string, askEngine: AskEngine): Promise<Result> {
    const { status, text } = await askEngine(auth);
    if (status !== 200) {
      const message = errorMessageIn(text) ?? `the engine returned status ${status}`;
      return { status: status < 400 ? 502 : status, text: redactAuthConfig(message, authConfigIn(auth)) };
    }
    const nextHeadMs = this.#known.get(image)?.nextHeadMs ?? 0;
    this.#known.delete(image);
    if (text.length <= responseLengthMax) this.#known.set(image, { text, nextHeadMs });
    const [oldest = ""] = this.#known.keys();
    if (this.#known.size > imagesMax) this.#known.delete(oldest);
    return { status, text };
  }
}

function digestIn(text: string): unknown {
  const json = tryParseJson(text);
  return isRecord(json) && isRecord(json["Descriptor"]) ? json["Descriptor"]["digest"] : undefined;
}
