// Summarizes the services and volumes of a Compose project, for commands that need not convert it into specs.

import { dnsLabel } from "./convert/names.ts";
import { child, entriesOf, itemsOf, scalarText, type Tree, textAt } from "./tree.ts";

export interface ServiceOutline {
  /** In the swarm. */
  readonly name: string;
  /** False: none of its profiles is enabled. */
  readonly isActive: boolean;
  readonly isAlwaysBuilt: boolean;
  /** The name of its image, if it has `build`. */
  readonly builtImage?: string | undefined;
  /** It has `attach: false`. */
  readonly hidesLogs?: boolean;
  readonly dependencies: readonly string[];
  /** The dependencies that must be healthy or complete. */
  readonly awaits: readonly string[];
  /** The dependencies with `restart: true`. */
  readonly restartsWith: readonly string[];
}

export interface VolumeOutline {
  /** In the swarm. It may be a template. */
  readonly name: string;
  readonly isExternal: boolean;
}

/** The parts of a `Project` that an outline needs. */
interface OutlineSource {
  readonly name: string | undefined;
  readonly tree: Tree;
  readonly allServices: Tree | undefined;
}

export function outlineOf({ name, tree, allServices }: OutlineSource) {
  const active = child(tree, "services");
  const keysOf = (section: string) => entriesOf(child(tree, section)).map(([key]) => key);
  const all = entriesOf(allServices);
  return {
    services: new Map(
      all.map(([key, service]) => [
        key,
        serviceOutline(name, key, child(active, key) ?? service, child(active, key) !== undefined),
      ]),
    ),
    volumes: entriesOf(child(tree, "volumes")).map(
      ([key, volume]): VolumeOutline => ({
        name: textAt(volume, "name") ?? key,
        isExternal: textAt(volume, "external") === "true",
      }),
    ),
    /** Such as `network proxy`: the networks, secrets and configs that are not the project's own. */
    externalObjects: ["network", "secret", "config"].flatMap((kind) =>
      entriesOf(child(tree, `${kind}s`)).flatMap(([key, object]) =>
        textAt(object, "external") === "true" ? `${kind} ${textAt(object, "name") ?? key}` : [],
      ),
    ),
    hasPayloads: keysOf("secrets").length + keysOf("configs").length > 0,
    names: {
      services: keysOf("services"),
      volumes: keysOf("volumes"),
      networks: keysOf("networks"),
      models: keysOf("models"),
      profiles: [
        ...new Set(
          all.flatMap(([, service]) => itemsOf(child(service, "profiles")).flatMap((each) => scalarText(each) ?? [])),
        ),
      ].sort(),
      images: entriesOf(active).map(([key, service]) => textAt(service, "image") ?? `${name}-${key}`),
    },
  };
}

function serviceOutline(project: string | undefined, key: string, service: Tree, isActive: boolean): ServiceOutline {
  const where = (test: (entry: Tree) => boolean) =>
    entriesOf(child(service, "depends_on")).flatMap(([key, entry]) => (test(entry) ? key : []));
  return {
    name: dnsLabel(`${project}_${key}`),
    isActive,
    builtImage: child(service, "build") && (textAt(service, "image") || `${project}-${key}`.toLowerCase()),
    hidesLogs: textAt(service, "attach") === "false",
    isAlwaysBuilt: textAt(service, "pull_policy") === "build",
    dependencies: where(() => true),
    awaits: where((entry) => (textAt(entry, "condition") ?? "service_started") !== "service_started"),
    restartsWith: where((entry) => textAt(entry, "restart") === "true"),
  };
}
