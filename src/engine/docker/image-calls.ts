// The engine's calls for images.

import { SwarmError, tryParseJson } from "../../base/index.ts";
import { bounds } from "../bounds.ts";
import type { Engine, PullProgress } from "../engine.ts";
import type { ImageStore } from "../images.ts";
import { type EngineApi, ignoreNotFound } from "./api.ts";
import { pullFailure, unreachable, withoutCredentials } from "./errors.ts";
import { path } from "./http.ts";
import type { ImageInspector } from "./image-inspector.ts";
import { ImageUsers } from "./image-user.ts";
import { parseImage } from "./images.ts";
import { object, text } from "./json.ts";
import { jsonValues } from "./json-stream.ts";
import { followPull } from "./pull.ts";
import { pullParts } from "./reference.ts";

export function imageStoreOf(api: EngineApi): ImageStore {
  const store: ImageStore = {
    list: async (signal) => (await listAll(api, "/images/json", "list images", signal)).map(parseImage),
    usedIds: async (signal) =>
      (await listAll(api, "/containers/json", "list containers", signal)).map((each) => text(object(each)["ImageID"])),
    idOf: async (image, signal) => (await store.describe?.(image, signal))?.id,
    describe: async (image, signal) => {
      const json = await api.inspectImage(image, signal);
      if (json === undefined) return undefined;
      const labels = Object.entries(object(object(json["Config"])["Labels"]));
      return { ...parseImage(json), labels: Object.fromEntries(labels.map(([key, value]) => [key, text(value)])) };
    },
    tag: async (id, name, signal) => {
      const { fromImage: repo, tag } = pullParts(name);
      await api.send("POST", path`/images/${id}/tag`, { what: `tag image ${name}`, signal, query: { repo, tag } });
    },
    pulls: async function* (signal) {
      const query = { filters: JSON.stringify({ type: ["image"], event: ["pull"] }) };
      for await (const event of jsonValues(api.stream("GET", "/events", { what: "events of images", signal, query })))
        yield text(object(object(event)["Actor"])["ID"]);
      throw unreachable(api.address, new Error("it closed the event stream"));
    },
    remove: async (image, signal) => {
      // A parent image may belong to the user.
      const request = { what: `remove image ${image}`, signal, query: { noprune: "1" }, boundMs: bounds.workMs };
      await ignoreNotFound(api.send("DELETE", path`/images/${image}`, request));
    },
  };
  return store;
}

export function imageUsersOf(api: EngineApi, images: ImageInspector, remove: Engine["remove"]): ImageUsers {
  return new ImageUsers({
    inspectImage: (image, signal) => images.inspect(image, signal),
    create: (name, body, signal) =>
      api.create("/containers/create", {
        what: `create ${name}`,
        signal,
        query: { name },
        body,
        boundMs: bounds.workMs,
      }),
    remove,
    archive: async (id, file, signal) => {
      const request = { what: `read ${file} in ${id}`, signal, query: { path: file }, boundMs: bounds.workMs };
      const read = api.send("GET", path`/containers/${id}/archive`, request);
      // A 404 may mean that a prune removed the container. That must fail: if /etc/passwd only seemed to be missing,
      // the task's files would go to the wrong user.
      await read.catch(() => requireContainer(api, id, signal));
      const answer = await ignoreNotFound(read);
      return answer && Buffer.from(answer.body);
    },
  });
}

async function requireContainer(api: EngineApi, id: string, signal: AbortSignal): Promise<void> {
  const { body } = await api.send("GET", path`/containers/${id}/json`, { what: `inspect ${id}`, signal, quick: true });
  if (object(object(tryParseJson(body))["State"])["Status"] === "removing")
    throw new SwarmError("NotFound", `No such container: ${id}`);
}

export async function hasImage(api: EngineApi, image: string, signal: AbortSignal): Promise<boolean> {
  return (await api.inspectImage(image, signal)) !== undefined;
}

/** Whether the tag names another image than the one from which the container was created. */
export async function isRetagged(
  api: EngineApi,
  image: string,
  containerId: string,
  signal: AbortSignal,
): Promise<boolean> {
  const request = { what: `image ${image}`, signal, quick: true };
  const [tagged, container] = await Promise.all([
    api.inspectImage(image, signal),
    ignoreNotFound(api.send("GET", path`/containers/${containerId}/json`, request)),
  ]);
  if (tagged === undefined || container === undefined) return false;
  return tagged["Id"] !== object(tryParseJson(container.body))["Image"];
}

/** The kinds of failures in which the engine repeats an error of the registry. */
const registryErrorKinds: ReadonlySet<string> = new Set(["NotFound", "Unknown", "PermissionDenied", "Unauthenticated"]);

export async function pullImage(
  api: EngineApi,
  image: string,
  registryAuth: string,
  onProgress: (progress: PullProgress) => void,
  signal: AbortSignal,
  platform?: string,
): Promise<void> {
  const open = (end: AbortSignal) =>
    api.stream("POST", "/images/create", {
      what: `pull ${image}`,
      signal: AbortSignal.any([signal, end]),
      query: { ...pullParts(image), ...(platform && { platform }) },
      headers: registryAuth === "" ? {} : { "X-Registry-Auth": registryAuth },
    });
  try {
    await followPull(image, api.clock, open, onProgress);
  } catch (error) {
    if (!(error instanceof SwarmError)) throw error;
    // An error status (404, 500) before the stream is a refusal of the registry, too.
    throw withoutCredentials(
      registryErrorKinds.has(error.kind) ? pullFailure(image, error.message) : error,
      registryAuth,
    );
  }
}

async function listAll(api: EngineApi, to: string, what: string, signal: AbortSignal): Promise<readonly unknown[]> {
  const answer = await api.send("GET", to, { what, signal, query: { all: "1" }, boundMs: bounds.workMs });
  const list = tryParseJson(answer.body);
  // An empty list would mean that nothing was there before a pull, or that no image is in use.
  if (!Array.isArray(list)) throw new SwarmError("Unknown", `${what}: the engine's response is not a list`);
  return list;
}
