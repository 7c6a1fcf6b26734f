// The label with which a client that lacks --no-restore-point deploys without a restore point.

import { defineLabel } from "./label.ts";
import { oneOfWords } from "./values.ts";

export const restorePointLabel = defineLabel({
  name: "skep.restore-point",
  grant: "none",
  ...oneOfWords(["on", "off"]),
  default: "on",
  help: 'Save the data that a new image or a changed job can reach before it starts ("on", or "off")',
  level: 11,
});
