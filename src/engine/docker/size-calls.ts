// Asks the engine what its containers and images take on the disk. It walks their files for that.

import { bounds } from "../bounds.ts";
import type { ImageSizes } from "../images.ts";
import type { EngineApi } from "./api.ts";
import { count, items, type JsonObject, object, parseListing, text } from "./json.ts";

export async function layerSizes(api: EngineApi, signal: AbortSignal): Promise<ReadonlyMap<string, number>> {
  const all = items(await get(api, "/containers/json", { all: "1", size: "1" }, signal)).map(object);
  return new Map(all.map((each) => [text(each["Id"]), count(each["SizeRw"])]));
}

/** Engine 20.10 ignores `type`. API 1.52 has a summary for each type, in place of the lists. */
export async function imageSizes(api: EngineApi, signal: AbortSignal): Promise<ImageSizes> {
  const ofImages = object(await get(api, "/system/df", { type: "image", verbose: "1" }, signal));
  const ofCache = object(await get(api, "/system/df", { type: "build-cache", verbose: "1" }, signal));
  const records = items(ofCache["BuildCache"] ?? object(ofCache["BuildCacheUsage"])["Items"]).map(object);
  const images = items(ofImages["Images"] ?? object(ofImages["ImageUsage"])["Items"]).map(object);
  const sharedOf = ({ SharedSize }: JsonObject): number => Math.max(0, count(SharedSize));
  const unshared = images.reduce((sum, each) => sum + count(each["Size"]) - sharedOf(each), 0);
  return {
    // A lower bound: each image's own layers, plus the shared layers of the image that shares the most.
    imagesMin: unshared + Math.max(0, ...images.map(sharedOf)),
    images: count(ofImages["LayersSize"] ?? object(ofImages["ImageUsage"])["TotalSize"]),
    buildCache: records.reduce((sum, { Shared, Size }) => sum + (Shared === true ? 0 : count(Size)), 0),
  };
}

async function get(api: EngineApi, path: string, query: Readonly<Record<string, string>>, signal: AbortSignal) {
  const what = "measure the engine's disk usage";
  return parseListing((await api.send("GET", path, { what, signal, query, boundMs: bounds.workMs })).body, what);
}
