// Decides which objects a caller may see unredacted. The others are shown without the values that may be secret.

import { stackLabel } from "../../docker/index.ts";
import type { Rights } from "../../gen/skep/v1/access.ts";
import type { Service, Task } from "../../gen/skep/v1/objects.ts";
import { mappedView, revisionId, type View } from "../../manager/control/index.ts";
import { hasPermission, managesStack, withPublicError, withPublicMessages } from "../../model/index.ts";
import type { LeaderCall } from "../call.ts";

/** The engine's objects and the swarm's settings belong to no stack, and only an admin manages them. */
export function seesHost(rights: Rights): boolean {
  return hasPermission(rights, "admin");
}

export function seesLabelled(rights: Rights, labels: Readonly<Record<string, string>> | undefined): boolean {
  return managesStack(rights, labels?.[stackLabel]);
}

/** Lists ask for each row. Neither a service's row nor a credential's rights ever change. */
const results = new WeakMap<Rights, WeakMap<Service, boolean>>();

/**
 * Whether the caller sees the service's values. The service's current stack also decides on its earlier specs and its
 * tasks. A removed service is `undefined`, and belongs to no stack.
 */
export function seesService(rights: Rights, view: View, service: Service | undefined): boolean {
  if (rights.stacks.length === 0 || service === undefined) return managesStack(rights, undefined);
  const known = results.get(rights)?.get(service);
  if (known !== undefined) return known;
  const spec = view.table("revision").get(revisionId(service.id, service.revision))?.spec;
  const sees = seesLabelled(rights, spec?.annotations?.labels);
  results.getOrInsertComputed(rights, () => new WeakMap()).set(service, sees);
  return sees;
}

/** The overview finds changes by the identity of rows, so each row has one copy. */
const publicServices = new WeakMap<Service, Service>();
const publicTasks = new WeakMap<Task, Task>();

/**
 * The state with only the errors that the caller may read, for responses that are computed from many rows. The specs
 * stay complete, because such responses compare them. They never quote them.
 */
export function viewWithPublicErrors({
  rights,
  control: { view },
}: Pick<LeaderCall, "rights"> & { readonly control: { readonly view: View } }): View {
  if (managesStack(rights, undefined)) return view;
  const service = (row: Service): Service =>
    seesService(rights, view, row) ? row : publicServices.getOrInsertComputed(row, () => withPublicMessages(row));
  const task = (row: Task): Task =>
    seesService(rights, view, view.table("service").get(row.serviceId))
      ? row
      : publicTasks.getOrInsertComputed(row, () => withPublicError(row));
  return mappedView(view, { service, task });
}
