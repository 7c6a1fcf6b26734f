// Builds the requests with which a node loads a database dump into a staging copy of its volume. Pure.

import { PayloadDelivery, TaskAssignment } from "../../../gen/skep/v1/dispatcher.ts";
import { Task, TaskState } from "../../../gen/skep/v1/objects.ts";
import type { LoadCommand } from "../../../gen/skep/v1/transfer.ts";
import {
  allMountsOf,
  asNamedMount,
  backupDumpPath,
  backupLoad,
  dumpableDataOf,
  isDockerSocket,
  payloadUses,
  withPipefail,
} from "../../../model/index.ts";
import { backupPlansOf, specOf, type View } from "../../../store/index.ts";

/** Makes what a node needs to run a task, as the dispatcher does. */
export type AssignmentOf = (view: View, task: Task) => TaskAssignment;

/** Makes the fields of PULL and LOAD for the restore with this id. */
export type LoadOrders = (moveId: string) => {
  readonly pull: { readonly image: string; readonly registryAuth: string; readonly platform?: string | undefined };
  readonly load: LoadCommand;
  /** What the service's task would give a new volume. */
  readonly labels: Readonly<Record<string, string>>;
};

/** Finds the service that loads a volume's dumps. Undefined: none has the label. */
export function loaderOf(view: View, volume: string, taskAssignment: AssignmentOf): LoadOrders | undefined {
  const { service, dump, row } = backupPlansOf(view).find(({ id }) => id === volume) ?? {};
  if (service === undefined || dump === undefined) return undefined;
  const spec = specOf(view, service);
  const argv = backupLoad.of(spec);
  const path = backupDumpPath.of(spec) ?? dumpableDataOf(spec)[0]?.mount.target;
  const { id: serviceId, revision } = service;
  const slot = Math.max(1, row?.slot ?? 0);
  const own = taskAssignment(view, Task.fromPartial({ serviceId, revision, slot, desiredState: TaskState.RUNNING }));
  if (argv === undefined || path === undefined || own.spec?.container === undefined) return undefined;
  // The engine's own socket would give the container more rights than its task has.
  const mounts = allMountsOf(spec).flatMap((mount) => (isDockerSocket(mount) ? [] : asNamedMount(mount)));
  const container = { ...own.spec.container, mounts };
  const task = { ...own, spec: { ...own.spec, container } };
  const payloads = payloadUses(container).flatMap(({ kind, id }) => {
    const payload = view.table(kind).get(id)?.spec;
    return payload ? { id, data: payload.data, isTemplate: payload.templating !== undefined } : [];
  });
  return (id) => ({
    labels: mounts.find(({ target }) => target === path)?.volume?.labels ?? {},
    pull: { image: container.image, registryAuth: container.registryAuth, platform: container.platform },
    load: {
      argv: withPipefail(argv),
      path,
      task: Buffer.from(TaskAssignment.encode({ ...task, id }).finish()),
      payloads: Buffer.from(PayloadDelivery.encode({ payloads, last: true }).finish()),
    },
  });
}
