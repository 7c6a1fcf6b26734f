// Reads a container's TCP connections with their times on a real host. /proc does not have those times.

import { runProgram } from "../../../base/host/index.js";
import type { ReadConnections } from "../requests.js";

export const readConnections: ReadConnections = async (pid) => {
  const command = ["nsenter", `--net=/proc/${pid}/ns/net`, "ss", "-Htina"];
  const { code, stdout } = await runProgram(command, { timeoutMs: 10_000, outputBytesMax: 4 * 1024 * 1024 });
  return code === 0 ? stdout : "";
};
