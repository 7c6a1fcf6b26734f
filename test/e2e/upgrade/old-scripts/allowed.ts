// The one list of what a script may notice after an upgrade. Each entry corrects a wrong result of the last release.
// Keep an entry as narrow as its reason. The list is emptied after each release.

import type { Difference } from "./compare.js";

export interface Allowed {
  /** What the release did, and why that was wrong. */
  readonly wrongResult: string;
  readonly covers: (difference: Difference) => boolean;
  /** Whether the stack differs between the two swarms from then on, which ends its comparison. */
  readonly diverges?: true;
}

export const allowed: readonly Allowed[] = [
  {
    wrongResult:
      "After stack rm, a read-only mount showed the old files that it or its synced parent had left on the node.",
    covers: ({ step: { context }, seen, earlier }) => {
      if (seen === undefined || context === undefined) return false;
      const { services, version, generated } = context.project;
      const { mounts = [] } = services.find(({ name }) => name === seen.service) ?? {};
      const hasParent = mounts.some((mount) => mount.startsWith(".:"));
      const isSent = context.workflow.place === "laptop" || context.workflow.place === "runner";
      const isChildDeployed =
        (seen.subject === "/conf/app.conf" && seen.is === `version ${version}`) ||
        (seen.was === "absent" && generated.some((name) => seen.subject === `/conf/${name}`));
      const isDeployed =
        (mounts.includes("./conf:/conf:ro") && isChildDeployed) ||
        (seen.subject === "/app/app.json" && seen.is === `{ "version": ${version} }`);
      return hasParent && isSent && isDeployed && earlier.some(({ step }) => step.kind === "stack rm");
    },
  },
  {
    wrongResult: "A run missed the first file in its service's anonymous volume until the node's next scan.",
    covers: ({ step: { line }, was, is, earlier }) => {
      const [, service] = /^skep service run (\S+) .*test -f \/uploads\/upload \|\| code=/.exec(line) ?? [];
      const isUploaded = earlier.some(({ step }) => step.line === `skep service exec ${service} touch /uploads/upload`);
      // The command adds 2 to its exit code if the file is missing.
      return isUploaded && is.code < 2 && was.code === is.code + 2;
    },
  },
];
