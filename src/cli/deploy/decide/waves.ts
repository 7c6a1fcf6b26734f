// Sorts the services of a stack into *waves* by `depends_on`. The services of one wave can start or stop together.
// Pure.

import type { ServiceRelease } from "../../../docker/index.ts";

type Member = Pick<ServiceRelease, "Name" | "After">;

export function startWaves<T extends Member>(members: readonly T[]): readonly (readonly T[])[] {
  return inWaves(members, dependsOn);
}

export function stopWaves<T extends Member>(members: readonly T[]): readonly (readonly T[])[] {
  return inWaves(members, (member, other) => dependsOn(other, member));
}

function dependsOn({ After = [] }: Member, other: Member): boolean {
  return After.includes(other.Name);
}

/** Sorts the members into groups, each of which waits only for earlier groups. A cycle forms the last group. */
function inWaves<T extends Member>(members: readonly T[], waitsFor: typeof dependsOn): readonly (readonly T[])[] {
  const free = members.filter((member) => !members.some((other) => waitsFor(member, other)));
  const rest = members.filter((member) => !free.includes(member));
  return free.length === 0 || rest.length === 0 ? [members] : [free, ...inWaves(rest, waitsFor)];
}
