// Reading and packing the files of a project. A deploy loads this folder with `import()`, when it has files to send.

export { type Archive, pack } from "./archive.js";
export { allEntries, namedEntries, TooLarge } from "./entries.js";
export { trackedFiles } from "./tracked.js";
