// Builds the images of a stack, and brings them to the managers.

import { join } from "node:path";
import { append, mapAtMost } from "../../base/index.ts";
import type { StackBuild } from "../../compose/index.ts";
import type { StoredImage } from "../../docker/index.ts";
import type { CommandContext } from "../command.ts";
import { type BakeRequest, BuildFailed, bake, loadedImage, ownTag } from "./bake.ts";
import { type Bases, findBases, namedBases } from "./bases.ts";
import { type Builder, findBuilder } from "./builder.ts";
import { requireCompleteCheckout } from "./checkout.ts";
import type { DockerCli, LocalImage } from "./docker-cli.ts";
import { alsoLoaded, prepareExport, readExport } from "./exported-image.ts";
import { type Memory, withMemory } from "./memory.ts";
import { missingBlobs, Push } from "./push.ts";
import { imageInEngine } from "./saved-image.ts";
import { type ImageSource, SourceLost } from "./source.ts";
import { withWorkDirectory } from "./work-directory.ts";

export interface BuildRequest {
  readonly stack: string;
  /** By platform. */
  readonly targets: ReadonlyMap<string, readonly StackBuild[]>;
  /** A target may need another build of the stack. */
  readonly all: readonly StackBuild[];
  readonly isQuiet: boolean;
}

interface Tools extends CommandContext {
  readonly docker: DockerCli;
  readonly memory: Memory;
}

type Stored = ReadonlyMap<StackBuild, StoredImage>;

/** The builds for one platform. */
type Round = Pick<BakeRequest, "stack" | "platform" | "all" | "bases" | "isQuiet"> & {
  readonly targets: readonly StackBuild[];
  /** Set if a Dockerfile stage has the name of a base image. The images must then go through the engine's store. */
  readonly clash: string | undefined;
};
type PlacedRound = Round & Pick<BakeRequest, "buildx" | "directory">;

/** Resolves when a majority of the managers has every image. */
export async function buildImages(request: BuildRequest, docker: DockerCli, context: CommandContext): Promise<Stored> {
  const rounds = await mapAtMost([...request.targets], 1, async ([platform, targets]): Promise<Round> => {
    const builds = { ...request, platform, targets };
    return { ...builds, ...(await findBases(builds, context.io)) };
  });
  await requireCompleteCheckout(new Set(rounds.flatMap(({ bases }) => [...bases.keys()])), context.io);
  // `memory` is a cache on this machine of the builder and the layers of earlier builds. A builder either exports
  // images to directories, which can omit the layers that the leader has, or loads them into the engine.
  return withMemory(request.stack, context.io, async (memory) => {
    const attempt = (
      builder: Builder,
      former = formerImages(rounds, builder.exportsDirectories, docker),
    ): Promise<Stored> => {
      if (builder.exportsDirectories) memory.builders.set(docker.builderName, builder.buildx);
      else memory.builders.delete(docker.builderName);
      return withWorkDirectory(async (directory) => {
        const placed = rounds.map((round, at) => ({ ...round, ...builder, directory: join(directory, String(at)) }));
        return buildAndPush(request, placed, { ...builder, former: await former }, { ...context, docker, memory });
      });
    };
    const clash = rounds.find((round) => round.clash)?.clash;
    const buildx = clash ? undefined : memory.builders.get(docker.builderName);
    // The engine answers while buildx starts.
    const former = formerImages(rounds, buildx !== undefined, docker);
    const builder = buildx ? { buildx, exportsDirectories: true } : await findBuilder(docker, clash);
    return attempt(builder, former).catch(async (error: unknown) => {
      // An image or a layer has disappeared before it was uploaded, so everything is exported again.
      if (error instanceof SourceLost) {
        context.io.stderr.write(`Rebuilding: ${error.message}\n`);
        memory.layers.clear();
        return attempt(builder);
      }
      // The cached builder may be out of date. The build is repeated only if a new lookup finds a different one.
      const present = buildx && error instanceof BuildFailed ? await findBuilder(docker) : builder;
      if (present.buildx === builder.buildx && present.exportsDirectories === builder.exportsDirectories) throw error;
      context.io.stderr.write("Rebuilding: the builder has changed\n");
      return attempt(present);
    });
  });
}

/** Finds the images of earlier deploys whose tags these builds may take. Never rejects. */
function formerImages(
  rounds: readonly Round[],
  exportsDirectories: boolean,
  docker: DockerCli,
): Promise<readonly LocalImage[]> {
  const loadedIn = ({ targets, bases }: Round) => (exportsDirectories ? targets.filter(hasTags) : [...bases.keys()]);
  return docker.find(rounds.flatMap((round) => loadedIn(round).map((build) => ownTag(build, round))));
}

