// The labels that make services run together: on one node, or as a sidecar beside each task of another service.

import type { ContainerSpec, ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { defineLabel } from "./label.ts";

/** Keeps a service out of the group that a deploy would give it. */
export const noGroup = "none";
const namePattern = /^[a-zA-Z0-9][\w.-]{0,62}$/;

export const placementGroup = defineLabel({
  name: "skep.group",
  flag: "placement-group",
  // A group never reaches beyond its stack.
  grant: "none",
  values: `a name of up to 63 characters, or ${noGroup}`,
  placeholder: "string",
  default: noGroup,
  help: "Run on one node with the stack's other services in this group, while the service has one replica",
  parse: (text) => (namePattern.test(text) ? text : undefined),
});

const sidecarOptions = ["network", "pid", "ipc", "healthy"] as const;
export type SidecarOption = (typeof sidecarOptions)[number];

export interface Sidecar {
  /** The full name of the service that it runs beside. */
  readonly owner: string;
  /** The shared namespaces. With `healthy`, the sidecar starts only when its owner is healthy. */
  readonly options: readonly SidecarOption[];
}

/** Whether a label is valid only on a sidecar's *owner*, the service that it runs beside and takes its count from. */
export const isOwnerLabel = (name: string): boolean => /^skep\.(autoscale|canary)(\.|$)/.test(name);

export const sidecarLabel = defineLabel<Sidecar>({
  name: "skep.sidecar",
  on: "container",
  // The control API checks the service that the label names.
  grant: "none",
  values: `SERVICE or SERVICE:OPTIONS, with comma-separated options from ${sidecarOptions.join(", ")}`,
  placeholder: "string",
  default: "none",
  help: "Run beside each task of a service and share its namespaces (SERVICE:network,pid,ipc); add healthy to wait for its health check",
  parse(text) {
    const [owner = "", listed, rest] = text.split(":", 3);
    const words = listed?.split(",", sidecarOptions.length + 1) ?? [];
    const options = sidecarOptions.filter((option) => words.includes(option));
    const isValid = namePattern.test(owner) && rest === undefined && options.length === words.length;
    return isValid ? { owner, options } : undefined;
  },
  check({ owner, options }, { annotations, endpoint }) {
    const labels = Object.keys(annotations?.labels ?? {});
    const sharesNetwork = options.includes("network");
    const misplaced = labels.find((name) => isOwnerLabel(name) || (sharesNetwork && name === "skep.http"));
    if (misplaced) return `conflicts with the label ${misplaced}: set that label on ${owner}`;
    return sharesNetwork && endpoint?.ports.length
      ? `conflicts with published ports: publish them on ${owner}`
      : undefined;
  },
});

export function sidecarIn(container: ContainerSpec | undefined): Sidecar | undefined {
  const text = container?.labels[sidecarLabel.name];
  return text === undefined ? undefined : sidecarLabel.parse(text);
}

export function sharesNetwork(spec: ServiceSpec): boolean {
  return sidecarLabel.of(spec)?.options.includes("network") ?? false;
}

/** The most services in `volumes_from`. */
const sourcesMax = 32;

export const volumesFrom = defineLabel({
  name: "skep.volumes-from",
  on: "container",
  // The control API checks the services that the label names.
  grant: "none",
  values: `up to ${sourcesMax} comma-separated service names, each as SERVICE or SERVICE:ro`,
  placeholder: "string",
  default: "none",
  help: "Mount the anonymous volumes of these services, which must run on the same node (SERVICE or SERVICE:ro)",
  parse(text) {
    const sources = text
      .split(",", sourcesMax + 1)
      .map((part) => ({ service: part.replace(/:ro$/, ""), readOnly: part.endsWith(":ro") }));
    return sources.length <= sourcesMax && sources.every(({ service }) => namePattern.test(service))
      ? sources
      : undefined;
  },
});

/** The container labels that a `pre_start` step and a `service run` inherit, so that they share what their service shares. */
export function sharingLabelsIn(labels: Readonly<Record<string, string>> = {}): Readonly<Record<string, string>> {
  return Object.fromEntries(
    Object.entries(labels).filter(([name]) => name === sidecarLabel.name || name === volumesFrom.name),
  );
}

/**
 * Lists the needs of a group's other services. A deploy creates services one by one, and with this label the first can
 * choose a node that suits the rest too.
 */
export const expectedMembersLabel = "skep.stack.members";

/** Marks a service with `volumes_from` that a user has scaled apart from its source. */
export const unpairedLabel = "skep.stack.unpaired";
