// Writes out the implied parts of a merged file: the default network, names, and dependencies.
import {
  child,
  entriesOf,
  itemsOf,
  mapChildren,
  mapping,
  scalarText,
  type Tree,
  textAt,
  toTree,
  withDefaults,
  withKeys,
} from "../tree.ts";

/** Normalizes a project. Without the name of the stack, its networks, volumes, secrets and configs get no names. */
export function normalize(project: Tree, stack: string | undefined): Tree {
  const given = child(project, "services");
  const services = given && mapChildren(given, normalService);
  const usesDefault = entriesOf(services).some(([, service]) => child(child(service, "networks"), "default"));
  const networks = child(project, "networks");
  const named = (section: Tree | undefined): Tree | undefined =>
    section && mapChildren(section, (each, key) => withName(each, key, stack));
  return withKeys(project, {
    name: stack === undefined ? undefined : toTree(project.place, stack),
    services,
    networks: named(usesDefault ? withDefaults(networks ?? mapping(project.place), { default: {} }) : networks),
    volumes: named(child(project, "volumes")),
    secrets: named(child(project, "secrets")),
    configs: named(child(project, "configs")),
  });
}

function withName(object: Tree, key: string, stack: string | undefined): Tree {
  return withDefaults(object, { name: textAt(object, "external") === "true" ? key : stack && `${stack}_${key}` });
}

function normalService(service: Tree): Tree {
  const [networks, build, hooks] = ["networks", "build", "pre_start"].map((key) => child(service, key));
  const hasNetwork = entriesOf(networks).length > 0 || Boolean(textAt(service, "network_mode"));
  const dockerfile = child(build, "dockerfile_inline") ? undefined : "Dockerfile";
  return withKeys(service, {
    networks: hasNetwork ? networks : toTree(service.place, { default: {} }),
    build: build && withDefaults(build, { context: ".", dockerfile }),
    pre_start: hooks && mapChildren(hooks, (hook) => withDefaults(hook, { image: textAt(service, "image") })),
    depends_on: dependencies(service),
  });
}

function dependencies(service: Tree): Tree | undefined {
  const all = new Map(entriesOf(child(service, "depends_on")));
  const imply = (from: Tree | undefined, pattern: RegExp, restart: boolean): void => {
    const name = pattern.exec(scalarText(from) ?? "")?.[1];
    if (from !== undefined && name !== undefined && !all.has(name)) all.set(name, toTree(from.place, { restart }));
  };
  // `network_mode: service:db`, `links: [db:alias]` and `volumes_from: [db:ro]` each imply a dependency on `db`.
  for (const key of ["network_mode", "ipc", "pid", "uts", "cgroup"]) imply(child(service, key), /^service:(.+)/, true);
  for (const link of itemsOf(child(service, "links"))) imply(link, /^([^:=]+)/, true);
  for (const source of itemsOf(child(service, "volumes_from"))) imply(source, /^(?!container:)([^:]+)/, false);
  if (all.size === 0) return undefined;
  return mapChildren(mapping(service.place, all), (each) =>
    withDefaults(each, { condition: "service_started", required: true }),
  );
}
