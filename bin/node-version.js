// Ends the process on a Node.js that is too old for Skep. Any Node.js must be able to parse this file.
const majorMin = 26;
// It has net.BoundSocket, which probes and port-forward need.
const minorMin = 4;

const found = process.versions.node.split(".").map(Number);
if (found[0] < majorMin || (found[0] === majorMin && found[1] < minorMin)) {
  const text = "Skep needs Node.js %d.%d or newer, but %s is %s.";
  console.error(text, majorMin, minorMin, process.execPath, process.version);
  process.exit(1);
}
