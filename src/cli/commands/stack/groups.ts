// Fits the groups of a Compose file to the swarm as it is.

import type { StackService } from "../../../compose/index.js";
import type { ServiceSpec } from "../../../docker/index.js";
import { expectedMembersLabel, placementGroup } from "../../../model/index.js";
import type { Client } from "../../client.js";
import { knownLabels } from "../service/label-flags.js";

/** Until all managers know groups, a file deploys as it did before. @compat 0.6 */
export async function withUsableGroups<T extends { readonly services: readonly StackService[] }>(
  stack: T,
  client: Client,
): Promise<T> {
  if (!stack.services.some(({ spec }) => spec.Labels?.[placementGroup.name] ?? spec.Labels?.[expectedMembersLabel]))
    return stack;
  const label = (await knownLabels(client)).find(({ Name }) => Name === placementGroup.name);
  if (label && !label.NeedsUpgrade) return stack;
  const services = stack.services.map((service) => {
    const dropped = [expectedMembersLabel, ...(service.asksForGroup ? [] : [placementGroup.name])];
    return { ...service, spec: without(service.spec, dropped) };
  });
  return { ...stack, services };
}

/** The expected members count only until a service has run, so a change of them is no reason for an update. */
export function keepExpectedMembers(spec: ServiceSpec, present: ServiceSpec): ServiceSpec {
  const text = present.Labels?.[expectedMembersLabel];
  if (text === spec.Labels?.[expectedMembersLabel]) return spec;
  return text === undefined
    ? without(spec, [expectedMembersLabel])
    : { ...spec, Labels: { ...spec.Labels, [expectedMembersLabel]: text } };
}

function without(spec: ServiceSpec, labels: readonly string[]): ServiceSpec {
  return {
    ...spec,
    Labels: Object.fromEntries(Object.entries(spec.Labels ?? {}).filter(([name]) => !labels.includes(name))),
  };
}
