// The key `build` of a service. Only paths and the lists that merge have a shape, because buildx reads the rest.
import { child, mapChildren, scalar, scalarText, type Tree, withKeys } from "../tree.js";
import { type Context, expand, orText, type Shape, struct } from "./shape.js";
import { pairs, path, texts } from "./values.js";

/** A repository, an image or another service in place of a folder. */
const remote = /^(?:[\w+-]+:\/\/|git@|github\.com\/|service:|target:)/;

const context: Shape = {
  ...path,
  mayBeEmpty: true,
  expand: (tree, reading) => (remote.test(scalarText(tree) ?? "") ? tree : path.expand(tree, reading)),
};

const namedContexts: Shape = {
  ...pairs,
  expand: (tree, reading) => mapChildren(pairs.expand(tree, reading), (each) => expand(context, each, reading)),
};

export function buildShape(extraHosts: Shape): Shape {
  const lists = { tags: texts, platform: texts, platforms: texts, cache_from: texts, cache_to: texts };
  const keys = {
    context,
    args: pairs,
    labels: pairs,
    additional_contexts: namedContexts,
    ...lists,
    extra_hosts: extraHosts,
  };
  return orText(struct(keys, { isOpen: true }), (typed) => ({ context: typed }));
}

/** A build without a context uses the folder of its own project, also if another project includes it. */
export function withBuildContexts(project: Tree, { folder }: Context): Tree {
  const services = child(project, "services");
  if (services === undefined) return project;
  const completed = mapChildren(services, (service) => {
    const build = child(service, "build");
    if (build?.kind !== "mapping" || child(build, "context")) return service;
    return withKeys(service, { build: withKeys(build, { context: scalar(build.place, folder) }) });
  });
  return withKeys(project, { services: completed });
}
