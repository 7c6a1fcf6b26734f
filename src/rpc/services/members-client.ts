// The client of the Members service. It finds the leader through any manager.

import type { JoinMembersRequest, JoinMembersResponse, LeaveMembersResponse } from "../../gen/skep/v1/members.ts";
import { MembersClient } from "../../gen/skep/v1/members_service.ts";
import type { Credentials } from "../connection/credentials.ts";
import { clientTo } from "../connection/dial.ts";
import { callLeader, callOnce, type UnaryOptions } from "../connection/unary.ts";

/** Joining waits for a commit. Leaving waits until the caller no longer counts as a member. */
const membersMs = 10_000;

/**
 * Asks to join the Raft cluster, or announces another address for the same raft id. AlreadyExists: the raft id was a
 * member before or belongs to another node, so draw a new one and begin with an empty log. FailedPrecondition: this
 * node is not meant to be a manager.
 */
export function joinMembers(
  addr: string,
  as: Credentials,
  request: JoinMembersRequest,
  signal: AbortSignal,
): Promise<JoinMembersResponse> {
  return callMembers(addr, as, signal, (client, options) =>
    callOnce<JoinMembersResponse>(client, (...call) => client.join(request, ...call), options),
  );
}

/** Leaves the Raft cluster for good. Resolves once this node no longer counts as a member. */
export async function leaveMembers(addr: string, as: Credentials, signal: AbortSignal): Promise<void> {
  await callMembers(addr, as, signal, (client, options) =>
    callOnce<LeaveMembersResponse>(client, (...call) => client.leave({}, ...call), options),
  );
}

async function callMembers<Response>(
  addr: string,
  as: Credentials,
  signal: AbortSignal,
  call: (client: InstanceType<typeof MembersClient>, options: UnaryOptions) => Promise<Response>,
): Promise<Response> {
  return await callLeader(addr, (at) =>
    call(clientTo(MembersClient, at, { as }), { addr: at, deadlineMs: membersMs, signal }),
  );
}
