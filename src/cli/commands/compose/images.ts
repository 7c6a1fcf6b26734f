// `skep compose pull` and `build` choose a new build of an image. `up` and `run` use the chosen build, and
// `push` sends it to a registry.

import { resolve } from "node:path";
import { isRecord, isStoredImage, shortestImageName } from "../../../base/index.ts";
import type { StackBuild, StackService } from "../../../compose/index.ts";
import { type ServiceSpec } from "../../../docker/index.ts";
import { keyOf, type Outline } from "../../deploy/decide/keys.ts";
import { selectedKeys } from "../../deploy/decide/select.ts";
import {
  engineNamesOf,
  hasForeignImage,
  otherUsersByTag,
  type PlannedBuild,
  planBuilds,
  withBuiltImages,
} from "../../deploy/prepare/builds.ts";
import { tagOf } from "../../deploy/prepare/current-builds.ts";
import { taggedImageOf } from "../../deploy/prepare/image-choice.ts";
import { ImageSources } from "../../deploy/prepare/image-sources.ts";
import { isStandIn, standInsOf } from "../../deploy/prepare/mounted-images.ts";
import { listMembers } from "../../deploy/read/members.ts";
import { changeRecord, currentBuildOf, readRecord } from "../../deploy/record.ts";
import { CliError } from "../../errors.ts";
import { pinToDigest } from "../../registry/digest.ts";
import { lookupFix, reasonText } from "../../registry/unchecked-image.ts";
import type { ComposeCall, imageBuildFlags, pullFlags, pushFlags } from "./flags.ts";
import { readProject, withoutWarnings, withValues } from "./project.ts";

export async function pull(call: ComposeCall<typeof pullFlags>): Promise<void> {
  const { flags, client, io } = call;
  const { name, services, builds } = await readSelected(call, flags["include-deps"]);
  const sources = new ImageSources(name, { ...flags, usesDockerLogin: true }, { client, io });
  const [members, known] = await Promise.all([listMembers(name, client), readRecord(name, client)]);
  const failures: string[] = [];
  const pullOne = async (service: StackService): Promise<readonly ServiceSpec[]> => {
    const { spec, pullPolicy } = service;
    const report = (text: string) => (flags.quiet ? undefined : io.stderr.write(`${keyOf(spec)} ${text}\n`));
    const image = taggedImageOf(spec);
    const build = builds.find(({ images }) => images.includes(tagOf(spec)));
    // A "build" of a tag is one digest of it. The project keeps its present one if the pull policy says so.
    const hasKeptBuild = keepsBuild(spec, pullPolicy, flags.policy) && currentBuildOf(spec, members, known);
    const isLeftToBuild = build && (build.isWanted || flags["ignore-buildable"]);
    // A stored image is one that the managers keep, so no registry has it.
    const isSkipped = pullPolicy?.kind === "never" || hasKeptBuild || isStoredImage(image) || isLeftToBuild;
    const found = isSkipped ? undefined : await sources.lookUp(image);
    if (found && !found.fault) {
      report("Pulled");
      return [pinToDigest(spec, image, found.answer)];
    }
    if (!found || build) report(found ? `Skipped, and must be built: ${reasonText(found.reason)}` : "Skipped");
    // Docker Compose does not pull the source of a mount here, so one that only a node has must not fail the command.
    else if (isStandIn(service)) report(`Skipped: ${reasonText(found.reason)}`);
    else
      failures.push(
        `cannot pull ${image}: ${reasonText(found.reason)}`,
        ...(["login", "limit"].includes(found.fault) ? [lookupFix({ image, ...found })] : []),
      );
    return [];
  };
  // A stand-in is a made-up service for the image behind a mount of the type `image`. Nothing is downloaded here: the
  // project's record only notes each digest.
  const pulled = await Promise.all([...services, ...standInsOf(services)].map(pullOne));
  await changeRecord(name, { chosen: pulled.flat() }, call);
  if (failures.length > 0) throw new CliError([...new Set(failures)].join("\n"), flags["ignore-pull-failures"] ? 0 : 1);
}

/** As in Compose, the policy `missing` also holds an image against `pull`, unless its tag is `latest`. */
function keepsBuild(spec: ServiceSpec, policy: StackService["pullPolicy"], flag: string | undefined): boolean {
  const isMissing = flag ? flag === "missing" : policy?.kind === "missing" && !policy.isDefault && !policy.refreshMs;
  return isMissing && /:(?!latest$)[^/]+$/.test(tagOf(spec));
}

