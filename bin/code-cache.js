// Loads a bundle of scripts/build.mjs with V8's code cache. Node 20 has no such cache for its modules.
//
// The cache is a file beside the bundle, so it is as trustworthy as the bundle. The first start that may write there
// makes it. Without a usable cache, a start is only slower.
//
// The mode "eager" caches all functions. The mode "warm" caches the functions that the bundle's export `warmUp` runs.
const fs = require("node:fs");
const paths = require("node:path");
const { Script } = require("node:vm");

const compileMs = 30_000;
const cacheBytesMax = 64 * 1024 * 1024;
/** A bundle starts with a comment that has a digest of its content. */
const digestBytes = 67;

module.exports = { loadBundle, refreshCache };
if (require.main === module) void printCode(process.argv[2], process.argv[3]);

/** Returns the bundle's exports. */
function loadBundle(path, mode) {
  const bundle = readBundle(path);
  const cachedData = readCache(bundle) ?? makeCache(bundle, mode);
  const cached = cachedData && new Script(bundle.source, { filename: path, cachedData });
  return evaluate(cached && !cached.cachedDataRejected ? cached : compile(bundle, mode), path);
}

function refreshCache(path, mode) {
  const bundle = readBundle(path);
  if (readCache(bundle) === undefined) makeCache(bundle, mode);
}

/** V8 checks its own version and flags, but only the length of the source. The key covers the rest. */
function readBundle(path) {
  const source = fs.readFileSync(path, "latin1");
  const { uid, mtimeMs } = fs.statSync(path);
  const node = [process.version, process.arch, fs.statSync(process.execPath).size];
  const key = Buffer.from([...node, source.slice(0, digestBytes), Math.floor(mtimeMs / 1000)].join(" "));
  const cachePath = `${path}.node${Number.parseInt(process.versions.node, 10)}.cache`;
  return { path, source, key, cachePath, trustedUsers: [0, uid] };
}

function readCache({ cachePath, key, trustedUsers }) {
  try {
    const { uid, mode } = fs.lstatSync(cachePath);
    if (!trustedUsers.includes(uid) || (mode & 0o022) !== 0) return undefined;
    return codeIn(fs.readFileSync(cachePath), key);
  } catch {
    return undefined;
  }
}

/** A child process compiles, because an eager compilation leaves 40 MB that the allocator never returns. */
function makeCache(bundle, mode) {
  const isStored = mayStore(bundle);
  if (!isStored && mode !== "eager") return undefined;
  const { spawnSync } = require("node:child_process");
  const { status, stdout } = spawnSync(process.execPath, [__filename, bundle.path, mode], {
    env: { ...process.env, NODE_OPTIONS: "" },
    timeout: compileMs,
    maxBuffer: cacheBytesMax,
  });
  // An upgrade may have replaced the bundle or Node meanwhile.
  const code = status === 0 ? codeIn(stdout, bundle.key) : undefined;
  if (code !== undefined && isStored) store(bundle.cachePath, stdout);
  return code;
}

/** The key is at the end, so a truncated cache has no key. */
function codeIn(cache, key) {
  return key.equals(cache.subarray(-key.length)) ? cache.subarray(0, -key.length) : undefined;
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

async function printCode(path, mode) {
  const bundle = readBundle(path);
  const script = compile(bundle, mode);
  if (mode === "warm") await evaluate(script, path).warmUp();
  process.stdout.write(Buffer.concat([script.createCachedData(), bundle.key]));
}

function compile({ source, path }, mode) {
  if (mode !== "eager") return new Script(source, { filename: path });
  const { setFlagsFromString } = require("node:v8");
  // V8 would otherwise reuse the lazy compilation that follows a rejected cache.
  setFlagsFromString("--no-lazy --no-compilation-cache");
  const script = new Script(source, { filename: path });
  setFlagsFromString("--lazy --compilation-cache");
  return script;
}

function evaluate(script, path) {
  const folder = paths.dirname(path);
  const loaded = { exports: {} };
  script.runInThisContext()(
    loaded,
    (name) => require(name.startsWith(".") ? paths.resolve(folder, name) : name),
    folder,
  );
  return loaded.exports;
}
