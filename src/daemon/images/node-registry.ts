// The registry from which this node's engine pulls stored images. It listens on the loopback address from the first pull
// on, and stores nothing. Each pull gets a password of its own, which opens one image until the pull ends.

import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { pipeline } from "node:stream/promises";
import { childController, messageOf, nodeRegistry, SwarmError } from "../../base/index.ts";
import type { ImageBlob } from "../../gen/skep/v1/images.ts";
import { Semaphore } from "../../worker/index.ts";
import { digestOf, type ManagerSource } from "./manager-source.ts";

/** A manager allows a node only a few connections. */
const transfersMax = 6;
const connectionsMax = 256;

interface Pull {
  readonly imageId: string;
  /** The JSON of each manifest by its digest. The image index is also under its tag, the hex part of `imageId`. */
  readonly manifests: ReadonlyMap<string, string>;
  readonly blobs: readonly ImageBlob[];
  readonly signal: AbortSignal;
  /** Why the last transfer failed. */
  failure: unknown;
}

export class NodeRegistry {
  readonly #source: ManagerSource;
  readonly #port: number;
  /** By the value of the header Authorization. */
  readonly #pulls = new Map<string, Pull>();
  readonly #transfers = new Semaphore(() => transfersMax);
  #listening: Promise<Server> | undefined;

  constructor(source: ManagerSource, port: number = nodeRegistry.port) {
    this.#source = source;
    this.#port = port;
  }

  /** Calls `pull` with the value of X-Registry-Auth. */
  async serve(imageId: string, pull: (auth: string) => Promise<void>, signal: AbortSignal): Promise<void> {
    await this.#listen();
    const { manifests, blobs } = await this.#source.manifests(imageId, signal);
    const byName = new Map(manifests.map((text) => [digestOf(text), text]));
    byName.set(imageId.slice(imageId.lastIndexOf(":") + 1), manifests[0] ?? "");
    const login = { username: "skep", password: randomBytes(24).toString("hex") };
    const header = `Basic ${Buffer.from(`${login.username}:${login.password}`).toString("base64")}`;
    const stop = childController(signal);
    const open: Pull = { imageId, manifests: byName, blobs, signal: stop.signal, failure: undefined };
    this.#pulls.set(header, open);
    try {
      const json = JSON.stringify({ ...login, serveraddress: `${nodeRegistry.host}:${this.#port}` });
      await pull(Buffer.from(json).toString("base64").replaceAll("+", "-").replaceAll("/", "_"));
    } catch (error) {
      // The engine only says that a download broke off.
      throw !signal.aborted && open.failure instanceof SwarmError ? open.failure : error;
    } finally {
      this.#pulls.delete(header);
      stop.abort();
    }
  }

  async close(): Promise<void> {
    const server = await this.#listening?.catch(() => undefined);
    this.#listening = undefined;
    server?.close();
    server?.closeAllConnections();
  }

  #listen(): Promise<Server> {
    this.#listening ??= (async () => {
      const server = createServer((request, response) => void this.#answer(request, response));
      server.maxConnections = connectionsMax;
      try {
        await once(server.listen(this.#port, nodeRegistry.host), "listening");
        return server.unref();
      } catch (error) {
        this.#listening = undefined;
        const why = `its local registry cannot listen on port ${this.#port} of ${nodeRegistry.host}: ${messageOf(error)}`;
        throw new SwarmError("FailedPrecondition", `this node cannot pull stored images, because ${why}`);
      }
    })();
    return this.#listening;
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method, url = "", headers } = request;
    response.setHeader("Docker-Distribution-Api-Version", "registry/2.0");
    const pull = this.#pulls.get(headers.authorization ?? "");
    if (pull === undefined)
      return refuse(response.setHeader("WWW-Authenticate", 'Basic realm="skep"'), 401, "UNAUTHORIZED");
    if (method !== "GET" && method !== "HEAD") return refuse(response, 405, "UNSUPPORTED");
    if (url === "/v2/") return void response.end();
    const [, kind, name = ""] = /\/(manifests|blobs)\/([\w:]+)(?:\?|$)/.exec(url) ?? [];
    const manifest = pull.manifests.get(name);
    if (manifest !== undefined) return sendManifest(manifest, response);
    const blob = kind === "blobs" ? pull.blobs.find(({ digest }) => digest === name) : undefined;
    if (blob === undefined) return refuse(response, 404, kind === "blobs" ? "BLOB_UNKNOWN" : "MANIFEST_UNKNOWN");
    await this.#sendBlob(pull, blob, request, response);
  }

  async #sendBlob(
    pull: Pull,
    { digest, bytes }: ImageBlob,
    request: IncomingMessage,
    response: ServerResponse,
  ): Promise<void> {
    const asked = Number(/^bytes=(\d{1,15})-$/.exec(request.headers.range ?? "")?.[1] ?? 0);
    const offset = asked < bytes ? asked : 0;
    const writeHead = (): ServerResponse =>
      response.writeHead(offset > 0 ? 206 : 200, {
        "Content-Type": "application/octet-stream",
        "Content-Length": bytes - offset,
        "Docker-Content-Digest": digest,
        ...(offset > 0 && { "Content-Range": `bytes ${offset}-${bytes - 1}/${bytes}` }),
      });
    if (request.method === "HEAD") return void writeHead().end();
    const stop = childController(pull.signal);
    response.once("close", () => stop.abort());
    const send = async (): Promise<void> => {
      const chunks = this.#source.blob(pull.imageId, digest, offset, stop.signal)[Symbol.asyncIterator]();
      // A missing layer gets a status that the engine does not retry.
      const first = await chunks.next();
      writeHead().write(first.done ? "" : first.value);
      await pipeline({ [Symbol.asyncIterator]: () => chunks }, response);
    };
    await this.#transfers.run(0, send, stop.signal).catch((error: unknown) => {
      if (error instanceof SwarmError) pull.failure = error;
      if (response.headersSent) response.destroy();
      else refuse(response, 404, "BLOB_UNKNOWN");
    });
  }
}

function sendManifest(text: string, response: ServerResponse): void {
  const { mediaType } = JSON.parse(text) as { mediaType: string };
  response.writeHead(200, {
    "Content-Type": mediaType,
    "Content-Length": text.length,
    "Docker-Content-Digest": digestOf(text),
  });
  response.end(text);
}

function refuse(response: ServerResponse, status: number, code: string): void {
  const errors = [{ code, message: code.toLowerCase().replace("_", " ") }];
  response.writeHead(status, { "Content-Type": "application/json" }).end(JSON.stringify({ errors }));
}
