// Calls the daemon: the handshake, Docker's paths, and errors. Each command has one instance.
import { compareVersions, errorMessageIn, readAll } from "../base/index.ts";
import { CliError, ConnectionError, DaemonError, hasCode, isNotFound } from "./errors.ts";
import { apiVersionMax, cannotConnect } from "./host.ts";
import { type Address, type HttpResponse, type Io } from "./io.ts";

export interface ClientOptions {
  readonly address: Address;
  /** The address as the user wrote it, for the error when nobody answers. */
  readonly host: string;
  /** The kind of daemon, for the same error. Skep by default. */
  readonly daemon?: "Docker" | "Skep";
  /** A further line for that error. */
  readonly connectHint?: string;
  /** Parameters for each request that may write. */
  readonly writeQuery?: Query;
}

export interface Handshake {
  readonly apiVersion: string;
  readonly isSkep: boolean;
  readonly skepVersion: string | undefined;
  /** The daemon's own newest version, which this client may not know. */
  readonly offeredVersion: string;
}

export type Query = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;

export interface CallOptions {
  readonly query?: Query;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
  readonly upload?: AsyncIterable<Uint8Array>;
  readonly signal?: AbortSignal;
  /** The response may be silent for any time, such as logs that are followed. */
  readonly isEndless?: boolean;
  /** Sends the path without the negotiated version: the default for Skep's own paths, and for those with a version. */
  readonly isExact?: boolean;
}

/**
 * The client gives up on a daemon that sends and reads nothing for this long. Leaving a swarm can take 75 s.
 * @limit Requests: response timeout of all other commands
 */
export const idleTimeoutMs = 2 * 60_000;

/** The longest answer: none of Skep's is longer. */
const answerBytesMax = 256 * 1024 * 1024;

const unknownRouteText = "this command needs a newer Skep on this node and on the leader";

export class Client {
  private readonly options: ClientOptions;
  private readonly io: Io;
  private handshake: Promise<Handshake> | undefined;

  constructor(options: ClientOptions, io: Io) {
    this.options = options;
    this.io = io;
  }

  get address(): Address {
    return this.options.address;
  }

  /** The address as the user wrote it. */
  get host(): string {
    return this.options.host;
  }

  /** The `--timeout` that this client's requests give the tasks that they stop. */
  get stopTimeoutMs(): number {
    const seconds = Number(this.options.writeQuery?.["t"] ?? 0);
    return seconds < 0 ? Number.POSITIVE_INFINITY : seconds * 1000;
  }

  /** A client for the same daemon. Its calls end with this signal, unless they have their own. */
  until(signal: AbortSignal): Client {
    const transport: Io["transport"] = (address, request) => this.io.transport(address, { signal, ...request });
    return new Client(this.options, { ...this.io, transport });
  }

  /** A client for the same daemon, which runs `prepare` before each request that may write. */
  beforeWrites(prepare: () => Promise<unknown>): Client {
    const transport: Io["transport"] = async (address, request) => {
      if (request.method !== "GET" && request.method !== "HEAD") await prepare();
      return this.io.transport(address, request);
    };
    const client = new Client(this.options, { ...this.io, transport });
    client.handshake = this.handshake;
    return client;
  }

  /** A client for the same daemon, which adds these parameters to each request that may write. */
  withWriteQuery(writeQuery: Query): Client {
    const client = new Client({ ...this.options, writeQuery: { ...this.options.writeQuery, ...writeQuery } }, this.io);
    client.handshake = this.handshake;
    return client;
  }

  async get<T>(path: string, options: CallOptions = {}): Promise<T> {
    return this.call<T>("GET", path, options);
  }

  async post<T>(path: string, options: CallOptions = {}): Promise<T> {
    return this.call<T>("POST", path, options);
  }

  async delete<T = void>(path: string, options: CallOptions = {}): Promise<T> {
    return this.call<T>("DELETE", path, options);
  }

  /** Returns a response of any length, to be read as it comes. */
  async stream(path: string, options: CallOptions = {}, method = "GET"): Promise<HttpResponse> {
    const isExact = options.isExact ?? /^\/(skep\/|v\d)/.test(path);
    const version = isExact ? "" : `/v${(await this.negotiate()).apiVersion}`;
    const response = await this.send(method, `${version}${path}`, options);
    const { status, headers } = response;
    if (status < 400) return response;
    const error = new DaemonError(
      status,
      extractErrorMessage(await readBodyText(response), status),
      headers["skep-error"],
    );
    const lacksRoute = hasCode(error, "unknown-route") && path.includes("/skep/v1/");
    throw lacksRoute ? new DaemonError(status, unknownRouteText, "unknown-route") : error;
  }

