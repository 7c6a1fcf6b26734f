// Prints a merged Compose file. Reading the output gives the same stack again (Y4).
import { stringify } from "yaml";
import type { Project } from "./load.ts";
import { child, entriesOf, mapChildren, mapping, mapTexts, type Plain, type Tree, toPlain, withKeys } from "./tree.ts";

const firstKeys = ["version", "name", "services"];

export function withOnlyServices(project: Project, keys: readonly string[]): Project {
  const { tree } = project;
  const services = mapping(
    tree.place,
    entriesOf(child(tree, "services")).filter(([key]) => keys.includes(key)),
  );
  return { ...project, tree: withKeys(tree, { services }) };
}

export const printProject = (project: Project, format: "yaml" | "json"): string =>
  printPlain(plainProject(project), format);

/**
 * `paths`: prints all paths as absolute, or all as the user typed them. Without it, only those of builds are relative.
 */
export function plainProject({ tree: given, reading }: Project, paths?: "absolute" | "typed"): Plain {
  const withPaths = (each: Tree): Tree =>
    each.kind === "scalar" ? { ...each, value: (paths && each[paths]) ?? each.value } : mapChildren(each, withPaths);
  const tree = withPaths(given);
  // The variables are already substituted, so each remaining `$` is doubled to survive the next reading.
  const escaped = reading.interpolates ? mapTexts(tree, (text) => text.split("$").join("$$")) : tree;
  const entries = entriesOf(escaped);
  // These keys are listed twice. The first occurrence decides a key's place in the output.
  const first = firstKeys.flatMap((name) => entries.filter(([key]) => key === name));
  return toPlain(mapping(tree.place, [...first, ...entries]));
}

export function printPlain(plain: unknown, format: "yaml" | "json"): string {
  if (format === "json") return `${JSON.stringify(plain, undefined, 2)}\n`;
  // Quotes `yes` and `1:30`, which a parser of YAML 1.1 would misread.
  return stringify(plain, { compat: "yaml-1.1", lineWidth: 0, aliasDuplicateObjects: false });
}
