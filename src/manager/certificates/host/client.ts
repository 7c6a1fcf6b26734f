// Signs and sends the requests of one account (RFC 8555 §6, §7.3). All names share its directory, nonces and pace.

import { createPrivateKey, createPublicKey, type KeyObject } from "node:crypto";
import { FlattenedSign, type JWK, type JWSHeaderParameters } from "jose";
import { type Clock, sleep } from "../../../base/index.ts";
import { AuthorityError, type Login } from "../acme.ts";
import { type Answer, type Fields, fieldsOf, problemIn, repeatAfterMs, textOf } from "../answers.ts";
import { type Request, Transport } from "./transport.ts";

/** Let's Encrypt takes 250 requests a second. */
const gapMs = 5;
/** It takes only 20 for new nonces, and so does its staging server for all requests. */
const slowGapMs = 60;
const slowForMs = 60_000;
const directoryKeptMs = 3_600_000;
const noncesKeptMs = 60_000;
const noncesMax = 32;
const resetsMax = 3;

export class AcmeClient {
  readonly #login: Login;
  readonly #clock: Clock;
  readonly #transport: Transport;
  readonly #key: KeyObject;
  #directory: Promise<Fields> | undefined;
  #directoryEndMs = 0;
  #accountUrl: Promise<string> | undefined;
  #nonces: { readonly nonce: string; readonly atMs: number }[] = [];
  #nextTurnMs = 0;
  #slowUntilMs = 0;

  constructor(login: Login, clock: Clock) {
    this.#login = login;
    this.#clock = clock;
    this.#transport = new Transport(login.settings.caCert);
    this.#key = createPrivateKey(login.key);
  }

  /** An entry of the directory. Empty: the CA does not offer it. */
  async urlOf(entry: "newNonce" | "newAccount" | "newOrder" | "renewalInfo", signal: AbortSignal): Promise<string> {
    if (this.#directory === undefined || this.#clock.monotonic() >= this.#directoryEndMs) {
      this.#directoryEndMs = this.#clock.monotonic() + directoryKeptMs;
      this.#directory = this.readDirectory(signal).then(({ json }) => json);
      this.#directory.catch(() => (this.#directory = undefined));
    }
    return textOf((await this.#directory)[entry]);
  }

  async readDirectory(signal: AbortSignal): Promise<Answer> {
    const url = this.#login.settings.directory;
    const answer = await this.#send(async () => ({ method: "GET", url }), false, signal).catch((error: unknown) => {
      const { type, status = 0 }: Partial<AuthorityError["problem"]> =
        error instanceof AuthorityError ? error.problem : {};
      // A plain error such as 404, without an ACME error type, suggests a wrong URL rather than a refusal by the CA.
      throw type === "" && status < 429 ? new Error(`status ${status} from its ACME directory`) : error;
    });
    if (textOf(answer.json["newOrder"]) === "") throw new Error("its URL is not an ACME directory");
    return answer;
  }

  get(url: string, signal: AbortSignal): Promise<Answer> {
    return this.#send(async () => ({ method: "GET", url }), true, signal);
  }

  /** Without a payload it only reads. A CA that has lost the account gets it again. */
  async post(url: string, payload: object | undefined, signal: AbortSignal): Promise<Answer> {
    const account = this.account(signal);
    const kid = await account;
    try {
      return await this.#signed({ url, kid }, payload, signal);
    } catch (error) {
      if (!(error instanceof AuthorityError) || error.problem.type !== "accountDoesNotExist") throw error;
      if (this.#accountUrl === account) this.#accountUrl = undefined;
      return this.#signed({ url, kid: await this.account(signal) }, payload, signal);
    }
  }

  /** Finds or registers the account of the key, and returns its URL. */
  account(signal: AbortSignal): Promise<string> {
    if (this.#accountUrl === undefined) {
      this.#accountUrl = this.#register(signal);
      this.#accountUrl.catch(() => (this.#accountUrl = undefined));
    }
    return this.#accountUrl;
  }

  async #register(signal: AbortSignal): Promise<string> {
    const { settings, binding } = this.#login;
    const url = await this.urlOf("newAccount", signal);
    const jwk = createPublicKey(this.#key).export({ format: "jwk" }) as JWK;
    const contact = settings.email ? [`mailto:${settings.email}`] : [];
    const externalAccountBinding = binding && (await signed({ alg: "HS256", kid: binding.id, url }, jwk, binding.key));
    // Some CAs accept a binding only once, so the account is looked for first.
    const { status, location, json } = await this.#signed({ url, jwk }, { onlyReturnExisting: true }, signal).catch(
      (error: unknown) => {
        if (!isRefusal(error)) throw error;
        return this.#signed({ url, jwk }, { termsOfServiceAgreed: true, contact, externalAccountBinding }, signal);
      },
    );
    if (location === "") throw new Error("it returned no account URL");
    // An address that the CA does not take must not stop the renewals.
    if (status === 200 && JSON.stringify(json["contact"] ?? []) !== JSON.stringify(contact))
      await this.#signed({ url: location, kid: location }, { contact }, signal).catch(() => undefined);
    return location;
  }

