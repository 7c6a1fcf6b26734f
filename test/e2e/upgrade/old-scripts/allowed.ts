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
    wrongResult: "A mistyped tag stopped a running task, although no node could start its successor.",
    covers: ({ step, is, earlier }) =>
      ["data", "settings", "run"].includes(step.kind) &&
      is.code === (step.line.includes("exit 3") ? 3 : 0) &&
      earlier.findLast((ran) => ran.step.kind === "deploy" && ran.step.stack === step.stack)?.step.deploys?.edit ===
        "wrong tag",
  },
  {
    wrongResult: "A deploy of an unknown tag broke its service until a rollback. Now it leaves nothing to roll back.",
    covers: (difference) => undoesRefusedDeploy(difference) && difference.was.code === 0,
  },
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
  {
    wrongResult: "A service that was added for a path below a password made that path public.",
    covers: ({ step, was, earlier }) =>
      step.line.endsWith(".test/api/") && was.code === 0 && hadPassword(earlier, "web") && hadEdit(earlier, "path"),
  },
  {
    wrongResult: "A forced rollback took the password from a site, and a removed /admin became public below `none`.",
    covers: ({ step, was, earlier }) =>
      step.kind === "request" &&
      was.code === 0 &&
      (step.line.endsWith("/admin/") ? hadPassword(earlier, "") : hadPassword(earlier, "web") && hadForce(earlier)),
  },
  {
    wrongResult: "After a forced rollback had opened a site, a file without the password's label was accepted.",
    covers: ({ is, earlier }) => is.stderr.includes("skep.http.password is missing") && hadForce(earlier),
  },
  {
    wrongResult: "A rollback was refused because it would have opened the site. Now the password stays.",
    covers: ({ was, is }) => is.code === 0 && /would open the site|would serve its site without/.test(was.stderr),
  },
  {
    wrongResult: "A user's own label below skep.http was refused, although 0.4 had accepted it.",
    covers: ({ was, is }) => is.code === 0 && was.stderr.includes('"skep.http.owner" is unknown'),
  },
];

/** Whether the step rolls a service back after a deploy that only the checkout refused, for its unknown image. */
export function undoesRefusedDeploy({ step, earlier }: Difference): boolean {
  const last = earlier.findLast((ran) => ran.step.kind === "deploy" && ran.step.stack === step.stack);
  const wasRefused =
    last?.step.deploys?.edit === "wrong tag" && /does not know the image.*Nothing was changed/s.test(last.is.stderr);
  return step.kind === "service rollback" && wasRefused;
}

type Earlier = Difference["earlier"];

/** Whether a deploy has given a password to a service whose name begins with `name`. */
function hadPassword(earlier: Earlier, name: string): boolean {
  const services = earlier.flatMap(({ step }) => step.deploys?.project.services ?? []);
  return services.some((each) => each.name.startsWith(name) && each.labels["skep.http.password"] === "users");
}

function hadEdit(earlier: Earlier, edit: string): boolean {
  return earlier.some(({ step }) => step.deploys?.edit === edit);
}

function hadForce(earlier: Earlier): boolean {
  return earlier.some(({ step }) => step.kind === "stack rollback" && step.line.includes("--force"));
}
