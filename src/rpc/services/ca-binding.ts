// The Ca service: gives the root certificate to everybody, and certificates to nodes that the leader approves.

import type { ServerUnaryCall, sendUnaryData } from "@grpc/grpc-js";
import { type Log, SwarmError } from "../../base/index.ts";
import type { GetRootRequest, GetRootResponse, IssueRequest, IssueResponse } from "../../gen/skep/v1/ca.ts";
import { CaService } from "../../gen/skep/v1/ca_service.ts";
import { serveUnary } from "../connection/stream.ts";
import { unauthenticatedMessage } from "../server/access.ts";
import { contextOf } from "../server/authorization.ts";
import { type Binding, defineBinding } from "../server/binding.ts";
import { type ManagerCalls, requireLeader } from "./manager-calls.ts";

export function caBinding(manager: ManagerCalls, log: Log): Binding {
  return defineBinding(
    CaService,
    { getRoot: "anyone", issue: "anyone" },
    {
      getRoot: (_call: ServerUnaryCall<GetRootRequest, GetRootResponse>, answer: sendUnaryData<GetRootResponse>) =>
        answer(null, { certificate: manager.root() }),
      issue: serveUnary<IssueRequest, IssueResponse>((call) => issue(call, manager), log),
    },
  );
}

async function issue(
  call: ServerUnaryCall<IssueRequest, IssueResponse>,
  manager: ManagerCalls,
): Promise<IssueResponse> {
  const { peer } = contextOf(call);
  const leader = requireLeader(manager);
  // A peer with an invalid certificate is refused, unless it asks to renew an expired one. A joining node has none.
  if (peer.node === undefined && peer.problem !== undefined && call.request.expiredCertificate === "") {
    throw new SwarmError("PermissionDenied", unauthenticatedMessage(peer.problem));
  }
  return leader.ca.issue({ address: peer.address, nodeId: peer.node?.nodeId }, call.request);
}
