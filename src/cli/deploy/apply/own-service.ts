// Handles a deploy that runs in a container of the stack that it deploys, such as a CI runner. Updating that service
// ends the command, so this file finds the services that must be sent last. Pure.

import type { DeployedChange } from "../decide/operations.ts";

type Change = Pick<DeployedChange, "name" | "action" | "dependencies" | "after">;

/**
 * The command's own service and, if that is a sidecar, its owners. With them come the services that cannot be sent
 * before them: their sidecars, and those that wait for a port or a route. `successors`: for each service, those that
 * take over its routes.
 */
export function lastServices(
  changes: readonly Change[],
  own: string | undefined,
  successors: ReadonlyMap<string, readonly string[]>,
): ReadonlySet<string> {
  const byName = new Map(changes.map((change) => [change.name, change]));
  const ownersOf = (name: string) =>
    byName.get(name)?.dependencies.flatMap(({ service, isOwner }) => (isOwner ? service : [])) ?? [];
  const last = new Set(own === undefined ? [] : [own]);
  for (const name of last) for (const owner of ownersOf(name)) last.add(owner);
  // If the deploy changes none of them, the command is not at risk.
  if ([...last].every((name) => (byName.get(name)?.action ?? "keep") === "keep")) return new Set();
  for (const name of last)
    for (const each of changes)
      if ([...ownersOf(each.name), ...each.after, ...(successors.get(each.name) ?? [])].includes(name))
        last.add(each.name);
  return last;
}
