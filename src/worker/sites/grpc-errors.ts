// Counts the calls that a gRPC server fails at once. They have the status 200, so HAProxy takes them for good
// responses.

import { fallbackServer } from "./backends.ts";

/** UNKNOWN, DEADLINE_EXCEEDED, INTERNAL, UNAVAILABLE and DATA_LOSS. A client can cause the other codes. */
const isFailure = "{ status 200 } { res.hdr(grpc-status) -m str 2 4 13 14 15 }";

/** Returns the rules for one backend. An old task that stands in for a canary does not count against it. */
export function grpcErrorLines(backend: string): readonly string[] {
  const count = variableOf(backend);
  return [
    `http-response set-var(${count}) int(0) unless { var(${count}) -m found }`,
    `http-response set-var(${count}) var(${count}),add(1) if ${isFailure} !{ srv_name -m str ${fallbackServer} }`,
  ];
}

/** The failed calls since the process began. */
export async function grpcErrorsOf(backend: string, ask: (command: string) => Promise<string>): Promise<number> {
  if (!backend.endsWith("h2c")) return 0;
  return Number(/value=<(\d+)>/.exec(await ask(`get var ${variableOf(backend)}`))?.[1] ?? 0);
}

function variableOf(backend: string): string {
  return `proc.failed_${backend.replace(/\W/g, "_")}`;
}
