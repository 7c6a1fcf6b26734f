// The one list of what a script may notice after an upgrade. Each entry corrects a wrong result of the last release.
// Keep an entry as narrow as its reason. The list is emptied after each release.

import type { Difference } from "./compare.js";

export interface Allowed {
  /** What the release did, and why that was wrong. */
  readonly wrongResult: string;
  readonly covers: (difference: Difference) => boolean;
}

export const allowed: readonly Allowed[] = [
  {
    wrongResult: "A deploy or a rollback was refused to protect project files that no task had written.",
    covers: ({ was, is }) =>
      is.code === 0 && /(its data (is )?in|already writes the \w+) \S+\/(html|conf|app\.json|certs)\b/.test(was.stderr),
  },
  {
    wrongResult: "A deploy from a machine that is no node mounted an empty folder in place of the project's files.",
    covers: ({ step, is, earlier }) =>
      step.kind === "settings" && is.code === 0 && earlier.some((ran) => ran.step.deploys?.folder === "laptop"),
  },
  {
    wrongResult: "A new task started without the files that the task before it had written to its image's VOLUME.",
    covers: ({ step, is }) => step.kind === "data" && step.line.endsWith(" /uploads/upload") && is.code === 0,
  },
];
