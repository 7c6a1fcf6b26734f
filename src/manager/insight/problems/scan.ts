// Finds the swarm's problems, by checking every object for every kind of problem. Pure. The cost grows with the number
// of rows.

import type { ProblemObject } from "../../../docker/index.ts";
import type { Cluster, Node, Service } from "../../../gen/skep/v1/objects.ts";
import { activityOf, lostAddressOf, nodeName } from "../../../model/index.ts";
import { atOnce, mapInSteps } from "../../../store/index.ts";
import { summaryOf } from "../backups/dead-homes.ts";
import { proxyKinds } from "../sites/problems.ts";
import { volumeRecordsInSteps } from "../volumes/data.ts";
import type { ProblemKind, ProblemKinds, ProblemReport, SwarmFacts } from "./kind.ts";
import { nodeKinds } from "./node-kinds.ts";
import { oomKinds } from "./oom-kills.ts";
import { registryKinds, swarmKinds, volumeKinds } from "./other-kinds.ts";
import { ServiceFacts } from "./service-facts.ts";
import { serviceKinds, stoppedServiceKinds } from "./service-kinds.ts";

export interface Found extends ProblemReport {
  readonly id: string;
  readonly kind: string;
  readonly object: ProblemObject;
  readonly partOf: string | undefined;
}

const runningServiceKinds = { ...serviceKinds, ...oomKinds };

/** By the type of their object, in the order of the list. */
export const problemKinds = {
  swarm: swarmKinds,
  node: nodeKinds,
  service: runningServiceKinds,
  volume: volumeKinds,
  registry: registryKinds,
} satisfies Record<ProblemObject["Type"], object>;

export const kindNames = Object.values(problemKinds).flatMap((kinds) => Object.keys(kinds));

export function scan(swarm: SwarmFacts): readonly Found[] {
  return atOnce(scanSteps(swarm));
}

/** Takes one object a step. The view must not change between two steps. */
export function* scanSteps(swarm: SwarmFacts): Generator<void, readonly Found[]> {
  const { view } = swarm;
  const { cluster } = view;
  const askSwarm = (row: Cluster, [kind, each]: [string, ProblemKind<Cluster>]) =>
    ask({ [kind]: each }, row, { Type: "swarm", ID: row.id, Name: "swarm" }, swarm);
  return [
    // A kind of the whole swarm may read a whole table.
    ...(yield* mapInSteps(Object.entries(swarmKinds), (kind) => (cluster ? askSwarm(cluster, kind) : []))),
    ...(yield* mapInSteps(view.table("node").all(), (node) => scanNode(node, swarm))),
    ...(yield* mapInSteps(view.table("service").all(), (service) => scanService(service, swarm))),
    ...(yield* mapInSteps(yield* volumeRecordsInSteps(view), (record) =>
      ask(volumeKinds, record, { Type: "volume", ID: record.Name, Name: record.Name }, swarm),
    )),
    ...(yield* mapInSteps(view.table("login").all(), (login) =>
      ask(registryKinds, login, { Type: "registry", ID: login.id, Name: login.id }, swarm),
    )),
  ].flat();
}

/** If a node's host has lost its IP address, that is one problem, and the faults that follow from it are left out. */
function scanNode(node: Node, swarm: SwarmFacts): readonly Found[] {
  const found = ask(nodeKinds, node, { Type: "node", ID: node.id, Name: nodeName(node) }, swarm);
  if (lostAddressOf(node) === undefined || !found.some(({ kind }) => kind === "no-overlay")) return found;
  return found.filter(
    ({ kind }) => !(kind in proxyKinds) && kind !== "network-warning" && kind !== "manager-unreachable",
  );
}

export function scanService(service: Service, swarm: SwarmFacts): readonly Found[] {
  const object = { Type: "service", ID: service.id, Name: service.name } as const;
  // The client of a `service run` sees what becomes of it.
  if (service.oneOffOf) return [];
  return ask(
    activityOf(service).hasTasks ? runningServiceKinds : stoppedServiceKinds,
    new ServiceFacts(service, swarm),
    object,
    swarm,
  );
}

/** Of two findings with the same key, the first counts. */
function ask<S>(kinds: ProblemKinds<S>, subject: S, object: ProblemObject, swarm: SwarmFacts): readonly Found[] {
  const found: Found[] = [];
  for (const kind in kinds) {
    const findings = kinds[kind]?.find(subject, swarm);
    if (findings === undefined) continue;
    for (const finding of [findings].flat()) {
      const id = `${kind}:${object.ID}${finding.key === undefined ? "" : `:${finding.key}`}`;
      if (!found.some((each) => each.id === id))
        found.push({ ...finding, id, kind, object, partOf: summaryOf(kind, object, swarm) });
    }
  }
  return found;
}
