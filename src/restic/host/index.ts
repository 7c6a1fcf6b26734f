/** The real restic. */
export { HostRestic } from "./restic.js";
