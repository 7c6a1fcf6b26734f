// Removes the volumes of a preview from one node. A volume needs both the preview's prefix and its label.

import { millis } from "../../../base/index.ts";
import type { VolumeCopy } from "../../../gen/skep/v1/copies.ts";
import type { Node } from "../../../gen/skep/v1/objects.ts";
import type { Preview } from "../../../gen/skep/v1/releases.ts";
import {
  anonymousCopyLabels,
  isAnonymousCopy,
  type NodeVolumes,
  nodeName,
  parseCopyName,
  stackIn,
  stackLabel,
} from "../../../model/index.ts";
import { isExternalVolume, projectOf, type View } from "../../../store/index.ts";
import { volumeUsers } from "../volumes/users.ts";

/**
 * `blocker`: why the node still has volumes of the preview. `staying`: it has none, and these are its other volumes.
 */
export type Clearance = { readonly blocker: string } | { readonly staying: readonly string[] };

export async function clearNode(
  node: Node,
  stack: string,
  preview: Preview,
  { store, volumes }: { readonly store: View; readonly volumes: NodeVolumes },
): Promise<Clearance> {
  const silent = { blocker: `${nodeName(node)} is not responding` };
  const list = async () => (await volumes.list({ nodeIds: [node.id] }))[0]?.copies;
  // A node that did not list its volumes when the preview was created may have an older volume with a matching name,
  // which is not the preview's. The second of slack is for the engine, which reports whole seconds.
  const isOlder = ({ createdAt }: VolumeCopy): boolean =>
    preview.unasked.includes(node.id) && !(Date.parse(createdAt) > millis(preview.createdAt) - 1_000);
  const isOwn = (copy: VolumeCopy): boolean => isOfStack(store, copy, stack) && !isOlder(copy);

  const before = await list();
  if (before === undefined) return silent;
  const removable = removabilityIn(store);
  // The removal by label takes every volume with the stack's label, so it runs only if all of them may go. It also
  // waits for the last containers, which may still save their anonymous volumes under new names.
  if (before.every((copy) => stackIn(copy.labels) !== stack || (isOwn(copy) && removable(copy) === true)))
    await volumes.prune(stackLabel, stack, [node.id]);

  const rest = await list();
  if (rest === undefined) return silent;
  // The preview's remaining volumes, such as those without the label, are removed by name.
  const own = rest.filter(isOwn);
  const evaluate = removabilityIn(store);
  const names = own.flatMap((copy) => (evaluate(copy) === true ? copy.name : []));
  const { errors } = names.length === 0 ? { errors: [] } : await volumes.remove(node.id, names);
  const [blocker] = [
    ...own.map(evaluate).filter((result) => result !== true),
    ...errors.map((text) => `${nodeName(node)}: ${text}`),
  ];
  return blocker ? { blocker } : { staying: rest.flatMap((copy) => (own.includes(copy) ? [] : volumeOf(copy))) };
}

/** Whether the stack owns the volume. A restored volume has no label, so its row in the store names the stack. */
function isOfStack(view: View, copy: VolumeCopy, stack: string): boolean {
  if (isAnonymousCopy(copy.name, copy.labels)) return copy.labels[anonymousCopyLabels.stack] === stack;
  if (isExternalVolume(projectOf(view, stack), volumeOf(copy))) return false;
  const owner = stackIn(copy.labels) ?? view.table("volume").get(volumeOf(copy))?.stack;
  return owner === stack && copy.name.startsWith(`${stack}_`);
}

/**
 * Returns a check that gives true if a copy may be removed, and otherwise the reason why it must stay for now. An
 * engine would not protect the volume of a service without a container.
 */
function removabilityIn(view: View): (copy: VolumeCopy) => true | string {
  const users = volumeUsers(view);
  return (copy) => {
    const [user] = users.get(copy.name) ?? users.get(volumeOf(copy)) ?? [];
    if (user) return `the volume ${copy.name} is in use by service ${user.service.name}`;
    return view.table("volume").get(volumeOf(copy))?.move ? `the volume ${copy.name} is being moved` : true;
  };
}

const volumeOf = ({ name }: VolumeCopy): string => parseCopyName(name)?.volume ?? name;
