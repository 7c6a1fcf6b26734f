// Decides which requests the dashboard answers. A browser trades a one-time token for a cookie.
//
// Browsers send a cookie to every port of a host. The dashboard therefore lives below a random path, and the cookie is
// bound to that path. Another server on loopback does not get the cookie, and the path alone opens nothing.

import { randomBytes, timingSafeEqual } from "node:crypto";
import type { IncomingMessage } from "node:http";

export type GateDecision =
  | { readonly kind: "refused"; readonly reason: string }
  /** The token was right, and is now used. The headers redirect to the dashboard. */
  | { readonly kind: "login"; readonly headers: { readonly Location: string; readonly "Set-Cookie": string } }
  /** `path` is relative to the dashboard. */
  | { readonly kind: "allowed"; readonly path: string };

type Request = Pick<IncomingMessage, "method" | "url" | "headers">;

export class AccessGuard {
  readonly #port: number;
  readonly #base = `/${newSecret()}/`;
  readonly #cookie = `skep=${newSecret()}`;
  #token = newSecret();

  constructor(port: number) {
    this.#port = port;
  }

  /** The address with the token that works next. */
  get address(): string {
    return `http://127.0.0.1:${this.#port}/?token=${this.#token}`;
  }

  check(request: Request): GateDecision {
    const { method, url = "", headers } = request;
    const reason = this.#crossOriginReason(request);
    if (reason !== undefined) return { kind: "refused", reason };
    // A browser may load an address ahead of time and throw the response away. That must not use the token.
    if (method === "GET" && headers["sec-purpose"] === undefined && isSame(url, `/?token=${this.#token}`)) {
      this.#token = newSecret();
      const cookie = `${this.#cookie}; Path=${this.#base}; HttpOnly; SameSite=Strict`;
      return { kind: "login", headers: { Location: this.#base, "Set-Cookie": cookie } };
    }
    const hasCookie = headers.cookie?.split("; ").some((cookie) => isSame(cookie, this.#cookie));
    if (hasCookie && url.startsWith(this.#base)) return { kind: "allowed", path: url.slice(this.#base.length) };
    return {
      kind: "refused",
      reason: "The login token is missing or was already used. Open the latest URL that 'skep ui' printed.",
    };
  }

  #crossOriginReason({ method, headers }: Request): string | undefined {
    const { host = "", origin, "sec-fetch-site": site = "none" } = headers;
    const hosts = ["127.0.0.1", "localhost"].map((name) => new URL(`http://${name}:${this.#port}`).host);
    if (!hosts.includes(host)) return `The dashboard only accepts requests for ${hosts.join(" and ")}.`;
    const isOwnOrigin = origin === undefined ? method === "GET" : origin === `http://${host}`;
    if (isOwnOrigin && (site === "none" || site === "same-origin")) return undefined;
    return "The dashboard rejects cross-site requests. Paste its URL into the address bar.";
  }
}

function newSecret(): string {
  return randomBytes(16).toString("hex");
}

function isSame(given: string, secret: string): boolean {
  const a = Buffer.from(given);
  const b = Buffer.from(secret);
  return a.length === b.length && timingSafeEqual(a, b);
}
