#!/usr/bin/env -S node --max-semi-space-size=32 --
// Starts the built CLI or daemon. bin/skep runs this file with a heap that suits the host.
// The `--` above stops Node from reading our `--env-file` as its own flag.
// This file keeps to the syntax of Node 8, so that an old Node gets as far as the next line.
require("./node-version.js");
const { existsSync } = require("node:fs");
const path = require("node:path");
const { loadArchive } = require("./archive.js");

const cli = path.join(__dirname, "../dist/cli.js");
const daemon = path.join(__dirname, "../dist/daemon.js");
const argv = process.argv.slice(2);

if (!existsSync(cli)) {
  console.error("skep is not built here yet: run 'npm run build' in the checkout");
  process.exit(1);
}

// Node gives each address of a name but the last only 500 ms, which a distant server misses (nodejs/node#54359).
require("node:net").setDefaultAutoSelectFamilyAttemptTimeout(2000);

process.on("uncaughtException", report);
if (argv[0] === "daemon") void runDaemon();
else void loadCli().main(argv, loadDaemon);

function loadCli() {
  return loadArchive(cli, {
    compilerFor: require("./code-cache.js").cachingCompiler,
    // These are slow to load, and most commands need none of them.
    deferred: ["node:child_process", "node:crypto", "node:fs/promises", "node:https", "node:readline"],
  });
}

async function runDaemon() {
  process.exitCode = await (await loadDaemon()).runDaemon(argv.slice(1));
}

async function loadDaemon() {
  return loadArchive(daemon);
}

/** Node would print the line of source, which is most of a chunk. A running daemon has a handler of its own. */
function report(error) {
  if (process.listenerCount("uncaughtException") > 1) return;
  console.error(process.env.SKEP_DEBUG !== "1" && error instanceof Error ? error.message : error);
  process.exit(1);
}
