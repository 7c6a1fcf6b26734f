// The embedded engine over HTTP, in Docker's JSON: ping, version, info, images, events, and containers (list, inspect,
// logs, stop, kill). It is a pure handler; the api area connects it to a socket. Everything else answers 501 and says
// so.

import { frameOf, httpStatusOf, messageOf, onAbort, SwarmError } from "../../base/index.ts";
import { apiVersionMax } from "../bounds.ts";
import type { EmbeddedContainer } from "./container.ts";
import { containerJson, eventJson, imageJson, infoJson, summaryJson, versionJson } from "./encode.ts";
import type { EmbeddedEngine } from "./engine.ts";
import type { EngineEvent } from "./events.ts";
import { containerFilter, eventFilter, parseFilters } from "./filters.ts";
import { familiarName } from "./images.ts";
import { embeddedVersion } from "./info.ts";
import { stubRoutes } from "./stub-routes.ts";

export interface EmbeddedRequest {
  readonly method: string;
  /** Escaped, with or without `/v1.50`, without the query. */
  readonly path: string;
  /** Without the question mark. */
  readonly query: string;
  /** Ends streams. */
  readonly signal: AbortSignal;
}

export interface EmbeddedResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | AsyncIterable<Uint8Array>;
}

interface RouteContext {
  readonly engine: EmbeddedEngine;
  readonly query: URLSearchParams;
  readonly signal: AbortSignal;
  /** The part of the path that names a container. */
  readonly name: string;
}

type Handler = (context: RouteContext) => EmbeddedResponse | Promise<EmbeddedResponse>;

const routes: readonly (readonly [method: string, path: RegExp, handler: Handler])[] = [
  ["HEAD", /^\/_ping$/, () => respond(200, "", "text/plain; charset=utf-8")],
  ["GET", /^\/_ping$/, () => respond(200, "OK", "text/plain; charset=utf-8")],
  ["GET", /^\/version$/, () => json(versionJson())],
  ["GET", /^\/info$/, async ({ engine, signal }) => json(infoJson(engine, await engine.info(signal)))],
  ["GET", /^\/images\/json$/, ({ engine }) => json(engine.images.map(imageJson))],
  ["GET", /^\/containers\/json$/, listContainers],
  ["GET", /^\/containers\/([^/]+)\/json$/, inspectContainer],
  ["GET", /^\/containers\/([^/]+)\/logs$/, containerLogs],
  ["POST", /^\/containers\/([^/]+)\/stop$/, stopContainer],
  ["POST", /^\/containers\/([^/]+)\/kill$/, killContainer],
  ["GET", /^\/events$/, streamEvents],
  // All its networks belong to services, so none is removed.
  ["POST", /^\/networks\/prune$/, () => json({ NetworksDeleted: null })],
  ["GET", /^\/images\/(.+)\/json$/, inspectImage],
  ...stubRoutes.map(([path, buildBody]) => {
    const handler: Handler = ({ name, query }) => json(buildBody(name, query.get("filters")));
    return ["GET", path, handler] as const;
  }),
];

/** Never throws: a failure is a response, too. */
export async function handleEmbedded(engine: EmbeddedEngine, request: EmbeddedRequest): Promise<EmbeddedResponse> {
  try {
    const path = request.path.replace(/^\/v1\.\d+(?=\/)/, "");
    for (const [method, pattern, handler] of routes) {
      const match = method === request.method ? pattern.exec(path) : null;
      if (!match) continue;
      await engine.ping(request.signal);
      const name = decodeURIComponent(match[1] ?? "");
      return await handler({ engine, query: new URLSearchParams(request.query), signal: request.signal, name });
    }
    const why = `${request.method} ${path} is not supported by the embedded engine; it needs a Docker Engine (--engine)`;
    throw new SwarmError("Unimplemented", why);
  } catch (error) {
    return responseForError(error);
  }
}

function listContainers({ engine, query }: RouteContext): EmbeddedResponse {
  const filters = parseFilters(query.get("filters"));
  const all = isTrue(query.get("all")) || filters.has("status");
  const matches = containerFilter(filters);
  const matching = engine.containers.filter((each) => (all || each.phase.kind === "running") && matches(each));
  const limit = Number(query.get("limit") ?? 0);
  const nowMs = engine.clock.now();
  const rows = (limit > 0 ? matching.slice(0, limit) : matching).map((each) =>
    summaryJson(each, imageId(engine, each), nowMs),
  );
  return json(rows);
}

function inspectContainer({ engine, name }: RouteContext): EmbeddedResponse {
  const container = findContainer(engine, name);
  return json(containerJson(container, imageId(engine, container)));
}

function containerLogs({ engine, query, name, signal }: RouteContext): EmbeddedResponse {
  const container = findContainer(engine, name);
  const wanted = new Set((["stdout", "stderr"] as const).filter((stream) => isTrue(query.get(stream))));
  if (wanted.size === 0) {
    throw new SwarmError("InvalidArgument", "Bad parameters: you must choose at least one stream");
  }
  const isRaw = container.config.Tty === true;
  const body = logBytes(engine, container, query, wanted, isRaw, signal);
  return respond(200, body, `application/vnd.docker.${isRaw ? "raw" : "multiplexed"}-stream`);
}

function inspectImage({ engine, name }: RouteContext): EmbeddedResponse {
  const image = engine.images.find((each) => each.name === familiarName(name) || each.id === name);
  if (image === undefined) throw new SwarmError("NotFound", `No such image: ${name}`);
  const created = new Date(image.pulledWallMs).toISOString();
  return json({ ...imageJson(image), Created: created, Architecture: "amd64", Os: "linux", Config: {} });
}

