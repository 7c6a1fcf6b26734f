// Reads what a deploy needs to know about the swarm. Nothing that decides asks the swarm again, except through the
// leader's dry runs.

import { mapAtMost } from "../../../base/index.ts";
import type { StackPayload } from "../../../compose/index.ts";
import {
  composeProjectLabel,
  isJob,
  modelOf,
  mountsOf,
  type Network,
  type Payload,
  type Service,
  type SwarmVolume,
  type SwarmVolumeList,
} from "../../../docker/index.ts";
import { defaultsLabel, writtenDataOf } from "../../../model/index.ts";
import { type Client, filtersParam, segment, unlessNotFound } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { ignoreCliError } from "../../errors.ts";
import { allInOrder, requestsAtOnce } from "../../parallel.ts";
import { type ComposeContainer, type Snapshot } from "../decide/facts.ts";
import { needsDataNodes } from "../decide/groups.ts";
import { addedContainerNames } from "../decide/handover.ts";
import { outlineByName } from "../decide/keys.ts";
import { type Selection, select } from "../decide/select.ts";
import { payloadKey } from "../decide/specs.ts";
import { addedExternalVolumes, mayDifferFromVolumes } from "../decide/volumes.ts";
import { readRecord } from "../record.ts";
import { type DeployRequest, isCompose } from "../request.ts";
import type { ReadStack } from "./files.ts";
import { listMembers, objectName } from "./members.ts";
import { readState } from "./state.ts";

/** An unchanged deploy takes one round trip. What only new services need takes a second. */
export async function readSnapshot(
  file: ReadStack,
  request: DeployRequest,
  context: CommandContext,
): Promise<Snapshot> {
  const { client } = context;
  const { name, services } = file;
  const hasVolumeOptions = services.some(({ spec }) => mountsOf(spec).some((each) => each.VolumeOptions?.DriverConfig));
  const [members, record, networks, payloads, listed] = await allInOrder([
    listMembers(name, client),
    isCompose(request) ? readRecord(name, client, file.source?.DirectoryID) : undefined,
    client.get<readonly Network[]>("/networks"),
    findPayloads(file.payloads, client),
    // The deploy must create the volumes that no service mounts, so it cannot do without the list then. For volumes
    // with driver options, the list is optional.
    file.unusedVolumes?.length
      ? listVolumes(file, client)
      : hasVolumeOptions
        ? listVolumes(file, client).catch(ignoreCliError)
        : undefined,
  ]);
  const selection = select(file, request, members);
  const isFirst = members.length === 0;
  const addsNames = isCompose(request) && addedContainerNames(selection.stack, members).length > 0;
  // The second round. A first deploy looks for an earlier record of the stack, and for Docker Compose's own containers.
  // New container names are compared with those of other projects, and `--no-recreate` needs the state of the jobs.
  const [stackRecord, volumes, composeContainers, composeServices, state] = await allInOrder([
    record ?? (isFirst ? readRecord(name, client) : undefined),
    readVolumes(selection, request, members, listed, client),
    isCompose(request) && isFirst ? listComposeContainers(name, client) : [],
    addsNames
      ? client.get<Service[]>("/services", { query: { filters: filtersParam({ label: [defaultsLabel] }) } })
      : [],
    request.flags["no-recreate"] && members.some(({ Spec }) => isJob(Spec))
      ? readState(outlineByName(name), { command: "stack", verb: "start" }, context)
      : undefined,
  ]);
  return { members, networks, payloads, volumes, composeContainers, composeServices, record: stackRecord, state };
}

async function findPayloads(payloads: readonly StackPayload[], client: Client): Promise<Snapshot["payloads"]> {
  const found = await mapAtMost(payloads, requestsAtOnce, async ({ kind, name }) => {
    const present = await unlessNotFound(client.get<Payload>(`/${kind}s/${segment(name)}`));
    // The daemon also matches the name as an ID prefix.
    return present && objectName(present) === name ? [[payloadKey(kind, name), present] as const] : [];
  });
  return new Map(found.flat());
}

/** The list asks every node, so it is read only if a decision depends on it. */
async function readVolumes(
  selection: Selection,
  request: DeployRequest,
  members: readonly Service[],
  listed: SwarmVolumeList | undefined,
  client: Client,
): Promise<SwarmVolumeList> {
  const external = addedExternalVolumes(selection.stack, members);
  // A Compose command must verify each newly mounted external volume, so there a failed listing is an error. In any
  // other case the deploy does without the list. Its `Warnings` name the nodes that did not respond.
  if (external.length === 0 || !isCompose(request)) {
    const isUseful =
      external.length > 0 ||
      mayDifferFromVolumes(selection.stack, members) ||
      needsDataNodes(selection, request, members);
    const list = listed ?? (isUseful ? await listVolumes(selection.file, client).catch(ignoreCliError) : undefined);
    if (!list?.Warnings.length) return list ?? { Volumes: [], Warnings: [] };
    return (await withUnlisted(list, external, client).catch(ignoreCliError)) ?? list;
  }
  return withUnlisted(listed ?? (await listVolumes(selection.file, client)), external, client);
}

/** Looks up each external volume that the list lacks. It may be a set-aside copy, or an anonymous volume that 0.10 omits. */
async function withUnlisted(
  { Volumes, Warnings }: SwarmVolumeList,
  external: readonly string[],
  client: Client,
): Promise<SwarmVolumeList> {
  const unlisted = external.filter((name) => !Volumes.some(({ Name }) => Name === name));
  const found = await mapAtMost(unlisted, requestsAtOnce, (name) =>
    unlessNotFound(client.get<SwarmVolume>(`/skep/v1/volumes/${segment(name)}`)),
  );
  return { Volumes: [...Volumes, ...found.flatMap((each) => each ?? [])], Warnings };
}

/** Lists the volumes and directories that the file names. A manager of 0.10 responds with all others too. */
function listVolumes({ services, unusedVolumes = [] }: ReadStack, client: Client): Promise<SwarmVolumeList> {
  const mounted = services.flatMap(({ spec }) => [
    ...mountsOf(spec).flatMap(({ Type, Source }) => (Type === "volume" && Source) || []),
    ...writtenDataOf(modelOf(spec)).map(({ id }) => id),
  ]);
  const name = [...new Set([...mounted, ...unusedVolumes.map((each) => each.name)])];
  return client.get("/skep/v1/volumes", { query: { name } });
}

/** The containers that Docker Compose itself has created for a project of this name. */
async function listComposeContainers(project: string, client: Client): Promise<readonly ComposeContainer[]> {
  const filters = filtersParam({ label: [`${composeProjectLabel}=${project}`, "com.docker.compose.config-hash"] });
  const request = client.get<ComposeContainer[]>("/containers/json", { query: { all: 1, filters } });
  return (await request.catch(ignoreCliError)) ?? [];
}
