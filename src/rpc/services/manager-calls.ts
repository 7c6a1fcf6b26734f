// The calls that a manager answers for other nodes. This area only connects them to gRPC.

import type { IssueRequest, IssueResponse } from "../../gen/skep/v1/ca.ts";
import type { AgentMessage, ManagerMessage } from "../../gen/skep/v1/dispatcher.ts";
import type { LogBatch } from "../../gen/skep/v1/logs.ts";
import type { JoinMembersRequest, JoinMembersResponse } from "../../gen/skep/v1/members.ts";
import type { SessionPeer } from "../../model/index.ts";
import { NotTheLeader } from "../connection/status.ts";

export interface CaCalls {
  issue(
    caller: { readonly address: string; readonly nodeId?: string | undefined },
    request: IssueRequest,
  ): Promise<IssueResponse>;
}

export interface DispatcherCalls {
  /**
   * One session. `incoming` ends when the agent has nothing more to send, and throws when the agent is gone. `signal`
   * is aborted then, and when this manager stops. Ending the response ends the session.
   */
  session(peer: SessionPeer, incoming: AsyncIterable<AgentMessage>, signal: AbortSignal): AsyncIterable<ManagerMessage>;
}

export interface MembersCalls {
  /** The manager `nodeId` asks to become a member of the Raft cluster under a raft id, or announces another address. */
  join(nodeId: string, request: JoinMembersRequest): Promise<JoinMembersResponse>;
  /** The manager leaves; resolves once it no longer counts as a member. */
  leave(nodeId: string): Promise<void>;
}

export interface LogsCalls {
  /**
   * Takes the lines that a node read for one subscription. It asks for the next batch once the last one was sent on.
   * Resolves when the node sent everything, or no more is wanted.
   */
  publish(nodeId: string, batches: AsyncIterable<LogBatch>, signal: AbortSignal): Promise<void>;
}

export interface LeaderCalls {
  readonly ca: CaCalls;
  readonly dispatcher: DispatcherCalls;
  readonly members: MembersCalls;
  readonly logs: LogsCalls;
}

export interface ManagerCalls {
  /** The root certificate that join tokens refer to, as PEM. Every manager knows it. */
  root(): string;
  /** Present while this manager leads. */
  leader(): LeaderCalls | undefined;
  /** host:port of the leader as this manager knows it; "" when it knows none. */
  leaderAddr(): string;
}

/** Throws NotTheLeader, with the leader's address, while this manager does not lead. */
export function requireLeader(manager: ManagerCalls): LeaderCalls {
  const leader = manager.leader();
  if (leader === undefined) throw new NotTheLeader(manager.leaderAddr());
  return leader;
}
