// Keeps the secrets and configs that `compose down` removes, unseen, for as long as a release of the project names them.
// Otherwise no rollback could return to a release from before the `down`.

import type { Payload } from "../../../gen/skep/v1/objects.ts";
import { deepEqual, type PayloadKind, payloadName, referencesOf, stackOf } from "../../../model/index.ts";
import { projectConfigOf, releasesOf, revisionOf, type View } from "../../../store/index.ts";

/** Whether a version that is being removed must stay. */
export function staysForReleases(view: View, kind: PayloadKind, row: Payload): boolean {
  const stack = stackOf(row.spec) ?? "";
  const isDown = view.table("stackLock").get(stack)?.isRemoval && projectConfigOf(view, stack) !== undefined;
  return isDown === true && releasedPayloadIds(view, kind, stack).has(row.id);
}

export function releasedPayloadIds(view: View, kind: PayloadKind, stack: string): ReadonlySet<string> {
  const members = releasesOf(view, stack).flatMap(({ services }) => services);
  const specs = members.map(({ serviceId, revision }) => revisionOf(view, serviceId, revision).spec);
  return new Set(specs.flatMap(({ task }) => referencesOf(task?.container, kind).map(({ id }) => id)));
}

/**
 * The kept version with the same name and content as a new secret or config. If the new one reuses its ID, the services
 * get the same specs as in their release.
 */
export function keptTwinOf(view: View, kind: PayloadKind, row: Payload): Payload | undefined {
  const stack = stackOf(row.spec);
  if (stack === undefined || projectConfigOf(view, stack) === undefined) return undefined;
  const isTwin = (each: Payload): boolean =>
    payloadName(each) === payloadName(row) &&
    stackOf(each.spec) === stack &&
    deepEqual(each.spec?.templating, row.spec?.templating) &&
    Buffer.compare(each.spec?.data ?? new Uint8Array(), row.spec?.data ?? new Uint8Array()) === 0;
  return [...view.table(kind).all()]
    .filter((each) => each.isKeptForReleases && isTwin(each))
    .sort((a, b) => b.number - a.number)[0];
}
