// The builds of a stack. Their sections go to buildx as they are.

import { shortestImageName } from "../../base/index.ts";
import { placeText, quoted, suggestion } from "../messages.ts";
import { payloadVariable } from "../read/environment.ts";
import { child, entriesOf, itemsOf, mapChildren, type Plain, scalarText, type Tree, textAt, toPlain } from "../tree.ts";
import type { Scope } from "./scope.ts";
import type { StackService } from "./service.ts";

export interface StackBuild {
  /** The service's key in the file. */
  readonly key: string;
  /** Empty: a profile switches the service off, so it is only the context of other builds. */
  readonly service: string;
  /** The names that Docker Compose would give the result, in their shortest spelling. */
  readonly images: readonly string[];
  /** Further names for the result in the engine that builds. Unlike `tags`, they do not change the image. */
  readonly engineNames?: readonly string[];
  /** Whether the service has the key `image`. */
  readonly namesImage: boolean;
  /** False: the service names an image, and nobody asked to build that. It is built if it cannot be pulled, or as a base. */
  readonly isWanted: boolean;
  /** A directory, or the address of a repository. */
  readonly context: string;
  readonly section: Readonly<Record<string, Plain | undefined>>;
  /** Empty: those of the nodes. */
  readonly platforms: readonly string[];
  /** By their keys in the file. */
  readonly secrets: ReadonlyMap<string, BuildSecret>;
  /** Why the section cannot be built, with its file, line and key. It matters only to a deploy that builds. */
  readonly fault: string | undefined;
}

/** A value is secret. */
export type BuildSecret = { readonly file: string } | { readonly value: string };

const buildKeys = [
  ...["additional_contexts", "args", "cache_from", "cache_to", "context", "dockerfile", "dockerfile_inline"],
  ...["entitlements", "extra_hosts", "isolation", "labels", "network", "no_cache", "no_cache_filter", "platform"],
  ...[
    "platforms",
    "privileged",
    "provenance",
    "pull",
    "sbom",
    "secrets",
    "shm_size",
    "ssh",
    "tags",
    "target",
    "ulimits",
  ],
];

/** `buildsAll`: also the services that name an image. */
export function convertBuilds(
  services: ReadonlyMap<string, StackService>,
  switchedOff: Tree | undefined,
  buildsAll: boolean,
  scope: Scope,
): readonly StackBuild[] {
  const active = scope.root.at("services");
  const trees = [...services.keys()].map((key) => [key, active.at(key).tree] as const);
  return [...trees, ...entriesOf(switchedOff)].flatMap(([key, tree]) => {
    const service = services.get(key);
    const build = child(tree, "build");
    if (build === undefined) return [];
    const namesImage = Boolean(textAt(tree, "image"));
    const isAlwaysBuilt = textAt(tree, "pull_policy") === "build";
    const isWanted = service !== undefined && (buildsAll || isAlwaysBuilt || !namesImage);
    // buildx reads the section, so its keys must not be reported as ignored.
    if (service) active.at(key).at("build").accept();
    const names = [service?.spec.TaskTemplate.ContainerSpec?.Image, ...itemsOf(child(build, "tags")).map(scalarText)];
    const resolved = withAbsolutePaths(build);
    const { platform: _, ...section } = toPlain(resolved) as StackBuild["section"];
    const secrets = new Map<string, BuildSecret>();
    const faults = entriesOf(build).flatMap(([each, { place }]) =>
      buildKeys.includes(each) || each.startsWith("x-")
        ? []
        : `${placeText(place)}: unknown key.${suggestion(each, buildKeys)}`,
    );
    for (const use of itemsOf(child(build, "secrets"))) {
      const source = scalarText(use) ?? textAt(use, "source") ?? "";
      const secret = secretOf(source, child(child(scope.root.tree, "secrets"), source), scope);
      if (typeof secret === "string") faults.push(`${placeText(use.place)}: ${secret}`);
      else secrets.set(source, secret);
      if (service && typeof secret !== "string") scope.buildSecrets.add(scope.root.at("secrets").at(source));
    }
    return {
      key,
      service: service?.name ?? "",
      images: names.flatMap((name) => (service && name ? shortestImageName(name) : [])),
      namesImage,
      isWanted,
      context: textAt(resolved, "context") ?? "",
      section,
      platforms: platformsOf(build, tree),
      secrets,
      fault: faults[0],
    };
  });
}

function withAbsolutePaths(tree: Tree): Tree {
  if (tree.kind !== "scalar") return mapChildren(tree, withAbsolutePaths);
  return { ...tree, value: tree.absolute ?? tree.value };
}

/** A service with a platform runs only there. */
function platformsOf(build: Tree, service: Tree | undefined): readonly string[] {
  const own = textAt(service, "platform");
  if (own) return [own.includes("/") ? own : `linux/${own}`];
  return itemsOf(child(build, "platforms")).flatMap((each) => scalarText(each) || []);
}

/** Finds a build's secret, or returns an error message if it has no content. buildx would go on with an empty one. */
function secretOf(key: string, definition: Tree | undefined, { reading }: Scope): BuildSecret | string {
  if (definition === undefined) return `undefined secret ${quoted(key)}. Add it to the top-level "secrets".`;
  const [file, variable, content] = ["file", "environment", "content"].map((each) => textAt(definition, each));
  if (file) return { file };
  const value = variable ? payloadVariable(definition, reading) : content;
  if (value !== undefined) return { value };
  return variable
    ? `the variable ${variable} of the secret ${quoted(key)} is not set`
    : `a build cannot read the external secret ${quoted(key)}. Define it with "file" or "environment".`;
}
