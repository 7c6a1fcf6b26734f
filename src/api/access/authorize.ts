// Finds the rights of a caller, and compares them with the permission that a route declares.

import { millis, SwarmError } from "../../base/index.ts";
import type { Rights } from "../../gen/skep/v1/access.ts";
import { type View, withPreviews } from "../../manager/control/index.ts";
import { adminRights, hasPermission, lowestRoleWith, roleName, suspendedCredentialText } from "../../model/index.ts";
import type { Caller } from "../caller.ts";
import type { Route } from "../route.ts";
import { taskRights } from "./task-rights.ts";

/** Returns the caller's rights if they suffice for the route. `view` is undefined on a node without a store. */
export function authorize(route: Route, caller: Caller, view: View | undefined, nowMs: number): Rights {
  const rights = rightsOf(caller, view, nowMs);
  if (!hasPermission(rights, route.permission)) throw missingPermission(route, rights);
  return rights;
}

/** The caller's rights. Without a credential or a task it is an admin, because its socket controls the host. */
export function rightsOf(caller: Caller, view: View | undefined, nowMs: number): Rights {
  if (caller.kind === "task") return taskRights(caller, view);
  if (caller.kind !== "remote" || caller.credentialId === undefined) return adminRights;
  const credential = view?.table("credential").get(caller.credentialId);
  if (view === undefined || credential?.rights === undefined)
    throw new SwarmError("Unauthenticated", "this credential was revoked: ask an admin for a new one", {
      code: "credential-revoked",
    });
  if (nowMs >= millis(credential.expiresAt))
    throw new SwarmError(
      "Unauthenticated",
      `the credential ${credential.name} has expired: ask an admin for a new one`,
      { code: "credential-expired" },
    );
  if (credential.isSuspended)
    throw new SwarmError("Unauthenticated", suspendedCredentialText, { code: "credential-refused" });
  return withPreviews(view, credential.rights);
}

export function missingPermission(
  { method, path, permission }: Pick<Route, "method" | "path" | "permission">,
  { role }: Rights,
): SwarmError {
  const request = path === "*" ? "this request to the engine" : `${method} ${path}`;
  const needed = roleName(lowestRoleWith[permission]);
  const grant = permission === "logs" ? " without the grant logs" : "";
  return new SwarmError(
    "PermissionDenied",
    `permission denied: ${request} needs the role ${needed}, but you have the role ${roleName(role)}${grant}`,
    { code: `needs-role-${needed}` },
  );
}
