// Resolves the environment variables of each service from `environment` and `env_file`, and the variables from which
// secrets and configs take their content.

import { listSome } from "../../base/index.ts";
import { refuse } from "../messages.ts";
import {
  child,
  entriesOf,
  isNull,
  itemsOf,
  mapChildren,
  mapping,
  scalar,
  scalarText,
  type Tree,
  textAt,
  withKeys,
} from "../tree.ts";
import { type DotenvValue, parseDotenv, readDotenvText, usedText } from "./dotenv.ts";
import type { Files } from "./files.ts";
import type { Variables } from "./interpolate.ts";

interface EnvironmentContext extends Variables {
  readonly files: Files;
  readonly chosenValues?: ReadonlyMap<string, DotenvValue>;
}

export async function withEnvironment(
  merged: Tree,
  parts: EnvironmentContext & {
    readonly isActive: (service: Tree) => boolean;
    readonly needsInputs: (key: string) => boolean;
  },
): Promise<Tree> {
  const project = withPayloadVariables(merged, parts);
  const services = child(project, "services");
  if (services?.kind !== "mapping") return project;
  const resolveStep = async (step: Tree): Promise<Tree> => {
    const own = inherited(child(step, "environment"), parts);
    const environment = await mergeEnvFiles(own, child(step, "env_file"), parts);
    requireSameValues(environment, own, parts);
    return withKeys(step, { environment, env_file: undefined });
  };
  const entries = new Map(services.entries);
  for (const [key, service] of services.entries) {
    const given = child(service, "build");
    const args = inherited(child(given, "args"), parts);
    const build =
      given && withKeys(given, { args: args && mapChildren(args, (arg) => (isNull(arg) ? undefined : arg)) });
    // The files of a service that the command does not start need not exist. Its build may still be used.
    if (!parts.isActive(service) || !parts.needsInputs(key)) {
      if (build) entries.set(key, withKeys(service, { build }));
      continue;
    }
    const steps = child(service, "pre_start");
    const own = inherited(child(service, "environment"), parts);
    const environment = await mergeEnvFiles(own, child(service, "env_file"), parts);
    requireSameValues(environment, own, parts);
    const resolved = withKeys(service, {
      environment: parts.quirks?.has("emptyValue") ? resolveVariables(environment, parts) : environment,
      labels: await mergeEnvFiles(child(service, "labels"), child(service, "label_file"), parts),
      build,
      pre_start: steps?.kind === "list" ? { ...steps, items: await Promise.all(steps.items.map(resolveStep)) } : steps,
      env_file: undefined,
      label_file: undefined,
    });
    entries.set(key, resolved);
  }
  return withKeys(project, { services: { ...services, entries } });
}

/** A secret or config takes its `environment` from the variables of the file that defines it, which may be included. */
function withPayloadVariables(project: Tree, { lookup }: Variables): Tree {
  const bind = (payload: Tree): Tree => {
    const name = child(payload, "environment");
    return name?.kind === "scalar" ? withKeys(payload, { environment: { lookup, ...name } }) : payload;
  };
  const [secrets, configs] = ["secrets", "configs"]
    .map((key) => child(project, key))
    .map((section) => section && mapChildren(section, bind));
  return withKeys(project, { secrets, configs });
}

/** The value of the variable that a secret or config names. */
export function payloadVariable(payload: Tree | undefined, { lookup }: Variables): string | undefined {
  const name = child(payload, "environment");
  return name?.kind === "scalar" && name.value ? (name.lookup ?? lookup)(String(name.value)) : undefined;
}

/**
 * Refuses the variables that `env_file` and `--env-file` set differently. Users expect the flag to win, and then a
 * staging copy reaches the production database. The error quotes no value, because values may be secret.
 */
function requireSameValues(
  environment: Tree | undefined,
  own: Tree | undefined,
  { chosenValues }: EnvironmentContext,
): void {
  const [first, ...others] = [...entriesOf(environment)].flatMap(([name, value]) => {
    const chosen = child(own, name) ? undefined : chosenValues?.get(name);
    const differs = chosen && chosen.place.file !== value.place.file && chosen.text !== scalarText(value);
    return differs ? { name, place: value.place, file: chosen.place.file } : [];
  });
  if (first === undefined) return;
  const also =
    others.length > 0
      ? ` Also applies to: ${listSome(
          others.map(({ name }) => name),
          30,
        )}`
      : "";
  refuse(
    first.place,
    `the containers would get this value through env_file, and not the value in ${first.file}, because --env-file only interpolates \${…} in the Compose file. List ${first.file} last under env_file, or set the variable under environment.${also}`,
  );
}

/** A name without a value, such as `- DEBUG`, takes the value of that variable. */
function inherited(pairs: Tree | undefined, { lookup }: Variables): Tree | undefined {
  return (
    pairs && mapChildren(pairs, (value, name) => (isNull(value) ? scalar(value.place, lookup(name) ?? null) : value))
  );
}

/** Imitates the Docker CLI, which also fills an empty value, such as `DEBUG=`, from that variable. */
function resolveVariables(pairs: Tree | undefined, { lookup }: Variables): Tree | undefined {
  return (
    pairs &&
    mapChildren(pairs, (each, name) => (scalarText(each) === "" ? scalar(each.place, lookup(name) ?? "") : each))
  );
}

/** A later file wins over an earlier file, and the service's own values win over both. */
async function mergeEnvFiles(
  own: Tree | undefined,
  sources: Tree | undefined,
  parts: EnvironmentContext,
): Promise<Tree | undefined> {
  if (sources === undefined) return own;
  const { files } = parts;
  const values = new Map<string, DotenvValue>();
  const variables = {
    ...parts,
    lookup: (name: string) => parts.lookup(name) ?? textAt(own, name) ?? values.get(name)?.text,
  };
  for (const source of itemsOf(sources)) {
    const path = textAt(source, "path") ?? "";
    if (textAt(source, "required") === "false" && !(await files.exists(path, source.place))) continue;
    const text = await readDotenvText(files, path, source.place);
    const isRaw = textAt(source, "format") === "raw" || parts.quirks?.has("envFile");
    const read = parseDotenv(text, files.name(path), variables, isRaw);
    for (const [name, value] of read) values.set(name, value);
  }
  const fromFiles = [...values].map(
    // A value that the service overrides is only a placeholder, so invalid bytes in it are no error.
    ([name, value]) => [name, scalar(value.place, child(own, name) ? "" : usedText(value))] as const,
  );
  return mapping(sources.place, [...fromFiles, ...entriesOf(own)]);
}
