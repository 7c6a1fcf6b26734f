// Fills in `service.confinement`, which store format 3 lacked, from the authors of each service's revisions. This
// *mark* lists the mounts that a deployer, a user without admin rights, has set, and that the node must check. Pure.

import { millis } from "../../base/index.ts";
import type { Credential } from "../../gen/skep/v1/access.ts";
import type { Confinement, Revision } from "../../gen/skep/v1/objects.ts";
import { hasPermission, mountsToCheck, stackOf } from "../../model/index.ts";
import type { View } from "../view.ts";
import type { Write } from "./writes.ts";

export function* marksOfAuthors(view: View): Iterable<Write> {
  for (const service of view.table("service").all()) {
    const confinement = service.confinement ? undefined : fromAuthors(view, service.id);
    if (confinement) yield { kind: "put", table: "service", row: { ...service, confinement } };
  }
}

function fromAuthors(view: View, serviceId: string): Confinement | undefined {
  const revisions = [...view.table("revision").by("service", serviceId)].sort((a, b) => b.number - a.number);
  const marks = revisions.flatMap((revision) => markOf(view, revision) ?? []);
  const all = (field: "volumes" | "readOnlyBinds") => [...new Set(marks.flatMap((mark) => mark[field]))];
  // The deployer of the newest such revision counts, with the mounts of all of them.
  return marks[0] && { ...marks[0], volumes: all("volumes"), readOnlyBinds: all("readOnlyBinds") };
}

function markOf(view: View, { author, spec, meta }: Revision): Confinement | undefined {
  // The author `local` used the daemon's own socket, and so had all rights.
  if (!author || author === "local" || spec === undefined) return undefined;
  // A task that deployed through its API socket has no credential, and so no grants.
  if (author.startsWith("task "))
    return { credentialId: "", stacks: [stackOf(spec) ?? []].flat(), ...mountsToCheck(spec, []) };
  // An earlier credential with this name may have been an admin's.
  const isAuthor = (each: Credential): boolean =>
    each.name === author && millis(each.meta?.createdAt) <= millis(meta?.createdAt);
  const { id = "", rights } = [...view.table("credential").all()].find(isAuthor) ?? {};
  if (!rights || !hasPermission(rights, "deploy") || hasPermission(rights, "admin")) return undefined;
  return { credentialId: id, stacks: rights.stacks, ...mountsToCheck(spec, rights.grants) };
}
