// The client of a real Docker Engine. Each method of `Engine` is one bounded call of Docker's API.

import { type Clock, engineNameOf, isKind, SwarmError, sleep, storedImageId, tryParseJson } from "../../base/index.js";
import type { SocketAddress } from "../address.js";
import type { AttachedContainer } from "../attached.js";
import { bounds } from "../bounds.js";
import type {
  Container,
  ContainerEvent,
  ContainerStats,
  ContainerSummary,
  CreateContainer,
  CreateNetwork,
  EndpointConfig,
  Engine,
  EngineInfo,
  EngineNetwork,
  LogConfig,
  LogLine,
  LogOptions,
  Outage,
  PullProgress,
  UserIds,
  UserQuery,
} from "../engine.js";
import type { CopyConfig, ExecConfig, ExecProcess } from "../exec.js";
import type { ImageStore } from "../images.js";
import type { EngineVolume } from "../volumes.js";
import { attach } from "./attach.js";
import { attachedCandidateIds, parseAttachedContainer } from "./attached.js";
import { withCreatingBinds } from "./binds.js";
import { eventNames, parseContainer, parseContainerSummary, parseEvent } from "./container.js";
import { startCopy } from "./copy.js";
import { rejectUnsupportedOptions } from "./create.js";
import { pullFailure, RemovalInProgress, UnsupportedVersion, unreachable, withoutCredentials } from "./errors.js";
import { type ExecCalls, startExec } from "./exec.js";
import { type Call, EngineHttp, type EngineResponse, path, type Query } from "./http.js";
import { ImageUsers } from "./image-user.js";
import { parseImage } from "./images.js";
import { parseInfo } from "./info.js";
import { items, object, text } from "./json.js";
import { jsonValues } from "./json-stream.js";
import { linkArchive } from "./link-archive.js";
import { Liveness } from "./liveness.js";
import { framedLines, rawLines } from "./logs.js";
import { networkIdOfEvent, parseConfigOnlyNetwork, parseNetwork, planNetworkJoins } from "./network.js";
import { outageFromEvents } from "./outage.js";
import { followPull } from "./pull.js";
import { lookupName, pullParts } from "./reference.js";
import { parseStats } from "./stats.js";
import { negotiateApiVersion } from "./version.js";
import { parseVolumes } from "./volumes.js";

type Request = Omit<Call, "quick"> & { readonly quick?: boolean };

/** Offers a stored image to the engine while `pull` runs, which gets the value of X-Registry-Auth. */
export type ServeImage = (id: string, pull: (auth: string) => Promise<void>, signal: AbortSignal) => Promise<void>;

export class DockerEngine implements Engine {
  slackMs = 0;
  readonly #address: SocketAddress;
  readonly #clock: Clock;
  readonly #serveImage: ServeImage | undefined;
  readonly #http: EngineHttp;
  readonly #liveness: Liveness;
  /**
   * The API version chosen for this engine. It is dropped when the engine goes away, because another one may follow.
   */
  #version: string | undefined;
  /** They change only when the engine restarts, which ends its stream of events. */
  #logDefaults: LogConfig | undefined;

