// Reorders the tags in `docker image inspect` of a Compose build, so that its Compose name comes first. Scripts take
// the first tag for the image's name, and the engine would sort the tag of Skep's image store ahead of it.

import { isNameOfStoredImage } from "../base/index.ts";

/** `path` has no version. */
export const inspectsImage = (method: string, path: string): boolean =>
  method === "GET" && /^\/images\/.+\/json$/.test(path);

/** Changes only a build of `skep compose`, which has a tag that starts with `as-` in the store. */
export function withComposeNameFirst(text: string): string {
  return text.replace(/(?<="RepoTags":)\[(?:"[^"\\]*",?)+\]/, (list) => {
    const tags = JSON.parse(list) as readonly string[];
    if (!tags.some((tag) => isNameOfStoredImage(tag) && tag.includes(":as-"))) return list;
    return JSON.stringify(tags.toSorted((a, b) => Number(isNameOfStoredImage(a)) - Number(isNameOfStoredImage(b))));
  });
}
