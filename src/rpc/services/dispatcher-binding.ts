// The Dispatcher service: one stream in each direction per agent.

import type { ServerDuplexStream } from "@grpc/grpc-js";
import { invariant, type Log } from "../../base/index.ts";
import type { AgentMessage, ManagerMessage } from "../../gen/skep/v1/dispatcher.ts";
import { DispatcherService } from "../../gen/skep/v1/dispatcher_service.ts";
import { NotTheLeader, toCallStatus } from "../connection/status.ts";
import { type StreamCall, serveStream } from "../connection/stream.ts";
import { members } from "../server/access.ts";
import { type Binding, defineBinding } from "../server/binding.ts";
import type { LeaderCalls, ManagerCalls } from "./manager-calls.ts";

export function dispatcherBinding(manager: ManagerCalls, log: Log): Binding {
  return defineBinding(
    DispatcherService,
    { session: members },
    {
      session: (call: ServerDuplexStream<AgentMessage, ManagerMessage>) => {
        const leader = manager.leader();
        // A manager that does not lead fails the call before it accepts the stream. An agent may dial several managers
        // at once, and continues with the first one that accepts.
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