export async function build(call: ComposeCall<typeof imageBuildFlags>): Promise<void> {
  const { flags, client } = call;
  const io = flags.builder ? { ...call.io, env: { ...call.io.env, BUILDX_BUILDER: flags.builder } } : call.io;
  const stack = await readSelected(call, flags["with-dependencies"]);
  const quiet = flags.quiet || flags.progress === "quiet";
  const ssh = flags.ssh?.map((key) => key.replace(/=(.+)/, (_, path: string) => `=${resolve(path)}`) || "default");
  const variables = withValues(flags["build-arg"] ?? [], stack.lookup).filter((pair) => pair.includes("="));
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
      ...(ssh && { ssh: [...sshKeysOf(each), ...ssh] }),
    },
  }));
  const wanted = { ...stack, builds };
  const planned = await planBuilds(wanted, { build: true }, call);
  const pushed = flags.push ? namesToPush(planned) : [];
  const { services } =
    planned.length > 0
      ? await withBuiltImages(wanted, planned, { ...flags, quiet, namesImages: true }, { client, io })
      : wanted;
  // A service is pinned if a build has decided its image.
  const chosen = services.flatMap(({ isPinned, spec }) => (isPinned ? spec : []));
  await changeRecord(stack.name, { chosen }, call);
  await pushAll(pushed, call);
}

function sshKeysOf({ section: { ssh } }: StackBuild): readonly string[] {
  if (Array.isArray(ssh)) return ssh.map(String);
  return isRecord(ssh)
    ? Object.entries(ssh).map(([id, path]) => (typeof path === "string" ? `${id}=${path}` : id))
    : [];
}

export async function push(call: ComposeCall<typeof pushFlags>): Promise<void> {
  const stack = await readSelected(call, call.flags["include-deps"]);
  const builds = stack.builds.map((each) => ({
    ...each,
    fault: undefined,
    isWanted: stack.services.some(({ name }) => name === each.service),
  }));
  const planned = await planBuilds({ ...stack, builds }, {}, call);
  const { extendsOwnImage } = await import("../../images/index.ts");
  for (const { build: each, platforms } of planned)
    if (await extendsOwnImage(each, platforms[0] ?? "", call.io))
      throw new CliError(`cannot push ${each.key}, whose image has the name of its base: use 'compose build --push'`);
  // A service outside this project may use the same name for another image, which must not be pushed as this build.
  const users = await otherUsersByTag(stack.name, call);
  for (const { key } of planned.map((each) => each.build)) {
    const image = stack.outline.services.get(key)?.builtImage ?? "";
    const user = users.get(shortestImageName(image));
    if (user && (await hasForeignImage(engineNamesOf(stack.name, key, image), await openEngine(call))))
      throw new CliError(`cannot push ${key}, because ${image} is the image of ${user}: use 'compose build --push'`);
  }
  await pushAll(namesToPush(planned), call);
}

/** As in Compose, a service needs both `build` and `image`. */
function namesToPush(planned: readonly PlannedBuild[]): readonly string[] {
  const named = planned.filter(({ build }) => build.namesImage);
  const { key } = named.find(({ platforms }) => platforms.length > 1)?.build ?? {};
  if (key !== undefined)
    throw new CliError(
      `cannot push ${key}, which is built for several platforms: set its platform, or use 'docker buildx bake --push'`,
    );
  return [...new Set(named.flatMap(({ build }) => build.images))];
}

async function pushAll(names: readonly string[], call: ComposeCall<typeof pushFlags>): Promise<void> {
  const { flags } = call;
  const docker = await openEngine(call);
  for (const name of names) {
    const isPushed = await docker.show(["docker", "push", ...(flags.quiet ? ["--quiet"] : []), "--", name], {});
    if (!isPushed && !flags["ignore-push-failures"]) throw new CliError(`cannot push ${name}`);
  }
}

/** For `down --rmi`: removes the Compose names of the project's own builds from the engine, or `up` would reuse them. */
export async function untagBuilds({ name, services }: Outline, call: ComposeCall): Promise<void> {
  for (const [key, { builtImage, isActive }] of services ?? []) {
    const names = engineNamesOf(name, key, builtImage);
    if (names.length === 0 || !(call.args.length > 0 ? call.args.includes(key) : isActive)) continue;
    const docker = await openEngine(call);
    const [named, built] = await docker.find(names);
    // The second name is Skep's own, and proves that the first one still belongs to this project's build.
    if (built && named?.id === built.id) await docker.output(["docker", "image", "rm", "--", ...names]);
  }
}

async function openEngine({ flags, client, io }: ComposeCall<typeof pushFlags>) {
  const { DockerCli } = await import("../../images/index.ts");
  return DockerCli.open({ buildHost: flags["build-host"], swarmHost: client.host }, io);
}

/** Reads no env file or secret, because no service is started. */
async function readSelected(call: ComposeCall, withDependencies: boolean | undefined) {
  const { flags, args: targets, io } = call;
  const { stack, lookup } = await readProject({ flags, io: withoutWarnings(io) }, { targets, chooseInputs: () => [] });
  const keys = selectedKeys({ targets, flags: { "no-deps": !withDependencies } }, stack.outline.services);
  return { ...stack, lookup, services: stack.services.filter(({ key }) => keys?.includes(key) ?? true) };
}
