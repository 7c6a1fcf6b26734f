// `skep compose pull` and `build` choose a new build of an image. `up` and `run` use the chosen build.
import { isStoredImage, shortestImageName } from "../../../base/index.js";
import type { StackBuild, StackService } from "../../../compose/index.js";
import {
  imageOf,
  type Service,
  type ServiceSpec,
  type StoredImage,
  stackImageLabel,
  withContainer,
  withTemplate,
} from "../../../docker/index.js";
import type { Client } from "../../client.js";
import { CliError } from "../../errors.js";
import { hasDigest } from "../images/names.js";
import { environment } from "../service/env.js";
import { pinToDigest } from "../service/registry.js";
import { lookupFix, reasonText } from "../service/unchecked-image.js";
import { withBuiltImages } from "../stack/builds.js";
import type { ReadStack } from "../stack/files.js";
import { taggedImageOf } from "../stack/image-choice.js";
import { ImageSources } from "../stack/image-sources.js";
import type { ComposeCall, imageBuildFlags, pullFlags } from "./flags.js";
import { keyOf, listMembers, readProject, selectServices, withoutWarnings } from "./project.js";
import { type ProjectRecord, readRecord, updateRecord } from "./record.js";

export async function pull({ flags, args, client, io }: ComposeCall<typeof pullFlags>): Promise<void> {
  const project = await readProject({ flags, io: withoutWarnings(io) }, { targets: args, chooseInputs: () => [] });
  const { name, services, builds } = selectServices(project, args, flags["include-deps"] === true);
  const sources = new ImageSources(name, flags, { client, io });
  const [members, known] = await Promise.all([listMembers(name, client), readRecord(name, client)]);
  const failures: string[] = [];
  const pullOne = async ({ spec, pullPolicy }: StackService): Promise<readonly ServiceSpec[]> => {
    const report = (text: string) => (flags.quiet ? undefined : io.stderr.write(`${keyOf(spec)} ${text}\n`));
    const image = taggedImageOf(spec);
    const build = builds.find(({ images }) => images.includes(tagOf(spec)));
    const isSkipped =
      pullPolicy?.kind === "never" ||
      (keepsBuild(spec, pullPolicy, flags.policy) && currentBuildOf(spec, members, known)) ||
      isStoredImage(image) ||
      (build && (build.isWanted || flags["ignore-buildable"]));
    const found = isSkipped ? undefined : await sources.lookUp(image);
    if (found && !found.fault) {
      report("Pulled");
      return [pinToDigest(spec, image, found.answer)];
    }
    if (!found || build) report(found ? `Skipped, and must be built: ${reasonText(found.reason)}` : "Skipped");
    else
      failures.push(
        `cannot pull ${image}: ${reasonText(found.reason)}`,
        ...(["login", "limit"].includes(found.fault) ? [lookupFix({ image, ...found })] : []),
      );
    return [];
  };
  const pulled = await Promise.all(services.map(pullOne));
  await updateRecord(name, (record) => withImages(record, pulled.flat(), members), client);
  if (failures.length > 0) throw new CliError([...new Set(failures)].join("\n"), flags["ignore-pull-failures"] ? 0 : 1);
}

/** As in Compose, the policy `missing` also holds an image against `pull`, unless its tag is `latest`. */
function keepsBuild(spec: ServiceSpec, policy: StackService["pullPolicy"], flag: string | undefined): boolean {
  const isMissing = flag ? flag === "missing" : policy?.kind === "missing" && !policy.isDefault && !policy.refreshMs;
  return isMissing && /:(?!latest$)[^/]+$/.test(tagOf(spec));
}

export async function build({ flags, args, client, io }: ComposeCall<typeof imageBuildFlags>): Promise<void> {
  const project = await readProject({ flags, io: withoutWarnings(io) }, { targets: args, chooseInputs: () => [] });
  const stack = selectServices(project, args, flags["with-dependencies"] === true);
  const variables = (await environment(flags["build-arg"] ?? [], [], io)).filter((pair) => pair.includes("="));
  const builds = stack.builds.map((each) => ({
    ...each,
    isWanted: stack.services.some(({ name }) => name === each.service),
    section: {
      ...each.section,
      args: {
        ...(each.section["args"] as object),
        ...Object.fromEntries(variables.map((pair) => pair.split(/=(.*)/s, 2))),
      },
      ...(flags["no-cache"] && { no_cache: true }),
      ...(flags.pull && { pull: true }),
    },
  }));
  const { services } = await withBuiltImages({ ...stack, builds }, { ...flags, build: true }, { client, io });
  const built = services.flatMap(({ isPinned, spec }) => (isPinned ? spec : []));
  const members = await listMembers(stack.name, client);
  await updateRecord(stack.name, (record) => withImages(record, built, members), client);
}

