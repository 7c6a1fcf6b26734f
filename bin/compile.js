// Makes the code cache of a bundle. As a program, it prints the cache of the bundle in its argument.
const fs = require("node:fs");
const paths = require("node:path");
const { Script } = require("node:vm");
const { archiveIn, packArchive } = require("./archive.js");
const { openBundle, setFlags } = require("./code-cache.js");

const compileMs = 30_000;
const cacheBytesMax = 64 * 1024 * 1024;

module.exports = { makeCache, compileEagerly };
if (require.main === module) printCache(openBundle(process.argv[2]));

/**
 * Stores the cache if this user may, and returns it. A child process compiles, because an eager compilation leaves
 * 40 MB that the allocator never returns.
 */
function makeCache(bundle, mode) {
  const isStored = mayStore(bundle);
  if (!isStored && mode !== "eager") return undefined;
  const { status, stdout } = require("node:child_process").spawnSync(process.execPath, [__filename, bundle.path], {
    env: { ...process.env, NODE_OPTIONS: "" },
    timeout: compileMs,
    maxBuffer: cacheBytesMax,
  });
  const cache = status === 0 ? archiveIn(stdout) : undefined;
  // An upgrade may have replaced the bundle or Node meanwhile.
  if (cache?.key !== bundle.key) return undefined;
  if (isStored) store(bundle.cachePath, stdout);
  return cache;
}

function compileEagerly({ source, filename }) {
  // V8 would otherwise reuse the lazy compilation that follows a rejected cache.
  setFlags("--no-lazy --no-compilation-cache");
  const script = new Script(source, { filename });
  setFlags("--lazy --compilation-cache");
  return script;
}

function printCache(bundle) {
  const parts = bundle.names.map((name) => [name, compileEagerly(bundle.chunk(name)).createCachedData()]);
  process.stdout.write(packArchive(bundle.key, parts));
}

function mayStore({ path, trustedUsers }) {
  try {
    fs.accessSync(paths.dirname(path), fs.constants.W_OK);
    return trustedUsers.includes(process.geteuid());
  } catch {
    return false;
  }
}

function store(path, cache) {
  const part = `${path}.${Math.random().toString(36).slice(2)}.part`;
  const umask = process.umask(0o022);
  try {
    fs.writeFileSync(part, cache, { flag: "wx", mode: 0o644, flush: true });
    fs.renameSync(part, path);
  } catch {
    fs.rmSync(part, { force: true });
  } finally {
    process.umask(umask);
  }
}
