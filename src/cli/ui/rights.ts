// Tells which parts of the pages a role can use. The daemon decides on each request, and the pages show its refusals.

import type { Identity } from "../../docker/index.ts";

/** Undefined stands for a daemon of a release without roles, where every caller is an admin. */
export function isAdmin(identity: Identity | undefined): boolean {
  return identity === undefined || identity.Role === "admin";
}

/** Whether the user may change the objects of a stack. `stack` is empty outside of stacks. */
export function manages(identity: Identity | undefined, stack: string): boolean {
  if (identity?.Role !== "deployer") return isAdmin(identity);
  return identity.Stacks.length === 0 || identity.Stacks.includes(stack);
}

/** Whether the user may read the logs and the requests of a stack. Undefined: of any stack. */
export function readsLogs(identity: Identity | undefined, stack: string | undefined): boolean {
  // With the grant `logs`, any role reads the logs that a deployer of the same stacks would.
  const reader = identity?.Grants.includes("logs") ? { ...identity, Role: "deployer" } : identity;
  return manages(reader, stack ?? identity?.Stacks[0] ?? "");
}

/** `ci · deployer of shop` */
export function identityText({ Name, Role, Stacks }: Identity): string {
  const role = Stacks.length === 0 ? Role : `${Role} of ${Stacks.join(", ")}`;
  return Name === "" ? role : `${Name} · ${role}`;
}