  #signed(header: JWSHeaderParameters & { url: string }, payload: object | undefined, signal: AbortSignal) {
    const build = async (refusal?: Answer): Promise<Request> => {
      const nonce = refusal?.nonce || (await this.#nonce(signal));
      const data = await signed({ ...header, alg: "ES256", nonce }, payload, this.#key);
      return { method: "POST", url: header.url, data };
    };
    return this.#send(build, header.kid !== undefined, signal).then((answer) => {
      const { nonce } = answer;
      if (nonce) this.#nonces = [...this.#nonces, { nonce, atMs: this.#clock.monotonic() }].slice(-noncesMax);
      return answer;
    });
  }

  async #nonce(signal: AbortSignal): Promise<string> {
    const kept = this.#nonces.pop();
    if (kept && this.#clock.monotonic() - kept.atMs < noncesKeptMs) return kept.nonce;
    const url = await this.urlOf("newNonce", signal);
    const { nonce } = await this.#send(async () => ({ method: "HEAD", url }), false, signal);
    if (nonce === "") throw new Error("it returned no nonce");
    return nonce;
  }

  /**
   * Retries the request while its error is transient, which is safe for every ACME request. `mayLag`: it names
   * something that the CA has just made, so a 404 may come from a replica that lags.
   */
  async #send(build: (refusal?: Answer) => Promise<Request>, mayLag: boolean, signal: AbortSignal): Promise<Answer> {
    let answer: Answer | undefined;
    for (let tries = 1, waitedMs = 0; ; tries++) {
      const request = await build(answer);
      await this.#turn(request, signal);
      answer = await this.#transport.send(request, signal).catch((error: unknown) => {
        if (fieldsOf(error)["code"] === "ECONNRESET" && tries <= resetsMax) return undefined;
        throw error;
      });
      if (answer === undefined) continue;
      const { status, json, retryAfterMs } = answer;
      if (status < 300) return answer;
      if (status === 503 || status === 429) this.#slowUntilMs = this.#clock.monotonic() + slowForMs;
      const problem = { ...problemIn(json), status, retryAfterMs };
      const waitMs = repeatAfterMs(problem, { tries, waitedMs, mayLag });
      if (waitMs === undefined) throw new AuthorityError(problem);
      waitedMs += waitMs;
      await sleep(this.#clock, waitMs, signal);
    }
  }

  /** Waits for the request's turn, to stay below the CA's rate limit. HEAD requests fetch nonces. */
  #turn({ method }: Request, signal: AbortSignal): Promise<void> {
    const nowMs = this.#clock.monotonic();
    const atMs = Math.max(nowMs, this.#nextTurnMs);
    this.#nextTurnMs = atMs + (method === "HEAD" || nowMs < this.#slowUntilMs ? slowGapMs : gapMs);
    return sleep(this.#clock, atMs - nowMs, signal);
  }
}

/** Whether the CA has read the request and refuses it, for another reason than its limits. */
export function isRefusal(error: unknown): error is AuthorityError {
  return error instanceof AuthorityError && (error.problem.status ?? 0) < 429;
}

function signed(header: JWSHeaderParameters, payload: object | undefined, key: KeyObject | Uint8Array) {
  return new FlattenedSign(Buffer.from(payload ? JSON.stringify(payload) : "")).setProtectedHeader(header).sign(key);
}
