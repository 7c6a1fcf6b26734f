// The flag `--timeout` of `up`, `down`, `stop` and `restart`.
import { hasOlderNodes } from "../../deploy/read/versions.js";
import type { ComposeCall, stopFlags } from "./flags.js";

/** Returns the call with a client whose requests apply the timeout to the tasks that they stop. */
export async function withStopTimeout<Call extends ComposeCall<typeof stopFlags>>(call: Call): Promise<Call> {
  const { flags, client, io } = call;
  if (flags.timeout === undefined) return call;
  // @compat 0.7
  if (await hasOlderNodes(client))
    io.stderr.write("WARNING: until all nodes run Skep 0.8, stop_grace_period may apply instead of --timeout\n");
  return { ...call, client: client.withWriteQuery({ t: flags.timeout }) };
}
