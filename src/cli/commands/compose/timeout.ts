// The flag `--timeout` of the `skep compose` commands that stop tasks.

import type { ComposeCall, stopFlags } from "./flags.ts";

/** Returns the call with a client whose requests apply the timeout to the tasks that they stop. */
export function withStopTimeout<Call extends ComposeCall<typeof stopFlags>>(call: Call): Call {
  const { flags, client } = call;
  return flags.timeout === undefined ? call : { ...call, client: client.withWriteQuery({ t: flags.timeout }) };
}
