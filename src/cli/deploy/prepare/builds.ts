// Gives the services of a stack their built images: new ones in a deploy, and the present ones in a plan.

import { isAbsolute } from "node:path";
import { append, isStoredImage, shortestImageName, storedRepository } from "../../../base/index.ts";
import type { StackBuild, StackService } from "../../../compose/index.ts";
import {
  imageOf,
  type Service,
  type ServiceSpec,
  type StoredImage,
  stackLabel,
  withContainer,
  withTemplate,
} from "../../../docker/index.ts";
import type { CommandContext } from "../../command.ts";
import { CliError, ignoreCliError } from "../../errors.ts";
import type { FlagValues } from "../../flags/flag.ts";
import type { DockerCli } from "../../images/index.ts";
import { type Io, warn } from "../../io.ts";
import type { buildFlags } from "../flags.ts";
import type { ReadStack } from "../read/files.ts";
import { objectName } from "../read/members.ts";

type BuildValues = FlagValues<typeof buildFlags> & {
  readonly quiet?: boolean | undefined;
  readonly namesImages?: boolean;
  readonly push?: boolean | undefined;
};

/** The part of a spec that a build decides. */
interface Built {
  readonly image: string;
  readonly platforms: NonNullable<ServiceSpec["TaskTemplate"]["Placement"]>["Platforms"];
}

export interface PlannedBuild {
  readonly build: StackBuild;
  readonly platforms: readonly string[];
}

/**
 * Leaves out each build whose directory is missing, because the user may have loaded its image on the nodes. A service
 * that runs a stored image needs its directory, or the deploy would succeed with old code.
 */
export async function withoutMissingSources(
  stack: ReadStack,
  flags: BuildValues,
  members: readonly Service[],
  io: Io,
): Promise<ReadStack> {
  if (flags.build || flags["no-build"]) return stack;
  const skipped = new Set<StackBuild>();
  for (const build of stack.builds) {
    const { isWanted, context, service } = build;
    if (!isWanted || !isAbsolute(context) || (await io.exists(context))) continue;
    const present = members.find((each) => objectName(each) === service);
    const cause = `the build context ${context} does not exist`;
    // A service that has the key `image` is built here only if its pull policy demands it.
    if (build.namesImage)
      throw new CliError(
        `cannot build ${service}, which has pull_policy: build, because ${cause}. ` +
          "Use --no-build to deploy without building.",
      );
    if (present && isStoredImage(imageOf(present.Spec)))
      throw new CliError(
        `cannot build ${service}, because ${cause}. Use --no-build to keep the service's current image.`,
      );
    io.stderr.write(
      `WARNING: nothing was built for ${service}, because ${cause}. Its image must already exist on the nodes.\n`,
    );
    skipped.add(build);
  }
  return { ...stack, builds: stack.builds.filter((build) => !skipped.has(build)) };
}

/** Refuses what the build or the push would refuse at its start. */
export async function planBuilds(
  stack: ReadStack,
  flags: BuildValues,
  { client }: CommandContext,
): Promise<readonly PlannedBuild[]> {
  if (flags.build && flags["no-build"]) throw new CliError("conflicting options: --build and --no-build", 125);
  const planned: PlannedBuild[] = [];
  for (const build of flags["no-build"] ? [] : stack.builds.filter(({ isWanted }) => isWanted)) {
    if (build.fault) throw new CliError(build.fault);
    const { Constraints = [] } =
      stack.services.find(({ name }) => name === build.service)?.spec.TaskTemplate.Placement ?? {};
    const { Platforms } = await client.post<{ Platforms: string[] }>("/skep/v1/images/platforms", {
      query: { stack: stack.name },
      body: { Constraints },
    });
    planned.push({ build, platforms: build.platforms.length > 0 ? build.platforms : Platforms });
  }
  return planned;
}

/** Builds and pushes. No service changes before every image has reached the managers. */
export async function withBuiltImages(
  stack: ReadStack,
  planned: readonly PlannedBuild[],
  flags: BuildValues,
  context: CommandContext,
): Promise<ReadStack> {
  const { buildImages, DockerCli, extendsOwnImage } = await import("../../images/index.ts");
  const docker = await DockerCli.open({ buildHost: flags["build-host"], swarmHost: context.client.host }, context.io);
  // A separate builder also works without an engine.
  const isNamed = flags.namesImages && (await docker.output(["docker", "version"]).catch(ignoreCliError))?.code === 0;
  const builtImageOf = ({ key }: StackBuild): string => stack.outline.services.get(key)?.builtImage ?? "";
  const nameOf = (build: StackBuild): string => shortestImageName(builtImageOf(build));
  const users = isNamed && !flags.push ? await otherUsersByTag(stack.name, context) : undefined;
  // As Compose does, this also tags a build in the local engine, for example as `shop-web`, where that is safe.
  const withNames = async (build: StackBuild): Promise<StackBuild> => {
    if (!isNamed) return build;
    // The engine fails if two builds take one name at once, as those of a web server and its worker would.
    const rivals = [...planned.map((each) => each.build), ...stack.builds];
    if (rivals.find((each) => nameOf(each) === nameOf(build))?.key !== build.key) return build;
    // With `FROM` naming the build's own tag, moving that tag would stack each build on top of the one before.
    if (!flags.push && (await extendsOwnImage(build, planned[0]?.platforms[0] ?? "", context.io))) return build;
    const engineNames = engineNamesOf(stack.name, build.key, builtImageOf(build));
    const user = users?.get(nameOf(build));
    if (user === undefined || !(await hasForeignImage(engineNames, docker))) return { ...build, engineNames };
    warn(
      [`the build of ${build.key} is not tagged ${nameOf(build)}, because ${user} runs the image with that tag`],
      context.io,
    );
    return build;
  };
  const all = await Promise.all(stack.builds.map(withNames));
  const targets = new Map<string, StackBuild[]>();
  for (const { build, platforms } of planned)
    for (const platform of new Set(platforms))
      append(targets, platform, all.find(({ key }) => key === build.key) ?? build);
  const request = { stack: stack.name, targets, all, isQuiet: flags.quiet === true };
  const stored = await buildImages(request, docker, context);
  if (flags.namesImages && !flags.quiet)
    for (const { build } of planned) context.io.stderr.write(`${build.key}  Built\n`);
  return withImages(stack, new Map([...stored].map(([{ service }, image]) => [service, builtFrom(image)])));
}

