// Handles a request from a user with the role `deployer`, who may manage only some stacks. It applies the route's
// authorization rule, and then has each write of the handler checked against the user's rights.

import type { Rights } from "../../gen/skep/v1/access.ts";
import { Deployer } from "../../manager/control/index.ts";
import { permissionDenied } from "../../model/index.ts";
import type { HandlerResult, LeaderCall } from "../call.ts";
import { underLimit } from "../limited/limit.ts";
import type { LeaderRoute, Route } from "../route.ts";
import type { DeployerRule } from "./deployer-rules.ts";
import { requireExistingVolumes } from "./existing-volumes.ts";
import { isDeployer } from "./permits.ts";

export function handleConfined(route: LeaderRoute, call: LeaderCall): HandlerResult | Promise<HandlerResult> {
  const rule = requireRule(route, call.rights);
  return underLimit(route, call, (own) => (rule === undefined ? route.handle(own) : handleUnder(rule, route, own)));
}

/** Undefined: the request needs no rule. A route without a rule needs an admin. */
export function requireRule(
  { method, path, permission, deployerRule: rule }: Route,
  rights: Rights,
): DeployerRule | undefined {
  // A viewer reads logs only through a limited view, or may read them all.
  if (permission === "view" || !isDeployer(rights)) return undefined;
  if (rule === undefined) throw permissionDenied(`${method} ${path} needs the role admin`, "needs-role-admin");
  return rule;
}

async function handleUnder(rule: DeployerRule, route: LeaderRoute, call: LeaderCall): Promise<HandlerResult> {
  const check = (): void => rule.check?.(new Deployer(call.control.view, call.rights), call);
  check();
  if (rule.specs) {
    await requireExistingVolumes(call, rule.specs(call));
    // The handler must find the objects that the rule saw, so nothing is awaited between them.
    check();
  }
  const { caller } = call.request;
  const credentialId = caller.kind === "remote" ? caller.credentialId : undefined;
  return route.handle({ ...call, control: call.control.forDeployer(call.rights, credentialId) });
}
