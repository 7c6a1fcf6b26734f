// The labels that place a service with other services or away from them, and that pack or rebalance its tasks.

import type { Cluster } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { defineLabel, type LabelValues } from "./label.ts";
import { durationMs, oneOfWords } from "./values.ts";

/** Another service, and the nodes that count as one place. */
export interface AffinityTerm {
  readonly service: string;
  /** `node.id`, or a label such as `node.labels.zone`. */
  readonly topology: string;
}

export const nodeTopology = "node.id";
/** The most services in an affinity label. */
const termsMax = 32;
/** For example `db`, `/other_db` for a service outside the stack, or `db@node.labels.zone`. */
const termPattern = /^(\/?[a-zA-Z0-9][\w.-]{0,62})(?:@((?:node|engine)\.labels\.[^\s@]{1,253}))?$/;

const terms: LabelValues<readonly AffinityTerm[]> = {
  values: `up to ${termsMax} comma-separated service names, each as NAME or NAME@node.labels.KEY`,
  placeholder: "string",
  parse(text) {
    const matches = text.split(",", termsMax + 1).map((part) => termPattern.exec(part.trim()));
    if (matches.length > termsMax || matches.includes(null)) return undefined;
    return matches.map((match) => ({ service: match?.[1] ?? "", topology: match?.[2] ?? nodeTopology }));
  },
};

/** These labels do not apply to global services, whose tasks have no choice of node. */
const placed = { default: "none", modes: ["replicated", "replicatedJob"] } as const;

export const affinity = defineLabel({
  name: "skep.affinity",
  grant: "none",
  ...terms,
  ...placed,
  help: "Run on the same node as these services (NAME), or on a node with the same label value (NAME@node.labels.KEY)",
});

export const antiAffinity = defineLabel({
  name: "skep.anti-affinity",
  // The control API checks the services that the label names.
  grant: "none",
  ...terms,
  ...placed,
  help: "Never run on nodes that run these services (NAME or NAME@node.labels.KEY)",
  check(away, spec) {
    const wanted = resolved(affinity.of(spec), spec);
    const clash = resolved(away, spec).find(({ service, topology }) =>
      wanted.some((each) => isSameName(each.service, service) && [nodeTopology, topology].includes(each.topology)),
    );
    return clash && `contradicts ${affinity.name}: a task cannot run both with ${clash.service} and apart from it`;
  },
});

export const preferredAffinity = defineLabel({
  name: "skep.affinity.preferred",
  grant: "none",
  ...terms,
  ...placed,
  help: "Prefer nodes that run these services",
});

export const preferredAntiAffinity = defineLabel({
  name: "skep.anti-affinity.preferred",
  grant: "none",
  ...terms,
  ...placed,
  help: "Avoid nodes that run these services, if possible",
});

export const placementStrategy = defineLabel({
  name: "skep.placement",
  grant: "none",
  ...oneOfWords(["spread", "pack"] as const),
  ...placed,
  default: "spread",
  help: "Spread the tasks over the nodes, or fill one node after the other",
});

export const rebalanceMode = defineLabel({
  name: "skep.rebalance",
  grant: "none",
  ...oneOfWords(["auto", "manual"] as const),
  modes: ["replicated"],
  default: "the swarm's setting",
  help: "Move tasks to nodes that join or return",
});

export const rebalanceAfter = defineLabel({
  name: "skep.rebalance.after",
  grant: "none",
  ...durationMs("1s", "24h"),
  modes: ["replicated"],
  default: "1m",
  help: "How long a node must be stable before tasks are rebalanced to it automatically",
});

export const placementLabels = [
  affinity,
  preferredAffinity,
  antiAffinity,
  preferredAntiAffinity,
  placementStrategy,
  rebalanceMode,
  rebalanceAfter,
] as const;

/** Whether the leader rebalances the service without a request. */
export function isRebalancedAutomatically(spec: ServiceSpec, cluster: Cluster | undefined): boolean {
  return (rebalanceMode.of(spec) ?? cluster?.spec?.rebalance) === "auto";
}

export interface DeclaredRule extends AffinityTerm {
  readonly kind: "with" | "away";
  /** False: it is only a preference. */
  readonly isRequired: boolean;
}

/** The rules of a spec, with the full names of the services. */
export function declaredRulesOf(spec: ServiceSpec): readonly DeclaredRule[] {
  return ruleLabels.flatMap(([label, kind, isRequired]) =>
    resolved(label.of(spec), spec).map((term) => ({ ...term, kind, isRequired })),
  );
}

const ruleLabels = [
  [affinity, "with", true],
  [antiAffinity, "away", true],
  [preferredAffinity, "with", false],
  [preferredAntiAffinity, "away", false],
] as const;

/**
 * In a stack, a name means the stack's own service, unless it starts with a slash. The result does not depend on the
 * services that exist, so the order of a deploy cannot change it.
 */
function resolved(list: readonly AffinityTerm[] = [], { annotations }: ServiceSpec): readonly AffinityTerm[] {
  const stack = annotations?.labels["com.docker.stack.namespace"];
  const fullName = (name: string): string => {
    if (name.startsWith("/")) return name.slice(1);
    return !stack || name.startsWith(`${stack}_`) ? name : `${stack}_${name}`;
  };
  return list.map(({ service, topology }) => ({ service: fullName(service), topology }));
}

function isSameName(a: string, b: string): boolean {
  return a.toLowerCase() === b.toLowerCase();
}
