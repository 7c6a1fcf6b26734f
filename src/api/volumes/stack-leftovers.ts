// Finds the copies of a removed stack that lack its label, for `stack rm --volumes`.

import { shellQuote } from "../../base/index.ts";
import { isReachable, type SwarmVolume, type SwarmVolumeCopy } from "../../docker/index.ts";
import type { View } from "../../manager/control/index.ts";
import { anonymousCopyLabels, isAnonymousCopy, stackIn } from "../../model/index.ts";
import { isSetAside } from "./kept-for-admin.ts";

export interface Leftover {
  readonly copy: SwarmVolumeCopy;
  /** Present: the copy stays. */
  readonly warning?: string;
}

/**
 * Runs after the volumes with the stack's label were removed; `removed` has their names. A *copy* is a volume on one
 * node, and a *set-aside* copy is a renamed one with earlier data. `whyKept` says why only an admin may delete a copy.
 */
export function leftoversOf(
  view: View,
  stack: string,
  volumes: readonly SwarmVolume[],
  removed: ReadonlySet<string>,
  whyKept: (copy: SwarmVolumeCopy) => string | undefined,
): readonly Leftover[] {
  return volumes.flatMap(({ Name, Copies, Services, Move }) =>
    Copies.filter(isReachable).flatMap((copy): Leftover | readonly [] => {
      const { Labels, Presence } = copy;
      if (isAnonymousCopy(copy.Name, Labels)) return Labels[anonymousCopyLabels.stack] === stack ? { copy } : [];
      // The row of a volume may be gone while its set-aside copies are not.
      const owner =
        view.table("volume").get(Name)?.stack ?? (isSetAside(copy) && view.table("backup").get(Name)?.stack);
      const isOwn = owner === stack || (removed.has(Name) && copy.Name !== Name);
      // Only an admin may delete this copy. The removal by label skipped it silently, so it is listed here.
      if (whyKept(copy) && (isOwn || stackIn(Labels) === stack)) return { copy };
      // Skips another owner's volume, and one that is in use or moving. If it still has the label, the removal by
      // label has already reported its failure.
      if (!isOwn || Services.length > 0 || Move || stackIn(Labels) === stack) return [];
      // A volume without the stack's prefix, as from `name:` in the Compose file, may predate the stack and serve
      // others. It stays, with a warning.
      const isMadeForIt = Name.startsWith(`${stack}_`) && stackIn(Labels) === undefined;
      if (isMadeForIt || Presence !== "present") return { copy };
      const warning = `${copy.Name} on ${copy.Node.Hostname} was not removed, because the stack may not have created it. 'skep volume rm ${shellQuote(copy.Name)}' removes it`;
      return { copy, warning };
    }),
  );
}
