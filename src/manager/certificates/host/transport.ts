// Carries one request to the CA or the DNS provider, within bounds. axios follows HTTPS_PROXY.

import { Agent } from "node:https";
import axios from "axios";
import { childController } from "../../../base/index.ts";
import { type Answer, answerOf } from "../answers.ts";

/** The timeout for a request to the CA. */
const authorityTimeoutMs = 30_000;
/** Size of a response from the CA. */
const authorityAnswerBytesMax = 256 * 1024;
/** Requests share connections, which then close by themselves. */
const idleMs = 4_000;

export interface Request {
  readonly method: "GET" | "HEAD" | "POST" | "DELETE";
  readonly url: string;
  readonly data?: object;
  readonly headers?: Readonly<Record<string, string>>;
}

export class Transport {
  readonly #agent: Agent;
  readonly #prefix: string;

  /** Each URL must begin with `prefix`. */
  constructor(roots: string, prefix = "https://") {
    this.#prefix = prefix;
    this.#agent = new Agent({ keepAlive: true, timeout: idleMs, ...(roots && { ca: roots }) });
  }

  /** Resolves with any status. An error of the network keeps its `code`. */
  async send(request: Request, signal: AbortSignal): Promise<Answer> {
    if (!request.url.startsWith(this.#prefix)) throw new Error(`it returned a URL without ${this.#prefix}`);
    const bound = childController(signal);
    const tooLate = new Error(`timed out after ${authorityTimeoutMs / 1000} s`);
    const timer = setTimeout(() => bound.abort(tooLate), authorityTimeoutMs);
    try {
      const { status, headers, data } = await axios.request<string>({
        ...request,
        headers: {
          ...(request.data && { "Content-Type": "application/jose+json" }),
          Accept: "*/*",
          "User-Agent": "skep",
          ...request.headers,
        },
        httpsAgent: this.#agent,
        signal: bound.signal,
        responseType: "text",
        maxContentLength: authorityAnswerBytesMax,
        maxRedirects: 0,
        validateStatus: null,
      });
      return answerOf(status, headers, data, Date.now());
    } catch (error) {
      if (bound.signal.aborted) throw bound.signal.reason;
      // An error for several addresses has only a code.
      const { message, code } = error as NodeJS.ErrnoException;
      throw Object.assign(new Error(message || code, { cause: error }), { code });
    } finally {
      clearTimeout(timer);
      bound.abort();
    }
  }
}
