// The page of Compose keys, from the schema that checks Compose files.

import { project } from "../../src/compose/schema/project.ts";
import type { Shape } from "../../src/compose/schema/shape.ts";
import { code, page, table } from "./markdown.ts";

interface Key {
  readonly path: string;
  readonly values: string;
  readonly ignored: string | undefined;
}

const servicePrefix = "services.NAME.";

/** Keys of a service that take the same keys as another. The page lists those once. */
const twins: Readonly<Record<string, string>> = {
  "deploy.rollback_config": "deploy.update_config",
  label_file: "env_file",
  "pre_start[].configs": "configs",
  "pre_start[].env_file": "env_file",
  "pre_start[].secrets": "secrets",
  "pre_start[].volumes": "volumes",
  pre_stop: "post_start",
};

/** The schema words its values for an error message. The page explains the frequent ones once, and then names them. */
const shortValues: readonly (readonly [RegExp, string])[] = [
  [/a mapping, or a list of NAME=value/, "pairs"],
  [/ in the short syntax/, ""],
  [/a duration with a unit, .*/, "duration"],
  [/a size, such as 512m or 2g/, "size"],
  [/a whole number from 0$/, "count"],
  [/true or false/, "boolean"],
  [/^one of /, ""],
  [/^a text$/, "string"],
  [/^an? /, ""],
];

export function composePage(): string {
  const keys = keysBelow("", project);
  const applied = foldTwins(keys.filter(({ ignored }) => ignored === undefined));
  const ignored = Map.groupBy(
    keys.filter((key) => key.ignored !== undefined),
    (key) => key.ignored || "not needed in a swarm, and ignored without a warning",
  );
  return page(
    "Compose keys",
    "Skep accepts these keys, and extension keys that start with `x-`. Any other key is an error, and a value that a " +
      "swarm cannot apply produces a warning. See also the [differences from Docker Compose]" +
      "(compose-commands.md#differences-from-docker-compose).",
    "`NAME` stands for a name that you choose, and `[]` for the items of a list. *Pairs* are a mapping, or a list of " +
      "`NAME=value`. A *count* is a whole number from 0. A *duration* has a unit, as in `1m30s`, and a *size* is written " +
      "like `512m`. A string in place of a mapping or a list is Compose's short syntax.",
    "## Keys of a service",
    table(["key", "values"], rowsOf(applied.filter(({ path }) => path.startsWith(servicePrefix)))),
    "## Other keys",
    table(["key", "values"], rowsOf(applied.filter(({ path }) => !path.startsWith(servicePrefix)))),
    "## Ignored keys",
    table(
      ["keys", "what happens instead"],
      [...ignored].map(([instead, same]) => [[...new Set(same.map(nameOf))].join(", "), instead]),
    ),
  );
}

/** Replaces the keys below each twin with the name of its original. */
function foldTwins(keys: readonly Key[]): readonly Key[] {
  return Object.entries(twins).reduce((rest, [twin, original]) => {
    const path = servicePrefix + twin;
    if (outlineOf(path, keys) !== outlineOf(servicePrefix + original, keys))
      throw new Error(`${twin} differs from ${original}`);
    return rest
      .filter((key) => !isBelow(key, path))
      .map((key) => (key.path === path ? { ...key, values: `like ${code(original)}` } : key));
  }, keys);
}

/** The values of a key and of those below it, without its own name. */
function outlineOf(path: string, keys: readonly Key[]): string {
  const own = keys.filter((key) => key.path === path || isBelow(key, path));
  return own.map((key) => `${key.path.slice(path.length)} ${key.values}`).join("\n");
}

function isBelow({ path }: Key, parent: string): boolean {
  return path.startsWith(`${parent}.`) || path.startsWith(`${parent}[]`);
}

/** Siblings with the same values share a row, unless other keys are below them. */
function rowsOf(keys: readonly Key[]): readonly (readonly string[])[] {
  const rowKeyOf = ({ path, values }: Key) => {
    const isLeaf = !values.startsWith("like ") && !keys.some((key) => isBelow(key, path));
    return isLeaf ? `${path.replace(/[^.]+$/, "")} ${values}` : path;
  };
  return [...Map.groupBy(keys, rowKeyOf).values()].map((same) => [same.map(nameOf).join(", "), same[0]?.values ?? ""]);
}

function nameOf({ path }: Key): string {
  return code(path.replace(servicePrefix, ""));
}

function keysBelow(parent: string, shape: Shape): readonly Key[] {
  return Object.entries(shape.outline?.keys ?? {}).flatMap(([name, child]) => {
    const path = name === "[]" || parent === "" ? parent + name : `${parent}.${name}`;
    if (name === "[]" || name === "NAME") return keysBelow(path, child);
    if (child.outline === undefined) throw new Error(`the shape of ${path} has no outline`);
    return [{ path, values: describe(child), ignored: child.outline.ignored }, ...keysBelow(path, child)];
  });
}

function describe({ outline }: Shape): string {
  const values = shorten(outline?.values ?? "");
  const item = outline?.keys?.["[]"]?.outline?.values;
  if (item === undefined) return values;
  const items = shorten(item)
    .replace(", or a ", " or ")
    .replace(/\b(mapping|string|path)\b/g, "$1s")
    .replace(/address$/, "addresses");
  return values.replace(/^list/, `list of ${items}`);
}

function shorten(values: string): string {
  return shortValues.reduce((text, [long, short]) => text.replace(long, short), values);
}
