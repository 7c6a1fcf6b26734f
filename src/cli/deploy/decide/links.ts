// Moves services with `links` from the engine's `bridge` network, where links do not resolve, to the project's default
// network. Pure.

import { type ServiceSpec, withTemplate } from "../../../docker/index.ts";
import type { ReadStack } from "../read/files.ts";
import type { Snapshot } from "./facts.ts";

/** A project that is already on the bridge stays there, because moving it would replace its tasks. */
export function withResolvableLinks(
  file: ReadStack,
  { members, networks }: Snapshot,
): { readonly file: ReadStack; readonly warnings: readonly string[] } {
  // `offBridge` is the same stack on the project's networks. It exists only if a service on the bridge has links.
  const { offBridge } = file;
  if (offBridge === undefined) return { file, warnings: [] };
  const problem = "links do not resolve on the default bridge network";
  const bridged = file.services.filter(({ spec }) => targetsOf(spec).includes("bridge")).map(({ name }) => name);
  // A deployed spec names networks by ID. An ID that is no swarm network in the list is an engine's, such as `bridge`.
  const isOfEngine = (id: string): boolean => !networks.some(({ Id, Scope }) => Id === id && Scope === "swarm");
  if (members.some(({ Spec }) => bridged.includes(Spec.Name ?? "") && targetsOf(Spec).some(isOfEngine)))
    return { file, warnings: [`${problem}. To leave it, run 'skep compose -p ${file.name} down' and then 'up'`] };
  const moved = new Map(offBridge.services.map(({ name, spec }) => [name, spec.TaskTemplate.Networks]));
  const services = file.services.map((each) => ({
    ...each,
    spec: withTemplate(each.spec, { Networks: moved.get(each.name) ?? [] }),
  }));
  return {
    file: { ...file, services, networks: offBridge.networks, unsupported: offBridge.unsupported },
    warnings: [`${problem}, so the services use the project's networks instead`],
  };
}

const targetsOf = ({ TaskTemplate }: ServiceSpec) => TaskTemplate.Networks?.map(({ Target = "" }) => Target) ?? [];
