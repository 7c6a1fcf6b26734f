// Prefers the tasks in this node's own zone. Pure.

import type { NetworkEndpoint } from "../../../gen/skep/v1/dispatcher.ts";
import type { KnownNetwork } from "../rows.ts";

/** Narrows serving tasks to those that get new connections. */
export type Preference = (tasks: readonly NetworkEndpoint[]) => readonly NetworkEndpoint[];

/** Returns undefined if the network spans only one zone. `local`: this host's data-path address. */
export function zonePreference({ index }: KnownNetwork, local: string): Preference | undefined {
  // The endpoint without a task is the node's own. A host that joined again also has that of its former node, which
  // sorts last.
  const [own] = [...index.on(local)].filter(({ taskId }) => taskId === "").sort((a, b) => a.state - b.state);
  const isNear = ({ zone }: NetworkEndpoint): boolean => zone === own?.zone;
  if ([...index.nodes].every(isNear)) return undefined;
  return (tasks) => {
    if (!tasks.some(isNear)) return tasks;
    // If canaries and stable tasks share the address, all of them stay in, because their numbers set the canaries'
    // share of the connections.
    return tasks.every(({ isCanary }) => isCanary === tasks[0]?.isCanary) ? tasks.filter(isNear) : tasks;
  };
}
