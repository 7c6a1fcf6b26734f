// The names of the images that the managers store. A spec says `skep.internal/shop/web@sha256:HASH`. An engine pulls
// that image from its own node, as `127.0.0.1:2374/shop/web:HASH`.
//
// HASH is derived from the image's index, but is not the index's digest. Viewers read specs, and an engine hands the
// content that it has to whoever names its digest.

import { parseImage } from "./image.ts";

export const storedImageDomain = "skep.internal";
/** An engine accepts plain HTTP on the loopback address. */
export const nodeRegistry = { host: "127.0.0.1", port: 2374 } as const;
const nodeRegistryPrefix = `${nodeRegistry.host}:${nodeRegistry.port}/`;

export function isStoredImage(reference: string): boolean {
  return reference.startsWith(`${storedImageDomain}/`);
}

/** Whether an engine's image with this name was built for the managers, or came from them. */
export function isNameOfStoredImage(name: string): boolean {
  return isStoredImage(name) || name.startsWith(nodeRegistryPrefix);
}

/** The id of the image's row: the reference without its tag. Undefined: it is no stored image with a digest. */
export function storedImageId(reference: string): string | undefined {
  const image = isStoredImage(reference) ? parseImage(reference) : undefined;
  return image?.digest && `${storedImageDomain}/${image.path}@${image.digest}`;
}

/** The name under which an engine has the image. Other images keep their names. */
export function engineNameOf(reference: string): string {
  const id = storedImageId(reference);
  return id ? nodeRegistryPrefix + id.slice(storedImageDomain.length + 1).replace("@sha256:", ":") : reference;
}

/** `Shop` and `my_web.` give `skep.internal/shop/my_web`. `name` may have slashes, and `stack` may be empty. */
export function storedRepository(stack: string, name: string): string {
  const parts = [...(stack === "" ? [] : [stack]), ...name.split("/")].map(
    (part) =>
      part
        .toLowerCase()
        // A repository name allows only `.`, `_`, `__` and dashes as separators, and none at either end of a part.
        .replace(/[^a-z0-9]+/g, (run) => (/^(?:\.|__?|-+)$/.test(run) ? run : "-"))
        .replace(/^[^a-z0-9]+|[^a-z0-9]+$/g, "") || "image",
  );
  return [storedImageDomain, ...parts].join("/");
}

/** Names the stack of a build that also gets ordinary names. */
export const builtForLabel = "skep.built-for";