/** The services outside the stack, by image. One without a digest would run whatever takes its tag. */
export async function otherUsersByTag(stack: string, { client }: CommandContext): Promise<ReadonlyMap<string, string>> {
  const services = await client.get<Service[]>("/services");
  const others = services.filter(({ Spec }) => Spec.Labels?.[stackLabel] !== stack && !imageOf(Spec).includes("@"));
  return new Map(others.map((each) => [shortestImageName(imageOf(each.Spec)), objectName(each)]));
}

/** Whether a build's name belongs to an image that this project has not built. */
export async function hasForeignImage(
  engineNames: readonly string[],
  docker: Pick<DockerCli, "find">,
): Promise<boolean> {
  const [named, built] = await Promise.all(engineNames.map(async (name) => (await docker.find([name]))[0]));
  return named !== undefined && named.id !== built?.id;
}

/**
 * The two tags of a build in the local engine, or none if `image` is not a valid tag. The first is the name that Docker
 * Compose gives it, such as `shop-web`. The second, in the stack's own repository, ends in `:as-shop-web`. It marks the
 * image as this stack's, and keeps it from other stacks' deployers even after the file has moved on to another tag.
 */
export function engineNamesOf(stack: string, key: string, image = ""): readonly string[] {
  if (!/^([\w.-]+(:\d+)?\/)?[a-z0-9]+((\.|__?|-+|\/)[a-z0-9]+)*(:\w[\w.-]*)?$/.test(image)) return [];
  return [image, `${storedRepository(stack, key)}:as-${image.replace(/[^\w.-]/g, "-").slice(-120)}`];
}

/**
 * For a plan, and for --no-build. With that flag, a new service gets the last image that was pushed for it, or else the
 * name that Compose gives it.
 */
export async function withPresentImages(
  stack: ReadStack,
  flags: BuildValues,
  members: readonly Service[],
  { client, io }: CommandContext,
): Promise<ReadStack> {
  const isPlan = flags["no-build"] !== true;
  const builds = stack.builds.filter(({ isWanted }) => isWanted || !isPlan);
  if (builds.length === 0) return stack;
  const kept = new Map<string, Built>();
  for (const { key, service, isWanted } of builds) {
    const spec = members.find((each) => objectName(each) === service)?.Spec;
    // A service that names an image keeps only what --build has given it.
    if (!isWanted && !(spec && isStoredImage(imageOf(spec)))) continue;
    const query = { name: storedRepository(stack.name, key) };
    // An existing service keeps its image. A new one gets the last pushed image, or in a plan that of its file.
    const [last] = spec ? [] : await client.get<StoredImage[]>("/skep/v1/images", { query });
    const own = spec ?? (isPlan ? stack.services.find(({ name }) => name === service)?.spec : undefined);
    if (last?.Ready && last.Stack === stack.name && !isPlan) kept.set(service, builtFrom(last));
    else if (own) kept.set(service, { image: imageOf(own), platforms: own.TaskTemplate.Placement?.Platforms });
    else io.stderr.write(`WARNING: ${service} was never built, so its image must already exist on the nodes\n`);
  }
  return withImages(stack, kept);
}

export function builtFrom({ ID, Platforms }: StoredImage): Built {
  return {
    image: ID.replace("@", ":latest@"),
    // Nodes name the variants of 32-bit ARM in many ways.
    platforms: Platforms.map(({ OS, Architecture }) => ({ ...(Architecture !== "arm" && { Architecture }), OS })),
  };
}

/** As in Compose, a service that names the image of a build gets that build. `images` is by the name of the service. */
function withImages(stack: ReadStack, images: ReadonlyMap<string, Built>): ReadStack {
  const byImage = new Map(
    stack.builds.flatMap(({ service, images: names }) =>
      images.has(service) ? names.map((name) => [name, images.get(service)] as const) : [],
    ),
  );
  const services = stack.services.map((service): StackService => {
    const { name, precedes, spec } = service;
    const built =
      images.get(precedes?.sharesImage ? precedes.service : name) ?? byImage.get(shortestImageName(imageOf(spec)));
    return built ? withBuilt(service, built) : service;
  });
  return { ...stack, services };
}

export function withBuilt(service: StackService, built: Built): StackService {
  const { Placement } = service.spec.TaskTemplate;
  const placed = withTemplate(service.spec, {
    Placement: { ...Placement, Platforms: Placement?.Platforms ?? built.platforms ?? [] },
  });
  return { ...service, spec: withContainer(placed, { Image: built.image }), isPinned: true };
}
