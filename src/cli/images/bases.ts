// Finds the builds of a stack on which other builds stand, as with `image: mybase` and `FROM mybase`.

import { isAbsolute, resolve } from "node:path";
import { decodeLeniently, isRecord, shortestImageName } from "../../base/index.ts";
import type { StackBuild } from "../../compose/index.ts";
import { CliError } from "../errors.ts";
import type { Io } from "../io.ts";
import { readTextFile } from "../text-file.ts";
import { imagesInDockerfile, stageNames } from "./dockerfile.ts";

/** The bases of each needed build, by the name of their image. A build comes after all that it needs. */
export type Bases = ReadonlyMap<StackBuild, ReadonlyMap<string, StackBuild>>;

interface Builds {
  readonly platform: string;
  readonly targets: readonly StackBuild[];
  readonly all: readonly StackBuild[];
}

/**
 * Finds the bases. `clash` says why they cannot be named contexts: BuildKit would drop a stage that has a context's name.
 * @throws CliError if builds need each other
 */
export async function findBases(builds: Builds, io: Io): Promise<{ bases: Bases; clash: string | undefined }> {
  let clash: string | undefined;
  const found = new Map<StackBuild, ReadonlyMap<string, StackBuild>>();
  const visit = async (build: StackBuild, path: readonly StackBuild[]): Promise<void> => {
    if (found.has(build)) return;
    if (path.includes(build))
      throw new CliError(`circular dependency between builds: ${[...path, build].map(({ key }) => key).join(" -> ")}`);
    const { bases, stages } = await basesOf(build, builds, io);
    const stage = stages.find((name) => bases.has(name));
    if (stage)
      clash =
        `the Dockerfile of ${build.key} has a stage named ${stage}, ` +
        `which is also the image name of ${bases.get(stage)?.key}`;
    for (const base of [...bases.values(), ...namedBases(build, builds.all)]) await visit(base, [...path, build]);
    found.set(build, bases);
  };
  for (const target of builds.targets) await visit(target, []);
  return { bases: found, clash };
}

/** The builds that the section names as `service:KEY`. */
export function namedBases(build: StackBuild, all: readonly StackBuild[]): readonly StackBuild[] {
  const sources = [...textsIn(build, "additional_contexts").values()];
  return all.filter(({ key }) => sources.includes(`service:${key}`));
}

export function textsIn({ section }: StackBuild, key: "additional_contexts" | "args"): ReadonlyMap<string, string> {
  const entries = Object.entries(isRecord(section[key]) ? section[key] : {});
  return new Map(
    entries.flatMap(([name, value]) =>
      typeof value === "object" || value === undefined ? [] : [[name, String(value)]],
    ),
  );
}

async function basesOf(build: StackBuild, { platform, all }: Builds, io: Io) {
  const bases = new Map<string, StackBuild>();
  // `image: nginx` with `FROM nginx` means the registry's image.
  const settled = [...build.images, ...textsIn(build, "additional_contexts").keys()].map(shortestImageName);
  const others = all.filter(({ images }) => images.some((name) => !settled.includes(name)));
  const text = others.length === 0 ? "" : await dockerfileOf(build, others, io);
  for (const name of imagesUsedBy(build, text, platform)) {
    const makers = settled.includes(name) ? [] : others.filter(({ images }) => images.includes(name));
    // Of several builds with this image name, one that the deploy wants anyway wins. Any other build counts as a base
    // only if it can be built here.
    const base = makers.find(({ isWanted }) => isWanted) ?? makers[0];
    if (base === undefined || !(base.isWanted || (await canBeBuilt(base, io)))) continue;
    bases.set(name, base);
  }
  return { bases, stages: stageNames(text) };
}

/** As with `image: nginx` and `FROM nginx`. If such a build took that name, the next one would be built on top of it. */
export async function extendsOwnImage(build: StackBuild, platform: string, io: Io): Promise<boolean> {
  return imagesUsedBy(build, await dockerfileOf(build, [], io), platform).some((name) => build.images.includes(name));
}

function imagesUsedBy(build: StackBuild, dockerfile: string, platform: string): readonly string[] {
  const [TARGETOS = "", TARGETARCH = "", TARGETVARIANT = ""] = platform.split("/");
  const given = Object.entries({ TARGETPLATFORM: platform, TARGETOS, TARGETARCH, TARGETVARIANT });
  const { target } = build.section;
  const use = {
    target: typeof target === "string" ? target : undefined,
    args: new Map([...given, ...textsIn(build, "args")]),
  };
  return imagesInDockerfile(dockerfile, use).map(shortestImageName);
}

async function canBeBuilt({ fault, context }: StackBuild, io: Io): Promise<boolean> {
  return fault === undefined && (!isAbsolute(context) || (await io.exists(context)));
}

export function dockerfileName({ section: { dockerfile } }: StackBuild): string {
  return typeof dockerfile === "string" && dockerfile !== "" ? dockerfile : "Dockerfile";
}

/** Returns "" for a file that this machine cannot read. If the file is missing, buildx says so. */
export async function dockerfileOf(build: StackBuild, others: readonly StackBuild[], io: Io): Promise<string> {
  const { dockerfile_inline: inline } = build.section;
  if (typeof inline === "string") return inline;
  const name = dockerfileName(build);
  const read = (file: string): Promise<string> => readTextFile(resolve(build.context, file), io, decodeLeniently);
  if (isAbsolute(build.context))
    return read(name)
      .catch(() => read(name.replace(/Dockerfile$/, "dockerfile")))
      .catch(() => "");
  const base = others.find(({ isWanted, namesImage }) => isWanted && namesImage);
  if (base)
    io.stderr.write(
      `WARNING: the Dockerfile of ${build.key} is in a remote repository, so its base images cannot be detected. ` +
        `If it uses ${base.images[0]}, add 'additional_contexts: ` +
        `{ "${base.images[0]}": "service:${base.key}" }' to its build.\n`,
    );
  return "";
}
