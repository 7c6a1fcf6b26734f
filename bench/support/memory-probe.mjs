// Loaded into a daemon with `node --import …/memory-probe.mjs?out=FILE`. At SIGUSR2 it collects all garbage
// and writes the remaining memory to FILE. So used memory can be told from garbage.
import { renameSync, writeFileSync } from "node:fs";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

const out = new URL(import.meta.url).searchParams.get("out");

process.on("SIGUSR2", () => {
  setFlagsFromString("--expose-gc");
  // It runs twice, because objects finalized by the first run are freed by the second.
  runInNewContext("gc(); gc()");
  writeFileSync(`${out}.new`, JSON.stringify(process.memoryUsage()));
  renameSync(`${out}.new`, out);
});
