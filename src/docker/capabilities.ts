// `--cap-add` and `--cap-drop`, with names in their standard form. If a capability is added and dropped, it is added.
// RESET drops the service's earlier ones.

import { defaultCapabilities } from "../model/index.ts";

const all = "ALL";
const reset = "RESET";

export interface Capabilities {
  readonly added: readonly string[];
  readonly dropped: readonly string[];
}

/** Turns net_admin into CAP_NET_ADMIN; ALL and RESET stay. */
function canonical(name: string): string {
  const upper = name.trim().toUpperCase();
  return upper === all || upper === reset || upper.startsWith("CAP_") ? upper : `CAP_${upper}`;
}

function setOf(names: readonly string[]): Set<string> {
  return new Set(names.map(canonical));
}

function sorted(names: ReadonlySet<string>): string[] {
  return [...names].sort();
}

export function capabilitiesToCreate(add: readonly string[], drop: readonly string[]): Capabilities {
  const added = withoutRedundant(setOf(add));
  const dropped = withoutRedundant(setOf(drop));
  return { added: sorted(added), dropped: sorted(dropped.difference(added)) };
}

/** ALL includes every other name, and a new service has nothing to reset. */
function withoutRedundant(names: ReadonlySet<string>): ReadonlySet<string> {
  return names.has(all) ? new Set([all]) : names.difference(new Set([reset]));
}

/** Applies the capability flags. Dropping an added one only takes it off that list, and the other way round. */
export function capabilitiesToUpdate(
  before: Capabilities,
  add: readonly string[],
  drop: readonly string[],
): Capabilities {
  const toAdd = setOf(add);
  const toDrop = setOf(drop);
  const added = toAdd.delete(reset) ? new Set<string>() : setOf(before.added);
  const dropped = toDrop.delete(reset) ? new Set<string>() : setOf(before.dropped);
  for (const name of toDrop) {
    if (toAdd.has(name)) continue;
    if (!added.delete(name)) dropped.add(name);
  }
  for (const name of toAdd) {
    if (!dropped.delete(name)) added.add(name);
  }
  return capabilitiesToCreate([...added], [...dropped]);
}

/**
 * The capabilities that the container still has although this update's `--cap-drop` names them. For example, dropping
 * an added CAP_CHOWN only takes it off the added list, and Docker grants it by default.
 */
export function keptCapabilities(
  after: Capabilities,
  add: readonly string[],
  drop: readonly string[],
): readonly string[] {
  const isDefault = (name: string): boolean => name === all || defaultCapabilities.includes(name.replace("CAP_", ""));
  const isKept = (name: string): boolean => {
    if (after.dropped.includes(name)) return false;
    if (after.added.includes(all)) return true;
    return isDefault(name) && !after.dropped.includes(all);
  };
  const toDrop = setOf(drop);
  const kept = new Set([
    ...[...toDrop].filter((name) => name !== reset && isKept(name)),
    ...(toDrop.has(all) ? after.added : []),
  ]);
  return sorted(kept.difference(setOf(add)));
}
