// Selects and packs the files of a project. A deploy loads this directory with `import()` when it has files to send.

export type { Archive } from "./archive.js";
export { fitsArchive, isSameEntries, TooLarge } from "./entries.js";
export { Git } from "./git.js";
export { Packer } from "./packer.js";
export { emptySubmoduleText, lfsPointerText } from "./placeholders.js";
export { downloadContents } from "./previous.js";
export { IncompleteCheckout, type Selected, Selection } from "./selection.js";
export { sortMissing } from "./untracked.js";
export type { UntrackedPath } from "./untracked-paths.js";
