// Loads a bundle of scripts/bundle.mjs chunk by chunk, with V8's code cache. Node 20 has no such cache for its modules.
//
// The cache is a file beside the bundle, so it is as trustworthy as the bundle. The first start that may write there
// makes it. Without a usable cache, a start is only slower.
const fs = require("node:fs");
const paths = require("node:path");
const { Script } = require("node:vm");
const { openArchive } = require("./archive.js");

module.exports = { loadBundle, refreshCache, openBundle, setFlags };

/**
 * Returns the bundle's exports. The mode "eager" compiles all functions of a chunk even without a cache, and keeps them.
 * Otherwise a new leader would compile the leader's code while clients wait, which doubles the time of a failover.
 */
function loadBundle(path, mode) {
  const bundle = openBundle(path);
  const cache = openCache(bundle) ?? newCache(bundle, mode);
  const chunks = new Map();
  let depth = 0;
  return load("./index.js");

  function load(name) {
    if (!name.startsWith("./")) return require(name);
    if (chunks.has(name)) return chunks.get(name);
    // V8 accepts cached code only with default flags.
    if (mode === "eager" && depth++ === 0) setFlags("--flush-bytecode");
    try {
      const run = compile(name).runInThisContext();
      chunks.set(name, {});
      run(chunks.get(name), load, paths.dirname(path));
      return chunks.get(name);
    } catch (error) {
      chunks.delete(name);
      throw error;
    } finally {
      if (mode === "eager" && --depth === 0) setFlags("--no-flush-bytecode");
    }
  }

  function compile(name) {
    const { source, filename } = bundle.chunk(name);
    const cachedData = cache?.read(name);
    const script = new Script(source, { filename, cachedData });
    const isCached = cachedData !== undefined && !script.cachedDataRejected;
    return isCached || mode !== "eager" ? script : compiler().compileEagerly({ source, filename });
  }
}

function refreshCache(path) {
  const bundle = openBundle(path);
  if (openCache(bundle) === undefined) compiler().makeCache(bundle);
}

/** Prefers the stored file, because the process would keep the other copy in memory. */
function newCache(bundle, mode) {
  const inMemory = compiler().makeCache(bundle, mode);
  return openCache(bundle) ?? inMemory;
}

function setFlags(flags) {
  require("node:v8").setFlagsFromString(flags);
}

function compiler() {
  return require("./compile.js");
}

/** V8 checks its own version and flags, but only the length of the source. The key covers the rest. */
function openBundle(path) {
  const descriptor = fs.openSync(path, "r");
  const stat = fs.fstatSync(descriptor);
  const archive = openArchive(descriptor, stat);
  if (archive === undefined) throw new Error(`${path} is damaged: install Skep again`);
  const node = [process.version, process.arch, fs.statSync(process.execPath).size];
  return {
    path,
    names: archive.names,
    key: [...node, archive.key, Math.floor(stat.mtimeMs / 1000)].join(" "),
    cachePath: `${path}.node${Number.parseInt(process.versions.node, 10)}.cache`,
    trustedUsers: [0, stat.uid],
    chunk(name) {
      const source = archive.read(name)?.toString("latin1");
      if (source === undefined) throw new Error(`${path} was overwritten while Skep ran: restart Skep`);
      return { source, filename: path + name.slice(1) };
    },
  };
}

function openCache({ cachePath, key, trustedUsers }) {
  try {
    const descriptor = fs.openSync(cachePath, fs.constants.O_NOFOLLOW | fs.constants.O_NONBLOCK);
    const stat = fs.fstatSync(descriptor);
    const isTrusted = stat.isFile() && trustedUsers.includes(stat.uid) && (stat.mode & 0o022) === 0;
    const cache = isTrusted ? openArchive(descriptor, stat) : undefined;
    if (cache?.key === key) return cache;
    fs.closeSync(descriptor);
  } catch {
    // A missing cache is the same as an unusable cache.
  }
  return undefined;
}
