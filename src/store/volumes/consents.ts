// Makes `--replace-changed` apply only once. The flag stays in the spec, and so in every release with that spec. A node
// sees it only while the project's row has a consent for it. Pure.
//
// For example, `web` mounts `./conf` on the nodes A and B, and a user deploys with the flag:
//
// 1. The mount gets a value that no service of the stack has yet, so `consentsAfter` opens a consent. A rollback never
//    opens one.
// 2. A task with that mount starts on A, which replaces the changed files. `recordUsedConsents` adds A to `usedOn`.
// 3. `withOpenConsents` now removes the flag from the tasks of A, but not from those of B.
// 4. The consent ends when B has used it too, or when the path gets other files.

import { type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import type { Project, ReplaceConsent } from "../../gen/skep/v1/projects.ts";
import type { Mount, ServiceSpec, TaskSpec } from "../../gen/skep/v1/specs.ts";
import { isWanted, preStartOfLabel, projectEntriesMax, stackOf, stateOf } from "../../model/index.ts";
import type { Transaction } from "../draft.ts";
import { exactKey } from "../index-keys.ts";
import { servicesBy, specOf, taskSpecOf } from "../joins.ts";
import type { View } from "../view.ts";

interface SpecChange {
  readonly before?: ServiceSpec | undefined;
  readonly after: ServiceSpec;
  readonly isRollback?: boolean | undefined;
}

/** The project's consents after a service has got a spec. */
export function consentsAfter(
  view: View,
  { id: stack, consents }: Project,
  { before, after, isRollback }: SpecChange,
): readonly ReplaceConsent[] {
  const changed = mountsOf(after).filter((mount) => mount.files && !mountsOf(before).some((old) => isSame(old, mount)));
  if (changed.length === 0) return consents;
  // A consent ends when its path gets other project files, or is rolled back.
  const isOvertaken = ({ source, files }: ReplaceConsent) =>
    changed.some((mount) => mount.source === source && (isRollback || mount.files !== files));
  const opened = changed.flatMap((mount) => {
    const { source, files = "", replaceChanged = "" } = mount;
    if (isRollback || replaceChanged === "") return [];
    const isKnown = servicesWith(view, stack, mount).some(({ name }) => name !== after.annotations?.name);
    return isKnown ? [] : { source, files, replaceChanged, usedOn: [] };
  });
  const kept = consents.filter((each) => !isOvertaken(each) && !opened.some(({ source }) => source === each.source));
  return withoutUnmounted(view, stack, after, [...kept, ...opened]);
}

/** Bounds a long list by the stack's mounts. No task will use the consent of a mount that no service has. */
function withoutUnmounted(view: View, stack: string, after: ServiceSpec, all: readonly ReplaceConsent[]) {
  if (all.length <= projectEntriesMax) return all;
  const specs = servicesBy(view, "stack", stack).map((each) => specOf(view, each));
  const mounts = [after, ...specs].flatMap(mountsOf);
  const bySource = Map.groupBy(mounts, ({ source }) => source);
  return all.filter((consent) => bySource.get(consent.source)?.some((mount) => isSame(mount, consent)));
}

/** The spec that the task's node gets. */
export function withOpenConsents(view: View, task: Task, spec: TaskSpec | undefined): TaskSpec | undefined {
  const container = spec?.container;
  if (!container?.mounts.some(({ replaceChanged }) => replaceChanged)) return spec;
  const open = consentsOf(view, task).filter(({ usedOn }) => !usedOn.includes(task.nodeId));
  const mounts = container.mounts.map((mount) =>
    open.some((each) => isSame(each, mount)) ? mount : { ...mount, replaceChanged: undefined },
  );
  return spec && { ...spec, container: { ...container, mounts } };
}

/** Call it with each new status of a task. */
export function recordUsedConsents(tx: Transaction, task: Task): void {
  // A task that ends before its container starts, as on a full disk, may not have written the files.
  const hasRun = stateOf(task) === TaskState.RUNNING || stateOf(task) === TaskState.COMPLETE;
  if (!hasRun && (task.status?.container?.exitCode ?? 0) <= 0) return;
  const own = consentsOf(tx, task);
  const spec = taskSpecOf(tx, task);
  const project = own.length > 0 && tx.table("project").get(stackOf(spec) ?? "");
  // The previous files return after a `pre_start` step, so its service needs the consent too.
  const isStep = spec.annotations?.labels[preStartOfLabel] !== undefined;
  if (!project || (isStep && stateOf(task) !== TaskState.FAILED)) return;
  const used = own.filter(({ usedOn }) => !usedOn.includes(task.nodeId));
  const consents = project.consents.flatMap((consent) => {
    if (!used.includes(consent)) return consent;
    const usedOn = [...consent.usedOn, task.nodeId];
    const tasks = servicesWith(tx, project.id, consent).flatMap(({ id }) => [...tx.table("task").by("service", id)]);
    const isAwaited = tasks.some((each) => isWanted(each) && each.nodeId !== "" && !usedOn.includes(each.nodeId));
    return isAwaited ? { ...consent, usedOn } : [];
  });
  if (used.length > 0) tx.put("project", { ...project, consents });
}

function consentsOf(view: View, task: Task): readonly ReplaceConsent[] {
  const spec = taskSpecOf(view, task);
  const { consents = [] } = view.table("project").get(stackOf(spec) ?? "") ?? {};
  return consents.filter((consent) => mountsOf(spec).some((mount) => isSame(mount, consent)));
}

function servicesWith(view: View, stack: string, mount: Consented) {
  return servicesBy(view, "data", exactKey(mount.source)).filter((service) => {
    const spec = specOf(view, service);
    return !service.oneOffOf && stackOf(spec) === stack && mountsOf(spec).some((each) => isSame(each, mount));
  });
}

type Consented = Pick<Mount, "source" | "files" | "replaceChanged">;

const isSame = (a: Consented, b: Consented): boolean =>
  a.source === b.source && a.files === b.files && a.replaceChanged === b.replaceChanged;

const mountsOf = (spec: ServiceSpec | undefined): readonly Mount[] => spec?.task?.container?.mounts ?? [];
