// `skep compose pull` and `build` choose a new build of an image. `up` and `run` use the chosen build.

import { isStoredImage } from "../../../base/index.js";
import type { StackService } from "../../../compose/index.js";
import { type ServiceSpec } from "../../../docker/index.js";
import { keyOf } from "../../deploy/decide/keys.js";
import { selectedKeys } from "../../deploy/decide/select.js";
import { planBuilds, withBuiltImages } from "../../deploy/prepare/builds.js";
import { tagOf } from "../../deploy/prepare/current-builds.js";
import { taggedImageOf } from "../../deploy/prepare/image-choice.js";
import { ImageSources } from "../../deploy/prepare/image-sources.js";
import type { ReadStack } from "../../deploy/read/files.js";
import { listMembers } from "../../deploy/read/members.js";
import { CliError } from "../../errors.js";
import { environment } from "../service/env.js";
import { pinToDigest } from "../service/registry.js";
import { lookupFix, reasonText } from "../service/unchecked-image.js";
import type { ComposeCall, imageBuildFlags, pullFlags } from "./flags.js";
import { readProject, withoutWarnings } from "./project.js";
import { changeRecord, currentBuildOf, readRecord } from "./record.js";

export async function pull(call: ComposeCall<typeof pullFlags>): Promise<void> {
  const { flags, client, io } = call;
  const { name, services, builds } = await readSelected(call, flags["include-deps"]);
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
  await changeRecord(name, { chosen: pulled.flat() }, members, client);
  if (failures.length > 0) throw new CliError([...new Set(failures)].join("\n"), flags["ignore-pull-failures"] ? 0 : 1);
}

/** As in Compose, the policy `missing` also holds an image against `pull`, unless its tag is `latest`. */
function keepsBuild(spec: ServiceSpec, policy: StackService["pullPolicy"], flag: string | undefined): boolean {
  const isMissing = flag ? flag === "missing" : policy?.kind === "missing" && !policy.isDefault && !policy.refreshMs;
  return isMissing && /:(?!latest$)[^/]+$/.test(tagOf(spec));
}

export async function build(call: ComposeCall<typeof imageBuildFlags>): Promise<void> {
  const { flags, client, io } = call;
  const stack = await readSelected(call, flags["with-dependencies"]);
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
  const wanted = { ...stack, builds };
  const planned = await planBuilds(wanted, { build: true }, call);
  const { services } = planned.length > 0 ? await withBuiltImages(wanted, planned, flags, call) : wanted;
  const chosen = services.flatMap(({ isPinned, spec }) => (isPinned ? spec : []));
  await changeRecord(stack.name, { chosen }, await listMembers(stack.name, client), client);
}

/** Reads no env file or secret, because no service is started. */
async function readSelected(call: ComposeCall, withDependencies: boolean | undefined): Promise<ReadStack> {
  const { flags, args: targets, io } = call;
  const { stack } = await readProject({ flags, io: withoutWarnings(io) }, { targets, chooseInputs: () => [] });
  const keys = selectedKeys({ targets, flags: { "no-deps": !withDependencies } }, stack.outline.services);
  return { ...stack, services: stack.services.filter(({ key }) => keys?.includes(key) ?? true) };
}
