// The problem of an erasure that has failed after its command ended. A node that is down has a problem of its own.

import { listSome, millis } from "../../base/index.ts";
import type { Cluster } from "../../gen/skep/v1/objects.ts";
import type { ProblemKinds } from "./problems/kind.ts";

export const erasureKinds = {
  "stack-not-erased": {
    about: "The leader cannot delete a part of an erased stack.",
    find(_, { view }) {
      const failed = [...view.table("erasure").all()].filter(({ errors }) => errors.length > 0);
      if (failed[0] === undefined) return undefined;
      const names = failed.map(({ id }) => id);
      return {
        severity: "warning",
        message: `The erasure of ${listSome(names, 3)} is incomplete.`,
        remedies: [`'skep stack erase ${failed[0].id}' retries, and shows the errors`],
        sinceMs: Math.min(...failed.map(({ meta }) => millis(meta?.createdAt))),
      };
    },
  },
} satisfies ProblemKinds<Cluster>;
