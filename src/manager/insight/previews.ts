// The problem of a preview that does not go away, and the problems that belong to previews.

import { listSome, listSomeClauses, millis } from "../../base/index.ts";
import type { Problem } from "../../docker/index.ts";
import type { Cluster } from "../../gen/skep/v1/objects.ts";
import { stackOf } from "../../model/index.ts";
import { nameKey, previewOf, previewsIn, specOf, type View } from "../../store/index.ts";
import type { ProblemKinds } from "./problems/kind.ts";

export const previewKinds = {
  "preview-not-removed": {
    about: "A preview cannot be deleted, because a node is down or other services use its resources.",
    find(_, { view }) {
      const stuck = previewsIn(view).flatMap(([name, { removal }]) => (removal?.obstacle ? { name, ...removal } : []));
      if (stuck.length === 0) return undefined;
      const names = stuck.map(({ name }) => name);
      const blockers = new Set(stuck.map(({ obstacle: blocker }) => blocker));
      return {
        severity: "warning",
        message: `The removal of ${listSome(names, 3)} is blocked: ${listSomeClauses([...blockers], 3)}. A preview's name cannot be reused until it is removed.`,
        remedies: [
          "bring any down node back online, or run 'skep node rm NODE' if it is permanently gone",
          "remove references to the preview's resources from other services",
        ],
        sinceMs: Math.min(...stuck.map(({ since }) => millis(since))),
      };
    },
  },
} satisfies ProblemKinds<Cluster>;

export function isOfPreview(view: View, { Object: { Type, ID } }: Problem): boolean {
  const volume = Type === "volume" ? view.table("volume").get(ID) : undefined;
  const [service] = volume
    ? view.table("service").by("name", nameKey(volume.service))
    : [Type === "service" ? view.table("service").get(ID) : undefined];
  return previewOf(view, service ? stackOf(specOf(view, service)) : volume?.stack) !== undefined;
}
