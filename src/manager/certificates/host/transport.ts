// Carries the requests of `acme-client`. The library's own transport has no bounds and no private roots, sleeps
// through rate limits, and drops the type of an error.

import { Agent } from "node:https";
import type { Client } from "acme-client";
import acme from "acme-client";
import { childController } from "../../../base/index.js";
import { AuthorityError, type AuthorityProblem } from "../acme.js";

/** @limit Sites: waiting for an answer of the authority */
const authorityTimeoutMs = 30_000;
/** @limit Sites: an answer of the authority */
const authorityAnswerBytesMax = 256 * 1024;
/** The requests of one step share a connection, which then closes by itself. */
const idleMs = 1_000;

acme.axios.interceptors.request.clear();
acme.axios.interceptors.response.clear();

interface Answer {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  readonly data: unknown;
}

export class Transport {
  /** From the headers of the last answer. */
  timeMs: number | undefined;
  retryAfterMs: number | undefined;
  readonly #agent: Agent;
  readonly #signal: AbortSignal;

  constructor(roots: string, signal: AbortSignal) {
    this.#agent = new Agent({ keepAlive: true, timeout: idleMs, ...(roots && { ca: roots }) });
    this.#signal = signal;
  }

  carry(client: Client): void {
    (client as unknown as { http: Pick<Transport, "request"> }).http.request = this.request.bind(this);
  }

  /** Throws for each error of the authority, except an old nonce, which the library replaces. */
  async request(url: string, method: string, { data }: { readonly data?: unknown } = {}): Promise<Answer> {
    if (!url.startsWith("https://")) throw new Error("it names an address without https://");
    const answer = await this.#send(url, method, data);
    const { status, headers } = answer;
    this.timeMs = Date.parse(String(headers["date"])) || undefined;
    this.retryAfterMs = retryAfterMsOf(String(headers["retry-after"]), this.timeMs ?? Date.now());
    const problem = problemIn(answer.data);
    if (status < 300 || problem.type === "badNonce") return answer;
    if (problem.type === "" && status < 429 && method !== "post")
      throw new Error(`status ${status} from its directory`);
    throw new AuthorityError({ ...problem, status, retryAfterMs: this.retryAfterMs });
  }

  async #send(url: string, method: string, data: unknown): Promise<Answer> {
    const request = childController(this.#signal);
    const tooLate = new Error(`no answer within ${authorityTimeoutMs / 1000} s`);
    const timer = setTimeout(() => request.abort(tooLate), authorityTimeoutMs);
    try {
      return await acme.axios.request({
        url,
        method,
        data,
        headers: { "Content-Type": "application/jose+json" },
        httpsAgent: this.#agent,
        signal: request.signal,
        maxContentLength: authorityAnswerBytesMax,
        maxRedirects: 0,
        validateStatus: null,
      });
    } catch (error) {
      if (request.signal.aborted) throw request.signal.reason;
      // An error for several addresses has only a code.
      const { message, code } = error as NodeJS.ErrnoException;
      throw new Error(message || code, { cause: error });
    } finally {
      clearTimeout(timer);
      request.abort();
    }
  }
}

/** Reads a problem document (RFC 7807). */
export function problemIn(data: unknown): AuthorityProblem {
  const { type, detail } = Object(data) as Readonly<Record<string, unknown>>;
  return {
    type: typeof type === "string" ? type.slice(type.lastIndexOf(":") + 1) : "",
    detail: typeof detail === "string" ? detail : "",
  };
}

/** Parses Retry-After. The header has seconds or a date. */
function retryAfterMsOf(header: string, nowMs: number): number | undefined {
  const ms = /^\d+$/.test(header) ? Number(header) * 1000 : Date.parse(header) - nowMs;
  return ms > 0 ? ms : undefined;
}
