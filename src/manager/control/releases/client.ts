// Finds the service of the stack in which the deploying CLI itself runs, as an updater or a CI runner does. Pure.

import { isActive } from "../../../model/index.ts";
import type { Stack } from "./stack.ts";

/** A container's default hostname is its short ID, or one of that form that Skep has given its replica. */
export function serviceOfClient({ services, view }: Stack, hostname: string): string | undefined {
  if (!/^[0-9a-f]{12}$/.test(hostname)) return undefined;
  return [...services.values()].find(({ id }) =>
    [...view.table("task").by("service", id)].some(
      (task) =>
        isActive(task) && (task.identity?.hostname || task.status?.container?.containerId)?.startsWith(hostname),
    ),
  )?.name;
}
