#!/usr/bin/env -S node --max-semi-space-size=32 --
// Starts the built CLI, which loads the daemon on demand. bin/skep runs this file with a heap that suits the host. The
// `--` above stops Node 20 from reading our `--env-file` as its own flag. docs/decisions.md explains the heap flags.
// Node 22 and newer cache the compiled code, which makes the next start faster.
import * as module from "node:module";
import { setFlagsFromString } from "node:v8";

module.enableCompileCache?.();
const { main } = await import("../dist/cli.js").catch(explain);
await main(process.argv.slice(2), importDaemon);

// Compiles the whole daemon at startup (0.12 s, 40 MB) and keeps the compiled code. Otherwise a new leader would
// compile the leader's code while clients wait, which doubles the time of a failover.
async function importDaemon() {
  setFlagsFromString("--no-flush-bytecode");
  setFlagsFromString("--no-lazy");
  try {
    return await import("../dist/daemon.js").catch(explain);
  } finally {
    setFlagsFromString("--lazy");
  }
}

function explain(error) {
  if (error?.code !== "ERR_MODULE_NOT_FOUND") throw error;
  console.error("skep is not built here yet: run 'npm run build' in the checkout");
  process.exit(1);
}
