// Protects an image from `docker image prune`, which spares only the images that a container uses. The image gets a
// placeholder container that never starts.

import { createHash } from "node:crypto";
import { engineNameOf, tryParseJson } from "../../base/index.ts";
import { bounds } from "../bounds.ts";
import { type EngineApi, ignoreNotFound, labelFilter } from "./api.ts";
import { parseContainerSummary } from "./container.ts";
import { path } from "./http.ts";
import { items } from "./json.ts";
import { protectorLabel } from "./volume-protection.ts";

/** An image that the engine lacks is left out. */
export async function protectImages(api: EngineApi, images: readonly string[], signal: AbortSignal): Promise<void> {
  const request = { what: "protect images", signal, boundMs: bounds.workMs };
  const Labels = { [protectorLabel]: "images" };
  const query = { all: "1", filters: JSON.stringify({ label: labelFilter(Labels) }) };
  const list = await api.send("GET", "/containers/json", { ...request, query });
  const present = items(tryParseJson(list.body)).map((each) => parseContainerSummary(each).name);
  const wanted = new Map(images.map((image) => [nameOf(image), image]));
  for (const [name, image] of wanted) {
    if (present.includes(name)) continue;
    const body = { Image: engineNameOf(image), Entrypoint: ["none"], Labels, HostConfig: { NetworkMode: "none" } };
    await ignoreNotFound(api.send("POST", "/containers/create", { ...request, query: { name }, body }));
  }
  for (const name of present.filter((each) => !wanted.has(each)))
    await ignoreNotFound(api.send("DELETE", path`/containers/${name}`, { ...request, query: { v: "1" } }));
}

function nameOf(image: string): string {
  return `skep-standby-image.${createHash("sha256").update(image).digest("hex").slice(0, 12)}`;
}
