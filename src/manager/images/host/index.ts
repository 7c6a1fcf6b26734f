export { asArchive } from "./as-archive.js";
export { BlobDirectory } from "./blob-directory.js";
