// The client of a real Docker Engine. It makes the calls for containers, and delegates those for other objects.

import {
  type Clock,
  engineNameOf,
  orAborted,
  SwarmError,
  sleep,
  storedImageId,
  tryParseJson,
} from "../../base/index.ts";
import type { SocketAddress } from "../address.ts";
import { bounds } from "../bounds.ts";
import type {
  Container,
  ContainerEvent,
  ContainerStats,
  ContainerSummary,
  CreateContainer,
  Engine,
  EngineInfo,
  LogConfig,
  LogLine,
  LogOptions,
  Outage,
  PullProgress,
  UserIds,
  UserQuery,
} from "../engine.ts";
import type { CopyConfig, ExecConfig, ExecProcess } from "../exec.ts";
import type { ImageSizes, ImageStore } from "../images.ts";
import { EngineApi, ignoreNotFound, labelFilter } from "./api.ts";
import { attach } from "./attach.ts";
import { withCreatingBinds } from "./binds.ts";
import { eventNames, parseContainer, parseContainerSummary, parseEvent, parseWrittenFiles } from "./container.ts";
import { startCopy } from "./copy.ts";
import { rejectUnsupportedOptions } from "./create.ts";
import { RemovalInProgress, unreachable } from "./errors.ts";
import { startExec } from "./exec.ts";
import { path, type Query } from "./http.ts";
import { hasImage, imageStoreOf, imageUsersOf, isRetagged, pullImage } from "./image-calls.ts";
import { ImageInspector } from "./image-inspector.ts";
import { withShortImageMounts } from "./image-mounts.ts";
import { protectImages } from "./image-protection.ts";
import type { ImageUsers } from "./image-user.ts";
import { items, object, parseListing, text } from "./json.ts";
import { jsonValues } from "./json-stream.ts";
import { linkArchive } from "./link-archive.ts";
import { framedLines, rawLines } from "./logs.ts";
import { planNetworkJoins } from "./network.ts";
import {
  connect,
  createdNetworks,
  createNetwork,
  disconnect,
  disconnectAll,
  listAttached,
  listNetworks,
  removedNetworks,
  removeNetwork,
  withNamedNetworkMode,
} from "./network-calls.ts";
import { outageFromEvents } from "./outage.ts";
import { imageSizes, layerSizes } from "./size-calls.ts";
import { parseStats } from "./stats.ts";
import { createVolume, describeVolumes, listVolumes, removeVolume } from "./volume-calls.ts";
import { protectVolumes } from "./volume-protection.ts";

/** Offers a stored image to the engine while `pull` runs, which gets the value of X-Registry-Auth. */
export type ServeImage = (id: string, pull: (auth: string) => Promise<void>, signal: AbortSignal) => Promise<void>;

export class DockerEngine implements Engine {
  readonly imageStore: ImageStore;
  readonly #api: EngineApi;
  readonly #images: ImageInspector;
  readonly #users: ImageUsers;
  readonly #serveImage: ServeImage | undefined;
  /**
   * The engine's default log driver and options. They change only when it restarts, which ends its stream of events.
   */
  #logDefaults: LogConfig | undefined;
  #lastLogCheck: Promise<unknown> = Promise.resolve();

