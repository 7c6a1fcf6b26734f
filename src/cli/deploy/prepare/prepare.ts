// The steps between the snapshot and the plan. They build images, upload project files, and have the leader try each
// change. None of them changes a service, and a refusal by the leader ends the command here.

import { escapeControls } from "../../../base/index.ts";
import type { StackService, Takeover } from "../../../compose/index.ts";
import { imageOf, type Node, type Service } from "../../../docker/index.ts";
import { metadataLabels } from "../../../model/index.ts";
import type { Client } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { CliError, ignoreCliError } from "../../errors.ts";
import { requireKnownLabels } from "../../flags/labels.ts";
import { warn } from "../../io.ts";
import { checkRotations } from "../../releases/manual.ts";
import { whenUnlocked } from "../../releases/when-unlocked.ts";
import { defer } from "../decide/deferred.ts";
import { freedPorts, type Trial } from "../decide/draft.ts";
import { type Candidate, type Resources, type Snapshot } from "../decide/facts.ts";
import { withPresentGroupNames } from "../decide/group-names.ts";
import { withDataNodes } from "../decide/groups.ts";
import { identityRefusal } from "../decide/identity.ts";
import { withPresentMetadata } from "../decide/metadata.ts";
import { keptKeyWarnings, ownerSpec, receivedSpec } from "../decide/moved-keys.ts";
import { needsPlatform, platformError, withEmulation } from "../decide/platforms.ts";
import type { Selection } from "../decide/select.ts";
import {
  hasClientLabel,
  keepEquivalentValues,
  withClearedAddresses,
  withClientLabel,
  withNetworkNames,
  withoutPayloadIds,
} from "../decide/specs.ts";
import type { ReadStack } from "../read/files.ts";
import { type DeployRequest, isCompose } from "../request.ts";
import { type PlannedBuild, planBuilds, withBuiltImages, withoutMissingSources, withPresentImages } from "./builds.ts";
import { withCurrentBuilds } from "./current-builds.ts";
import { validateData, withDirectoriesJoined } from "./data.ts";
import { withFallbackBuilds } from "./fallback-builds.ts";
import { Images } from "./image-choice.ts";
import { presentStandIns, standInsOf, withMountedImages } from "./mounted-images.ts";
import type { PlannedMount } from "./mounts/describe.ts";
import { ProjectFiles } from "./mounts/project-files.ts";
import { type ImageTags, withMovedTags } from "./moved-tags.ts";
import { compareResources } from "./payloads.ts";
import { withReplacedBuilds } from "./replaced-builds.ts";
import { tryAlone, tryTogether } from "./trials.ts";

export interface Prepared {
  readonly resources: Resources;
  /** In the file's start order. */
  readonly trials: readonly Trial[];
  /** By the name of each service. */
  readonly mounts: ReadonlyMap<string, readonly PlannedMount[]>;
  readonly leftBehind: ProjectFiles["leftBehind"];
  readonly stale: ProjectFiles["stale"];
  readonly inConflict: ProjectFiles["inConflict"];
  readonly takeover: Takeover;
  /** What the deploy does to data and to changes by hand. */
  readonly warnings: readonly string[];
}

/** Gives the selected services their built images. A dry run builds nothing, and keeps the present images. */
export async function prepareImages(
  { stack: selected }: Selection,
  request: DeployRequest,
  snapshot: Snapshot & { readonly tags: readonly ImageTags[] },
  context: CommandContext,
): Promise<{ readonly stack: ReadStack; readonly builds: readonly PlannedBuild[] }> {
  const { flags } = request;
  const { members } = snapshot;
  // The image of each `type: image` mount goes through these steps as a temporary service of its own.
  const standIns = standInsOf(selected.services);
  const present = presentStandIns(selected.services, members);
  const all = { ...selected, services: [...selected.services, ...standIns] };
  let current: ReadStack = all;
  if (isCompose(request)) {
    current = await withCurrentBuilds(current, flags, { ...snapshot, present }, context);
    current = await withReplacedBuilds(await withMovedTags(current, flags, snapshot.tags, context), request, context);
  }
  const wanted = await withFallbackBuilds(current, flags, members, context);
  const stack = await withoutMissingSources(wanted, flags, members, context.io);
  const builds = await planBuilds(stack, flags, context);
  const built = await (request.isDryRun || builds.length === 0
    ? withPresentImages(stack, flags, members, context)
    : withBuiltImages(stack, builds, flags, context));
  return { stack: await withMountedImages(built, request, { members, present }, context), builds };
}

