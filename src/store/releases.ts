// Finds the releases of a stack and the revisions that they keep, and describes a release for the journal.

import { millis, truncate } from "../base/index.ts";
import type { Revision } from "../gen/skep/v1/objects.ts";
import type { Release } from "../gen/skep/v1/releases.ts";
import { stackIn, stackOf } from "../model/index.ts";
import { servicesBy } from "./joins.ts";
import { type Happening, journalMessageMax } from "./journal.ts";
import { previewsIn } from "./previews.ts";
import type { View } from "./view.ts";

/** Services that the journal entry of a release names; it counts the others. */
const releaseServicesMax = 20;

const releaseResults: Readonly<Record<string, readonly [Happening["severity"], words: string]>> = {
  deploying: ["info", "is under way"],
  converged: ["ok", "converged"],
  failed: ["failure", "failed"],
};

export function releaseId(stack: string, number: number): string {
  return `${stack}/${number}`;
}

/** Newest first. */
export function releasesOf(view: View, stack: string): readonly Release[] {
  return [...view.table("release").by("stack", stack)].sort((a, b) => b.number - a.number);
}

/** Whether a release names the revision. Then it stays with its image, secrets and configs, even without its service. */
export function isReleased(view: View, { serviceId, number, spec }: Revision): boolean {
  return releasesOf(view, stackOf(spec) ?? "").some(({ services }) =>
    services.some((each) => each.serviceId === serviceId && each.revision === number),
  );
}

/** A stack exists while it has a service, a network or a lock, or is a preview. */
export function existingStacks(view: View): { has(stack: string): boolean } {
  const others = new Set([
    ...[...view.table("network").all()].map(({ labels, removedAt }) => (removedAt ? undefined : stackIn(labels))),
    ...[...view.table("stackLock").all()].map(({ id }) => id),
    ...previewsIn(view).map(([name]) => name),
  ]);
  const known = new Map<string, boolean>();
  const exists = (stack: string): boolean => others.has(stack) || servicesBy(view, "stack", stack).length > 0;
  return { has: (stack) => known.getOrInsertComputed(stack, exists) };
}

/** The entry of a release in its present state. It has what users want to know once the release's row is gone. */
export function releaseEventOf({
  meta,
  stack,
  number,
  result,
  rollbackTo,
  changed,
  origin,
  error,
}: Release): Happening {
  const what = rollbackTo ? `The rollback of ${stack} to release ${rollbackTo}` : `Release ${number} of ${stack}`;
  const [severity, words] = releaseResults[result] ?? ["warning", `was ${result}`];
  const cut = ` Only ${releaseServicesMax} of its ${changed.length} changed services are named.`;
  const sentences = [
    origin?.commit && `Commit ${origin.commit.slice(0, 7)}: ${JSON.stringify(origin.subject)}.`,
    origin?.message && `Message: ${JSON.stringify(origin.message)}.`,
    origin?.author && origin.author !== "local" && `By ${origin.author}.`,
  ];
  return {
    objectType: "stack",
    objectId: stack,
    objectName: stack,
    stack,
    kind: rollbackTo || result === "rolled back" ? "rollback" : "deploy",
    action: result.replace(" ", "-"),
    severity,
    firstMs: Math.min(millis(meta?.createdAt), millis(meta?.updatedAt)),
    lastMs: millis(meta?.updatedAt),
    release: number,
    services: changed.slice(0, releaseServicesMax),
    message: `${what} ${words}.${changed.length > releaseServicesMax ? cut : ""}`,
    origin: truncate(sentences.filter(Boolean).join(" "), journalMessageMax),
    cause: severity === "ok" ? "" : truncate(error, journalMessageMax),
  };
}
