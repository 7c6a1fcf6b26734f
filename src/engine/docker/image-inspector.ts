// Inspects an image, with its USER and VOLUMEs. With the containerd store, a pull skips a layer that is already unpacked,
// as on the node that built the image. Some engines then omit the image's config, although its containers get it:
// https://github.com/moby/moby/pull/51629

import { engineNameOf, orAborted, tryParseJson } from "../../base/index.ts";
import { bounds } from "../bounds.ts";
import type { Engine } from "../engine.ts";
import type { EngineApi } from "./api.ts";
import { path } from "./http.ts";
import { object, text } from "./json.ts";

const cachedMax = 256;

export class ImageInspector {
  readonly #api: EngineApi;
  readonly #remove: Engine["remove"];
  /** By image ID. */
  readonly #configs = new Map<string, Promise<unknown>>();

  constructor(api: EngineApi, remove: Engine["remove"]) {
    this.#api = api;
    this.#remove = remove;
  }

  /** Undefined: the engine lacks the image. */
  async inspect(image: string, signal: AbortSignal): Promise<unknown> {
    const json = await this.#api.inspectImage(image, signal);
    // An empty `Os` shows that the engine omitted the config. It is then read from a temporary container.
    if (json?.["Os"] !== "") return json;
    const id = text(json["Id"]);
    const config = this.#configs.getOrInsertComputed(id, () => this.#containerConfig(image, id));
    config.catch(() => this.#configs.delete(id));
    const [oldest = ""] = this.#configs.keys();
    if (this.#configs.size > cachedMax) this.#configs.delete(oldest);
    return { ...json, Config: await orAborted(config, signal) };
  }

  async volumes(image: string, signal: AbortSignal): Promise<readonly string[]> {
    return Object.keys(object(object(object(await this.inspect(image, signal))["Config"])["Volumes"]));
  }

  /** The container never starts. Several tasks may wait for the result, so none of them can abort it. */
  async #containerConfig(image: string, imageId: string): Promise<unknown> {
    const name = `skep-image-check.${imageId.slice(-24)}`;
    const { signal } = new AbortController();
    const request = { what: `read the config of ${image}`, signal, boundMs: bounds.workMs };
    const body = { Image: engineNameOf(image), Entrypoint: ["true"], HostConfig: { NetworkMode: "none" } };
    // A daemon that was killed here has left the container.
    await this.#remove(name, signal);
    try {
      const id = await this.#api.create("/containers/create", { ...request, query: { name }, body });
      return object(tryParseJson((await this.#api.send("GET", path`/containers/${id}/json`, request)).body))["Config"];
    } finally {
      await this.#remove(name, signal);
    }
  }
}