/** `built`: the selected services after `prepareImages`. */
export async function prepareServices(
  built: ReadStack,
  selection: Selection,
  request: DeployRequest,
  snapshot: Snapshot,
  context: CommandContext,
): Promise<Prepared> {
  const { client, io } = context;
  const { members } = snapshot;
  const resources = await compareResources(selection, snapshot, client);
  const overwritten = checkRotations(built.name, resources.payloads, request.flags.auto !== undefined);
  const { stack, files, denial, warnings } = await resolveMounts(built, selection, request, snapshot, context);
  const networkNames = new Map(snapshot.networks.map(({ Id, Name }) => [Id, Name]));
  const images = new Images(stack.name, request.flags, context);
  const known = new Map(members.map((member) => [member.Spec.Name, member]));
  // A sidecar's ports and sites are in the spec of the service whose network it shares. `ownerSpec` keeps those of the
  // sidecars that this command leaves alone.
  const left = new Set([...selection.roles].flatMap(([name, role]) => (role === "deploy" ? [] : name)));
  const chosen = await Promise.all(
    stack.services.map((service) => {
      const spec = left.has(service.name) ? service.spec : ownerSpec(service, members, left);
      return toCandidate({ ...service, spec }, selection, known, images);
    }),
  );
  const own = await withPlatforms(chosen, request, client);
  // Conversely, a receiver is not selected, and only takes the ports, sites or aliases of a service that is.
  const receivers = selection.receivers.map((receiver): Candidate => {
    const { service, present } = receiver;
    const spec = withoutPayloadIds(receivedSpec(receiver, networkNames, members), resources.ids);
    return { ...service, role: "receive", ...defer(service, spec, present.Spec, false), present, auth: undefined };
  });
  const byName = new Map([...own, ...receivers].map((candidate) => [candidate.name, candidate]));
  const candidates = selection.file.services.flatMap(({ name }) => byName.get(name) ?? []);
  await requireKnownLabels(
    client,
    candidates.map(({ spec, present }) => ({ spec, before: present?.Spec })),
  );
  const pruned = request.prunes ? selection.orphans : [];
  const provided = { resources, freed: freedPorts(candidates, pruned), unsentFiles: files.unsent };
  const alone = await tryAlone(stack.name, candidates, provided, request, context);
  // The leader's denial of the data check has waited until here, because a dry run's error names the line in the file.
  if (denial) throw denial;
  const { trials, dropped } = await tryTogether(alone, pruned, resources, client);
  // A service without the client label was deployed by the Docker CLI, which may have read the file differently.
  const takeover = await stack.takeover(
    own.flatMap(({ present }) =>
      present && !hasClientLabel(present.Spec) ? withNetworkNames(present.Spec, networkNames) : [],
    ),
  );
  warn(takeover.warnings, io);
  const kept = request.command === "run" ? [] : leftSidecarWarnings(candidates, selection, known);
  return {
    resources,
    trials,
    mounts: files.mounts,
    leftBehind: files.leftBehind,
    stale: files.stale,
    inConflict: files.inConflict,
    takeover,
    warnings: [...(await selinuxWarnings(stack, client)), ...warnings, ...dropped, ...overwritten, ...kept],
  };
}

function leftSidecarWarnings(
  candidates: readonly Candidate[],
  { file, roles }: Selection,
  known: ReadonlyMap<string | undefined, Service>,
): readonly string[] {
  const left = new Map(
    file.services.flatMap(({ name, key }) => (roles.get(name) !== "deploy" && known.has(name) ? [[name, key]] : [])),
  );
  return file.services.flatMap((owner) => {
    const spec = left.size > 0 && candidates.find(({ name }) => name === owner.name)?.spec;
    return spec ? keptKeyWarnings(file.name, owner, spec, left) : [];
  });
}

