// For requests that act on many objects, such as a prune: tells which of them a user with the role `deployer` may
// touch.

import { isKind } from "../../base/index.ts";
import { AccessRole, type Rights } from "../../gen/skep/v1/access.ts";
import { Deployer } from "../../manager/control/index.ts";
import type { LeaderCall } from "../call.ts";

export function isDeployer({ role }: Rights): boolean {
  return role === AccessRole.DEPLOYER;
}

/** Whether `require` accepts an object. Use the result without an await. It is always true for other roles. */
export function permits<T>(
  { rights, control }: LeaderCall,
  require: (deployer: Deployer, object: T) => void,
): (object: T) => boolean {
  const deployer = new Deployer(control.view, rights);
  return (object) => {
    try {
      if (isDeployer(rights)) require(deployer, object);
      return true;
    } catch (error) {
      if (isKind(error, "PermissionDenied")) return false;
      throw error;
    }
  };
}