  /** HEAD /_ping, called until it succeeds once: finds the newest version that both sides support. */
  negotiate(): Promise<Handshake> {
    this.handshake ??= this.ping().catch((error: unknown) => {
      this.handshake = undefined;
      throw error;
    });
    return this.handshake;
  }

  private async call<T>(method: string, path: string, options: CallOptions): Promise<T> {
    const text = await readBodyText(await this.stream(path, options, method));
    return (text.trim() === "" ? undefined : parseAnswer(text)) as T;
  }

  private async ping(): Promise<Handshake> {
    const { status, headers, body } = await this.send("HEAD", "/_ping", {});
    for await (const _ of body) continue;
    // An error without a version says nothing about the version. With the oldest one, options of the user would be
    // dropped.
    if (status >= 400 && headers["api-version"] === undefined) {
      // Skep has refused the credential. Only the response to a GET has the reason.
      if (headers["skep-error"] !== undefined) await this.get("/_ping", { isExact: true });
      throw new DaemonError(
        status,
        `cannot get the API version of ${this.options.host}: it responded with status ${status}`,
      );
    }
    const pinned = this.io.env["DOCKER_API_VERSION"];
    const offered = headers["api-version"] ?? "1.24";
    const common = compareVersions(offered, apiVersionMax) < 0 ? offered : apiVersionMax;
    return {
      apiVersion: pinned === undefined || pinned === "" ? common : pinned,
      isSkep: headers["skep-version"] !== undefined,
      skepVersion: headers["skep-version"],
      offeredVersion: offered,
    };
  }

  private async send(method: string, path: string, options: CallOptions): Promise<HttpResponse> {
    const body = options.body === undefined ? undefined : `${JSON.stringify(options.body)}\n`;
    try {
      return await this.io.transport(this.options.address, {
        method,
        path:
          path + queryText({ ...(method !== "GET" && method !== "HEAD" && this.options.writeQuery), ...options.query }),
        headers: { "User-Agent": "Skep-Client (linux)", ...(body === undefined ? {} : jsonHeader), ...options.headers },
        ...(body === undefined ? {} : { body }),
        ...(options.upload === undefined ? {} : { upload: options.upload }),
        ...(options.signal === undefined ? {} : { signal: options.signal }),
        ...(options.isEndless === true ? {} : { silenceMaxMs: idleTimeoutMs }),
      });
    } catch (error) {
      if (options.signal?.aborted === true) throw options.signal.reason;
      const { host, daemon, connectHint } = this.options;
      const failure = cannotConnect(host, error, daemon);
      const isUnanswered = connectHint && path === "/_ping" && failure instanceof ConnectionError;
      throw isUnanswered ? new ConnectionError(`${failure.message}\n${connectHint}`, 1, error) : failure;
    }
  }
}

/** Undefined: the daemon does not have the object. */
export function unlessNotFound<T>(answer: Promise<T>): Promise<T | undefined> {
  return answer.catch((error: unknown) => (isNotFound(error) ? undefined : Promise.reject(error)));
}

const jsonHeader = { "Content-Type": "application/json" };

async function readBodyText(response: HttpResponse): Promise<string> {
  const tooLong = () => new CliError(`the daemon's response is longer than ${answerBytesMax} bytes`);
  return (await readAll(response.body, answerBytesMax, tooLong)).toString();
}

function parseAnswer(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new CliError(`the daemon's response is not JSON: ${text.slice(0, 200).trim()}`, 1, error);
  }
}

/** The errors of a daemon name Docker's commands, such as `Use "docker swarm init" …`. Here they must name Skep's. */
function extractErrorMessage(text: string, status: number): string {
  const message = (errorMessageIn(text) ?? text).trim();
  const shown = message === "" ? `request returned ${status} and no message` : message;
  return shown.replace(/"docker (swarm|node|service|info)\b/g, '"skep $1');
}

function queryText(query: Query = {}): string {
  const pairs = Object.entries(query)
    .filter(([, value]) => value !== undefined)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([key, values]) => [values].flat().map((value) => [key, value] as const))
    .map(([key, value]) => `${key}=${encodeURIComponent(String(value)).replaceAll("%20", "+")}`);
  return pairs.length === 0 ? "" : `?${pairs.join("&")}`;
}

/** `filters` in the CLI's form: keys and values sorted; absent when there are none. */
export function filtersParam(filters: Readonly<Record<string, readonly string[]>>): string | undefined {
  const keys = Object.keys(filters).sort();
  if (keys.length === 0) return undefined;
  const sets = keys.map((key) => [
    key,
    Object.fromEntries([...(filters[key] ?? [])].sort().map((value) => [value, true])),
  ]);
  return JSON.stringify(Object.fromEntries(sets));
}

/** An id or name as one segment of a path. */
export function segment(name: string): string {
  return encodeURIComponent(name).replace(/%(24|26|2B|2C|3A|3B|3D|40)/g, decodeURIComponent);
}
