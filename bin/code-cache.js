// Stores V8's bytecode for the CLI's chunks in the user's cache directory, so that later commands skip compilation.
// The cache is optional: if it is missing, damaged, unsafe or cannot be written, the chunks are compiled from source.
const fs = require("node:fs");
const paths = require("node:path");
const v8 = require("node:v8");
const { Script } = require("node:vm");
const { crc32 } = require("node:zlib");

/** There is one file of about 2 MB for each combination of Skep and Node. Older files are deleted. */
const filesMax = 8;
const lengthBytes = 4;
const projectMarks = [".git", "compose.yaml", "compose.yml", "docker-compose.yaml", "docker-compose.yml"];

module.exports = { cachingCompiler };

/** Returns a function that compiles the chunks of the archive with this digest. The cache is updated at exit. */
function cachingCompiler(digest) {
  const { XDG_CACHE_HOME: caches, HOME: home = "" } = process.env;
  const name = [digest.slice(0, 32), process.version, process.arch, v8.cachedDataVersionTag()].join("-");
  const path = paths.join(caches || paths.join(home, ".cache"), "skep/bytecode", name);
  const cache = attempt(() => open(path)) ?? new Map();
  const scripts = new Map();
  let isOutdated = false;

  // By then, the bytecode includes the functions that V8 compiled at their first call.
  process.once("exit", () => isOutdated && attempt(save));
  return compile;

  function compile(source, parameters, { filename }) {
    const chunk = paths.basename(filename);
    const options = { filename, lineOffset: -1, cachedData: attempt(() => cache.get(chunk)?.()) };
    const script = new Script(`(function (${parameters.join()}) {\n${source}\n})`, options);
    scripts.set(chunk, script);
    isOutdated ||= script.cachedDataRejected !== false;
    return script.runInThisContext();
  }

  function save() {
    if (!caches && !fs.existsSync(home)) return;
    if (isInProject(path) || !makeTrustedDirectory(paths.dirname(path))) return;
    for (const [chunk, script] of scripts) cache.set(chunk, () => script.createCachedData());
    write(path, cache);
    prune(paths.dirname(path));
  }
}

/**
 * Returns a function for each chunk that reads its bytecode. The file has the length of its index, the index as JSON,
 * and the chunks. V8 does not validate bytecode, and crashes on damaged data, so each chunk has a checksum.
 */
function open(path) {
  if (!isTrusted(path)) return undefined;
  const descriptor = fs.openSync(path, "r");
  const { size } = fs.fstatSync(descriptor);
  const read = (start, length) => {
    const buffer = Buffer.allocUnsafe(Math.min(length, size));
    return buffer.subarray(0, fs.readSync(descriptor, buffer, 0, buffer.length, start));
  };
  const index = read(lengthBytes, read(0, lengthBytes).readUInt32BE());
  const cache = new Map();
  let end = lengthBytes + index.length;
  for (const { chunk, length, checksum } of JSON.parse(index)) {
    const start = end;
    end += length;
    cache.set(chunk, () => {
      const bytecode = read(start, length);
      return crc32(bytecode) === checksum ? bytecode : undefined;
    });
  }
  return cache;
}

function write(path, cache) {
  const draft = `${path}.${process.pid}`;
  try {
    // On a full or read-only disk, this fails before every command has paid for serializing its bytecode.
    fs.writeFileSync(draft, "\n", { mode: 0o600, flag: "wx" });
    fs.writeFileSync(draft, serialize(cache), { flag: "r+" });
    fs.renameSync(draft, path);
  } finally {
    fs.rmSync(draft, { force: true });
  }
}

function serialize(cache) {
  const chunks = [...cache]
    .map(([chunk, read]) => ({ chunk, bytecode: attempt(read) }))
    .filter(({ bytecode }) => bytecode);
  const entries = chunks.map(({ chunk, bytecode }) => ({ chunk, length: bytecode.length, checksum: crc32(bytecode) }));
  const index = Buffer.from(JSON.stringify(entries));
  const file = Buffer.concat([Buffer.alloc(lengthBytes), index, ...chunks.map(({ bytecode }) => bytecode)]);
  file.writeUInt32BE(index.length);
  return file;
}

function prune(directory) {
  const files = fs.readdirSync(directory).map((name) => paths.join(directory, name));
  files.sort((a, b) => fs.lstatSync(b).mtimeMs - fs.lstatSync(a).mtimeMs);
  for (const file of files.slice(filesMax)) fs.rmSync(file);
}

/** A CI job's HOME may be its checkout. A new file there would reach mounts and builds, and count as uncommitted. */
function isInProject(path) {
  const parent = paths.dirname(path);
  return parent !== path && (projectMarks.some((name) => fs.existsSync(paths.join(path, name))) || isInProject(parent));
}

/** Creates nothing below another user's directory, which is where `sudo -E` leaves HOME. */
function makeTrustedDirectory(path) {
  if (!fs.existsSync(path) && makeTrustedDirectory(paths.dirname(path))) fs.mkdirSync(path, 0o700);
  return isTrusted(path);
}

/**
 * Whether only this user and root can change what the path refers to. Whoever can write the cache can run code as this
 * user. A sticky ancestor such as /tmp is safe, because others cannot replace its entries.
 */
function isTrusted(path, isAncestor = false) {
  if (!paths.isAbsolute(path)) return false;
  const parent = paths.dirname(path);
  if (parent !== path && !isTrusted(parent, true)) return false;
  const stats = fs.lstatSync(path);
  const isShared = (stats.mode & 0o022) !== 0 && !(isAncestor && stats.mode & 0o1000);
  return [0, process.geteuid()].includes(stats.uid) && !isShared && !stats.isSymbolicLink();
}

function attempt(action) {
  try {
    return action();
  } catch {
    return undefined;
  }
}