async function* logBytes(
  engine: EmbeddedEngine,
  container: EmbeddedContainer,
  query: URLSearchParams,
  wanted: ReadonlySet<string>,
  isRaw: boolean,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const tail = /^\d+$/.test(query.get("tail") ?? "") ? { tail: Number(query.get("tail")) } : {};
  const options = { follow: isTrue(query.get("follow")), since: query.get("since") ?? "0", ...tail };
  for await (const { stream, timestamp, line } of engine.logs(container.id, options, signal)) {
    if (!wanted.has(stream)) continue;
    const text = `${isTrue(query.get("timestamps")) ? `${timestamp} ` : ""}${new TextDecoder().decode(line)}\n`;
    const payload = new TextEncoder().encode(text);
    yield isRaw ? payload : frameOf(stream === "stdout" ? 1 : 2, payload);
  }
}

async function stopContainer({ engine, query, name, signal }: RouteContext): Promise<EmbeddedResponse> {
  const container = findContainer(engine, name);
  if (container.phase.kind !== "running") return respond(304, "");
  const t = query.get("t");
  if (t !== null && !/^-?\d+$/.test(t))
    throw new SwarmError("InvalidArgument", `invalid stop timeout ${JSON.stringify(t)}`);
  await engine.stop(container.id, t === null ? undefined : Number(t), signal);
  return respond(204, "");
}

async function killContainer({ engine, query, name, signal }: RouteContext): Promise<EmbeddedResponse> {
  const container = findContainer(engine, name);
  if (container.phase.kind !== "running") {
    return errorResponse(409, `Cannot kill container: ${name}: Container ${container.id} is not running`);
  }
  await engine.kill(container.id, query.get("signal") ?? "SIGKILL", signal);
  return respond(204, "");
}

function streamEvents({ engine, query, signal }: RouteContext): EmbeddedResponse {
  const matches = eventFilter(parseFilters(query.get("filters")));
  const since = query.get("since");
  const until = query.get("until");
  const sinceMs = since === null ? undefined : Number(since) * 1000;
  const untilMs = until === null ? Number.POSITIVE_INFINITY : Number(until) * 1000;
  if (Number.isNaN(sinceMs ?? 0) || Number.isNaN(untilMs)) {
    throw new SwarmError("InvalidArgument", "since and until must be Unix timestamps");
  }
  return respond(200, eventBytes(engine, sinceMs, untilMs, matches, signal));
}

async function* eventBytes(
  engine: EmbeddedEngine,
  sinceMs: number | undefined,
  untilMs: number,
  matches: (event: EngineEvent) => boolean,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array, void, undefined> {
  const end = new AbortController();
  const unlisten = onAbort(signal, () => end.abort(signal.reason));
  const timer = engine.clock.after(untilMs - engine.clock.now(), () => end.abort());
  try {
    // As in Docker, `until` alone also asks for earlier events.
    const from = sinceMs === undefined && untilMs === Number.POSITIVE_INFINITY ? engine.nextEvent : 0;
    for await (const event of engine.eventStream(from, untilMs > engine.clock.now(), end.signal)) {
      if (event.wallMs >= (sinceMs ?? 0) && event.wallMs <= untilMs && matches(event))
        yield new TextEncoder().encode(eventJson(event));
    }
  } catch (error) {
    // The requested time is over, which is not a failure.
    if (!end.signal.aborted || signal.aborted) throw error;
  } finally {
    timer.cancel();
    unlisten();
  }
}

/** Docker's order: the full id, then the name, then the only id with this start. */
function findContainer(engine: EmbeddedEngine, name: string): EmbeddedContainer {
  const { containers } = engine;
  const exact =
    containers.find(({ id }) => id === name) ?? containers.find((each) => each.name === name.replace(/^\//, ""));
  if (exact) return exact;
  const [first, second] = containers.filter(({ id }) => id.startsWith(name));
  if (!first) throw new SwarmError("NotFound", `No such container: ${name}`);
  if (second) throw new SwarmError("InvalidArgument", `multiple IDs found with provided prefix: ${name}`);
  return first;
}

function imageId(engine: EmbeddedEngine, container: EmbeddedContainer): string {
  const name = familiarName(container.config.Image);
  return engine.images.find((image) => image.name === name)?.id ?? "";
}

/** Docker's loose reading of a boolean in a query. */
function isTrue(value: string | null): boolean {
  return value !== null && !["", "0", "no", "false", "none"].includes(value.toLowerCase());
}

function json(value: object): EmbeddedResponse {
  return respond(200, `${JSON.stringify(value)}\n`);
}

function responseForError(error: unknown): EmbeddedResponse {
  const status = error instanceof URIError ? 400 : error instanceof SwarmError ? httpStatusOf[error.kind] : 500;
  return errorResponse(status, messageOf(error));
}

function errorResponse(status: number, message: string): EmbeddedResponse {
  return respond(status, `${JSON.stringify({ message })}\n`);
}

function respond(status: number, body: EmbeddedResponse["body"], contentType = "application/json"): EmbeddedResponse {
  const headers = {
    "Api-Version": apiVersionMax,
    "Docker-Experimental": "false",
    Ostype: "linux",
    Server: `Skep/${embeddedVersion} (linux)`,
    ...(status === 204 || status === 304 ? {} : { "Content-Type": contentType }),
  };
  return { status, headers, body };
}
