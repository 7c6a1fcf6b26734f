// The key `build` of a service. Only paths and the lists that merge have a shape, because buildx reads the rest.
import { resolvePath } from "../paths.ts";
import { child, mapChildren, scalar, scalarText, type Tree, withKeys } from "../tree.ts";
import { anything, type Context, expand, orText, type Shape, struct } from "./shape.ts";
import { pairs, path, texts } from "./values.ts";

/** A repository, an image or another service in place of a directory. */
const remote = /^(?:[\w+-]+:\/\/|git@|github\.com\/|service:|target:)/;

const context: Shape = {
  ...path,
  mayBeEmpty: true,
  expand(tree, reading) {
    const typed = scalarText(tree) ?? "";
    if (remote.test(typed)) return tree;
    return { ...scalar(tree.place, typed), absolute: scalarText(path.expand(tree, reading)) ?? typed };
  },
};

const namedContexts: Shape = {
  ...pairs,
  expand: (tree, reading) => mapChildren(pairs.expand(tree, reading), (each) => expand(context, each, reading)),
};

/** `[default, ID=PATH]` or `{ ID: PATH }`. buildx would look for a key in the working directory. */
const sshKeys: Shape = {
  ...anything,
  outline: pairs.outline,
  expand: (tree, reading) =>
    mapChildren(anything.expand(tree, reading), (key) => {
      // In a list, `id` is the `ID=` before the path. In a mapping, the whole value is the path.
      const [, id = "", file] = (tree.kind === "mapping" ? /^()(.+)/ : /^(.*?=)(.+)/).exec(scalarText(key) ?? "") ?? [];
      return key.kind === "scalar" && file
        ? { ...key, absolute: id + (scalarText(path.expand(scalar(key.place, file), reading)) ?? file) }
        : key;
    }),
};

export function buildShape(extraHosts: Shape): Shape {
  const lists = { tags: texts, platform: texts, platforms: texts, cache_from: texts, cache_to: texts };
  const keys = {
    context,
    args: pairs,
    labels: pairs,
    additional_contexts: namedContexts,
    ssh: sshKeys,
    ...lists,
    extra_hosts: extraHosts,
  };
  return orText(struct(keys, { isOpen: true }), (typed) => ({ context: typed }));
}

/**
 * Fills in the context of each build. A build without a context uses the directory of its own project. A path from a
 * file in another directory becomes absolute, so that the printed project leads to the same place (Y4).
 */
export function withBuildContexts(project: Tree, { directory }: Context): Tree {
  const services = child(project, "services");
  if (services === undefined) return project;
  const rebased = (tree: Tree): Tree =>
    tree.kind === "scalar" && tree.absolute && tree.absolute !== resolvePath(directory, String(tree.value))
      ? { ...tree, value: tree.absolute }
      : tree;
  const completed = mapChildren(services, (service) => {
    const build = child(service, "build");
    if (build?.kind !== "mapping") return service;
    const given = child(build, "context");
    const named = child(build, "additional_contexts");
    const contexts = {
      context: rebased(given ?? { ...scalar(build.place, "."), absolute: directory }),
      additional_contexts: named && mapChildren(named, rebased),
    };
    return withKeys(service, { build: withKeys(build, contexts) });
  });
  return withKeys(project, { services: completed });
}
