// Encodes log lines for Docker's clients: frames with an 8-byte header, or plain lines if the service has a terminal.

import { frameOf } from "../../base/index.ts";
import type { LogLine } from "../../gen/skep/v1/logs.ts";

export interface LogFormat {
  /** False: the service has a terminal. */
  readonly framed: boolean;
  readonly timestamps: boolean;
  readonly details: boolean;
}

/** The origin of a line. */
export interface LogContext {
  readonly nodeId: string;
  readonly serviceId: string;
  readonly taskId: string;
}

/** 1: stdout. 2: stderr. 3: an error of the daemon, at which a client ends. */
export type LogStream = 1 | 2 | 3;

/** `[timestamp ][details ]line` and its line break. */
export function encodeLogLine(
  { timestamp, data, details, isStderr }: Pick<LogLine, "timestamp" | "data" | "details" | "isStderr">,
  context: LogContext,
  format: LogFormat,
): Uint8Array {
  const before =
    (format.timestamps ? `${timestamp} ` : "") + (format.details ? `${encodeDetails(context, details)} ` : "");
  return encodeText(isStderr ? 2 : 1, before, data, format);
}

/** An error of the daemon, sent as a frame of its own. */
export function encodeErrorFrame(text: string, format: Pick<LogFormat, "framed">): Uint8Array {
  return encodeText(3, `Error grabbing logs: ${text}`, new Uint8Array(0), format);
}

function encodeText(
  stream: LogStream,
  before: string,
  data: Uint8Array,
  { framed }: Pick<LogFormat, "framed">,
): Uint8Array {
  const line = Buffer.concat([Buffer.from(before), data, Buffer.from(framed ? "\n" : "\r\n")]);
  return framed ? frameOf(stream, line) : line;
}

/**
 * `key=value,…` sorted by key, escaped as in a query. Every line has the keys of the context, because the CLI fails
 * without them.
 */
function encodeDetails({ nodeId, serviceId, taskId }: LogContext, others: string): string {
  const own = [
    `com.docker.swarm.node.id=${nodeId}`,
    `com.docker.swarm.service.id=${serviceId}`,
    `com.docker.swarm.task.id=${taskId}`,
  ];
  if (others === "") return own.join(",");
  const keyOf = (pair: string): string => pair.split("=", 1)[0] ?? "";
  const foreign = others.split(",").filter((pair) => !own.some((each) => keyOf(each) === keyOf(pair)));
  return [...own, ...foreign].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1)).join(",");
}
