// The one list of what a script may notice after an upgrade. Each entry corrects a wrong result of the last release.
// Keep an entry as narrow as its reason. The list is emptied after each release.

import type { Difference, Ran } from "./compare.js";
import { valueIn } from "./view.js";

export interface Allowed {
  /** What the release did, and why that was wrong. */
  readonly wrongResult: string;
  readonly covers: (difference: Difference) => boolean;
  /** Whether the two swarms have different releases from then on, which ends the comparison. */
  readonly diverges?: true;
}

export const allowed: readonly Allowed[] = [
  {
    wrongResult: "Project files belonged to root despite the image's USER, so the task could not read its private key.",
    covers: (difference) => {
      const { seen, was } = difference;
      const wasRoots = valueIn(was.stdout, `web ${seen?.subject} owner`) === "0:0";
      return wasRoots && (seen?.attribute === "owner" || seen?.was === "unreadable") && isAsDeployed(difference);
    },
  },
  {
    wrongResult: "A daemon restart made project files private, so a non-root task could not read them.",
    covers: (difference) => {
      const { seen, was, earlier } = difference;
      const wasPrivate = ["/conf", seen?.subject].some((path) =>
        valueIn(was.stdout, `web ${path} mode`).endsWith("00"),
      );
      return wasPrivate && earlier.some(({ step }) => step.kind === "daemon restart") && isAsDeployed(difference);
    },
  },
  {
    wrongResult: "Without Git, a task got an empty directory in place of a writable file.",
    diverges: true,
    covers: ({ step, seen, is, earlier }) => {
      if (!earlier.some(({ was }) => was.stderr.includes("./app.json is not sent"))) return false;
      if (seen === undefined) return /grep -qw \d+ \/app\.json$/.test(step.line) && is.code === 0;
      return seen.subject === "/app.json" && /^(755 644|absent \{ "version": \d+ \})$/.test(`${seen.was} ${seen.is}`);
    },
  },
  {
    wrongResult: "service run got an empty volume instead of the service's retained anonymous volume.",
    covers: ({ step, is }) => step.kind === "run" && step.line.endsWith(" /uploads/upload") && is.code === 0,
  },
  {
    wrongResult: "A drain never moved a service whose only data was its image's VOLUME.",
    covers: ({ step, is }) => step.kind === "drained" && step.line.includes("_notes") && is.code === 0,
  },
  {
    wrongResult: "After a deploy that failed before it sent a service, service rollback undid the last good release.",
    diverges: true,
    covers: (difference) =>
      [...difference.earlier, difference].some(
        (ran, at, all) => ran.step.stack === difference.step.stack && hasStayed(ran, all.slice(0, at)),
      ),
  },
];

/** Whether the step is a service rollback that changed nothing, directly after a deploy that failed in both swarms. */
function hasStayed({ step, is }: Ran, earlier: readonly Ran[]): boolean {
  const last = earlier.findLast((ran) => !ran.step.reads);
  const followsFailure = last?.step.kind === "deploy" && last.was.code !== 0 && last.is.code !== 0;
  return (
    followsFailure && step.kind === "service rollback" && is.code === 0 && is.stderr.includes("its current revision")
  );
}

/** Whether the task now sees exactly what the script's last successful deploy contained. */
function isAsDeployed({ seen, earlier }: Difference): boolean {
  const view = earlier.findLast(({ step }) => step.intendedView)?.step.intendedView ?? [];
  return seen !== undefined && view.includes(`${seen.service} ${seen.subject} ${seen.attribute}=${seen.is}`);
}
