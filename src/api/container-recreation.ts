// Serves a tool that recreates a Compose container, as Watchtower does: it stops and removes the container, and creates
// one with the same settings. That copy would write to the volumes beside the service's next task, so the tool gets the
// container of that task instead.

import { SwarmError, sleep } from "../base/index.ts";
import { containerNameLabel, type JsonObject, objectAt, stackLabel } from "../docker/index.ts";
import { fetchText } from "./collect.ts";
import { listTasks } from "./container-names.ts";
import { type ApiRequest, type ApiResponse, bytesOf, jsonText } from "./http.ts";
import type { ApiModules } from "./modules.ts";

type Ask = (request: ApiRequest, path: string) => Promise<ApiResponse>;

const taskNameLabel = "com.docker.swarm.task.name";
/** The time that a tool which recreates a container waits for the service's new one. */
const waitMaxMs = 2 * 60_000;
const pollMs = 200;

export class Recreations {
  readonly #modules: ApiModules;
  readonly #ask: Ask;
  /** When each container was handed to a tool. */
  readonly #handedAtMs = new Map<string, number>();

  constructor(modules: ApiModules, ask: Ask) {
    this.#modules = modules;
    this.#ask = ask;
  }

  /** Undefined: the request copies no Compose container of this node. */
  async create(request: ApiRequest, body: JsonObject): Promise<ApiResponse | undefined> {
    const { node, clock } = this.#modules;
    const label = (name: string): string => textAt(objectAt(body, "Labels"), name);
    const state = node.state();
    const isCompose = objectAt(body, "Labels").field(containerNameLabel) !== undefined;
    if (!isCompose || state.local !== "active" || label("com.docker.swarm.node.id") !== state.nodeId) return undefined;
    const service = label("com.docker.swarm.service.name");
    const stack = label(stackLabel);
    // `shop_web.1.TASK_ID` → `shop_web.1.`
    const slot = label(taskNameLabel).replace(/[^.]+$/, "");
    const ofSlot = async () =>
      (await listTasks(this.#modules)).filter(({ Labels }) => Labels?.[taskNameLabel]?.startsWith(slot));
    // The tool has not removed the original container.
    if ((await ofSlot()).some(({ Labels }) => Labels?.[taskNameLabel] === label(taskNameLabel)))
      throw new SwarmError(
        "AlreadyExists",
        `a copy of a container of ${service} would share its volumes: use 'skep compose -p ${stack} up -d --force-recreate'`,
      );
    // The tool's stop may have stopped the service. A worker cannot have done that, and is refused here.
    const selection = bytesOf(JSON.stringify({ Services: [service] }));
    await this.#ask({ ...request, query: "", body: selection }, `/skep/v1/stacks/${encodeURIComponent(stack)}/start`);
    for (
      const endMs = clock.monotonic() + waitMaxMs;
      clock.monotonic() < endMs;
      await sleep(clock, pollMs, request.closed())
    ) {
      const { Id, ImageID } = (await ofSlot()).find(({ State }) => State === "running") ?? {};
      if (Id === undefined) continue;
      const image = textAt(body, "Image");
      if ((await this.#imageIdOf(image, request.closed())) !== ImageID)
        throw new SwarmError(
          "FailedPrecondition",
          `${service} is running again, but not with the requested image: update it with 'skep compose -p ${stack} pull' and 'skep compose -p ${stack} up -d'`,
        );
      for (const id of this.#handedAtMs.keys()) if (!this.isRecent(id)) this.#handedAtMs.delete(id);
      this.#handedAtMs.set(Id, clock.monotonic());
      const Warnings = [`The container has the settings of service ${service}, not those of this request`];
      return jsonText(JSON.stringify({ Id, Warnings }), 201);
    }
    throw new SwarmError(
      "FailedPrecondition",
      `${service} has no new container on this node: see 'skep compose -p ${stack} ps'`,
    );
  }

  /** The tool goes on to reconnect the container to its networks, which it has already joined. */
  isRecent(containerId: string): boolean {
    return (
      this.#modules.clock.monotonic() - (this.#handedAtMs.get(containerId) ?? Number.NEGATIVE_INFINITY) < waitMaxMs
    );
  }

  async #imageIdOf(image: string, signal: AbortSignal): Promise<string | undefined> {
    const path = `/images/${encodeURIComponent(image)}/json`;
    const { status, text } = await fetchText(this.#modules.engine, { method: "GET", path, query: "", signal });
    return status === 200 ? (JSON.parse(text) as { readonly Id: string }).Id : undefined;
  }
}

function textAt(object: JsonObject, name: string): string {
  const value = object.field(name);
  return typeof value === "string" ? value : "";
}
