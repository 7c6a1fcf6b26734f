export { BlobFolder } from "./blob-folder.js";
