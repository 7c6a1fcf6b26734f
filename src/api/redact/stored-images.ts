// Hides the ids of stored images from a caller that is not an admin. An engine that has an image gives it to any pull
// that names its id, also from a deployer's own registry.

import { isNameOfStoredImage, SwarmError } from "../../base/index.ts";
import { type Json } from "../../docker/index.ts";
import type { Query } from "../decode/query.ts";
import { readFilters } from "../filters.ts";
import { at, changing, each, hide, type Rule } from "./json-rules.ts";

const isId = (text: unknown): boolean => typeof text === "string" && /^(?:sha256:)?[0-9a-f]{64}$/.test(text);
/** A *stored* image was built for the swarm, and is kept by its managers instead of a registry. */
const isStored = (name: unknown): boolean => typeof name === "string" && isNameOfStoredImage(name);
const hideId: Rule = (json) => (isId(json) ? hide(json) : json);

function onlyIf(applies: (json: Json) => boolean, rule: Rule): Rule {
  return (json) => (applies(json) ? rule(json) : json);
}

export const listedContainerImage = onlyIf((json) => isStored(at(json, "Image")), changing({ ImageID: hide }));

export const containerImage = onlyIf((json) => isStored(at(json, "Config", "Image")), changing({ Image: hide }));

/** Also hides the id of an image without a name, which may be the previous build of a service. */
export const listedImage = onlyIf(
  (json) => {
    const names = [at(json, "RepoTags"), at(json, "RepoDigests")].flat().filter((name) => typeof name === "string");
    return (
      names.some(isStored) || names.every((name) => name.startsWith("<none>") || name.startsWith("moby-dangling@"))
    );
  },
  changing({ Id: hide, ParentId: hide, RepoDigests: (json) => json && each(hide)(json) }),
);

export const imageEvent = onlyIf(
  (json) => {
    const name = at(json, "Actor", "Attributes", "name");
    return at(json, "Type") === "image" && (isStored(name) || isId(name));
  },
  changing({ id: hideId, Actor: changing({ ID: hideId, Attributes: changing({ name: hideId }) }) }),
);

/** Refuses filters by image id. The engine completes a prefix, so they would tell an id digit by digit. */
export function refuseImageIdFilters(path: string, query: Query): void {
  const keys = { "/containers/json": ["ancestor"], "/images/json": ["before", "since"] }[path];
  if (keys === undefined) return;
  const values = query.all("filters").flatMap((text) => {
    const filters = readFilters(text.replace(/^(null)?$/, "{}"));
    return keys.flatMap((key) => filters[key] ?? []);
  });
  if (!values.some((value) => /^(?:sha256:[0-9a-f]{0,63}|[0-9a-f]{1,63})$/.test(value))) return;
  const text = "permission denied: filtering on a partial image ID needs the role admin: use the image's name and tag";
  throw new SwarmError("PermissionDenied", text, { code: "needs-role-admin" });
}
