// Encodes log lines for Docker's clients: frames with an 8-byte header, or plain lines if the service has a terminal.

import { frameOf } from "../../base/index.ts";
import type { SwarmLine } from "../../model/index.ts";

export interface LogFormat {
  /** False: the service has a terminal. */
  readonly framed: boolean;
  readonly timestamps: boolean;
  readonly details: boolean;
}

/** `[timestamp ][details ]line` and its line break. */
export function encodeLogLine(line: SwarmLine, { framed, timestamps, details }: LogFormat): Uint8Array {
  const prefix = (timestamps ? `${line.timestamp} ` : "") + (details ? `${encodeDetails(line)} ` : "");
  return encodeText(line.isStderr ? 2 : 1, [Buffer.from(prefix), line.data], framed);
}

/** An error of the daemon, at which a client ends. */
export function encodeErrorFrame(code: "Unknown" | "Unavailable", text: string, framed: boolean): Uint8Array {
  return encodeText(3, [Buffer.from(`Error grabbing logs: rpc error: code = ${code} desc = ${text}`)], framed);
}

function encodeText(stream: 1 | 2 | 3, parts: readonly Uint8Array[], framed: boolean): Uint8Array {
  const line = Buffer.concat([...parts, Buffer.from(framed ? "\n" : "\r\n")]);
  return framed ? frameOf(stream, line) : line;
}

/** `key=value,…`, sorted by key and escaped as in a query. Docker's CLI fails on a line without the three IDs. */
function encodeDetails({ nodeId, serviceId, taskId, details: others }: SwarmLine): string {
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
