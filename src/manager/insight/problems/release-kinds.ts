// The problem of a stack whose deploy has stopped halfway.

import { listSome, millis } from "../../../base/index.ts";
import type { Cluster } from "../../../gen/skep/v1/objects.ts";
import { releaseId } from "../../../store/index.ts";
import type { ProblemKinds } from "./kind.ts";

export const releaseKinds = {
  "deploy-interrupted": {
    about: "The last deploy of a stack was killed or cancelled after it had updated only some services.",
    find(_, { view }) {
      const releases = view.table("release");
      return [...releases.all()].flatMap(({ stack, number, result, pending, services, meta }) => {
        // Only the stack's newest release counts. `pending` lists the services that its deploy did not reach.
        if (result !== "interrupted" || pending.length === 0 || releases.get(releaseId(stack, number + 1))) return [];
        // It is no problem if the stack has been removed since, or if another deploy is under way and holds its lock.
        const isDown = !services.some(({ serviceId }) => view.table("service").get(serviceId));
        if (isDown || view.table("stackLock").get(stack)) return [];
        return {
          key: stack,
          severity: "warning",
          message: `The deploy of ${stack} was interrupted before it updated ${listSome(pending, 3)}, so its services run different releases.`,
          remedies: ["deploy again", `'skep stack history ${stack}' to see what it has changed`],
          sinceMs: millis(meta?.updatedAt),
        } as const;
      });
    },
  },
} satisfies ProblemKinds<Cluster>;
