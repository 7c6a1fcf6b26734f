// A file with named parts, of which a reader loads only some. Bundles and their code caches have this form.
// The first line is JSON: a key that identifies the content, and the place of each part after that line.
const fs = require("node:fs");

const headBytesMax = 16 * 1024;

module.exports = { packArchive, openArchive, archiveIn };

/** `parts` is a list of [name, Buffer]. */
function packArchive(key, parts) {
  const places = {};
  let bytes = 0;
  for (const [name, { length }] of parts) {
    places[name] = [bytes, length];
    bytes += length;
  }
  const head = Buffer.from(`${JSON.stringify({ key, bytes, places })}\n`);
  if (head.length > headBytesMax) throw new Error(`an archive cannot list ${parts.length} parts`);
  return Buffer.concat([head, ...parts.map(([, part]) => part)]);
}

/** The file stays open. So a process can still read its own release after an upgrade has replaced the file. */
function openArchive(descriptor, { size }) {
  return archiveOf(size, (start, length) => {
    const part = Buffer.allocUnsafe(length);
    return part.subarray(0, fs.readSync(descriptor, part, 0, length, start));
  });
}

function archiveIn(buffer) {
  return archiveOf(buffer.length, (start, length) => buffer.subarray(start, start + length));
}

/** Undefined: the archive is truncated or damaged. */
function archiveOf(size, slice) {
  const first = slice(0, headBytesMax);
  const head = first.subarray(0, first.indexOf(0x0a) + 1);
  const { key, bytes, places } = parse(head.toString("latin1")) ?? {};
  if (head.length + bytes !== size) return undefined;
  return {
    key,
    names: Object.keys(places),
    /** Undefined: the file was overwritten in place. */
    read(name) {
      const [start, length] = places[name];
      const part = slice(head.length + start, length);
      return part.length === length && head.equals(slice(0, head.length)) ? part : undefined;
    },
  };
}

function parse(text) {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
