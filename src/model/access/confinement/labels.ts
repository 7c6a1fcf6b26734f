// Decides which labels a deployer may set. Each `skep.` label declares its grant, and an unknown one needs an admin.

import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { internalLabels, skepLabels } from "../../labels/table.ts";
import { type Need, needIf } from "./need.ts";
import { stackIn, stackOf } from "./stacks.ts";

type Labels = Readonly<Record<string, string>>;

/** A `Need` names the grant that a deployer must have for something. One without a grant is only for an admin. */
export function serviceLabelNeeds(labels: Labels): readonly Need[] {
  return Object.entries(labels).flatMap(([name, text]) => {
    const grant = internalLabels.includes(name) ? "none" : skepLabels.find((label) => label.name === name)?.grant;
    if (grant === undefined) return reservedNeeds(name);
    return grant === "none" ? [] : grant(text);
  });
}

/** The rights that container labels need. Skep and other programs find the stack of a container by its label. */
export function containerLabelNeeds(labels: Labels, spec: ServiceSpec): readonly Need[] {
  const stack = stackIn(labels);
  const isForged = stack !== undefined && stack !== stackOf(spec);
  return [...serviceLabelNeeds(labels), ...needIf(isForged, `a container label of the stack ${stack}`, undefined)];
}

/** For networks and volumes. Nodes recognize their own objects by such labels. */
export function reservedLabelNeeds(labels: Labels): readonly Need[] {
  return Object.keys(labels).flatMap(reservedNeeds);
}

function reservedNeeds(name: string): readonly Need[] {
  return needIf(/^(skep|com\.docker\.swarm)\./i.test(name), `the reserved or unknown label ${name}`, undefined);
}