async function buildAndPush(
  { stack, isQuiet }: BuildRequest,
  rounds: readonly PlacedRound[],
  { exportsDirectories, former }: Builder & { readonly former: readonly LocalImage[] },
  tools: Tools,
): Promise<Stored> {
  const { docker } = tools;
  let removal: Promise<void> | undefined;
  try {
    const sources = new Map<StackBuild, ImageSource[]>();
    for (const round of rounds)
      for (const [build, source] of await (exportsDirectories ? intoDirectories : intoEngine)(round, tools))
        append(sources, build, source);
    removal = docker.removeUntagged(former);
    const stored = new Map<StackBuild, StoredImage>();
    // An engine exports whole images, so only one of them waits on the disk at a time.
    for (const batch of exportsDirectories ? [[...sources]] : [...sources].map((each) => [each])) {
      const images = batch.map(([{ key }, platforms]) => ({ name: key, tag: "latest", platforms }));
      const pushed = await new Push({ stack, images, isQuiet }, tools).run();
      for (const [at, [build]] of batch.entries()) stored.set(build, pushed[at] as StoredImage);
    }
    return stored;
  } finally {
    await (removal ?? docker.removeUntagged(former));
  }
}

/** Exports only the layers that the leader lacks, as far as the last builds tell. */
async function intoDirectories(round: PlacedRound, tools: Tools): Promise<ReadonlyMap<StackBuild, ImageSource>> {
  const { docker, memory } = tools;
  const exports = round.targets.map((build, at) => ({
    build,
    directory: join(round.directory, String(at)),
    // A new service often shares layers with the others.
    known: memory.layers.get(ownTag(build, round)) ?? [...memory.layers.values()].flat(),
  }));
  const digests = exports.flatMap(({ known }) => known.map(({ unpacked }) => unpacked));
  const missing = await missingBlobs(round.stack, digests, tools);
  const outputs = new Map<StackBuild, readonly string[]>();
  for (const { build, directory, known } of exports) {
    const output = await prepareExport(
      directory,
      known.filter(({ unpacked }) => !missing.has(unpacked)),
    );
    outputs.set(build, hasTags(build) ? [alsoLoaded, output] : [output]);
  }
  await bake({ ...round, outputs, link: "contexts" }, docker);
  const images = new Map<StackBuild, ImageSource>();
  for (const { build, directory } of exports) {
    const image = await readExport(directory);
    memory.layers.set(ownTag(build, round), image.packedLayers);
    images.set(build, image);
  }
  return images;
}

/** Builds each base first and gives it its name, because engine 20.10 has no named contexts. */
async function intoEngine(
  round: PlacedRound,
  { docker, memory }: Tools,
): Promise<ReadonlyMap<StackBuild, ImageSource>> {
  const images = new Map<StackBuild, ImageSource>();
  for (const wave of wavesOf(round.targets, round.bases)) {
    const request = {
      ...round,
      outputs: new Map(wave.map((build) => [build, ["type=docker"]])),
      link: "tags",
    } as const;
    await bake(request, docker);
    const wanted = wave.filter((build) => round.targets.includes(build));
    const loaded = await Promise.all(
      wanted.map(async (build) => [build, await loadedImage(build, request, docker)] as const),
    );
    for (const [build, image] of loaded) images.set(build, imageInEngine(image, docker, memory.configs));
  }
  return images;
}

/** Groups the targets and their bases, so that each base is in an earlier group than the builds on it. */
function wavesOf(targets: readonly StackBuild[], bases: Bases): readonly (readonly StackBuild[])[] {
  const loaded = new Set([...targets, ...[...bases.values()].flatMap((each) => [...each.values()])]);
  const depths = new Map<StackBuild, number>();
  const waves: StackBuild[][] = [];
  const depthOf = (build: StackBuild): number => depths.get(build) ?? 0;
  for (const [build, own] of bases) {
    const named = namedBases(build, [...bases.keys()]);
    const depth = Math.max(0, ...named.map(depthOf), ...[...own.values()].map((base) => depthOf(base) + 1));
    depths.set(build, depth);
    if (loaded.has(build)) waves[depth] = [...(waves[depth] ?? []), build];
  }
  return waves;
}

/** The user expects an image with names of their own in the engine. */
function hasTags({ section, engineNames = [] }: StackBuild): boolean {
  return [section["tags"] ?? [], engineNames].flat().length > 0;
}