/** Records the images of these specs as the current builds of their tags. */
export function withImages(
  record: ProjectRecord,
  specs: readonly ServiceSpec[],
  members: readonly Service[],
): ProjectRecord {
  const byTag = new Map(specs.filter((spec) => hasDigest(imageOf(spec))).map((spec) => [tagOf(spec), spec]));
  const added = [...byTag].map(([tag, spec]) => ({
    tag,
    image: imageOf(spec),
    platforms: spec.TaskTemplate.Placement?.Platforms,
    replaces: members.flatMap(({ Spec }) => (tagOf(Spec) === tag ? imageOf(Spec) : [])),
  }));
  return { ...record, images: [...record.images.filter(({ tag }) => !byTag.has(tag)), ...added] };
}

/** Returns a spec with the project's current build of this spec's tag. Undefined: the project has none. */
export function currentBuildOf(
  spec: ServiceSpec,
  members: readonly Service[],
  { images }: ProjectRecord,
): ServiceSpec | undefined {
  const users = members.map(({ Spec }) => Spec).filter((each) => tagOf(each) === tagOf(spec));
  const running = users.find(({ Name }) => Name === spec.Name) ?? users[0];
  const recorded = images.find(({ tag }) => tag === tagOf(spec));
  if (!recorded || (running && !recorded.replaces.includes(imageOf(running)))) return running;
  return withTemplate(withContainer(spec, { Image: recorded.image }), {
    Placement: { Platforms: recorded.platforms ?? [] },
  });
}

interface KnownImages {
  readonly members: readonly Service[];
  readonly record: ProjectRecord;
  readonly mustRebuild: (build: StackBuild) => boolean;
}

/** Gives each service the current build of its tag, and leaves only the builds that are still needed. */
export async function withCurrentBuilds(stack: ReadStack, known: KnownImages, client: Client): Promise<ReadStack> {
  const { members, record, mustRebuild } = known;
  // `image prune` deletes a build that no service uses.
  const exists = async (name: string): Promise<boolean> =>
    members.some(({ Spec }) => imageOf(Spec) === name) ||
    (await client.get<StoredImage[]>("/skep/v1/images", { query: { name } })).length > 0;
  const choose = async (service: StackService): Promise<StackService> => {
    const { spec } = service;
    const current = currentBuildOf(spec, members, record);
    const build = stack.builds.find(({ images }) => images.includes(tagOf(spec)));
    if (current === undefined || (build && mustRebuild(build))) return service;
    if (!isStoredImage(imageOf(current))) return { ...service, currentBuild: current };
    if (!build || !(await exists(imageOf(current)))) return service;
    const Placement = { Platforms: current.TaskTemplate.Placement?.Platforms ?? [], ...spec.TaskTemplate.Placement };
    return {
      ...service,
      isPinned: true,
      spec: withTemplate(withContainer(spec, { Image: imageOf(current) }), { Placement }),
    };
  };
  const services = await Promise.all(stack.services.map(choose));
  const builds = stack.builds.map((each) =>
    services.some(({ spec, isPinned }) => !isPinned && each.images.includes(tagOf(spec)))
      ? { ...each, isWanted: each.isWanted || mustRebuild(each) }
      : { ...each, isWanted: false, service: "" },
  );
  return { ...stack, services, builds };
}

/**
 * Applies `--pull`, once the services have their current builds. `pull` only records a digest, so a node may download
 * that build even with `--pull never`.
 */
export function withPullFlag(stack: ReadStack, flag: string | undefined): ReadStack {
  if (flag !== "never" && flag !== "missing" && flag !== "if_not_present") return stack;
  const services = stack.services.map((service): StackService => {
    const { isPinned, currentBuild, pullPolicy } = service;
    const isChosen = isPinned || (currentBuild && hasDigest(imageOf(currentBuild)));
    const isForbidden = flag === "never" && (pullPolicy?.kind === "never" || !isChosen);
    return { ...service, pullPolicy: { kind: isForbidden ? "never" : "missing" } };
  });
  return { ...stack, services };
}

const tagOf = ({ Labels }: ServiceSpec): string => shortestImageName(Labels?.[stackImageLabel] ?? "");
