// Suggests how a task could find a node. For the nodes that refuse it for the fewest reasons, it names the commands
// that remove those reasons.

import { shellQuote } from "../../../base/index.ts";
import { NodeState } from "../../../gen/skep/v1/objects.ts";
import { NodeAvailability } from "../../../gen/skep/v1/specs.ts";
import { type Constraint, isOnNode, isWanted, nodeName, notAllowed, satisfiesAll } from "../../../model/index.ts";
import type { FilterName, FilterResult, PlacementRequest } from "../../../scheduler/index.ts";
import type { View } from "../../../store/index.ts";
import { serviceOfTask } from "../names.ts";
import type { EvaluatedNode } from "./nodes.ts";
import { typoIn } from "./typos.ts";

/** Possible fixes that an explanation or a plan lists; with more, the last entry counts the others. */
const hintsMax = 5;

/** The task that waits, with the names that go into commands. */
export interface HintSubject {
  readonly serviceName: string;
  /** The constraints as the user wrote them. */
  readonly constraints: readonly string[];
}

interface Hint {
  /** A smaller rank means a smaller intervention. */
  readonly rank: number;
  readonly text: string;
}

/** Quoted commands and short instructions, the smallest intervention first. */
export function placementHints(
  view: View,
  request: PlacementRequest,
  subject: HintSubject,
  nodes: readonly EvaluatedNode[],
): readonly string[] {
  const typos = typoHints(view, request.needs.constraints, subject);
  // No other hint can help while a constraint is impossible.
  if (typos.isCertain) return typos.texts;
  const least = Math.min(...nodes.map(({ refused }) => refused));
  const hints = nodes
    .filter(({ refused }) => refused > 0 && refused === least)
    .flatMap((node) => hintsFor({ view, request, subject, node }));
  const texts = hints.sort((a, b) => a.rank - b.rank).map(({ text }) => text);
  return [...new Set(nodes.length === 0 ? [noNodes] : [...typos.texts, ...texts])];
}

/** The first few alternatives, and then one that counts the others. */
export function firstHints(hints: readonly string[], max = hintsMax): readonly string[] {
  if (hints.length <= max) return hints;
  const shown = hints.slice(0, max - 1);
  return [...shown, `one of ${hints.length - shown.length} more fixes that are not shown`];
}

/** The most constraints that are checked for typing errors. */
const typosMax = 20;

/** One command corrects all constraints that look mistyped. `isCertain`: no node could ever satisfy one of them. */
export function typoHints(
  view: View,
  constraints: readonly Constraint[],
  subject: HintSubject,
): { readonly texts: readonly string[]; readonly isCertain: boolean } {
  const nodes = constraints.length === 0 ? [] : [...view.table("node").all()];
  const typos = constraints.slice(0, typosMax).flatMap((each, at) => {
    const typo = typoIn(each, nodes);
    return typo === undefined ? [] : [{ ...typo, written: subject.constraints[at] ?? constraintText(each) }];
  });
  const flags = typos.map(
    ({ written, suggestion }) =>
      `--constraint-rm ${shellQuote(written)} --constraint-add ${suggestion ? shellQuote(constraintText(suggestion)) : "CONSTRAINT"}`,
  );
  const command = `'skep service update ${flags.join(" ")} ${subject.serviceName}'`;
  const texts = typos.length === 0 ? [] : [`${command}, because ${typos.map(({ why }) => why).join(" and ")}`];
  return { texts, isCertain: typos.some(({ isCertain }) => isCertain) };
}

function constraintText({ key, equal, value }: Constraint): string {
  return `${key}${equal ? "==" : "!="}${value}`;
}

const noNodes = "'skep swarm join-token worker' shows how to add a node";

interface HintContext {
  readonly view: View;
  readonly request: PlacementRequest;
  readonly subject: HintSubject;
  readonly node: EvaluatedNode;
}

/** The hint for one node. Every reason of this node must go, so several hints are joined into one. */
function hintsFor(each: HintContext): readonly Hint[] {
  const parts = each.node.checks.flatMap((check) => (check.failure ? [remedies[check.filter](each, check)] : []));
  if (parts.length === 0) return [];
  const rank = parts.reduce((sum, part) => sum + part.rank, 0);
  return [{ rank, text: parts.map(({ text }) => text).join(" and ") }];
}

