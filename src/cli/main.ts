// Runs the command as a process: argv in, exit code out.
import { realWorld } from "./host/world.js";
import { runCli } from "./run.js";
import type { DaemonModule } from "./world.js";

/** `loadDaemon` imports the daemon's bundle. Only `skep daemon` calls it, so no other command loads gRPC. */
export async function main(argv: readonly string[], loadDaemon: () => Promise<DaemonModule>): Promise<void> {
  const end = new AbortController();
  // Tab completion must never ask for a password.
  const world = realWorld(loadDaemon, { mayPrompt: argv[0] !== "__complete", signal: end.signal });
  process.exitCode = await runCli(argv, world);
  end.abort();
}
