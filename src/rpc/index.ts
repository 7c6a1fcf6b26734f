/**
 * Node-to-node communication over mutual TLS on one port: the server, the clients, and both ends of each service. Most
 * services use gRPC. Raft, requests forwarded to the leader and most bulk data use framed connections
 * (docs/internals/decisions.md). Other areas interpret the messages.
 *
 * Invariants:
 * R1  Every call and framed connection is authorized before any of it is read. Each method lists the roles that may
 *     call it, and a method without such a list is not served.
 * R2  The caller is identified by the connection's verified certificate, never by a message.
 * R3  A removed node is rejected at its next call or message, regardless of its certificate.
 * R4  A peer without a valid certificate of this swarm is unauthenticated. A separate gRPC server with much lower
 *     limits handles it, so that it cannot exhaust the resources that members need.
 * R5  Handshakes, unauthenticated connections, unary calls, session setup and shutdown all have timeouts.
 * R6  Raft receives only valid messages that come from the stated sender and are addressed to this member
 *     (raft/messages.ts).
 * R7  Buffering for a slow peer is bounded. Links drop messages and report the loss; snapshots apply backpressure.
 * R8  API clients and nodes are verified against different CAs, and no connection is treated as both.
 *
 * Start at server/server.ts. `server/` accepts connections and authorizes calls; `connection/` dials and carries bytes.
 * The other directories each contain both ends of a service: `services/` for agents, the CA, logs and joining managers,
 * `forward/` for requests to the leader, and `raft/` for Raft.
 */

export { remoteAddress } from "./connection/address.js";
export type { CredentialSource, Credentials } from "./connection/credentials.js";
export { dialError } from "./connection/dial-error.js";
export { managerAt } from "./connection/framed-dial.js";
export { NodeRemoved, NotTheLeader } from "./connection/status.js";
export { forwardBinding } from "./forward/binding.js";
export type { ForwardHandler, RelayHandler } from "./forward/calls.js";
export { LeaderLink } from "./forward/client.js";
export type { ForwardAnswer, ForwardRequest } from "./forward/message.js";
export { type RaftCalls, raftBinding } from "./raft/binding.js";
export { RaftLinks } from "./raft/links.js";
export { type Access, authorizationError, managersOnly, members, type Peer, type PeerNode } from "./server/access.js";
export { type Binding, defineBinding } from "./server/binding.js";
export { CallRateLimiter } from "./server/rate-limit.js";
export { RpcServer } from "./server/server.js";
export type { ApiClients, TlsIdentity } from "./server/tls-listener.js";
export { caBinding } from "./services/ca-binding.js";
export { fetchRoot, issueCertificate } from "./services/ca-client.js";
export { dispatcherBinding } from "./services/dispatcher-binding.js";
export { openSession, type SessionStream } from "./services/dispatcher-client.js";
export { type ExecCalls, execBinding } from "./services/exec-binding.js";
export { askForImage, imagesBinding } from "./services/images.js";
export { logsBinding } from "./services/logs-binding.js";
export type { DispatcherCalls, LeaderCalls, LogsCalls, ManagerCalls, MembersCalls } from "./services/manager-calls.js";
export { membersBinding } from "./services/members-binding.js";
export { joinMembers, leaveMembers } from "./services/members-client.js";
export { type PipeCalls, pipeBinding } from "./services/pipe.js";
