// Speaks ACME through `acme-client`. The build puts this file and the library into a chunk of their own.

import type { Client, Order } from "acme-client";
import acme from "acme-client";
import { TextError } from "../../../base/index.js";
import type { AcmeConfig } from "../../../gen/skep/v1/specs.js";
import { readCertificateBundle } from "../../../store/index.js";
import { type Authority, AuthorityError, type OrderProgress } from "../acme.js";
import { problemIn, Transport } from "./transport.js";

/** The registration of the newest settings. Steps share it, so that they do not register one key twice at once. */
let registration: { readonly id: string; readonly accountUrl: Promise<string> } | undefined;

export class AcmeAuthority implements Authority {
  readonly #settings: AcmeConfig;
  readonly #accountKey: string;
  readonly #transport: Transport;

  constructor(settings: AcmeConfig, accountKey: string, signal: AbortSignal) {
    this.#settings = settings;
    this.#accountKey = accountKey;
    this.#transport = new Transport(settings.caCert, signal);
  }

  async time(): Promise<number | undefined> {
    if (this.#transport.timeMs === undefined) await this.#transport.request(this.#settings.directory, "get");
    return this.#transport.timeMs;
  }

  async order(name: string): Promise<string> {
    const order = await this.#withAccount((client) =>
      client.createOrder({ identifiers: [{ type: "dns", value: name }] }),
    );
    return order.url;
  }

  advance(url: string, name: string, key: string): Promise<OrderProgress> {
    return this.#withAccount(async (client) => {
      const order = await client.getOrder({ url } as Order).catch((error: unknown) => {
        if (error instanceof AuthorityError && [401, 403, 404].includes(error.problem.status ?? 0)) return undefined;
        throw error;
      });
      if (order === undefined) return { status: "gone" };
      if (order.status === "valid") return issued(await client.getCertificate(order), key);
      if (order.status === "invalid") return whyInvalid(client, order);
      if (order.status === "pending") await acceptChallenges(client, order);
      if (order.status === "ready") {
        const [, request] = await acme.crypto.createCsr({ altNames: [name] }, key);
        await client.finalizeOrder(order, request).catch(unless("orderNotReady"));
      }
      return { status: "waiting", retryAfterMs: this.#transport.retryAfterMs };
    });
  }

  /** Makes a call with the account. An authority that has lost the account gets it again at once. */
  async #withAccount<T>(use: (client: Client) => Promise<T>): Promise<T> {
    const attempt = async () => use(this.#client(await this.#accountUrl()));
    return attempt().catch((error: unknown) => {
      unless("accountDoesNotExist")(error);
      registration = undefined;
      return attempt();
    });
  }

  async #accountUrl(): Promise<string> {
    const id = JSON.stringify([this.#settings, this.#accountKey]);
    if (registration?.id !== id) registration = { id, accountUrl: this.#register() };
    return registration.accountUrl.catch((error: unknown) => {
      registration = undefined;
      throw error;
    });
  }

  async #register(): Promise<string> {
    const { email } = this.#settings;
    const client = this.#client();
    // The library updates an account that exists, and an authority may refuse an update without a list of contacts.
    await client.createAccount({ termsOfServiceAgreed: true, contact: email ? [`mailto:${email}`] : [] });
    return client.getAccountUrl();
  }

  #client(accountUrl?: string): Client {
    const options = { directoryUrl: this.#settings.directory, accountKey: this.#accountKey };
    const client = new acme.Client({ ...options, ...(accountUrl && { accountUrl }) });
    this.#transport.carry(client);
    return client;
  }
}

async function acceptChallenges(client: Client, order: Order): Promise<void> {
  for (const { status, challenges } of await client.getAuthorizations(order)) {
    if (status !== "pending") continue;
    const challenge = challenges.find(({ type }) => type === "http-01");
    if (challenge === undefined)
      throw new AuthorityError({ type: "", detail: "it offers no HTTP-01 challenge for the name" });
    // An authority calls it malformed when the challenge has ended meanwhile. The next look shows the outcome.
    if (challenge.status === "pending") await client.completeChallenge(challenge).catch(unless("malformed"));
  }
}

/** Finds the error of an invalid order. An order without any error has expired. */
async function whyInvalid(client: Client, order: Order): Promise<OrderProgress> {
  const authorizations = await client.getAuthorizations(order).catch(() => []);
  const errors = authorizations.flatMap(({ challenges }) => challenges.map(({ error }) => error));
  const error = [...errors, order.error].find(Boolean);
  if (error) throw new AuthorityError(problemIn(error));
  return { status: "gone" };
}

function issued(chain: string, key: string): OrderProgress {
  try {
    return { status: "issued", bundle: readCertificateBundle(Buffer.from(`${chain}\n${key}`)) };
  } catch (error) {
    if (!(error instanceof TextError)) throw error;
    throw new AuthorityError({ type: "", detail: `its certificate is useless: ${error.message}` });
  }
}

function unless(type: string): (error: unknown) => void {
  return (error) => {
    if (!(error instanceof AuthorityError) || error.problem.type !== type) throw error;
  };
}
