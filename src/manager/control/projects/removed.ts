// Bounds what the managers remember of stacks that have no services. Pure, apart from the transaction.

import type { Project } from "../../../gen/skep/v1/projects.ts";
import { deepEqual } from "../../../model/index.ts";
import { existingStacks, projectConfigOf, type Transaction, type View } from "../../../store/index.ts";
import { remainsOf } from "./record.ts";
import { recordBytesMax, recordBytesOf } from "./room.ts";

/** @limit Stacks: projects that are down or removed, and keep their record; the oldest is forgotten first */
const idleProjectsMax = 1_000;
const deletionsMax = 1_000;

type Write = (tx: Transaction) => void;

/** The writes that forget removed stacks. A project that is down keeps its record and its releases. */
export function forgetRemovedStacks(view: View): readonly Write[] {
  if (view.table("release").size + view.table("project").size === 0) return [];
  const existing = existingStacks(view);
  // `compose down` leaves a marker config, which tells such a project from a stack that was removed for good.
  const isDown = (name: string): boolean => view.table("project").get(name) !== undefined && hasConfig(view, name);
  const idle = [...view.table("project").all()].filter(({ id }) => !existing.has(id));
  const evicted = evictedAmong(view, idle);
  // A release is the record of one deploy. `isKept`: it has restore points that only an admin may discard.
  const releases = [...view.table("release").all()].filter(
    ({ stack, isKept }) => !isKept && !existing.has(stack) && !isDown(stack),
  );
  let storedBytes = 0;
  const writes = [
    ...releases.map(
      (row): Write =>
        (tx) =>
          tx.delete("release", row.id),
    ),
    ...idle.flatMap((row): Write | readonly [] => {
      if (evicted.has(row)) return (tx) => forgetProject(tx, row.id);
      // A removed stack keeps only what protects its data, such as the names of its external volumes.
      const remains = isDown(row.id) ? row : remainsOf(row);
      if (remains === undefined) return (tx) => tx.delete("project", row.id);
      if (deepEqual(remains, row)) return [];
      // Two large records do not fit one transaction. The caller asks again for the rest.
      const isFirst = storedBytes === 0;
      storedBytes += recordBytesOf(remains);
      return isFirst || storedBytes <= recordBytesMax ? (tx) => tx.put("project", remains) : [];
    }),
  ];
  return writes.slice(0, deletionsMax);
}

/** The projects that those writes forget for space. `isValued`: it is down, or its record protects data. */
export function evictedProjects(view: View): readonly { readonly project: string; readonly isValued: boolean }[] {
  if (view.table("project").size <= idleProjectsMax) return [];
  const existing = existingStacks(view);
  const idle = [...view.table("project").all()].filter(({ id }) => !existing.has(id));
  return [...evictedAmong(view, idle)].map(({ id, externalVolumes, hostnames }) => ({
    project: id,
    isValued: externalVolumes.length + hostnames.length > 0 || hasConfig(view, id),
  }));
}

/** The records of the stacks that exist or are down. */
export function livingProjects(view: View): readonly Project[] {
  const existing = existingStacks(view);
  return [...view.table("project").all()].filter(({ id }) => existing.has(id) || hasConfig(view, id));
}

/** Removed stacks are evicted before those that are down, and those with external volumes last. */
function evictedAmong(view: View, idle: readonly Project[]): ReadonlySet<Project> {
  if (idle.length <= idleProjectsMax) return new Set();
  const worth = ({ id, externalVolumes }: Project) => (externalVolumes.length > 0 ? 2 : Number(hasConfig(view, id)));
  const ranked = idle.toSorted((a, b) => worth(b) - worth(a) || (b.meta?.version ?? 0) - (a.meta?.version ?? 0));
  return new Set(ranked.slice(idleProjectsMax));
}

function forgetProject(tx: Transaction, name: string): void {
  const config = projectConfigOf(tx, name);
  if (config) tx.delete("config", config.id);
  tx.delete("project", name);
}

const hasConfig = (view: View, name: string): boolean => projectConfigOf(view, name) !== undefined;
