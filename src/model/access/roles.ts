// Roles, and the permissions that each role has.

import { AccessRole, type Rights } from "../../gen/skep/v1/access.ts";
import { isStackPattern } from "../previews.ts";

/**
 * The right that a request needs. `view` reads state. `logs` reads the output of tasks, and `exec` runs commands in
 * them. `deploy` changes services, secrets, configs, networks and volumes. `admin` covers nodes, keys, tokens, files of
 * hosts and the engine.
 */
export type Permission = "view" | "logs" | "exec" | "deploy" | "admin";

export const adminRights: Rights = { role: AccessRole.ADMIN, stacks: [], grants: [] };

/** Each role has the permissions of the roles before it. */
const roles = [
  { role: AccessRole.VIEWER, name: "viewer" },
  { role: AccessRole.DEPLOYER, name: "deployer" },
  { role: AccessRole.ADMIN, name: "admin" },
] as const;

export const lowestRoleWith: Readonly<Record<Permission, AccessRole>> = {
  view: AccessRole.VIEWER,
  logs: AccessRole.DEPLOYER,
  exec: AccessRole.DEPLOYER,
  deploy: AccessRole.DEPLOYER,
  admin: AccessRole.ADMIN,
};

/** A role that this release does not know permits nothing. */
export function hasPermission({ role, grants }: Rights, permission: Permission): boolean {
  if (permission === "logs" && role === AccessRole.VIEWER) return grants.includes("logs");
  return rankOf(role) >= rankOf(lowestRoleWith[permission]);
}

/** Whether the caller sees and controls the objects of a stack. `undefined` stands for objects outside of stacks. */
export function managesStack({ role, stacks }: Rights, stack: string | undefined): boolean {
  if (role !== AccessRole.DEPLOYER) return role === AccessRole.ADMIN;
  // A label can hold any text, but a pattern is no stack.
  return stacks.length === 0 || (stack !== undefined && stacks.includes(stack) && !isStackPattern(stack));
}

/** Whether the caller may read the logs of a stack's services. */
export function readsLogsOf(rights: Rights, stack: string | undefined): boolean {
  const asDeployer = rights.role === AccessRole.VIEWER ? { ...rights, role: AccessRole.DEPLOYER } : rights;
  return hasPermission(rights, "logs") && managesStack(asDeployer, stack);
}

export function roleName(role: AccessRole): string {
  return roles[rankOf(role)]?.name ?? "none";
}

export function roleNamed(name: string): AccessRole | undefined {
  return roles.find((each) => each.name === name)?.role;
}

function rankOf(role: AccessRole): number {
  return roles.findIndex((each) => each.role === role);
}
