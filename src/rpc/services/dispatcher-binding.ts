// The Dispatcher service: one stream in each direction per agent.

import type { ServerDuplexStream } from "@grpc/grpc-js";
import { invariant, type Log } from "../../base/index.js";
import type { AgentMessage, ManagerMessage } from "../../gen/skep/v1/dispatcher.js";
import { DispatcherService } from "../../gen/skep/v1/dispatcher_service.js";
import { NotTheLeader, toCallStatus } from "../connection/status.js";
import { type StreamCall, serveStream } from "../connection/stream.js";
import { members } from "../server/access.js";
import { type Binding, defineBinding } from "../server/binding.js";
import type { LeaderCalls, ManagerCalls } from "./manager-calls.js";

export function dispatcherBinding(manager: ManagerCalls, log: Log): Binding {
  return defineBinding(
    DispatcherService,
    { session: members },
    {
      session: (call: ServerDuplexStream<AgentMessage, ManagerMessage>) => {
        const leader = manager.leader();
        // The session is not accepted at all: the agent may be dialling the leader at the same time, and continues with
        // that.
        if (leader === undefined) call.emit("error", toCallStatus(new NotTheLeader(manager.leaderAddr()), log));
        else void serveStream(call, (stream) => answerSession(stream, leader), log);
      },
    },
  );
}

function answerSession(stream: StreamCall<AgentMessage>, { dispatcher }: LeaderCalls): AsyncIterable<ManagerMessage> {
  const { address, node } = stream.peer;
  invariant(node !== undefined, "a session is of a member (R1)");
  return dispatcher.session({ nodeId: node.nodeId, role: node.role, address }, stream.incoming, stream.signal);
}
