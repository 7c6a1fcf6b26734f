// Builds the images of a stack for one platform. buildx gets the sections of the Compose file, and interprets them.

import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDigest, isRecord, storedRepository, tryParseJson } from "../../base/index.js";
import type { StackBuild } from "../../compose/index.js";
import { CliError } from "../errors.js";
import type { DockerCli } from "./docker-cli.js";
import type { PushRequest } from "./push.js";

export interface BakeRequest {
  readonly stack: string;
  readonly platform: string;
  readonly targets: readonly StackBuild[];
  /** A target may use another build of the stack as a context. */
  readonly all: readonly StackBuild[];
  readonly buildx: readonly string[];
  readonly isQuiet: boolean;
}

/** Resolves with the image of each target, in their order. */
export async function bake(request: BakeRequest, docker: DockerCli): Promise<PushRequest["images"]> {
  const { file, env, names, allowed } = bakeFile(request);
  const folder = await mkdtemp(join(tmpdir(), "skep-build-"));
  try {
    const [filePath, metadataPath] = [join(folder, "compose.yaml"), join(folder, "metadata.json")];
    await writeFile(filePath, file);
    const flags = [
      "--file",
      filePath,
      "--metadata-file",
      metadataPath,
      "--load",
      ...allowed.map((each) => `--allow=${each}`),
    ];
    const command = [
      ...request.buildx,
      "bake",
      ...flags,
      ...(request.isQuiet ? ["--progress=quiet"] : []),
      "--",
      ...names,
    ];
    // The user's file names the folders, so buildx need not ask for them. The managers store no attestations.
    const settings = { BUILDX_BAKE_ENTITLEMENTS_FS: "0", BUILDX_NO_DEFAULT_ATTESTATIONS: "1" };
    if (!(await docker.show(command, { ...settings, ...env })))
      throw new CliError(`the build for ${request.platform} failed. Nothing was deployed.`);
    const metadata = tryParseJson(await readFile(metadataPath, "utf8"));
    // The id tells this build's image from that of another deploy, which may move the tag at any time.
    return await Promise.all(
      names.map(async (name) => {
        const { config, ids } = digestsIn(isRecord(metadata) ? metadata[name] : undefined, name);
        return { ...(await docker.inspect(ids)), config };
      }),
    );
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/** The Compose file for buildx, and the variables with its secrets. Pure. */
export function bakeFile({ stack, platform, targets, all }: Omit<BakeRequest, "buildx" | "isQuiet">) {
  const builds = withContextsOf(targets, all);
  const fault = builds.find((build) => build.fault)?.fault;
  if (fault) throw new CliError(fault);
  const nameOf = (key: string): string => targetName(key, all);
  const services = builds.map(({ key, section }) => {
    const tag = `${storedRepository(stack, key)}:${platform.replaceAll("/", "-")}`;
    const contexts = Object.entries(contextsOf(section)).map(([name, source]) => [
      name,
      source.replace(/^service:(.*)/s, (_, other: string) => `service:${nameOf(other)}`),
    ]);
    const tags = [tag, ...[section["tags"] ?? []].flat()];
    const own = {
      tags,
      platforms: [platform],
      ...(contexts.length > 0 && { additional_contexts: Object.fromEntries(contexts) }),
    };
    return [nameOf(key), { build: { ...section, ...own } }];
  });
  const used = [...new Map(builds.flatMap(({ secrets }) => [...secrets]))];
  const variable = (at: number): string => `SKEP_BUILD_SECRET_${at}`;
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
    names: targets.map(({ key }) => nameOf(key)),
    allowed: [...new Set(builds.flatMap(entitlementsOf))],
  };
}

/** buildx would give `a.b` and `a_b` the same name, and reads `default` as all targets. */
function targetName(key: string, all: readonly StackBuild[]): string {
  if (/^[a-zA-Z0-9][\w-]*$/.test(key) && key !== "default") return key;
  return `_${all.findIndex((build) => build.key === key)}_${key.replace(/[^\w-]/g, "_")}`;
}

function withContextsOf(targets: readonly StackBuild[], all: readonly StackBuild[]): readonly StackBuild[] {
  const needed = new Set(targets);
  for (const { section } of needed) {
    const sources = Object.values(contextsOf(section));
    for (const build of all) if (sources.includes(`service:${build.key}`)) needed.add(build);
  }
  return [...needed];
}

function contextsOf(section: StackBuild["section"]): Readonly<Record<string, string>> {
  const contexts = section["additional_contexts"];
  return Object.fromEntries(
    Object.entries(isRecord(contexts) ? contexts : {}).flatMap(([name, source]) =>
      typeof source === "string" ? [[name, source]] : [],
    ),
  );
}

/** buildx asks for these on a terminal. Docker Compose takes the file as the user's consent. */
function entitlementsOf({ section: { entitlements, network, privileged } }: StackBuild): readonly string[] {
  return [
    ...(Array.isArray(entitlements) ? entitlements.map(String) : []),
    ...(network === "host" ? ["network.host"] : []),
    ...(privileged === true || privileged === "true" ? ["security.insecure"] : []),
  ];
}

/** The digests that may be the image's id: that of its config or its manifest, depending on the image store. */
function digestsIn(result: unknown, name: string): { config: string | undefined; ids: readonly string[] } {
  const facts = isRecord(result) ? result : {};
  const [config, manifest] = [facts["containerimage.config.digest"], facts["containerimage.digest"]];
  const ids = [...new Set([config, manifest].filter(isDigest))];
  if (ids.length === 0) throw new CliError(`buildx did not name the image of ${name}. Install a newer buildx.`);
  return { config: isDigest(config) ? config : undefined, ids };
}
