// Says whether a service should have tasks, and whether they may start, for each of its states, such as stopped or
// staged. The control loops ask here, so a new state needs no change in them.

import type { Service } from "../../gen/skep/v1/objects.ts";
import { isStaged } from "./staging.ts";
import { isStopped } from "./stopped.ts";

export interface Activity {
  /** Whether the service keeps as many tasks as its spec asks for. */
  readonly hasTasks: boolean;
  /** Whether its tasks start. Without that, it has no updates and no scheduled runs, and lacks no replica. */
  readonly startsTasks: boolean;
}

const activities = {
  active: { hasTasks: true, startsTasks: true },
  // Another program may still use the data of a staged service.
  staged: { hasTasks: true, startsTasks: false },
  stopped: { hasTasks: false, startsTasks: false },
} as const satisfies Record<string, Activity>;

export function activityOf(service: Service): Activity {
  if (isStopped(service)) return activities.stopped;
  return isStaged(service) ? activities.staged : activities.active;
}
