// Creates a preview under an unused stack name, resets its expiry at each deploy, and ends it. An existing stack never
// becomes a preview.

import { SwarmError, wallTime } from "../../../base/index.ts";
import { Preview, StackRecord } from "../../../gen/skep/v1/releases.ts";
import {
  anonymousCopyLabels,
  type NodeCopies,
  nodeName,
  payloadKinds,
  payloadName,
  previewsMax,
  previewValidMaxMs,
  stackIn,
  stackOf,
} from "../../../model/index.ts";
import {
  nameKey,
  previewOf,
  previewsIn,
  releasesOf,
  specOf,
  type Transaction,
  type View,
} from "../../../store/index.ts";

/** A *preview* is a temporary stack, such as that of a pull request. It is deleted with its volumes when it expires. */
export interface PreviewRequest {
  readonly validMs: number;
  /** The volumes of all nodes. Undefined: they were not listed, because the preview existed when the request came. */
  readonly volumes: readonly NodeCopies[] | undefined;
}

/** For each deploy. `request` is undefined without `--expires`. */
export function openPreview(tx: Transaction, id: string, request: PreviewRequest | undefined, nowMs: number): void {
  const present = previewOf(tx, id);
  if (request === undefined) {
    // Otherwise a stack that somebody takes for production would expire.
    if (present) throw refusal(`stack ${id} is a preview: deploy it with --expires, or remove it first`);
    return;
  }
  const { validMs } = request;
  if (!(validMs >= 1_000 && validMs <= previewValidMaxMs))
    throw new SwarmError(
      "InvalidArgument",
      `a preview's expiry must be between 1s and ${previewValidMaxMs / 86_400_000}d`,
    );
  const preview = { ...(present ?? newPreview(tx, id, request, nowMs)), validMs, expiresAt: wallTime(nowMs + validMs) };
  const row = tx.table("stack").get(id) ?? StackRecord.fromPartial({ id });
  tx.put("stack", { ...row, preview, ...(!present && { previewNodes: { ids: [] } }) });
}

/** Removes a preview whose first deploy has ended without creating a service. */
export function dropUnusedPreview(tx: Transaction, id: string, nowMs: number): void {
  const row = tx.table("stack").get(id);
  if (!row?.preview || row.previewNodes?.ids.length || releasesOf(tx, id).length > 0) return;
  if ([...tx.table("service").all()].some((service) => stackOf(specOf(tx, service)) === id)) return;
  const hasImages = [...tx.table("image").all()].some(({ stack }) => stack === id);
  // Whatever the deploy has already made, such as images or networks, needs a full removal.
  if (hasImages || objectOfStack(tx, id)) endPreview(tx, id, nowMs);
  else freePreviewName(tx, row);
}

/**
 * The number of the last CI run (`auto`) stays, so that an older run that finishes late cannot recreate the preview.
 */
export function freePreviewName(tx: Transaction, row: StackRecord): void {
  if (row.auto) tx.put("stack", { ...row, preview: undefined, previewNodes: undefined });
  else tx.delete("stack", row.id);
}

/** The time counts from the end of a deploy, however long its build took. */
export function extendPreview(tx: Transaction, id: string, nowMs: number): void {
  const row = tx.table("stack").get(id);
  if (row?.preview)
    tx.put("stack", { ...row, preview: { ...row.preview, expiresAt: wallTime(nowMs + row.preview.validMs) } });
}

/** Marks the preview for removal, which the leader then carries out in the background. */
export function endPreview(tx: Transaction, id: string, nowMs: number): void {
  const row = tx.table("stack").get(id);
  if (!row?.preview) throw refusal(`stack ${id} is not a preview`);
  tx.put("stack", { ...row, preview: { ...row.preview, removal: { since: wallTime(nowMs), obstacle: "" } } });
}

/** Names a stored object that has the stack's label or prefix. Undefined: the name is new. */
export function objectOfStack(view: View, stack: string): string | undefined {
  const all = [
    ...[...view.table("service").all()].map((row) => ["service", row.name, stackOf(specOf(view, row))]),
    ...[...view.table("network").all()].flatMap((row) =>
      row.removedAt ? [] : [["network", row.name, stackIn(row.labels)]],
    ),
    ...payloadKinds.flatMap((kind) =>
      [...view.table(kind).all()].flatMap((row) =>
        row.removedAt ? [] : [[kind, payloadName(row), stackOf(row.spec)]],
      ),
    ),
    ...[...view.table("volume").all()].map((row) => ["volume", row.id, row.stack]),
    ...[...view.table("protection").all()].map((row) => ["protected route", row.id, row.stack]),
  ];
  const [kind, name] = all.find(([, name = "", owner]) => owner === stack || hasPrefix(name, stack)) ?? [];
  return kind && `the ${kind} ${name}`;
}

function newPreview(view: View, stack: string, { volumes }: PreviewRequest, nowMs: number): Preview {
  if (volumes === undefined)
    throw new SwarmError("AlreadyExists", `the preview ${stack} has just been removed`, { code: "stack-busy" });
  const object = objectOfStack(view, stack) ?? volumeOfStack(volumes, stack);
  if (object)
    throw refusal(`--expires requires a new stack or an existing preview, but ${stack} already has ${object}`);
  if (previewsIn(view).length >= previewsMax)
    throw refusal(`the swarm already has the maximum of ${previewsMax} previews: remove one with 'skep stack rm'`);
  // These nodes did not list their volumes, so they may have older ones with the preview's prefix.
  const unasked = volumes.flatMap(({ node, unanswered }) => (unanswered ? node.id : []));
  return { ...Preview.fromPartial({}), createdAt: wallTime(nowMs), unasked };
}

/** Searches the volumes that the nodes have listed, because the store has a row for only some volumes. */
function volumeOfStack(volumes: readonly NodeCopies[], stack: string): string | undefined {
  for (const { node, copies = [] } of volumes) {
    const copy = copies.find(
      ({ name, labels }) =>
        hasPrefix(name, stack) || [stackIn(labels), labels[anonymousCopyLabels.stack]].includes(stack),
    );
    if (copy) return `the volume ${copy.name} on ${nodeName(node)}`;
  }
  return undefined;
}

const hasPrefix = (name: string, stack: string): boolean => nameKey(name).startsWith(nameKey(`${stack}_`));
const refusal = (text: string) => new SwarmError("FailedPrecondition", text);
