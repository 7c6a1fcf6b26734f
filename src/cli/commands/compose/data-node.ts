// Starts a project on the node that already has its data, as after `down` or with an external volume. The managers learn
// of a volume only with its service, so the services that start earlier would otherwise create theirs on another node.
import type { Stack } from "../../../compose/index.js";
import {
  modelOf,
  type Service,
  type ServiceSpec,
  type SwarmVolume,
  type SwarmVolumeList,
} from "../../../docker/index.js";
import {
  type ExpectedMember,
  expectedMembersLabel,
  noGroup,
  parseExpectedMembers,
  placementGroup,
  writtenDataOf,
} from "../../../model/index.js";
import type { Client } from "../../client.js";
import { ignoreCliError } from "../../errors.js";
import type { ReadStack } from "../stack/files.js";

/** `whole`: the project with the services that this command leaves out. */
export async function withDataNode(
  selected: ReadStack,
  whole: Stack,
  members: readonly Service[],
  client: Client,
): Promise<ReadStack> {
  if (selected.defaults !== "compose" || whole.services.length < 2) return selected;
  const present = new Map(members.map(({ Spec }) => [Spec.Name, Spec]));
  const mustAsk =
    selected.services.some(({ name }) => !present.has(name)) &&
    whole.services.some(({ spec }) => writtenSourcesOf(spec).length > 0);
  const listed = mustAsk ? await client.get<SwarmVolumeList>("/skep/v1/volumes").catch(ignoreCliError) : undefined;
  const holders = holdersByGroup(whole, listed?.Volumes ?? []);
  const services = selected.services.map((service) => {
    const { spec } = service;
    const current = present.get(service.name);
    // An existing service keeps its entry, so that its spec does not change.
    const holder = current ? expectedOf(current).find(({ dataNode }) => dataNode) : holders.get(groupOf(spec));
    if (holder === undefined) return service;
    const Labels = { ...spec.Labels, [expectedMembersLabel]: JSON.stringify([holder, ...expectedOf(spec)]) };
    return { ...service, spec: { ...spec, Labels } };
  });
  return { ...selected, services };
}

/** The first member of each group whose data is on one node. */
function holdersByGroup({ services }: Stack, volumes: readonly SwarmVolume[]): ReadonlyMap<string, ExpectedMember> {
  const nodes = new Map(volumes.map((volume) => [volume.Name, nodeOf(volume)]));
  const holders = new Map<string, ExpectedMember>();
  for (const { name, spec } of services) {
    const [dataNode] = writtenSourcesOf(spec).flatMap((source) => nodes.get(source) ?? []);
    if (dataNode && groupOf(spec) !== noGroup && !holders.has(groupOf(spec)))
      holders.set(groupOf(spec), { name, dataNode, ...noNeeds });
  }
  return holders;
}

const noNeeds = { isSidecar: false, cpus: 0, memory: 0, constraints: [], allowances: [] };

function nodeOf({ Home, Copies }: SwarmVolume): string | undefined {
  const local = Copies.filter(({ Role }) => Role === "local");
  return Home?.ID ?? (local.length === 1 ? local[0]?.Node.ID : undefined);
}

const groupOf = ({ Labels }: ServiceSpec): string => Labels?.[placementGroup.name] ?? noGroup;
const expectedOf = ({ Labels }: ServiceSpec) => parseExpectedMembers(Labels?.[expectedMembersLabel]);

function writtenSourcesOf(spec: ServiceSpec): readonly string[] {
  return writtenDataOf(modelOf(spec)).map(({ id }) => id);
}
