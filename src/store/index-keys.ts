// The keys of the indexes that find rows by what they name: data, sites and ports.
//
// A path has the key `=PATH`, and `<PARENT` for each of its parents. So /srv/shop/db has `=/srv/shop/db`, `</srv/shop`
// and `</srv`. Whatever overlaps /srv/shop has one of the keys `=/srv/shop`, `=/srv` and `</srv/shop`. The name of a
// volume is a path without parents.

import { parseImage } from "../base/index.ts";
import type { Revision, Service } from "../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import {
  boundDirectoryOf,
  cleanPath,
  dataUsesOf,
  declaredRulesOf,
  hasTraefikLabels,
  isBindDirectory,
  lastNameOf,
  placementStrategy,
  preStartOwnerOf,
  siteClaimsOf,
  stackOf,
  wildcardOver,
  withParents,
  withPlainSlashes,
} from "../model/index.ts";

export function pathKeys(path: string): readonly string[] {
  return chainOf(path).map((each, depth) => (depth === 0 ? `=${each}` : `<${each}`));
}

/** The keys of the paths at, above and below this one. */
export function overlapKeys(path: string): readonly string[] {
  return [`<${withPlainSlashes(path)}`, ...chainOf(path).map((each) => `=${each}`)];
}

export function exactKey(path: string): string {
  return `=${withPlainSlashes(path)}`;
}

function chainOf(path: string): readonly string[] {
  return isBindDirectory(path) ? withParents(withPlainSlashes(path)) : [path];
}

/** The keys of all that the first slot mounts, under each name that a reader of the spec may give it. */
export function dataKeys({ spec, serviceId }: Revision): readonly string[] {
  if (spec === undefined) return [];
  // A mount's source may be a template with the service's ID. Callers expand it with the ID, the name or neither.
  const uses = [serviceId, spec.annotations?.name, undefined].flatMap((id) => dataUsesOf(spec, id));
  const ids = uses.flatMap(({ id, mount }) => [id, boundDirectoryOf(mount.volume?.driver?.options ?? {}) ?? id]);
  const directories = [...new Set(ids)].filter(isBindDirectory);
  const paths = new Set([...ids, ...directories.map(cleanPath)]);
  const owner = preStartOwnerOf(spec);
  return [
    ...[...paths].flatMap(pathKeys),
    ...(directories.length > 0 ? twinKeys(spec) : []),
    ...(uses.some(({ mount }) => mount.source.includes("{{")) ? [anyTemplate] : []),
    ...(owner ? [stepKey(owner)] : []),
  ];
}

/** The key of a spec whose other slots may mount data under other names. */
export const anyTemplate = "template";

/** The key of a `pre_start` step, which mounts the retained volumes of its service. */
export const stepKey = (service: string): string => `step ${service}`;

/**
 * Keys that find a service's possible *twin*, the same service in another stack. Twins have the same key in their
 * Compose files, or the same program and command.
 */
export function twinKeys(spec: ServiceSpec): readonly string[] {
  const { command, args } = spec.task?.container ?? {};
  return [`key ${keyOf(spec)}`, `run ${JSON.stringify([programOf(spec), command, args])}`];
}

/** The last part of the image's name: `postgres` for `docker.io/library/postgres:17`. */
export function programOf({ task }: ServiceSpec): string {
  const image = task?.container?.image ?? "";
  return lastNameOf(parseImage(image)?.path ?? image);
}

/** The key of a service or a volume in the Compose file of the spec's stack. */
export function keyOf(spec: ServiceSpec, name = spec.annotations?.name ?? ""): string {
  const prefix = `${stackOf(spec)}_`;
  return name.startsWith(prefix) ? name.slice(prefix.length) : name;
}

/** Each site has two keys, such as `a.example.com` and `<*.example.com`. */
export function siteKeys({ spec }: Revision): readonly string[] {
  return (spec ? siteClaimsOf(spec) : []).flatMap(({ name }) => [name, belowKey(wildcardOver(name))]);
}

export const belowKey = (wildcard: string): string => `<${wildcard}`;

export function portKeys(owner: Service | ServiceSpec | undefined): readonly string[] {
  return owner?.endpoint?.ports.map(({ publishedPort }) => String(publishedPort)) ?? [];
}

/** `rules`: it has affinity rules or a placement strategy. `traefik`: it has labels for Traefik. */
export function traitKeys({ spec }: Revision): readonly string[] {
  if (spec === undefined) return [];
  const hasRules = declaredRulesOf(spec).length > 0 || placementStrategy.of(spec) !== undefined;
  return [hasRules ? "rules" : "", hasTraefikLabels(spec) ? "traefik" : ""];
}
