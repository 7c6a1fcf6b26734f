export { asArchive } from "./as-archive.js";
export { BlobFolder } from "./blob-folder.js";
