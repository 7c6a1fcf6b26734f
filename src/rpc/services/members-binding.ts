// The Members service: managers ask the leader to let them join or leave the Raft cluster.

import { invariant, type Log } from "../../base/index.ts";
import type {
  JoinMembersRequest,
  JoinMembersResponse,
  LeaveMembersRequest,
  LeaveMembersResponse,
} from "../../gen/skep/v1/members.ts";
import { MembersService } from "../../gen/skep/v1/members_service.ts";
import { serveUnary } from "../connection/stream.ts";
import { managersOnly } from "../server/access.ts";
import { type AuthorizedCall, contextOf } from "../server/authorization.ts";
import { type Binding, defineBinding } from "../server/binding.ts";
import { type ManagerCalls, requireLeader } from "./manager-calls.ts";

export function membersBinding(manager: ManagerCalls, log: Log): Binding {
  const join = serveUnary<JoinMembersRequest, JoinMembersResponse>(
    async (call) => requireLeader(manager).members.join(callerNodeId(call), call.request),
    log,
  );
  const leave = serveUnary<LeaveMembersRequest, LeaveMembersResponse>(async (call) => {
    await requireLeader(manager).members.leave(callerNodeId(call));
    return {};
  }, log);
  return defineBinding(MembersService, { join: managersOnly, leave: managersOnly }, { join, leave });
}

/** The node that the caller's certificate names (R2). */
function callerNodeId(call: AuthorizedCall): string {
  const { node } = contextOf(call).peer;
  invariant(node !== undefined, "this call is of a member (R1)");
  return node.nodeId;
}
