// Packs the chunks of a program into one file, and loads them on demand. The file stays open, so a running daemon can
// still load its own release after npm has replaced the package.
// The first line is JSON: a digest of the content, and the place of each chunk after that line.
const fs = require("node:fs");
const paths = require("node:path");
const { compileFunction } = require("node:vm");

const headBytesMax = 16 * 1024;

module.exports = { packArchive, loadArchive };

/** `chunks` is a list of [name, CommonJS source]. The program starts at "./index.js". */
function packArchive(chunks) {
  const { createHash } = require("node:crypto");
  const places = {};
  let bytes = 0;
  for (const [name, source] of chunks) {
    places[name] = [bytes, Buffer.byteLength(source)];
    bytes += Buffer.byteLength(source);
  }
  const content = chunks.map(([, source]) => source).join("");
  const head = `${JSON.stringify({ digest: createHash("sha256").update(content).digest("hex"), bytes, places })}\n`;
  if (head.length > headBytesMax) throw new Error(`an archive cannot list ${chunks.length} chunks`);
  return head + content;
}

/**
 * Runs the chunk `first`, and returns its exports. `compilerFor` takes the archive's digest, and returns a replacement
 * for `vm.compileFunction`. The built-in modules in `deferred` are loaded at their first use.
 */
function loadArchive(path, { first = "./index.js", compilerFor = () => compileFunction, deferred = [] } = {}) {
  const { digest, readChunk } = openArchive(path);
  const compile = compilerFor(digest);
  const loaded = new Map();
  return load(first);

  function load(name) {
    if (deferred.includes(name)) return deferredModule(name);
    if (!name.startsWith("./")) return require(name);
    if (loaded.has(name)) return loaded.get(name);
    const run = compile(readChunk(name), ["exports", "require", "__dirname"], {
      filename: path + name.slice(1),
    });
    loaded.set(name, {});
    try {
      run(loaded.get(name), load, paths.dirname(path));
    } catch (error) {
      loaded.delete(name);
      throw error;
    }
    return loaded.get(name);
  }
}

/** The bundle reads a named import at each use. For `import()`, it copies the module's own properties. */
function deferredModule(name) {
  const get = (_, key) => require(name)[key];
  const ownKeys = () => Reflect.ownKeys(require(name));
  const getOwnPropertyDescriptor = (_, key) => {
    const descriptor = Reflect.getOwnPropertyDescriptor(require(name), key);
    return descriptor && { ...descriptor, configurable: true };
  };
  return new Proxy({}, { get, ownKeys, getOwnPropertyDescriptor });
}

/** Returns the digest, and a function that reads the source of a chunk. */
function openArchive(path) {
  const descriptor = fs.openSync(path, "r");
  const read = (start, length) => {
    const buffer = Buffer.allocUnsafe(length);
    return buffer.subarray(0, fs.readSync(descriptor, buffer, 0, length, start));
  };
  const first = read(0, headBytesMax);
  const head = first.subarray(0, first.indexOf("\n") + 1);
  const { digest, bytes, places } = parse(head.toString()) ?? {};
  if (head.length + bytes !== fs.fstatSync(descriptor).size) throw new Error(`${path} is damaged: install Skep again`);
  return { digest, readChunk };

  function readChunk(name) {
    const [start, length] = places[name];
    const chunk = read(head.length + start, length);
    if (chunk.length === length && head.equals(read(0, head.length))) return chunk.toString();
    throw new Error(`${path} was overwritten while Skep ran: restart Skep`);
  }
}

function parse(text) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
