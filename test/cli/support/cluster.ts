// Runs commands against the API of a whole cluster in memory, on its virtual clock.
import { resolve } from "node:path";
import { Api, type ApiBody, type ApiModules, type Caller } from "../../../src/api/index.ts";
import type { EngineHttp } from "../../../src/api/modules.ts";
import { readAll, SwarmError, silentLog, silentMetrics, sleep } from "../../../src/base/index.ts";
import { type HttpTransport, type Io, runCli } from "../../../src/cli/index.ts";
import { createInsight } from "../../../src/manager/insight/index.ts";
import { FakeNode } from "../../api/fixture.ts";
import type { SimCluster } from "../../simulator/cluster/index.ts";
import { answer, fakeIo } from "./io.ts";
import type { Screen } from "./screen.ts";

export interface CommandOptions {
  /** The names are relative to the working directory. */
  readonly files?: Readonly<Record<string, string>>;
  readonly stdin?: string;
  readonly env?: Readonly<Record<string, string>>;
  /** Whether errors go to `out` too, as on a terminal. */
  readonly isMerged?: boolean;
  /** Takes both outputs. */
  readonly screen?: Screen;
  /** Whether stdin and both outputs are a terminal. */
  readonly isInteractive?: boolean;
  readonly interruptAtMs?: number;
  readonly runProgram?: Io["runProgram"] | undefined;
}

const commandMaxMs = 30 * 60_000;
/** A leader answers a repeated request id from memory, so two APIs of one cluster must not count alike. */
let count = 0;
const newId = () => `request${++count}`;

interface ClusterOptions {
  /** The daemon lacks the routes of Skep for which the CLI has a fallback on Docker's own swarm. */
  readonly isLikeDocker?: boolean;
  /** The paths of the routes that the leader does not know. */
  readonly lacks?: RegExp | undefined;
  readonly caller?: Caller;
  /** A command fails when the leader dies, as its connection would. Otherwise a request may never end. */
  readonly breaksWithLeader?: boolean;
  /** Each request waits for this. */
  readonly onRequest?: (path: string) => Promise<void>;
  /** Answers the look-up of an image, as the engine would. */
  readonly registry?: (image: string, auth: string | undefined) => ReturnType<typeof answer>;
}

export function commandLineOf(
  cluster: SimCluster,
  { isLikeDocker = false, registry, caller, onRequest, lacks, breaksWithLeader }: ClusterOptions = {},
) {
  const { clock } = cluster;
  const api = transportOf(cluster, isLikeDocker, caller);
  const transport: HttpTransport = async (address, request) => {
    if (onRequest) await onRequest(request.path);
    if (lacks?.test(request.path.replace(/\?.*/, ""))) return answer(404, { message: "page not found" });
    const [, image] = /\/distribution\/(.+)\/json$/.exec(request.path) ?? [];
    return registry && image
      ? registry(decodeURIComponent(image), request.headers["X-Registry-Auth"])
      : api(address, request);
  };
  return async (line: string | readonly string[], options: CommandOptions = {}) => {
    const { files = {}, stdin = "", env = {}, interruptAtMs, screen } = options;
    const named = Object.entries(files).map(([name, text]) => [resolve(name), text] as const);
    const terminal = options.isInteractive && { isTerminal: true, hasKeyboard: true };
    const fake = fakeIo({ ...terminal, transport, stdin, env, files: Object.fromEntries(named) });
    const io: Io = {
      ...fake,
      runProgram: options.runProgram ?? fake.runProgram,
      stderr: options.isMerged ? fake.stdout : fake.stderr,
      ...(screen && { stdout: screen, stderr: screen, terminal: { ...fake.terminal, size: () => screen } }),
      now: () => clock.now(),
      monotonic: () => clock.monotonic(),
      sleep: (ms, signal = new AbortController().signal) => sleep(clock, ms, signal),
    };
    if (interruptAtMs !== undefined) clock.after(interruptAtMs, fake.interrupt);
    const running = runCli(typeof line === "string" ? line.split(" ") : line, io);
    const program = breaksWithLeader ? cluster.managers.leader?.program : undefined;
    const broken = new Promise<number>((resolve) => program?.onEnd(() => resolve(1)));
    const exit = await cluster.do(program ? Promise.race([running, broken]) : running, commandMaxMs);
    return { exit, out: fake.out(), err: fake.err() };
  };
}

export function transportOf(
  cluster: SimCluster,
  isLikeDocker: boolean,
  caller: Caller = { kind: "local" },
): HttpTransport {
  return apiTransport(apiOf(cluster), caller, isLikeDocker);
}

const absent = () => Promise.reject(new SwarmError("Unavailable", "not in this test"));

export function apiOf(
  cluster: SimCluster,
  node = new FakeNode(),
  fetch: EngineHttp["fetch"] = absent,
  status: ApiModules["status"] = absent,
): Api {
  return new Api(
    { version: "0.11.0" },
    {
      node: Object.assign(node, {
        control: () => cluster.leading?.control,
        leading: () => cluster.leading,
      }),
      engine: { address: "none", fetch },
      clock: cluster.clock,
      log: silentLog,
      metrics: silentMetrics,
      interfaces: () => [],
      status,
      newId,
      insight: async () => createInsight(async () => undefined),
    },
  );
}

export function apiTransport(api: Api, caller: Caller, isLikeDocker = false): HttpTransport {
  return async (_, { method, path: url, headers, body = "", upload, signal = new AbortController().signal }) => {
    const [path = "", query = ""] = url.split("?");
    if (isLikeDocker && /\/skep\/v1\/(convergence|stacks\/plan)$/.test(path))
      return answer(404, { message: "page not found" });
    const bytes = upload ? await readAll(upload, 2 ** 22, () => new Error("the body is too long")) : Buffer.from(body);
    const request = { id: newId(), method, path, query, headers: lowerCase(headers), body: bytes };
    const reply = await api.handle({ caller, ...request, closed: () => signal });
    if ("passToEngine" in reply) return answer(502, { message: "no engine in this test" });
    return { ...reply, headers: lowerCase({ ...api.headers(), ...reply.headers }), body: chunksOf(reply.body) };
  };
}

function lowerCase(headers: Readonly<Record<string, string>>): Record<string, string> {
  return Object.fromEntries(Object.entries(headers).map(([name, value]) => [name.toLowerCase(), value]));
}

async function* chunksOf(body: ApiBody): AsyncGenerator<Uint8Array> {
  if (body.kind === "bytes") yield body.bytes;
  else yield* body.kind === "pieces" ? body.pieces : body.stream;
}
