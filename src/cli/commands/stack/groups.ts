// Fits the groups of a Compose file to the swarm as it is.

import type { StackService } from "../../../compose/index.js";
import { withContainer } from "../../../docker/index.js";
import { expectedMembersLabel, placementGroup, sidecarLabel, volumesFrom } from "../../../model/index.js";
import { type CommandContext } from "../../command.js";
import { knownLabels } from "../service/label-flags.js";
import { withoutLabels } from "./specs.js";

/** Until all managers know groups, a file deploys as it did before. @compat 0.6 */
export async function withUsableGroups<T extends { readonly services: readonly StackService[] }>(
  stack: T,
  { client, io }: Pick<CommandContext, "client" | "io">,
): Promise<T> {
  if (!stack.services.some(({ spec }) => spec.Labels?.[placementGroup.name] ?? spec.Labels?.[expectedMembersLabel]))
    return stack;
  const label = (await knownLabels(client)).find(({ Name }) => Name === placementGroup.name);
  if (label && !label.NeedsUpgrade) return stack;
  const services = stack.services.map((service) => {
    const dropped = [expectedMembersLabel, ...(service.asksForGroup ? [] : [placementGroup.name])];
    const spec = withoutLabels(service.spec, dropped);
    const {
      [volumesFrom.name]: sources,
      [sidecarLabel.name]: sidecar = "",
      ...Labels
    } = spec.TaskTemplate.ContainerSpec?.Labels ?? {};
    // A shared namespace is never dropped, so the leader refuses it.
    if (sources === undefined || sidecarLabel.parse(sidecar)?.options.length) return { ...service, spec };
    io.stderr.write(
      `WARNING: ${service.name} gets no anonymous volumes from volumes_from until every manager is upgraded\n`,
    );
    return { ...service, spec: withContainer(spec, { Labels }) };
  });
  return { ...stack, services };
}
