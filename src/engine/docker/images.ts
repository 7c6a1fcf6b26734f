// Reads the engine's list of images.

import type { StoredImage } from "../images.js";
import { items, object, text } from "./json.js";

/** Older engines list `<none>:<none>` for an image without a name. The containerd store lists a digest twice. */
export function parseImage(value: unknown): StoredImage {
  const json = object(value);
  const names = [...items(json["RepoTags"]), ...items(json["RepoDigests"])].map(text);
  return { id: text(json["Id"]), names: [...new Set(names)].filter((name) => !name.startsWith("<none>")) };
}