const remedies: Readonly<Record<FilterName, (each: HintContext, check: FilterResult) => Hint>> = {
  ready: ({ node }) => readinessHint(node),
  constraint: constraintHint,
  "host port": hostPortHint,
  affinity: affinityHint,
  group: ({ node }, { failure }) => ({
    rank: 7,
    text: `let the whole group run on ${nodeName(node.info.node)} (${failure?.detail ?? ""})`,
  }),
  resource: resourceHint,
  "max replicas": ({ request, subject }) => ({
    rank: 5,
    text: `'skep service update --replicas-max-per-node ${request.needs.maxReplicas + 1} ${subject.serviceName}'`,
  }),
  plugin: ({ node }, { failure }) => ({
    rank: 6,
    text: `install the missing plugin on ${nodeName(node.info.node)} (${failure?.detail ?? ""})`,
  }),
  engine: ({ node, request }) => ({
    rank: 6,
    text: `upgrade the engine of ${nodeName(node.info.node)} to ${request.needs.engine?.major} or newer`,
  }),
  version: ({ node }) => ({ rank: 6, text: `upgrade Skep on ${nodeName(node.info.node)}` }),
  allowance: ({ node: { info }, request }) => ({
    rank: 2,
    text: `'skep node update --allow ${notAllowed(info.node, request.needs.allowances).join(",")} ${nodeName(info.node)}'`,
  }),
  network: ({ node }, { failure }) => ({
    rank: 6,
    text: `set up ${nodeName(node.info.node)} for overlay networks (${failure?.detail ?? ""})`,
  }),
  encryption: ({ node }, { failure }) => ({
    rank: 6,
    text: `install WireGuard on ${nodeName(node.info.node)} and restart its daemon (${failure?.detail ?? ""})`,
  }),
  platform: ({ node }) => {
    const { os = "", architecture = "" } = node.info.node.description?.platform ?? {};
    return { rank: 7, text: `use an image for ${os}/${architecture}, or add a node with the image's platform` };
  },
};

function readinessHint({ info: { node } }: EvaluatedNode): Hint {
  const name = nodeName(node);
  if (node.status?.state !== NodeState.READY)
    return { rank: 3, text: `bring ${name} back${because(node.status?.message)}` };
  const availability = node.spec?.availability ?? NodeAvailability.ACTIVE;
  if (availability !== NodeAvailability.ACTIVE)
    return { rank: 1, text: `'skep node update --availability active ${name}'` };
  return { rank: 2, text: `wait for ${name}${because(node.status.message)}` };
}

function because(message: string | undefined): string {
  return message ? ` (${message})` : "";
}

/** Says how a node could fit. A user can add a label or change a role, but not a node's other properties. */
function constraintHint({ request, subject, node }: HintContext): Hint {
  const { node: row } = node.info;
  const labels: string[] = [];
  const others: string[] = [];
  for (const [at, each] of request.needs.constraints.entries()) {
    if (satisfiesAll(row, [each])) continue;
    const label = /^node\.labels\.(.+)$/i.exec(each.key)?.[1];
    const written = subject.constraints[at] ?? constraintText(each);
    if (label !== undefined)
      labels.push(
        each.equal ? `--label-add ${shellQuote(`${label}=${each.value}`)}` : `--label-rm ${shellQuote(label)}`,
      );
    else if (/^node\.role$/i.test(each.key))
      others.push(`'skep node ${wantsManager(each) ? "promote" : "demote"} ${nodeName(row)}'`);
    else others.push(`'skep service update --constraint-rm ${shellQuote(written)} ${subject.serviceName}'`);
  }
  const update = labels.length === 0 ? [] : [`'skep node update ${labels.join(" ")} ${nodeName(row)}'`];
  return { rank: others.length === 0 ? 1 : 4, text: [...update, ...others].join(" and ") };
}

function wantsManager({ equal, value }: { readonly equal: boolean; readonly value: string }): boolean {
  return (value.toLowerCase() === "manager") === equal;
}

function affinityHint({ view, request, subject, node }: HintContext): Hint {
  const rule = request.needs.affinity?.brokenRule(node.info.node);
  if (rule === undefined) return { rank: 6, text: "add a node" };
  const { service, serviceId, kind, isTheirs } = rule;
  if (kind === "away") {
    const owner = isTheirs ? service : subject.serviceName;
    return {
      rank: 5,
      text: `add a node, or make the rule a preference with the label skep.anti-affinity.preferred of ${owner}`,
    };
  }
  if (serviceId === "") return { rank: 1, text: `create the service ${service}, or correct the label skep.affinity` };
  const isPlaced = [...view.table("task").by("service", serviceId)].some((task) => isWanted(task) && isOnNode(task));
  return isPlaced
    ? { rank: 7, text: `run a task of ${service} on a node that can also run ${subject.serviceName}` }
    : { rank: 1, text: `'skep service explain ${service}', because ${service} has no task on a node` };
}

function hostPortHint({ view, subject }: HintContext, { failure }: FilterResult): Hint {
  const holder = serviceOfTask(view, failure?.holderId ?? "");
  if (holder !== undefined && holder.name !== subject.serviceName)
    return { rank: 2, text: `publish a port that ${holder.name} does not use` };
  return { rank: 6, text: "add a node, because each node can run only one task with this port" };
}

/** Suggests a reservation that fits into the node's free resources, or another node. */
function resourceHint({ request, subject, node }: HintContext): Hint {
  const { needs } = request;
  const { freeCpus, freeMemory } = node.info;
  const flags = [
    ...(freeCpus < needs.cpus && freeCpus > 0 ? [`--reserve-cpu ${Math.floor(freeCpus / 1e6) / 1e3}`] : []),
    ...(freeMemory < needs.memory && freeMemory >= mib ? [`--reserve-memory ${Math.floor(freeMemory / mib)}m`] : []),
  ];
  if (flags.length > 0) return { rank: 4, text: `'skep service update ${flags.join(" ")} ${subject.serviceName}'` };
  return { rank: 6, text: "add a node with more resources" };
}

const mib = 2 ** 20;