/** Uploads the project files, and has the leader check what the new mounts do to the stack's data. */
async function resolveMounts(
  read: ReadStack,
  selection: Selection,
  request: DeployRequest,
  snapshot: Snapshot,
  context: CommandContext,
) {
  const { members } = snapshot;
  const { flags, timeoutMs } = request;
  const { io } = context;
  const files = new ProjectFiles(
    {
      read,
      others: selection.file.services.filter(
        ({ name }) => !selection.stack.services.some((each) => each.name === name),
      ),
      members,
      untracked: flags["send-untracked"] ?? [],
      replaced: flags["replace-changed"] ?? [],
      remembered: request.remembered ?? [],
      isAuto: flags.auto !== undefined,
      isPreview: flags.expires !== undefined,
      isPlan: request.isDryRun,
      isQuiet: flags.quiet === true,
    },
    context,
  );
  const withCopies = await files.withCopies(read);
  const validate = () => validateData(withCopies, selection, request, members, context);
  const { denial, ...validated } = await whenUnlocked(read.name, validate, timeoutMs, io, "another stack");
  const refusal = identityRefusal(selection.file, snapshot, validated.inherited ?? []);
  if (refusal !== undefined) throw new CliError(refusal);
  const synced = await files.withSyncedFiles(validated.stack);
  const placed = withDataNodes(synced.services, selection, request, snapshot, validated.dataNodes);
  const stack = { ...synced, services: withPresentGroupNames(placed, selection, members) };
  const { warnings, note } = withDirectoriesJoined(
    validated.warnings.filter((text) => !files.isSynced(validated.newDirectories?.get(text))),
    validated,
  );
  if (note !== undefined && !flags.quiet) io.stderr.write(`${escapeControls(note)}\n`);
  return { stack, files, denial, warnings };
}

async function toCandidate(
  service: StackService,
  { roles, file }: Selection,
  known: ReadonlyMap<string | undefined, Service>,
  images: Images,
): Promise<Candidate> {
  const { name, precedes } = service;
  const present = known.get(name);
  // A `pre_start` step gets the digest of the service that it `precedes`. A newer one would migrate the data for a
  // release that does not come.
  const owner = precedes?.sharesImage ? known.get(precedes.service) : present;
  const { spec: pinned, ...faults } = service.isPinned
    ? { spec: service.spec }
    : await images.choose(service, present?.Spec, service.currentBuild ?? owner?.Spec);
  const { RunningTasks = 0, DesiredTasks = 0 } = present?.ServiceStatus ?? {};
  const metadata = file.metadata?.get(service.key);
  const hash = known.get(precedes?.service)?.Spec.Labels?.[metadataLabels.hash];
  const hasSameSettings = hash !== undefined && hash === metadata?.[metadataLabels.hash];
  // These steps keep the present values wherever a difference alone would not be worth an update.
  const { spec: compared = pinned, deferred } = present ? defer(service, pinned, present.Spec, hasSameSettings) : {};
  const spec = present
    ? keepEquivalentValues(
        withPresentMetadata(withClearedAddresses(compared, present.Spec), present.Spec, metadata),
        present.Spec,
        RunningTasks >= DesiredTasks,
      )
    : pinned;
  return {
    ...service,
    role: roles.get(name) === "run" ? "run" : "deploy",
    // The label that marks a deploy by Skep's own CLI is kept if the service has it. Adding it is no reason for an
    // update.
    spec: present && hasClientLabel(present.Spec) ? withClientLabel(spec) : spec,
    present,
    auth: await images.auth(imageOf(spec)),
    deferred,
    ...faults,
    ...(service.missingMount && { missingImage: service.missingMount }),
  };
}

/** `stack deploy` waits for a node with the platform instead, as in Swarm. */
async function withPlatforms(candidates: readonly Candidate[], request: DeployRequest, client: Client) {
  const isAsked = isCompose(request) && candidates.some(needsPlatform);
  const nodes = (isAsked && (await client.get<readonly Node[]>("/nodes").catch(ignoreCliError))) || [];
  const described = nodes.filter(({ Description }) => Description.Platform.Architecture);
  const all = candidates.map((candidate) => withEmulation(candidate, described));
  // Such a node may join before the services start.
  const refusal = request.command === "create" ? undefined : platformError(all, described);
  if (refusal !== undefined) throw new CliError(refusal);
  return all;
}

/** Only the manager's engine is asked. `doctor` reports SELinux on the other nodes. */
async function selinuxWarnings({ selinuxWarnings }: ReadStack, client: Client): Promise<readonly string[]> {
  if (selinuxWarnings.length === 0) return [];
  const info = await client.get<{ readonly SecurityOptions?: readonly string[] }>("/info").catch(() => undefined);
  return info?.SecurityOptions?.includes("name=selinux") ? selinuxWarnings : [];
}
