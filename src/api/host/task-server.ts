// The HTTP server behind the socket of one task. It names the task as the caller, and bounds what the task can hold.
// Nothing passes from here to the engine unread, and no connection can be upgraded.

import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import { type SocketLoad } from "../../model/index.ts";
import { type ApiResponse, errorResponse, type TaskApi } from "../index.ts";
import { apiRequest, BodyTooLarge, bodyBytes, bodyTimeoutMs, onClosed, parseTarget, receiveBody } from "./request.ts";
import { respond } from "./respond.ts";

/** @limit Access: connections to the socket of one task */
const connectionsMax = 128;
const headerBytesMax = 64 * 1024;
const idleMs = 10 * 60_000;

export interface SocketTask {
  readonly taskId: string;
  readonly name: string;
}

export interface TaskServerModules {
  readonly tasks: TaskApi;
  /** Shared by all tasks of the node. */
  readonly load: SocketLoad;
  readonly newId: () => string;
  /** Requests wait until this resolves. */
  readonly opened?: Promise<void>;
}

export function taskServer(task: SocketTask, modules: TaskServerModules): Server {
  const options = {
    maxHeaderSize: headerBytesMax,
    keepAliveTimeout: idleMs,
    headersTimeout: idleMs,
    requestTimeout: 0,
  };
  const server = createServer(options, (message, response) => {
    // A response that breaks off must not look complete.
    serve(task, message, response, modules).catch(() => message.socket.destroy());
  });
  server.maxConnections = connectionsMax;
  return server;
}

async function serve(
  task: SocketTask,
  message: IncomingMessage,
  response: ServerResponse,
  { tasks, load, newId, opened }: TaskServerModules,
): Promise<void> {
  const refuse = (answer: ApiResponse): Promise<void> => respond(response, answer, { Connection: "close" });
  const entry = load.enter("", task.taskId, bodyBytes(message));
  if ("refusal" in entry) return refuse(errorResponse(429, entry.refusal));
  onClosed(message, response, entry.leave);
  let body: Uint8Array;
  try {
    body = await receiveBody(message, bodyTimeoutMs);
  } catch (error) {
    if (error instanceof BodyTooLarge) return refuse(errorResponse(413, error.message));
    throw error;
  }
  await opened;
  const request = apiRequest(newId, message, response, parseTarget(message), body);
  const answer = await tasks.handle({ ...request, caller: { kind: "task", ...task } });
  await respond(response, answer, tasks.headers());
}
