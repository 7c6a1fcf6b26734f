// Warns of a service whose mounts the nodes do not check, because the deployer who created it is gone. Format 3 stored
// only the deployer's name, which an admin may have had too. The audit trail still knows its role, but not all of its
// grants, so Skep only warns.

import { listSome, millis } from "../../base/index.ts";
import type { AuditRecord } from "../../gen/skep/v1/audit.ts";
import type { Revision } from "../../gen/skep/v1/objects.ts";
import { mountsToCheck } from "../../model/index.ts";
import { serviceConfinement } from "../../store/index.ts";
import { recordsAfter } from "../control/index.ts";
import type { ProblemReport, SwarmFacts } from "./problems/kind.ts";
import type { ServiceFacts } from "./problems/service-facts.ts";

/** Whether a deployer wrote each revision. It is cached: reading the trail is slow, and a revision keeps its author. */
const isByDeployerCache = new WeakMap<Revision, boolean>();
const creationsByScan = new WeakMap<SwarmFacts, readonly AuditRecord[]>();

export function uncheckedMountFindings({ service, spec }: ServiceFacts, swarm: SwarmFacts): readonly ProblemReport[] {
  const revisions = [...swarm.view.table("revision").by("service", service.id)];
  // A deployer is a credential with limited grants. A service with a `confinement` has them, so its mounts are checked.
  const own = service.confinement ? [] : revisions.filter((each) => isByDeployer(each, swarm));
  if (own.length === 0 || serviceConfinement(swarm.view, service.id)) return [];
  const present = sourcesOf(spec);
  const sources = [...new Set(own.flatMap((each) => sourcesOf(each.spec)))].filter((each) => present.includes(each));
  if (sources.length === 0) return [];
  const message = `${service.name}: the deployer ${own[0]?.author} has mounted ${listSome(sources, 3)}. Nodes cannot check these mounts against its grants, because its credential no longer exists.`;
  const remedy = `'skep service update --force ${service.name}' with a deployer's credential`;
  return [{ key: "access.unchecked", severity: "warning", message, remedies: [remedy] }];
}

function sourcesOf(spec: Revision["spec"]): readonly string[] {
  return spec ? Object.values(mountsToCheck(spec, [])).flat() : [];
}

function isByDeployer(revision: Revision, swarm: SwarmFacts): boolean {
  const { author, meta } = revision;
  if (!author || author === "local") return false;
  const isCreation = ({ action, object, result }: AuditRecord): boolean =>
    action === "create" && object === "credential" && result === "ok";
  return isByDeployerCache.getOrInsertComputed(revision, () => {
    const newestFirst = creationsByScan.getOrInsertComputed(swarm, () =>
      [...recordsAfter(swarm.view, 0)].filter(isCreation),
    );
    const created = newestFirst.find(({ name, timeMs }) => name === author && timeMs <= millis(meta?.createdAt));
    return created?.changes.includes("role deployer") ?? false;
  });
}
