// Orders a certificate (RFC 8555 §7.4), and asks for its renewal window (RFC 9773). The build puts this file and its
// libraries into a chunk of their own.

import { createHash, createPublicKey, sign } from "node:crypto";
import { type Clock, renewalIdOf, requestInfo, signedDer, TextError } from "../../../base/index.ts";
import { readCertificateBundle } from "../../../store/index.ts";
import {
  type Authority,
  AuthorityError,
  type DnsChallenge,
  type Login,
  type OpenOrder,
  type OrderProgress,
  type RenewalWindow,
} from "../acme.ts";
import { type Answer, type Fields, fieldsOf, listOf, problemIn, textOf, windowIn } from "../answers.ts";
import { AcmeClient, isRefusal } from "./client.ts";

/** Returns a function that gives each step its CA. All steps share one client. */
export function authoritiesFor(login: Login, clock: Clock): (signal: AbortSignal) => Authority {
  const client = new AcmeClient(login, clock);
  return (signal) => new AcmeAuthority(client, signal);
}

class AcmeAuthority implements Authority {
  readonly #client: AcmeClient;
  readonly #signal: AbortSignal;
  #last: Answer | undefined;

  constructor(client: AcmeClient, signal: AbortSignal) {
    this.#client = client;
    this.#signal = signal;
  }

  async time(): Promise<number | undefined> {
    return (this.#last ?? (await this.#client.readDirectory(this.#signal))).timeMs;
  }

  async order(name: string, replacedChain = ""): Promise<string> {
    const url = await this.#client.urlOf("newOrder", this.#signal);
    const identifiers = [{ type: "dns", value: name }];
    // `replaces` tells the CA which certificate this order renews.
    const replaces = (await this.#client.urlOf("renewalInfo", this.#signal)) ? renewalIdOf(replacedChain) : undefined;
    // CAs refuse `replaces` with various errors, such as after an order that was given up.
    const { location } = await this.#post(url, { identifiers, replaces }).catch((error: unknown) => {
      const mayHelp = isRefusal(error) || (error instanceof AuthorityError && error.problem.status === 500);
      if (replaces === undefined || !mayHelp) throw error;
      return this.#post(url, { identifiers });
    });
    if (location === "") throw new Error("it returned no order URL");
    return location;
  }

  async advance(open: OpenOrder): Promise<OrderProgress> {
    // A refused account must not look like a lost order.
    await this.#client.account(this.#signal);
    const order = (await this.#post(open.url).catch(unless(401, 403, 404)))?.json;
    if (order === undefined) return { status: "gone" };
    // The order exists, so a 404 for its authorization or its certificate only means that they are not there yet.
    return (await this.#continue(order, open).catch(unless(404))) ?? { status: "waiting" };
  }

  async renewalWindow(chain: string): Promise<RenewalWindow | undefined> {
    const base = await this.#client.urlOf("renewalInfo", this.#signal);
    const id = renewalIdOf(chain);
    if (base === "" || id === undefined) return undefined;
    this.#last = await this.#client.get(`${base.replace(/\/$/, "")}/${id}`, this.#signal);
    return windowIn(this.#last);
  }

  async #continue(order: Fields, { name, key, answers, dns }: OpenOrder): Promise<OrderProgress> {
    const { status, certificate, finalize } = order;
    if (status === "valid") return issued((await this.#post(textOf(certificate))).text, key);
    if (status === "invalid") return this.#whyInvalid(order);
    // `answers`: the caller is ready for the CA to validate the challenge.
    const isAnswered = status === "pending" && answers && (await this.#answer(await this.#authorization(order), dns));
    if (status === "ready")
      await this.#post(textOf(finalize), { csr: requestFor(name, key) }).catch(unless("orderNotReady"));
    return { status: "waiting", isAnswered, retryAfterMs: this.#last?.retryAfterMs };
  }

  /** Returns false while the record of a DNS-01 challenge is not ready. */
  async #answer({ status, challenges }: Fields, dns: DnsChallenge | undefined): Promise<boolean> {
    if (status !== "pending") return true;
    const kind = dns ? "dns-01" : "http-01";
    const challenge = listOf(challenges)
      .map(fieldsOf)
      .find(({ type }) => type === kind);
    if (challenge === undefined)
      throw new AuthorityError({ type: "", detail: `it offers no ${kind.toUpperCase()} challenge for the name` });
    if (challenge["status"] !== "pending") return true;
    if (dns && !(await dns.publish(digestOf(`${textOf(challenge["token"])}.${dns.thumbprint}`)))) return false;
    // An earlier leader may have answered, and the challenge may have ended meanwhile. The next look shows the outcome.
    await this.#post(textOf(challenge["url"]), {}).catch((error: unknown) => {
      const isOver = isRefusal(error) && error.problem.status === 400 && error.problem.type === "malformed";
      // Rethrows any error but a 409 Conflict.
      if (!isOver) unless(409)(error);
    });
    return true;
  }

  /** Finds the error of an invalid order. An order without any error has expired. */
  async #whyInvalid(order: Fields): Promise<OrderProgress> {
    const { challenges } = fieldsOf(await this.#authorization(order).catch(() => undefined));
    const error = [...listOf(challenges), order].map((each) => fieldsOf(each)["error"]).find(Boolean);
    if (error) throw new AuthorityError(problemIn(error));
    return { status: "gone" };
  }

  /** An order has one name, and so one authorization. */
  async #authorization({ authorizations }: Fields): Promise<Fields> {
    const [url] = listOf(authorizations);
    return url === undefined ? {} : (await this.#post(textOf(url))).json;
  }

  async #post(url: string, payload?: object): Promise<Answer> {
    this.#last = await this.#client.post(url, payload, this.#signal);
    return this.#last;
  }
}

const digestOf = (text: string): string => createHash("sha256").update(text).digest("base64url");

function requestFor(name: string, key: string): string {
  const info = requestInfo(createPublicKey(key).export({ type: "spki", format: "der" }), name);
  return Buffer.from(signedDer(info, sign("sha256", info, key))).toString("base64url");
}

function issued(chain: string, key: string): OrderProgress {
  try {
    return { status: "issued", bundle: readCertificateBundle(Buffer.from(`${chain}\n${key}`)) };
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    throw new AuthorityError({ type: "", detail: `its certificate is unusable: ${error.message}` });
  }
}

/** Swallows the errors that have one of these types or statuses. */
function unless(...kinds: readonly (string | number)[]): (error: unknown) => undefined {
  return (error) => {
    if (isRefusal(error) && kinds.some((kind) => kind === error.problem.type || kind === error.problem.status))
      return undefined;
    throw error;
  };
}