  readonly imageStore: ImageStore = {
    list: async (signal) => (await this.#listAll("/images/json", "list images", signal)).map(parseImage),
    usedIds: async (signal) =>
      (await this.#listAll("/containers/json", "list containers", signal)).map((each) => text(object(each)["ImageID"])),
    idOf: async (image, signal) => (await this.imageStore.describe?.(image, signal))?.id,
    describe: async (image, signal) => {
      const request = { what: `image ${image}`, signal, quick: true };
      const answer = await ignoreNotFound(this.#send("GET", path`/images/${lookupName(image)}/json`, request));
      if (answer === undefined) return undefined;
      const json = object(tryParseJson(answer.body));
      const labels = Object.entries(object(object(json["Config"])["Labels"]));
      return { ...parseImage(json), labels: Object.fromEntries(labels.map(([key, value]) => [key, text(value)])) };
    },
    remove: async (image, signal) => {
      // A parent image may belong to the user.
      const request = { what: `remove image ${image}`, signal, query: { noprune: "1" }, boundMs: bounds.workMs };
      await ignoreNotFound(this.#send("DELETE", path`/images/${image}`, request));
    },
  };
  readonly #users = new ImageUsers({
    inspectImage: (image, signal) => this.#inspectImage(image, signal),
    create: (name, body, signal) =>
      this.#create("/containers/create", {
        what: `create ${name}`,
        signal,
        query: { name },
        body,
        boundMs: bounds.workMs,
      }),
    remove: (id, signal) => this.remove(id, signal),
    archive: async (id, file, signal) => {
      const request = { what: `read ${file} in ${id}`, signal, query: { path: file }, boundMs: bounds.workMs };
      const answer = await ignoreNotFound(this.#send("GET", path`/containers/${id}/archive`, request));
      return answer && Buffer.from(answer.body);
    },
  });

  constructor(
    options: { readonly address: SocketAddress },
    modules: { readonly clock: Clock; readonly serveImage?: ServeImage },
  ) {
    this.#serveImage = modules.serveImage;
    this.#address = options.address;
    this.#clock = modules.clock;
    this.#liveness = new Liveness({ ...modules, ping: () => this.ping(new AbortController().signal) });
    this.#http = new EngineHttp(options.address, { clock: modules.clock, watch: this.#liveness });
  }

  async ping(signal: AbortSignal): Promise<void> {
    await this.#ping(signal);
    this.#liveness.answered();
  }

  async info(signal: AbortSignal): Promise<EngineInfo> {
    const answer = await this.#send("GET", "/info", { what: "info", signal, quick: true });
    this.#liveness.answered();
    return parseInfo(tryParseJson(answer.body), await this.#negotiateVersion(signal));
  }

  async hasImage(image: string, signal: AbortSignal): Promise<boolean> {
    const imageRequest = { what: `image ${image}`, signal, quick: true };
    return (
      (await ignoreNotFound(this.#send("GET", path`/images/${lookupName(image)}/json`, imageRequest))) !== undefined
    );
  }

  async imageVolumes(image: string, signal: AbortSignal): Promise<readonly string[]> {
    return Object.keys(object(object(object(await this.#inspectImage(image, signal))["Config"])["Volumes"]));
  }

  resolveUser(query: UserQuery, signal: AbortSignal): Promise<UserIds | undefined> {
    return this.#users.resolve(query, signal);
  }

  async #inspectImage(image: string, signal: AbortSignal): Promise<unknown> {
    const request = { what: `image ${image}`, signal, quick: true };
    const answer = await ignoreNotFound(this.#send("GET", path`/images/${lookupName(image)}/json`, request));
    return answer && tryParseJson(answer.body);
  }

  pull(
    image: string,
    registryAuth: string,
    onProgress: (progress: PullProgress) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const id = storedImageId(image);
    const pull = (auth: string): Promise<void> => this.#pull(image, auth, onProgress, signal);
    return id !== undefined && this.#serveImage ? this.#serveImage(id, pull, signal) : pull(registryAuth);
  }

  async #pull(
    image: string,
    registryAuth: string,
    onProgress: (progress: PullProgress) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const open = (end: AbortSignal) =>
      this.#stream("POST", "/images/create", {
        what: `pull ${image}`,
        signal: AbortSignal.any([signal, end]),
        query: { ...pullParts(image) },
        headers: registryAuth === "" ? {} : { "X-Registry-Auth": registryAuth },
      });
    try {
      await followPull(image, this.#clock, open, onProgress);
    } catch (error) {
      if (!(error instanceof SwarmError)) throw error;
      // An error status (404, 500) before the stream is a refusal of the registry, too.
      throw withoutCredentials(registryErrorKinds.has(error.kind) ? pullFailure(error.message) : error, registryAuth);
    }
  }

  async logDefaults(name: string, image: string, signal: AbortSignal): Promise<LogConfig> {
    if (this.#logDefaults) return this.#logDefaults;
    const request = { what: "read the default log driver", signal, boundMs: bounds.workMs };
    const body = { Image: engineNameOf(image), Entrypoint: ["true"], HostConfig: { NetworkMode: "none" } };
    // A daemon that ended here has left the container.
    await this.remove(name, signal);
    const id = await this.#create("/containers/create", { ...request, query: { name }, body });
    try {
      const answer = await this.#send("GET", path`/containers/${id}/json`, request);
      const found = object(object(object(tryParseJson(answer.body))["HostConfig"])["LogConfig"]);
      const options = Object.entries(object(found["Config"])).map(([key, value]) => [key, text(value)]);
      this.#logDefaults = { Type: text(found["Type"]), Config: Object.fromEntries(options) };
      return this.#logDefaults;
    } finally {
      await this.remove(id, new AbortController().signal);
    }
  }

  async create(name: string, config: CreateContainer, signal: AbortSignal): Promise<string> {
    const version = await this.#negotiateVersion(signal);
    rejectUnsupportedOptions(config, version);
    const joinPlan = planNetworkJoins(
      { ...withCreatingBinds(config, version), Image: engineNameOf(config.Image) },
      version,
    );
    const request = { what: `create ${name}`, signal, query: { name }, body: joinPlan.config, boundMs: bounds.workMs };
    const id = await this.#create("/containers/create", request);
    for (const [networkId, endpoint] of joinPlan.later) await this.connect(id, networkId, endpoint, signal);
    return id;
  }

  async link(id: string, linkPath: string, target: string, signal: AbortSignal): Promise<void> {
    const headers = { "Content-Type": "application/x-tar" };
    const request = { what: `make the link ${linkPath} in ${id}`, signal, headers, boundMs: bounds.workMs };
    // The engine follows the links in the folder of an archive. That folder must exist, so its parents are tried too.
    for (let at = linkPath.lastIndexOf("/"); ; at = linkPath.lastIndexOf("/", at - 1)) {
      const query = { path: linkPath.slice(0, at + 1) };
      const body = linkArchive(linkPath.slice(at + 1), target);
      const sent = this.#send("PUT", path`/containers/${id}/archive`, { ...request, query, body });
      if (await (at === 0 ? sent : ignoreNotFound(sent))) return;
    }
  }

  async start(id: string, signal: AbortSignal): Promise<void> {
    await this.#send("POST", path`/containers/${id}/start`, { what: `start ${id}`, signal, boundMs: bounds.workMs });
  }

  async stop(id: string, graceSeconds: number | undefined, signal: AbortSignal): Promise<void> {
    // Without `graceSeconds` the container's own grace period applies, which may have any length. Then only the
    // liveness check bounds the call.
    const bound =
      graceSeconds === undefined ? {} : { boundMs: graceSeconds * 1000 + bounds.stopMarginMs + this.slackMs };
    const request = { what: `stop ${id}`, signal, query: { t: graceSeconds }, ...bound };
    await this.#send("POST", path`/containers/${id}/stop`, request);
  }

  exec(config: ExecConfig, signal: AbortSignal): Promise<ExecProcess> {
    return startExec(config, this.#execCalls(signal), signal);
  }

  attach(config: ExecConfig, start: () => Promise<void> | undefined, signal: AbortSignal): Promise<ExecProcess> {
    return attach(config, start, { ...this.#execCalls(signal), address: this.#address }, signal);
  }

  copy(id: string, config: CopyConfig, signal: AbortSignal): ExecProcess {
    return startCopy(id, config, { ...this.#execCalls(signal), stream: (...call) => this.#stream(...call) }, signal);
  }

  #execCalls(signal: AbortSignal): ExecCalls {
    return {
      clock: this.#clock,
      send: (method, to, call) => this.#send(method, to, call),
      upgrade: async (to, call) => this.#http.upgrade(await this.#versioned(to, signal), call),
    };
  }

  async pause(id: string, signal: AbortSignal): Promise<void> {
    await this.#send("POST", path`/containers/${id}/pause`, { what: `pause ${id}`, signal, boundMs: bounds.workMs });
  }

  async unpause(id: string, signal: AbortSignal): Promise<void> {
    const request = { what: `unpause ${id}`, signal, boundMs: bounds.workMs };
    await ignoreNotFound(this.#send("POST", path`/containers/${id}/unpause`, request)).catch((error: unknown) => {
      // Engines differ in the status of this answer.
      if (!(error instanceof SwarmError && /not (paused|running)/.test(error.message))) throw error;
    });
  }

  async kill(id: string, signalName: string, signal: AbortSignal): Promise<void> {
    const request = { what: `kill ${id}`, signal, query: { signal: signalName }, boundMs: bounds.workMs };
    await this.#send("POST", path`/containers/${id}/kill`, request);
  }

  async remove(id: string, signal: AbortSignal): Promise<void> {
    const request = { what: `remove ${id}`, signal, query: { force: "1", v: "1" }, boundMs: bounds.workMs };
    try {
      await ignoreNotFound(this.#send("DELETE", path`/containers/${id}`, request));
    } catch (error) {
      if (!(error instanceof RemovalInProgress)) throw error;
      await this.#awaitRemoval(id, error, signal);
    }
  }

  async inspect(idOrName: string, signal: AbortSignal): Promise<Container | undefined> {
    const request = { what: `inspect ${idOrName}`, signal, quick: true };
    const answer = await ignoreNotFound(this.#send("GET", path`/containers/${idOrName}/json`, request));
    const found = answer && parseContainer(tryParseJson(answer.body));
    // The engine also accepts an id prefix, and a name may look like one.
    return found?.id === idOrName || found?.name === idOrName ? found : undefined;
  }

  async stats(id: string, signal: AbortSignal): Promise<ContainerStats | undefined> {
    const request = { what: `stats of ${id}`, signal, query: { stream: "0", "one-shot": "1" }, quick: true };
    const answer = await ignoreNotFound(this.#send("GET", path`/containers/${id}/stats`, request));
    return answer && parseStats(tryParseJson(answer.body));
  }

  async list(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly ContainerSummary[]> {
    const query = { all: "1", filters: JSON.stringify({ label: labelFilter(labels) }) };
    const answer = await this.#send("GET", "/containers/json", { what: "list containers", signal, query, quick: true });
    return items(tryParseJson(answer.body)).map(parseContainerSummary);
  }

  async outageOf(id: string, signal: AbortSignal, hadLiveRestore = true): Promise<Outage | undefined> {
    const what = `the end of ${id}`;
    const info = await this.#send("GET", "/info", { what, signal, quick: true });
    // A container outlives a restart if both the old and the new engine have live restore.
    if (hadLiveRestore && object(tryParseJson(info.body))["LiveRestoreEnabled"] === true) return "none";
    const query = { since: "1", until: (this.#clock.now() / 1000).toFixed(9) };
    const events: unknown[] = [];
    for await (const event of jsonValues(this.#stream("GET", "/events", { what, signal, query }))) events.push(event);
    return outageFromEvents(events, id);
  }

  events(labels: Readonly<Record<string, string>>, signal: AbortSignal): AsyncIterable<ContainerEvent> {
    // The engine repeats events since this time. So none is lost between this call and the connection.
    return this.#events(labels, (this.#clock.now() / 1000).toFixed(9), signal);
  }

  async *logs(id: string, options: LogOptions, signal: AbortSignal): AsyncGenerator<LogLine, void, undefined> {
    const what = `logs of ${id}`;
    const inspected = await this.#send("GET", path`/containers/${id}/json`, { what, signal, quick: true });
    const tty = object(object(tryParseJson(inspected.body))["Config"])["Tty"] === true;
    const chunks = this.#stream("GET", path`/containers/${id}/logs`, { what, signal, query: logQuery(options) });
    yield* tty ? rawLines(chunks, options.details) : framedLines(chunks, options.details);
  }

  async volumes(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly string[]> {
    const query = { filters: JSON.stringify({ label: labelFilter(labels) }) };
    const answer = await this.#send("GET", "/volumes", { what: "list volumes", signal, query, boundMs: bounds.workMs });
    return items(object(tryParseJson(answer.body))["Volumes"]).map((volume) => text(object(volume)["Name"]));
  }

  async describeVolumes(signal: AbortSignal, name?: string): Promise<readonly EngineVolume[]> {
    if (name !== undefined) return this.#describeVolume(name, signal);
    const request = { what: "list volumes", signal, boundMs: bounds.workMs };
    const volumes = await this.#send("GET", "/volumes", request);
    const containers = await this.#send("GET", "/containers/json", { ...request, query: { all: "1" } });
    return parseVolumes(tryParseJson(volumes.body), tryParseJson(containers.body));
  }

  async #describeVolume(name: string, signal: AbortSignal): Promise<readonly EngineVolume[]> {
    const request = { what: `inspect volume ${name}`, signal, boundMs: bounds.workMs };
    const volume = await ignoreNotFound(this.#send("GET", path`/volumes/${name}`, request));
    if (volume === undefined) return [];
    const query = { all: "1", filters: JSON.stringify({ volume: [name] }) };
    const containers = await this.#send("GET", "/containers/json", { ...request, query });
    return parseVolumes({ Volumes: [tryParseJson(volume.body)] }, tryParseJson(containers.body));
  }

  async createVolume(name: string, labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<void> {
    const body = { Name: name, Driver: "local", Labels: labels };
    await this.#send("POST", "/volumes/create", {
      what: `create volume ${name}`,
      signal,
      body,
      boundMs: bounds.workMs,
    });
  }

  async removeVolume(name: string, signal: AbortSignal): Promise<void> {
    const request = { what: `remove volume ${name}`, signal, boundMs: bounds.workMs };
    await ignoreNotFound(this.#send("DELETE", path`/volumes/${name}`, request));
  }

  async createNetwork({ ConfigFrom, ...config }: CreateNetwork, signal: AbortSignal): Promise<string> {
    const copied = ConfigFrom && (await this.#networkConfig(ConfigFrom.Network, signal));
    // Without this option older engines allow the same name twice.
    const body = { ...config, ...copied, CheckDuplicate: true };
    const what = `create network ${config.Name}`;
    return this.#create("/networks/create", { what, signal, body, boundMs: bounds.workMs });
  }

  /** Reads a network's configuration for a copy, because the engine refuses labels together with `ConfigFrom`. */
  async #networkConfig(name: string, signal: AbortSignal): Promise<object> {
    const request = { what: `inspect network ${name}`, signal, quick: true };
    const answer = await ignoreNotFound(this.#send("GET", path`/networks/${name}`, request));
    const config = answer && parseConfigOnlyNetwork(tryParseJson(answer.body));
    if (config) return config;
    const remedy = "create it on this node with network create --config-only";
    throw new SwarmError("FailedPrecondition", `configuration network "${name}" does not exist: ${remedy}`);
  }

  async removeNetwork(id: string, signal: AbortSignal): Promise<void> {
    const request = { what: `remove network ${id}`, signal, boundMs: bounds.workMs };
    await ignoreNotFound(this.#send("DELETE", path`/networks/${id}`, request));
  }

  async networks(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly EngineNetwork[]> {
    const query = { filters: JSON.stringify({ label: labelFilter(labels) }) };
    const answer = await this.#send("GET", "/networks", { what: "list networks", signal, query, quick: true });
    return items(tryParseJson(answer.body)).map(parseNetwork);
  }

  removedNetworks(signal: AbortSignal): AsyncIterable<string> {
    return this.#networkEvents("destroy", signal);
  }

  createdNetworks(signal: AbortSignal): AsyncIterable<string> {
    return this.#networkEvents("create", signal);
  }

  async *#networkEvents(event: string, signal: AbortSignal): AsyncGenerator<string, void, undefined> {
    const query = { filters: JSON.stringify({ type: ["network"], event: [event] }) };
    const what = "events of networks";
    for await (const value of jsonValues(this.#stream("GET", "/events", { what, signal, query })))
      yield networkIdOfEvent(value);
    throw unreachable(this.#address, new Error("it closed the event stream"));
  }

  async attached(idOrName: string | undefined, signal: AbortSignal): Promise<readonly AttachedContainer[]> {
    const request = { what: "attached containers", signal, quick: true };
    const list = () => this.#send("GET", "/containers/json", { ...request, query: { all: "1" } });
    const found: AttachedContainer[] = [];
    for (const id of idOrName === undefined ? attachedCandidateIds(tryParseJson((await list()).body)) : [idOrName]) {
      const answer = await ignoreNotFound(this.#send("GET", path`/containers/${id}/json`, request));
      if (answer) found.push(parseAttachedContainer(tryParseJson(answer.body)));
    }
    return found;
  }

  async connect(containerId: string, networkId: string, endpoint: EndpointConfig, signal: AbortSignal): Promise<void> {
    const body = { Container: containerId, EndpointConfig: endpoint };
    const what = `connect ${containerId} to network ${networkId}`;
    await this.#send("POST", path`/networks/${networkId}/connect`, { what, signal, body, boundMs: bounds.workMs });
  }

  async disconnectAll(networkId: string, signal: AbortSignal): Promise<readonly string[]> {
    const request = { what: `disconnect containers from network ${networkId}`, signal, boundMs: bounds.workMs };
    const answer = await ignoreNotFound(this.#send("GET", path`/networks/${networkId}`, request));
    const ids = Object.keys(object(object(answer && tryParseJson(answer.body))["Containers"]));
    for (const id of ids) {
      const body = { Container: id, Force: true };
      await ignoreNotFound(this.#send("POST", path`/networks/${networkId}/disconnect`, { ...request, body }));
    }
    return ids;
  }

  /** Closes its connections; calls under way fail. */
  close(): void {
    this.#http.close();
  }

  /** Returns the id of the new object. AlreadyExists when the name is taken. */
  async #create(to: string, request: Request): Promise<string> {
    try {
      return text(object(tryParseJson((await this.#send("POST", to, request)).body))["Id"]);
    } catch (error) {
      throw isKind(error, "FailedPrecondition") ? new SwarmError("AlreadyExists", error.message) : error;
    }
  }

  async *#events(labels: Readonly<Record<string, string>>, since: string, signal: AbortSignal) {
    const filters = { type: ["container"], event: eventNames, label: labelFilter(labels) };
    const query = { since, filters: JSON.stringify(filters) };
    try {
      for await (const value of jsonValues(this.#stream("GET", "/events", { what: "events", signal, query }))) {
        const event = parseEvent(value);
        if (event) yield event;
      }
    } finally {
      this.#logDefaults = undefined;
    }
    throw unreachable(this.#address, new Error("it closed the event stream"));
  }

  async #listAll(to: string, what: string, signal: AbortSignal): Promise<readonly unknown[]> {
    const answer = await this.#send("GET", to, { what, signal, query: { all: "1" }, boundMs: bounds.workMs });
    const list = tryParseJson(answer.body);
    // An empty list would mean that nothing was there before a pull, or that no image is in use.
    if (!Array.isArray(list)) throw new SwarmError("Unknown", `${what}: the engine's response is not a list`);
    return list;
  }

  async #awaitRemoval(id: string, conflict: SwarmError, signal: AbortSignal): Promise<void> {
    const endMs = this.#clock.monotonic() + bounds.workMs;
    while (await this.inspect(id, signal)) {
      if (this.#clock.monotonic() > endMs) throw conflict;
      await sleep(this.#clock, bounds.removalPollMs, signal);
    }
  }

  async #send(method: string, to: string, request: Request): Promise<EngineResponse> {
    const call = { quick: false, ...(request.quick ? { boundMs: bounds.answerMs + this.slackMs } : {}), ...request };
    try {
      return await this.#http.send(method, await this.#versioned(to, call.signal), call);
    } catch (error) {
      if (!this.#resetVersionAfter(error)) throw error;
      return await this.#http.send(method, await this.#versioned(to, call.signal), call);
    }
  }

  async *#stream(method: string, to: string, request: Request): AsyncGenerator<Uint8Array, void, undefined> {
    try {
      yield* this.#http.stream(method, await this.#versioned(to, request.signal), { quick: false, ...request });
    } catch (error) {
      this.#resetVersionAfter(error);
      throw error;
    }
  }

  /** Whether the engine was replaced by one of another version, and did not carry out the call. */
  #resetVersionAfter(error: unknown): boolean {
    const isVersionMismatch = error instanceof UnsupportedVersion;
    if (isVersionMismatch || isKind(error, "Unavailable")) this.#version = undefined;
    return isVersionMismatch;
  }

  async #versioned(to: string, signal: AbortSignal): Promise<string> {
    return `/v${await this.#negotiateVersion(signal)}${to}`;
  }

  async #negotiateVersion(signal: AbortSignal): Promise<string> {
    this.#version ??= negotiateApiVersion(await this.#ping(signal));
    return this.#version;
  }

  /** The engine's API version. */
  async #ping(signal: AbortSignal): Promise<string> {
    const call = { what: "ping", signal, boundMs: bounds.answerMs + this.slackMs, quick: true };
    return String((await this.#http.send("GET", "/_ping", call)).headers["api-version"] ?? "");
  }
}

/** The kinds of failures in which the engine repeats an error of the registry. */
const registryErrorKinds: ReadonlySet<string> = new Set(["NotFound", "Unknown", "PermissionDenied", "Unauthenticated"]);

async function ignoreNotFound<T>(answer: Promise<T>): Promise<T | undefined> {
  try {
    return await answer;
  } catch (error) {
    if (isKind(error, "NotFound")) return undefined;
    throw error;
  }
}

function labelFilter(labels: Readonly<Record<string, string>>): string[] {
  return Object.entries(labels).map(([key, value]) => (value === "" ? key : `${key}=${value}`));
}

function logQuery(options: LogOptions): Query {
  return {
    stdout: "1",
    stderr: "1",
    timestamps: "1",
    follow: options.follow ? "1" : "0",
    tail: options.tail ?? "all",
    since: options.since,
    details: options.details ? "1" : undefined,
  };
}
