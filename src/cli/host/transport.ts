// HTTP to a daemon over a unix socket, TCP or ssh, with Node's own client.

import {
  Agent,
  type ClientRequest,
  type IncomingMessage,
  request as plainRequest,
  type RequestOptions,
} from "node:http";
import { request as tlsRequest } from "node:https";
import type { PeerCertificate } from "node:tls";
import { consumed } from "../../base/host/index.ts";
import { decodePemWith, drained, writeAndFree } from "../../base/index.ts";
import { CliError } from "../errors.ts";
import type { Address, HttpRequest, HttpResponse, HttpTransport, TlsFiles } from "../io.ts";
import { requestsAtOnce } from "../parallel.ts";
import { fileErrorText, readTextFile } from "../text-file.ts";
import { openFile } from "./files.ts";
import type { Machines } from "./machines.ts";

type Direct = Exclude<Address, { kind: "ssh" }>;

/** Sends requests over HTTP. One connection is kept for the command's calls. */
export function httpTransport(tunnel?: Machines["tunnel"]): HttpTransport {
  const forCalls = new Agent({ keepAlive: true, maxSockets: requestsAtOnce });
  // Streams and uploads may wait for each other, so none of them waits for a connection.
  const forStreams = new Agent({ keepAlive: true });
  return async (address, request) => {
    if (address.kind !== "ssh") return sendDirectly(address, request);
    if (tunnel === undefined) throw new Error("this transport does not support SSH");
    const isRead = request.method === "GET" || request.method === "HEAD";
    return tunnel(address, { isRead, sendTo: (path) => sendDirectly({ kind: "unix", path }, request) }, request.signal);
  };

  async function sendDirectly(address: Direct, request: HttpRequest): Promise<HttpResponse> {
    const options = { ...(await connectionOptions(address)), ...requestOptions(address, request) };
    const agent = request.upload || request.silenceMaxMs === undefined ? forStreams : forCalls;
    const isTls = address.kind === "tcp" && address.tls !== undefined;
    const isPooled = request.headers["Connection"] !== "close";
    return isTls
      ? send(tlsRequest, options, request)
      : send(plainRequest, { ...options, agent: isPooled && agent }, request);
  }
}

async function connectionOptions(address: Direct): Promise<RequestOptions> {
  if (address.kind === "unix") return { socketPath: address.path };
  return {
    host: address.host,
    port: address.port,
    ...(address.tls === undefined ? {} : await tlsOptions(address.tls)),
    ...(address.tls?.acceptsAnyManager && { checkServerIdentity: requireManager }),
  };
}

/** Node has verified the chain and its purpose, so a credential's own certificate does not get here. */
function requireManager(host: string, { subject, issuer }: PeerCertificate): Error | undefined {
  const isManager = subject.CN === "skep-manager" && issuer.CN === "skep-access-ca";
  return isManager ? undefined : new Error(`${host} is not a manager of the credential's swarm`);
}

async function tlsOptions({ verify, ca, cert, key, texts }: TlsFiles): Promise<Record<string, unknown>> {
  if (texts) return { rejectUnauthorized: verify, ...texts };
  const files = Object.entries({ ca, cert, key }).filter(([name]) => verify || name !== "ca");
  const read: Record<string, string> = {};
  for (const [name, path] of files) if (path !== undefined) read[name] = await readPem(name, path);
  return { rejectUnauthorized: verify, ...read };
}

function readPem(name: string, path: string): Promise<string> {
  const decode = (bytes: Uint8Array): string => decodePemWith(name === "key" ? "private key" : "certificate", bytes);
  return readTextFile(path, { openFile }, decode).catch((error: unknown) => {
    const other = `--tls${name === "ca" ? "cacert" : name} selects another file`;
    throw new CliError(`could not read the TLS ${name} file: ${fileErrorText(path, error)} (${other})`);
  });
}

function requestOptions(
  address: Address,
  { method, path, headers, signal, body, silenceMaxMs = 0 }: HttpRequest,
): RequestOptions {
  const length = body === undefined ? {} : { "Content-Length": Buffer.byteLength(body) };
  // A socket file has no host name. Over TCP, Node sends the real name and checks the certificate against this header.
  const host = address.kind === "unix" ? { Host: "api.skep.localhost" } : {};
  return {
    method,
    path,
    headers: { ...host, ...headers, ...length },
    // 0 means no bound. It must be set, because an earlier call on the same connection may have had one.
    timeout: silenceMaxMs,
    ...(signal === undefined ? {} : { signal }),
  };
}

function send(
  open: typeof plainRequest,
  options: RequestOptions,
  { body, upload, silenceMaxMs = 0 }: HttpRequest,
): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    const outgoing = open(options, (incoming) => {
      // A daemon that refuses an upload reads no more of it. The unsent rest would keep this process alive.
      if (upload !== undefined) incoming.once("end", () => outgoing.writableFinished || outgoing.destroy());
      resolve({ ...statusAndHeaders(incoming), body: silenceMaxMs === 0 ? consumed(incoming) : incoming });
    });
    outgoing.on("error", reject);
    outgoing.on("timeout", () =>
      outgoing.destroy(new Error(`timed out: no response for ${Math.round(silenceMaxMs / 1000)} s`)),
    );
    if (upload === undefined) outgoing.end(body);
    else
      sendUpload(upload, outgoing).catch((error: Error) => {
        reject(error);
        outgoing.destroy(error);
      });
  });
}

async function sendUpload(upload: AsyncIterable<Uint8Array>, outgoing: ClientRequest): Promise<void> {
  for await (const chunk of upload) {
    if (!writeAndFree(outgoing, chunk) && !outgoing.destroyed) await drained(outgoing);
    if (outgoing.destroyed) return;
  }
  outgoing.end();
}

function statusAndHeaders(incoming: IncomingMessage): Omit<HttpResponse, "body"> {
  const headers: Record<string, string> = {};
  for (const [name, value] of Object.entries(incoming.headers)) headers[name] = String(value);
  return { status: incoming.statusCode ?? 0, headers };
}