  constructor(
    options: { readonly address: SocketAddress },
    modules: { readonly clock: Clock; readonly serveImage?: ServeImage },
  ) {
    this.#serveImage = modules.serveImage;
    this.#api = new EngineApi(options.address, modules.clock);
    this.imageStore = imageStoreOf(this.#api);
    this.#images = new ImageInspector(this.#api, (id, signal) => this.remove(id, signal));
    this.#users = imageUsersOf(this.#api, this.#images, (id, signal) => this.remove(id, signal));
  }

  get slackMs(): number {
    return this.#api.slackMs;
  }

  set slackMs(ms: number) {
    this.#api.slackMs = ms;
  }

  readonly hasImage: Engine["hasImage"] = (...args) => hasImage(this.#api, ...args);
  readonly isRetagged: Required<Engine>["isRetagged"] = (...args) => isRetagged(this.#api, ...args);
  readonly imageVolumes: Required<Engine>["imageVolumes"] = (...args) => this.#images.volumes(...args);

  readonly volumes: Engine["volumes"] = (...args) => listVolumes(this.#api, ...args);
  readonly describeVolumes: Engine["describeVolumes"] = (...args) => describeVolumes(this.#api, ...args);
  readonly createVolume: Engine["createVolume"] = (...args) => createVolume(this.#api, ...args);
  readonly removeVolume: Engine["removeVolume"] = (...args) => removeVolume(this.#api, ...args);
  readonly protectVolumes: NonNullable<Engine["protectVolumes"]> = (...args) => protectVolumes(this.#api, ...args);
  readonly protectImages: NonNullable<Engine["protectImages"]> = (...args) => protectImages(this.#api, ...args);

  readonly networks: Engine["networks"] = (...args) => listNetworks(this.#api, ...args);
  readonly createNetwork: Engine["createNetwork"] = (...args) => createNetwork(this.#api, ...args);
  readonly removeNetwork: Engine["removeNetwork"] = (...args) => removeNetwork(this.#api, ...args);
  readonly removedNetworks: Engine["removedNetworks"] = (...args) => removedNetworks(this.#api, ...args);
  readonly createdNetworks: Required<Engine>["createdNetworks"] = (...args) => createdNetworks(this.#api, ...args);
  readonly attached: Required<Engine>["attached"] = (...args) => listAttached(this.#api, ...args);
  readonly connect: Engine["connect"] = (...args) => connect(this.#api, ...args);
  readonly disconnect: Engine["disconnect"] = (...args) => disconnect(this.#api, ...args);
  readonly disconnectAll: Required<Engine>["disconnectAll"] = (...args) => disconnectAll(this.#api, ...args);

  ping(signal: AbortSignal): Promise<void> {
    return this.#api.ping(signal);
  }

  info(signal: AbortSignal): Promise<EngineInfo> {
    return this.#api.info(signal);
  }

  resolveUser(query: UserQuery, signal: AbortSignal): Promise<UserIds | undefined> {
    return this.#users.resolve(query, signal);
  }

  pull(
    image: string,
    registryAuth: string,
    onProgress: (progress: PullProgress) => void,
    signal: AbortSignal,
    platform?: string,
  ): Promise<void> {
    // An image that the managers store has no registry, so this node serves it to the engine during the pull.
    const id = storedImageId(image);
    const pull = (auth: string): Promise<void> => pullImage(this.#api, image, auth, onProgress, signal, platform);
    return id !== undefined && this.#serveImage ? this.#serveImage(id, pull, signal) : pull(registryAuth);
  }

  /**
   * The engine shows its default log options only on a container, so the first call creates a temporary one, `name`.
   */
  async logDefaults(name: string, image: string, signal: AbortSignal): Promise<LogConfig> {
    if (this.#logDefaults) return this.#logDefaults;
    // A daemon that ended during the check has left the container.
    await this.remove(name, signal);
    // Tasks that start together take turns, so that only the first one creates a container.
    const check = orAborted(this.#lastLogCheck, signal).then(
      () => this.#logDefaults ?? this.#checkLogDefaults(name, image, signal),
    );
    this.#lastLogCheck = Promise.allSettled([check]);
    return check;
  }

  async #checkLogDefaults(name: string, image: string, signal: AbortSignal): Promise<LogConfig> {
    const request = { what: "read the default log driver", signal, boundMs: bounds.workMs };
    const body = { Image: engineNameOf(image), Entrypoint: ["true"], HostConfig: { NetworkMode: "none" } };
    const id = await this.#api.create("/containers/create", { ...request, query: { name }, body });
    try {
      const answer = await this.#api.send("GET", path`/containers/${id}/json`, request);
      const found = object(object(object(tryParseJson(answer.body))["HostConfig"])["LogConfig"]);
      const options = Object.entries(object(found["Config"])).map(([key, value]) => [key, text(value)]);
      this.#logDefaults = { Type: text(found["Type"]), Config: Object.fromEntries(options) };
      return this.#logDefaults;
    } finally {
      await this.remove(id, new AbortController().signal);
    }
  }

  async create(name: string, { Platform, ...config }: CreateContainer, signal: AbortSignal): Promise<string> {
    const version = await this.#api.negotiateVersion(signal);
    rejectUnsupportedOptions(config, version);
    // These steps work around limits of the engine. An older one takes only one network, so the others are joined
    // later.
    const named = await withNamedNetworkMode(this.#api, await withShortImageMounts(this.#api, config, signal), signal);
    const joinPlan = planNetworkJoins(
      { ...withCreatingBinds(named, version), Image: engineNameOf(config.Image) },
      version,
    );
    const query = { name, ...(Platform && { platform: Platform }) };
    const request = { what: `create ${name}`, signal, query, body: joinPlan.config, boundMs: bounds.workMs };
    const id = await this.#api.create("/containers/create", request);
    for (const [networkId, endpoint] of joinPlan.later) await this.connect(id, networkId, endpoint, signal);
    return id;
  }

  /** Creates a symbolic link in the container by uploading a tar archive. */
  async link(id: string, linkPath: string, target: string, signal: AbortSignal): Promise<void> {
    const headers = { "Content-Type": "application/x-tar" };
    const request = { what: `make the link ${linkPath} in ${id}`, signal, headers, boundMs: bounds.workMs };
    // The engine follows the links in the directory of an archive. That directory must exist, so its parents are tried
    // too.
    for (let at = linkPath.lastIndexOf("/"); ; at = linkPath.lastIndexOf("/", at - 1)) {
      const query = { path: linkPath.slice(0, at + 1) };
      const body = linkArchive(linkPath.slice(at + 1), target);
      const sent = this.#api.send("PUT", path`/containers/${id}/archive`, { ...request, query, body });
      if (await (at === 0 ? sent : ignoreNotFound(sent))) return;
    }
  }

  async start(id: string, signal: AbortSignal): Promise<void> {
    await this.#api.send("POST", path`/containers/${id}/start`, {
      what: `start ${id}`,
      signal,
      boundMs: bounds.workMs,
    });
  }

  async stop(id: string, graceSeconds: number | undefined, signal: AbortSignal): Promise<void> {
    // Without `graceSeconds` the container's own grace period applies, which may have any length. Then only the
    // liveness check bounds the call.
    const bound =
      graceSeconds === undefined ? {} : { boundMs: graceSeconds * 1000 + bounds.stopMarginMs + this.slackMs };
    const request = { what: `stop ${id}`, signal, query: { t: graceSeconds }, ...bound };
    await this.#api.send("POST", path`/containers/${id}/stop`, request);
  }

  exec(config: ExecConfig, signal: AbortSignal): Promise<ExecProcess> {
    return startExec(config, this.#api.execCalls(signal), signal);
  }

  attach(config: ExecConfig, start: () => Promise<void> | undefined, signal: AbortSignal): Promise<ExecProcess> {
    return attach(config, start, { ...this.#api.execCalls(signal), address: this.#api.address }, signal);
  }

  copy(id: string, config: CopyConfig, signal: AbortSignal): ExecProcess {
    return startCopy(
      id,
      config,
      { ...this.#api.execCalls(signal), stream: (...call) => this.#api.stream(...call) },
      signal,
    );
  }

  layerSizes(signal: AbortSignal): Promise<ReadonlyMap<string, number>> {
    return layerSizes(this.#api, signal);
  }

  imageSizes(signal: AbortSignal): Promise<ImageSizes> {
    return imageSizes(this.#api, signal);
  }

  async writtenFiles(id: string, signal: AbortSignal): Promise<readonly string[]> {
    const request = { what: `list the changes of ${id}`, signal, boundMs: bounds.workMs };
    const read = async (part: string) =>
      tryParseJson((await this.#api.send("GET", path`/containers/${id}/${part}`, request)).body);
    return parseWrittenFiles(await read("changes"), await read("json"));
  }

  async rename(id: string, name: string, signal: AbortSignal): Promise<void> {
    const request = { what: `rename ${id}`, signal, query: { name }, boundMs: bounds.workMs };
    await this.#api.send("POST", path`/containers/${id}/rename`, request);
  }

  async pause(id: string, signal: AbortSignal): Promise<void> {
    await this.#api.send("POST", path`/containers/${id}/pause`, {
      what: `pause ${id}`,
      signal,
      boundMs: bounds.workMs,
    });
  }

  async unpause(id: string, signal: AbortSignal): Promise<void> {
    const request = { what: `unpause ${id}`, signal, boundMs: bounds.workMs };
    await ignoreNotFound(this.#api.send("POST", path`/containers/${id}/unpause`, request)).catch((error: unknown) => {
      // Engines differ in the status of this answer.
      if (!(error instanceof SwarmError && /not (paused|running)/.test(error.message))) throw error;
    });
  }

  async kill(id: string, signalName: string, signal: AbortSignal): Promise<void> {
    const request = { what: `kill ${id}`, signal, query: { signal: signalName }, boundMs: bounds.workMs };
    await this.#api.send("POST", path`/containers/${id}/kill`, request);
  }

  async remove(id: string, signal: AbortSignal): Promise<void> {
    const request = { what: `remove ${id}`, signal, query: { force: "1", v: "1" }, boundMs: bounds.workMs };
    try {
      await ignoreNotFound(this.#api.send("DELETE", path`/containers/${id}`, request));
    } catch (error) {
      if (!(error instanceof RemovalInProgress)) throw error;
      await this.#awaitRemoval(id, error, signal);
    }
  }

  async inspect(idOrName: string, signal: AbortSignal): Promise<Container | undefined> {
    const request = { what: `inspect ${idOrName}`, signal, quick: true };
    const answer = await ignoreNotFound(this.#api.send("GET", path`/containers/${idOrName}/json`, request));
    const found = answer && parseContainer(tryParseJson(answer.body));
    // The engine also accepts an id prefix, and a name may look like one.
    return found?.id === idOrName || found?.name === idOrName ? found : undefined;
  }

  async stats(id: string, signal: AbortSignal): Promise<ContainerStats | undefined> {
    const request = { what: `stats of ${id}`, signal, query: { stream: "0", "one-shot": "1" }, quick: true };
    const answer = await ignoreNotFound(this.#api.send("GET", path`/containers/${id}/stats`, request));
    return answer && parseStats(tryParseJson(answer.body));
  }

  async list(labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<readonly ContainerSummary[]> {
    const query = { all: "1", filters: JSON.stringify({ label: labelFilter(labels) }) };
    const answer = await this.#api.send("GET", "/containers/json", {
      what: "list containers",
      signal,
      query,
      quick: true,
    });
    return items(parseListing(answer.body, "list containers")).map(parseContainerSummary);
  }

  /** Whether a stop or crash of the engine ended the container. "none": it ended by itself. Undefined: unknown. */
  async outageOf(id: string, signal: AbortSignal, hadLiveRestore = true): Promise<Outage | undefined> {
    const what = `the end of ${id}`;
    const info = await this.#api.send("GET", "/info", { what, signal, quick: true });
    // A container outlives a restart if both the old and the new engine have live restore.
    if (hadLiveRestore && object(tryParseJson(info.body))["LiveRestoreEnabled"] === true) return "none";
    const query = { since: "1", until: (this.#api.clock.now() / 1000).toFixed(9) };
    const events: unknown[] = [];
    for await (const event of jsonValues(this.#api.stream("GET", "/events", { what, signal, query })))
      events.push(event);
    return outageFromEvents(events, id);
  }

  events(labels: Readonly<Record<string, string>>, signal: AbortSignal): AsyncIterable<ContainerEvent> {
    // The engine repeats events since this time. So none is lost between this call and the connection.
    return this.#events(labels, (this.#api.clock.now() / 1000).toFixed(9), signal);
  }

  async *logs(id: string, options: LogOptions, signal: AbortSignal): AsyncGenerator<LogLine, void, undefined> {
    const what = `logs of ${id}`;
    const inspected = await this.#api.send("GET", path`/containers/${id}/json`, { what, signal, quick: true });
    const tty = object(object(tryParseJson(inspected.body))["Config"])["Tty"] === true;
    const chunks = this.#api.stream("GET", path`/containers/${id}/logs`, { what, signal, query: logQuery(options) });
    yield* tty ? rawLines(chunks, options.details) : framedLines(chunks, options.details);
  }

  /** Closes its connections; calls under way fail. */
  close(): void {
    this.#api.close();
  }

  async *#events(labels: Readonly<Record<string, string>>, since: string, signal: AbortSignal) {
    const filters = { type: ["container"], event: eventNames, label: labelFilter(labels) };
    const query = { since, filters: JSON.stringify(filters) };
    try {
      for await (const value of jsonValues(this.#api.stream("GET", "/events", { what: "events", signal, query }))) {
        const event = parseEvent(value);
        if (event) yield event;
      }
    } finally {
      this.#logDefaults = undefined;
    }
    throw unreachable(this.#api.address, new Error("it closed the event stream"));
  }

  async #awaitRemoval(id: string, conflict: SwarmError, signal: AbortSignal): Promise<void> {
    const endMs = this.#api.clock.monotonic() + bounds.workMs;
    while (await this.inspect(id, signal)) {
      if (this.#api.clock.monotonic() > endMs) throw conflict;
      await sleep(this.#api.clock, bounds.removalPollMs, signal);
    }
  }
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
