// Handles the CLI's requests to read and update the record of a Compose project, which holds what must survive `compose
// down`. The CLI sends only the facts that the managers cannot derive.

import { newId } from "../../../base/index.ts";
import { type ImageBuild, type Project } from "../../../gen/skep/v1/projects.ts";
import { PayloadSpec, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import {
  defaultsLabel,
  isWithin,
  preStartOwnerOf,
  projectConfigData,
  projectConfigName,
  projectEntriesMax,
  projectLabel,
  stackLabel,
  validatePayload,
} from "../../../model/index.ts";
import { projectConfigOf, projectOf, type Transaction, type View } from "../../../store/index.ts";
import { createPayload } from "../payloads/payloads.ts";
import { Stack } from "../releases/stack.ts";
import type { PartModules } from "../requests/write.ts";
import type { NodeFacts } from "../volumes/facts.ts";
import {
  type Builds,
  buildOf,
  type ForgottenBuilds,
  isPinned,
  lastBuildsOf,
  mountedBuildsOf,
  nextBuildOf,
  withChosen,
  withoutBuilds,
  withRunning,
} from "./builds.ts";
import { updateProject } from "./record.ts";

export interface ProjectChange {
  /** The builds (each a tag with its digest) that `pull` or `build` has chosen for the next `up`. */
  readonly chosen: readonly ImageBuild[];
  /** The paths whose untracked files the user has agreed to send. */
  readonly sent: readonly string[];
  /** The unsent files and unsupported keys that the user has accepted. */
  readonly accepted: readonly string[];
  /** The services are about to be removed, and the project is to be remembered. */
  readonly keeps: boolean;
  readonly forgotten: ForgottenBuilds | undefined;
}

export class Projects {
  readonly #modules: PartModules;

  constructor(modules: PartModules) {
    this.#modules = modules;
  }

  /** Resolves with a warning for each list of the record that the change has filled. */
  async change(requestId: string, name: string, change: ProjectChange): Promise<readonly string[]> {
    const configId = newId(this.#modules.random);
    await this.#modules.writes.once(requestId, (tx) => {
      const stack = new Stack(tx, name);
      const { chosen, sent, accepted, keeps, forgotten } = change;
      const hasNewEntries = chosen.length + sent.length + accepted.length > 0;
      const goesDown = keeps && stack.allServices.size > 0;
      if (hasNewEntries || goesDown) requireConfig(tx, name, configId);
      // A *build* is an image's tag with its digest. `used` has those of the services and of their image mounts.
      const running = runningBuildsOf(stack);
      const mounted = stepsFirst(stack).flatMap(mountedBuildsOf);
      const used = new Map([...mounted, ...running]);
      const hasDefaults = runsWithComposeDefaults(stack);
      updateProject(tx, name, (stored) => {
        // `down` records the builds in use, so that the next `up` gets the same images even if their tags have moved.
        const built = withChosen(keeps ? withRunning(stored, used) : stored, chosen, used);
        return {
          ...(forgotten ? withoutBuilds(built, forgotten, running) : built),
          sent: [...new Set([...stored.sent, ...sent])].slice(-projectEntriesMax),
          accepted: [...new Set([...stored.accepted, ...accepted])].slice(-projectEntriesMax),
          hadDefaults: goesDown ? hasDefaults : stored.hadDefaults,
        };
      });
      return "";
    });
    return fullListWarnings(projectOf(this.#modules.store, name), change);
  }
}

function fullListWarnings({ id, builds, sent, accepted }: Project, change: ProjectChange): readonly string[] {
  const isFull = (list: readonly unknown[], hasGrown: boolean) => hasGrown && list.length >= projectEntriesMax;
  const losesImages = isFull(builds, change.chosen.length > 0 || change.keeps);
  const losesAnswers = isFull(sent, change.sent.length > 0) || isFull(accepted, change.accepted.length > 0);
  const losses = [
    ...(losesImages ? ["images, so a service can get another build of its tag"] : []),
    ...(losesAnswers ? ["answers, so a later deploy can need its flags again"] : []),
  ];
  return losses.map((loss) => `project ${id} remembers only its last ${projectEntriesMax} ${loss}`);
}

/** Whether a new service of the stack gets Compose's defaults. They survive `down`. */
export function hasComposeDefaults(view: View, name: string): boolean {
  const stack = new Stack(view, name);
  return stack.allServices.size > 0 ? runsWithComposeDefaults(stack) : projectOf(view, name).hadDefaults;
}

function runsWithComposeDefaults(stack: Stack): boolean {
  return [...stack.allServices.values()].some(
    (each) => stack.specOf(each).annotations?.labels[defaultsLabel] === "compose",
  );
}

/** The build that the next `up` gives each service that runs or was removed. */
export function nextBuildsOf(view: View, name: string): Builds {
  const project = projectOf(view, name);
  const last = lastBuildsOf(project, runningBuildsOf(new Stack(view, name)));
  const next = [...last].map(([service, build]) => [service, nextBuildOf(project, service, build)] as const);
  return new Map(next.filter(([, build]) => isPinned(build)));
}

/**
 * The other projects that were deployed from this directory, perhaps before it was renamed, and still have bind-mounted
 * data under the path that it had then.
 */
export function formerProjectsOf(view: View, name: string, directoryId: string, facts: NodeFacts): readonly Project[] {
  // A rename on the node takes the data along, but a remaining service may still have it open.
  const hasMoved = (project: string, path: string): boolean =>
    new Stack(view, project).services.size === 0 && facts.contentOf(path) === "missing";
  const hasData = (project: string, directory: string): boolean =>
    [...view.table("volume").all()].some(
      ({ id, home }) => home !== "" && isWithin(id, directory) && !hasMoved(project, id),
    );
  return [...view.table("project").all()].filter(({ id, declared }) => {
    const source = declared?.source;
    if (id === name || directoryId === "") return false;
    return source?.directoryId === directoryId && hasData(id, source.directory);
  });
}

function runningBuildsOf(stack: Stack): Builds {
  return new Map([...stack.allServices].map(([name, service]) => [name, buildOf(stack.specOf(service))]));
}

/** Creates the config that stands for the project's record. While it exists, the record outlives the services. */
function requireConfig(tx: Transaction, project: string, id: string): void {
  if (projectConfigOf(tx, project)) return;
  const name = projectConfigName(project);
  const labels = { [stackLabel]: project, [projectLabel]: "{}" };
  const spec = PayloadSpec.fromPartial({ annotations: { name, labels }, data: Buffer.from(projectConfigData) });
  validatePayload("config", spec);
  createPayload(tx, "config", { id, meta: undefined, spec, number: 1 });
}

/**
 * Puts `pre_start` steps before the services. The last spec with a tag decides which digest the project remembers, and
 * a step may still have that of a failed deploy.
 */
function stepsFirst(stack: Stack): readonly ServiceSpec[] {
  const specs = [...stack.allServices.values()].map((each) => stack.specOf(each));
  return [...specs.filter((spec) => preStartOwnerOf(spec)), ...specs.filter((spec) => !preStartOwnerOf(spec))];
}
