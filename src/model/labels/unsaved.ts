// The label that accepts single mounts outside the backups. `skep.backup=off` would also end the other backups.

import { defineLabel } from "./label.js";

export const backupUnsaved = defineLabel<readonly string[]>({
  name: "skep.backup.unsaved",
  grant: "none",
  level: 5,
  values: "paths in the container, separated by commas",
  placeholder: "string",
  default: "each mount that no backup holds is a problem",
  help: "Paths whose data is no problem if Skep cannot back it up",
  parse(text) {
    const paths = text.split(",").map((path) => path.trim());
    return paths.every((path) => path.startsWith("/")) ? paths : undefined;
  },
});
