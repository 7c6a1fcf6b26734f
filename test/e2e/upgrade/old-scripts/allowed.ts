// The one list of what a script may notice after an upgrade. Each entry corrects a wrong result of the last release.
// Keep an entry as narrow as its reason. The list is emptied after each release.

import type { Difference, Ran } from "./compare.js";
import { activeOf, type Service, targetOf } from "./project.js";
import { keyOf, valueIn } from "./view.js";

export interface Allowed {
  /** What the release did, and why that was wrong. */
  readonly wrongResult: string;
  readonly covers: (difference: Difference) => boolean;
  /** Whether the stack differs between the two swarms from then on, which ends its comparison. */
  readonly diverges?: true;
}

export const allowed: readonly Allowed[] = [
  {
    wrongResult: "A file that a CI job no longer generated, such as a revoked key, stayed in service.",
    covers: ({ seen, earlier }) => {
      const isRevoked = ({ step }: Ran) =>
        step.line.includes("--auto") && step.context?.project.generated.join() === "alice.key";
      return seen?.subject === "/conf/bob.key" && seen.is === "absent" && deploysIn(earlier).some(isRevoked);
    },
  },
  {
    wrongResult: "Under umask 000, a directory lost the mode 777 that the user had set.",
    covers: ({ step, seen }) =>
      step.context?.workflow.umask === "000" &&
      step.context.workflow.chmods.includes("777 html/uploads") &&
      `${seen?.subject} ${seen?.attribute} ${seen?.was} ${seen?.is}` === "/html/uploads mode 755 777",
  },
  {
    wrongResult: "service scale reported success for a service with volumes_from, and changed nothing.",
    diverges: true,
    covers: ({ step, seen, is, earlier }) => {
      const [, name = "", replicas] = / scale \S+_(\w+)=(\d+)$/.exec(changesIn(earlier).at(-1)?.step.line ?? "") ?? [];
      const service = serviceOf(step, name);
      if (seen?.service !== name || !service?.volumesFrom || service.replicas === 1) return false;
      if (replicas === "0") return valueIn(is.facts, `${name} task running`) === "absent";
      return seen.attribute === "running" && seen.is === replicas;
    },
  },
  {
    wrongResult: "The CLI wrote its cache into a checkout that was HOME, and deployed it.",
    covers: ({ step, seen }) =>
      step.context?.workflow.isHome === true && seen?.subject === "/app/.cache" && seen.is === "absent",
  },
  {
    wrongResult: "service run could not write to the image's VOLUME while the service ran.",
    covers: (difference) =>
      difference.step.kind === "run" &&
      nowSucceeds(difference) &&
      difference.was.output.includes("Read-only file system"),
  },
  {
    wrongResult: "A run did not see a file that its service had recently written to the image's VOLUME.",
    covers: (difference) => {
      const [, service, path] = /service run (\S+) test -f (\S+)$/.exec(difference.step.line) ?? [];
      const key = `${service?.slice(difference.step.stack.length + 1)} ${path} mode`;
      return nowSucceeds(difference) && valueIn(lastView(difference.earlier), key) !== "absent";
    },
  },
  {
    wrongResult:
      "Two services that shared only a read-only file through volumes_from stayed pending for lack of one node.",
    covers: (difference) => {
      const { kind, setUp = "" } = difference.step;
      return kind === "pair" && nowSucceeds(difference) && setUp.includes("reservations") && !setUp.includes(":/data");
    },
  },
  {
    wrongResult: "stack deploy failed for a fixed address that an external network could not give.",
    covers: (difference) => {
      const { kind, line, context } = difference.step;
      const isUnusable = ({ address }: Service) => address === "outside" || (address && kind === "second stack");
      const hasOne =
        context?.project.external.includes("network") === true && context.project.services.some(isUnusable);
      return hasOne && / stack (deploy|plan) /.test(line) && nowSucceeds(difference);
    },
  },
  {
    wrongResult: "A deploy failed for a submodule that was not checked out, although no task had its files.",
    covers: (difference) =>
      difference.step.context?.project.submodule === "empty" &&
      nowSucceeds(difference) &&
      difference.was.output.includes("submodule") &&
      !lastView(difference.earlier).some((fact) => fact.includes("/html/theme/")),
  },
  {
    wrongResult: "A preview could not serve a path with its number, such as /pr-42.",
    covers: (difference) => difference.step.line.includes(".test/pr-42 ") && nowSucceeds(difference),
  },
  {
    wrongResult: "A removal with --volumes deleted an external volume, or down -v one that the file no longer named.",
    diverges: true,
    covers: ({ seen, earlier }) => {
      const { kind, line = "", context } = changesIn(earlier).at(-1)?.step ?? {};
      if (seen?.attribute !== "volume" || seen.is !== "present" || context === undefined) return false;
      const { volume, external, services } = context.project;
      const isNamed = volume === seen.subject && services.some(({ mounts }) => mounts.includes("data:/data"));
      if (!isNamed) return kind === "down -v";
      return external.includes("volume") && (kind === "down -v" || line.includes("stack rm --volumes"));
    },
  },
  {
    wrongResult: "A renamed service started as a second writer of the data that its orphan still wrote.",
    covers: ({ step, was, is, earlier }) => {
      const services = step.context ? activeOf(step.context.project) : [];
      const writers = lastView(earlier).flatMap((fact) => /^(\S+) \/data mode=/.exec(fact)?.[1] ?? []);
      const replaces = ({ name, mounts }: Service) =>
        mounts.map(targetOf).includes("/data") && writers.some((old) => name.startsWith(old) && !serviceOf(step, old));
      const keepsOrphans = !/--prune|--remove-orphans/.test(step.line);
      return (
        was.code === 0 &&
        is.code === 1 &&
        keepsOrphans &&
        /--prune|--remove-orphans/.test(is.output) &&
        services.some(replaces)
      );
    },
  },
  {
    wrongResult: "A restart or a one-off command changed the project files of a running service.",
    covers: ({ step: { context }, seen, earlier }) => {
      // A task that mounts a checkout on the server must still see the edits there.
      if (context?.workflow.place !== "laptop" && context?.workflow.place !== "runner") return false;
      const changes = changesIn(earlier);
      const sinceDeploy = changes.slice(changes.findLastIndex(({ step }) => isDeploy(step.line)) + 1);
      return (
        seen?.attribute === "content" &&
        /^\/(conf|html|app\.json)/.test(seen.subject) &&
        sinceDeploy.some(({ step }) =>
          ["restart", "start", "run", "compose run", "scale", "update"].includes(step.kind),
        ) &&
        seen.is === valueIn(lastView(earlier), keyOf(seen))
      );
    },
  },
  {
    wrongResult: "A restarted orphan put its old version of a shared file back.",
    covers: ({ step, seen, is, earlier }) => {
      if (seen?.attribute !== "content" || serviceOf(step, seen.service)) return false;
      const sharesIt = ({ name, mounts }: Service) =>
        mounts.includes(`.${seen.subject}:${seen.subject}`) &&
        valueIn(is.facts, keyOf({ ...seen, service: name })) === seen.is;
      return (
        earlier.some((each) => each.step.kind === "stop") && step.context?.project.services.some(sharesIt) === true
      );
    },
  },
  {
    wrongResult: "After a refused deploy, stack rollback reverted the last good release.",
    diverges: true,
    covers: (difference) => {
      const { seen, earlier } = difference;
      const [deploy, rollback] = changesIn([...earlier, difference]).slice(-2);
      const wasRefused =
        deploy !== undefined && isDeploy(deploy.step.line) && deploy.was.code !== 0 && deploy.is.code !== 0;
      if (!wasRefused || !isPlainRollback(rollback) || deploy.step.kind === "crash") return false;
      if (seen === undefined) return nowSucceeds(difference);
      return seen.is === (seen.attribute === "started" ? "0" : valueIn(lastView(earlier), keyOf(seen)));
    },
  },
  {
    wrongResult: "compose run used up the next rollback, and compose down deleted the history.",
    diverges: true,
    covers: (difference) => {
      const { seen, earlier } = difference;
      const changes = changesIn([...earlier, difference]);
      const deploys = deploysIn(earlier);
      const sinceDeploy = changes.slice(changes.indexOf(deploys.at(-1) as Ran));
      const hasCause =
        sinceDeploy.some(({ step }) => step.kind === "compose run") || changes.some(({ step }) => step.kind === "down");
      if (!hasCause || changes.at(-1)?.step.kind !== "stack rollback") return false;
      if (seen === undefined) return nowSucceeds(difference);
      if (seen.subject.endsWith("/upload")) return false;
      const viewsBefore = deploys.slice(0, -1).map((deploy) => earlier[earlier.indexOf(deploy) + 1]?.is.facts ?? []);
      return viewsBefore.some((view) => valueIn(view, keyOf(seen)) === seen.is);
    },
  },
];

function nowSucceeds({ was, is }: Ran): boolean {
  return was.code !== 0 && is.code === 0;
}

function isDeploy(line: string): boolean {
  return / stack deploy | compose .* up /.test(line);
}

function isPlainRollback(ran: Ran | undefined): boolean {
  return ran?.step.kind === "stack rollback" && !ran.step.line.includes("--to");
}

function changesIn(steps: readonly Ran[]): readonly Ran[] {
  return steps.filter(({ step }) => !step.reads);
}

/** Those that succeeded on the checkout. */
function deploysIn(steps: readonly Ran[]): readonly Ran[] {
  return steps.filter(({ step, is }) => isDeploy(step.line) && is.code === 0);
}

/** On the checkout. */
function lastView(steps: readonly Ran[]): readonly string[] {
  return steps.findLast(({ step }) => step.reads === "view")?.is.facts ?? [];
}

function serviceOf({ context }: Ran["step"], name: string): Service | undefined {
  return context?.project.services.find((each) => each.name === name);
}
