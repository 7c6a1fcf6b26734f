// Builds the images of a stack for one platform. buildx gets the sections of the Compose file, and interprets them.

import { existsSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { builtForLabel, isDigest, isRecord, storedRepository, tryParseJson } from "../../base/index.ts";
import type { BuildSecret, StackBuild } from "../../compose/index.ts";
import { CliError, ignoreCliError } from "../errors.ts";
import { type Bases, textsIn } from "./bases.ts";
import type { Builder } from "./builder.ts";
import type { DockerCli, LocalImage } from "./docker-cli.ts";
import { fullDirectoryText } from "./temporary.ts";

export interface BakeRequest {
  readonly stack: string;
  readonly platform: string;
  /** The targets, each with its outputs in the words of buildx. */
  readonly outputs: ReadonlyMap<StackBuild, readonly string[]>;
  readonly all: readonly StackBuild[];
  /** Each needed build with its *bases*: the stack's other builds whose images it builds on, by image name. */
  readonly bases: Bases;
  /** How a build gets its bases: as named contexts, or from the engine, where an earlier run has tagged them. */
  readonly link: "contexts" | "tags";
  readonly buildx: Builder["buildx"];
  /** For the files of this run. */
  readonly directory: string;
  readonly isQuiet: boolean;
}

export class BuildFailed extends CliError {}

const metadataFile = "metadata.json";
/** The user's file names the directories, so buildx need not ask for them. The managers store no attestations. */
const settings = {
  BUILDX_BAKE_ENTITLEMENTS_FS: "0",
  BUILDX_NO_DEFAULT_ATTESTATIONS: "1",
  BUILDX_METADATA_PROVENANCE: "disabled",
};

/** @throws BuildFailed after buildx has said why */
export async function bake(request: BakeRequest, docker: DockerCli): Promise<void> {
  const { directory, outputs, all } = request;
  const { file, env, names, allowed } = bakeFile(request);
  const filePath = join(directory, "compose.yaml");
  await mkdir(directory, { recursive: true });
  await writeFile(filePath, file);
  const flags = [
    `--file=${filePath}`,
    `--metadata-file=${join(directory, metadataFile)}`,
    ...[...outputs].flatMap(([{ key }, each]) =>
      each.map((output) => `--set=${targetName(key, all)}.output=${output}`),
    ),
    // buildx does not read this entitlement from a Compose file.
    ...[...request.bases.keys()]
      .filter((build) => entitlementsOf(build).includes("security.insecure"))
      .map(({ key }) => `--set=${targetName(key, all)}.entitlements=security.insecure`),
    ...allowed.map((each) => `--allow=${each}`),
    ...(request.isQuiet ? ["--progress=quiet"] : []),
  ];
  const command = [...request.buildx.split(" "), "bake", ...flags, "--", ...names];
  // buildx reads the .env of its working directory, and fails on a file that the deploy does not even use.
  // It also warns of each path outside that directory.
  const neutral = existsSync("/.env") ? directory : "/";
  const cwd = [...request.bases.keys()].some(needsWorkingDirectory) ? undefined : neutral;
  if (!(await docker.show(command, { ...settings, ...env }, cwd).catch(ignoreCliError)))
    throw new BuildFailed(
      `the build for ${request.platform} failed. Nothing was deployed.${await fullDirectoryText(directory)}`,
    );
}

/** Finds the image that `bake` has loaded. It goes by the id, because another deploy may move the tag at any time. */
export async function loadedImage(
  { key }: StackBuild,
  { directory, all }: BakeRequest,
  docker: DockerCli,
): Promise<LocalImage> {
  const metadata = tryParseJson(await readFile(join(directory, metadataFile), "utf8"));
  const result = isRecord(metadata) ? metadata[targetName(key, all)] : undefined;
  const facts = isRecord(result) ? result : {};
  // The id is the digest of the config or of the manifest, depending on the image store.
  const ids = [facts["containerimage.config.digest"], facts["containerimage.digest"]].filter(isDigest);
  if (ids.length === 0)
    throw new CliError(`buildx did not report the image it built for ${key}. Install a newer buildx.`);
  return docker.inspect([...new Set(ids)]);
}

/** The name under which an engine has the last build. */
export function ownTag({ key }: StackBuild, { stack, platform }: Pick<BakeRequest, "stack" | "platform">): string {
  return `${storedRepository(stack, key)}:${platform.replaceAll("/", "-")}`;
}

/** The Compose file for buildx, and the variables with its secrets. Pure. */
export function bakeFile(request: Omit<BakeRequest, "buildx" | "directory" | "isQuiet">) {
  const { platform, outputs, all, bases, link } = request;
  const builds = [...bases.keys()];
  const tagged = link === "tags" ? [...bases.values()].flatMap((each) => [...each]) : [];
  const fault = builds.find((build) => build.fault)?.fault;
  if (fault) throw new CliError(fault);
  const nameOf = (key: string): string => targetName(key, all);
  const used = [...new Map(builds.flatMap(({ secrets }) => [...secrets]))];
  const services = [...bases].map(([build, linked]) => {
    const { key, section } = build;
    const contexts = [...textsIn(build, "additional_contexts")].map(([name, source]) => [
      name,
      source.replace(/^service:(.*)/s, (_, other: string) => `service:${nameOf(other)}`),
    ]);
    if (link === "contexts") for (const [name, base] of linked) contexts.push([name, `service:${nameOf(base.key)}`]);
    // The names by which other builds refer to this image. It gets them as tags, so that they find it in the engine.
    const asBase = tagged.flatMap(([name, base]) => (base === build ? name : []));
    const tags = [
      ...new Set([ownTag(build, request), ...[section["tags"] ?? []].flat(), ...(build.engineNames ?? []), ...asBase]),
    ];
    const own = {
      tags,
      ...(section["tags"] !== undefined && { labels: withStack(section["labels"], request.stack) }),
      platforms: [platform],
      ...renamedSecrets(build, used),
      ...(contexts.length > 0 && { additional_contexts: Object.fromEntries(contexts) }),
    };
    return [nameOf(key), { build: { ...section, ...own } }];
  });
  const secrets = used.map(([key, secret], at) => [key, "file" in secret ? secret : { environment: variable(at) }]);
  const json = JSON.stringify({
    name: "skep",
    services: Object.fromEntries(services),
    secrets: Object.fromEntries(secrets),
  });
  return {
    // buildx expands variables again.
    file: json.split("$").join("$$"),
    env: Object.fromEntries(
      used.flatMap(([, secret], at) => ("value" in secret ? [[variable(at), secret.value]] : [])),
    ),
    names: [...outputs.keys()].map(({ key }) => nameOf(key)),
    allowed: [...new Set(builds.flatMap(entitlementsOf))],
  };
}

/** Adds the stack to a build's labels. An old tag of the user outlasts the stack's own name for the image. */
function withStack(labels: unknown, stack: string): object {
  if (Array.isArray(labels)) return [...(labels as unknown[]), `${builtForLabel}=${stack}`];
  return { ...(isRecord(labels) && labels), [builtForLabel]: stack };
}

function variable(at: number): string {
  return `SKEP_BUILD_SECRET_${at}`;
}

/** Passes each secret with a `target` under that id too. buildx ignores the key, and the build would get no secret. */
function renamedSecrets({ section }: StackBuild, used: readonly (readonly [string, BuildSecret])[]): object {
  const renamed = [section["secrets"]].flat().flatMap((use: unknown) => {
    if (!isRecord(use) || typeof use["target"] !== "string") return [];
    const at = used.findIndex(([key]) => key === use["source"]);
    const secret = used[at]?.[1];
    const fields = [`id=${use["target"]}`, secret && "file" in secret ? `src=${secret.file}` : `env=${variable(at)}`];
    // buildx reads this as CSV: `"id=token","src=./token.txt"`.
    return fields.map((field) => `"${field.replaceAll('"', '""')}"`).join();
  });
  const given: Record<string, unknown> = isRecord(section["x-bake"]) ? section["x-bake"] : {};
  return renamed.length === 0 ? {} : { "x-bake": { ...given, secret: [given["secret"] ?? [], renamed].flat() } };
}

/** Whether the section may have paths that count from the user's working directory. */
function needsWorkingDirectory({ section }: StackBuild): boolean {
  return "x-bake" in section || JSON.stringify([section["cache_from"], section["cache_to"]]).includes("type=local");
}

/** buildx would give `a.b` and `a_b` the same name, and reads `default` as all targets. */
function targetName(key: string, all: readonly StackBuild[]): string {
  if (/^[a-zA-Z0-9][\w-]*$/.test(key) && key !== "default") return key;
  return `_${all.findIndex((build) => build.key === key)}_${key.replace(/[^\w-]/g, "_")}`;
}

/** buildx asks for these on a terminal. Docker Compose takes the file as the user's consent. */
function entitlementsOf({ section: { entitlements, network, privileged } }: StackBuild): readonly string[] {
  return [
    ...(Array.isArray(entitlements) ? entitlements.map(String) : []),
    ...(network === "host" ? ["network.host"] : []),
    ...(privileged === true || privileged === "true" ? ["security.insecure"] : []),
  ];
}
