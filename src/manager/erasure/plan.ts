// Lists what the erasure of a stack and all its data deletes and spares, and says what remains until when. Pure.

import { millis, plural } from "../../base/index.ts";
import type { ErasedItem, ErasurePlan, SparedItem } from "../../docker/index.ts";
import type { EraseAnswer, StackParts } from "../../gen/skep/v1/erasure.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import { isBindDirectory, nodeName, stateId } from "../../model/index.ts";
import { backupPlansOf, previewsIn, type View } from "../../store/index.ts";
import { SparedData, servicesOf, storedImagesOf } from "./parts.ts";
import { certificatesOf, credentialsOf, historyRowsOf, objectsOf } from "./rows.ts";

/** `answer` is undefined if the node gave none. */
export type NodeListing = { readonly node: Node; readonly answer: EraseAnswer | undefined };

const dayMs = 86_400_000;
/** A snapshot expires at the daily run after its time, and its space is freed by the weekly prune. */
const expiryDelayDays = 9;

export function planErasure(
  view: View,
  stack: string,
  parts: StackParts,
  listings: readonly NodeListing[],
): ErasurePlan {
  const spared = new SparedData(view, stack, parts);
  const objects = objectsOf(view, stack);
  const images = storedImagesOf(view, stack);
  const backups = parts.backups.filter((id) => !spared.reasonFor(id) && view.table("backup").get(id));
  const hasTarget = view.cluster?.backups !== undefined;
  const Erased: ErasedItem[] = [
    ...items(
      "service",
      servicesOf(view, stack).map(({ name }) => name),
    ),
    ...objects.flatMap(({ kind, name, reason }) => (reason ? [] : { Type: kind, Name: name })),
    ...listings.flatMap(({ node, answer }) =>
      [...(answer?.data ?? []).toSorted().map(dataItem), ...items("image", answer?.images ?? [])].map((item) => ({
        ...item,
        Node: nodeName(node),
      })),
    ),
    ...items(
      "stored image",
      images.erased.map(({ id }) => id.replace(/@.*/, "")),
    ),
    ...items(
      "certificate",
      certificatesOf(view, stack, parts).map(({ id }) => id),
    ),
    ...credentialsOf(view, stack).map(({ name, rights }) => ({
      // A credential that also covers other stacks stays, and only loses this one.
      Type: rights?.stacks.every((each) => each === stack) ? "credential" : "the rights to it of credential",
      Name: name,
    })),
    ...items("the backups of", hasTarget ? backups : []),
    ...(hasHistory(view, stack, parts) ? items("the releases, journal, logs and usage of", [stack]) : []),
  ];
  const Spared: SparedItem[] = [
    ...objects.flatMap(({ kind, name, reason }) => (reason ? { Type: kind, Name: name, Reason: reason } : [])),
    ...parts.data.flatMap((id) => {
      const Reason = spared.reasonFor(id);
      return Reason ? { ...dataItem(id), Reason } : [];
    }),
    ...images.spared.map(({ id }) => ({ Type: "stored image", Name: id, Reason: "another stack uses it" })),
    ...listings.flatMap(({ node, answer }) =>
      Object.entries(answer?.kept ?? {}).map(([Name, Reason]) => ({
        Type: isBindDirectory(Name) ? "path" : "the",
        Name,
        Node: nodeName(node),
        Reason,
      })),
    ),
    ...items("the backups of", hasTarget ? [] : backups).map((item) => ({
      ...item,
      Reason: "the swarm has no backup target now",
    })),
    // Nothing records from which project a preview came, so its name shapes only this message.
    ...previewsIn(view).flatMap(([Name, { expiresAt }]) => {
      const Reason = `it is a stack of its own, and expires on ${new Date(millis(expiresAt)).toISOString().slice(0, 10)}`;
      return Name.startsWith(`${stack}-`) ? { Type: "preview", Name, Reason } : [];
    }),
  ];
  // The nodes whose list may be incomplete: they did not respond, or reported errors.
  const SilentNodes = listings.flatMap(({ node, answer }) => (answer?.errors.length === 0 ? [] : nodeName(node)));
  return { Erased, Spared, Remains: remainsOf(view), SilentNodes };
}

function remainsOf(view: View): readonly string[] {
  const keepMs = backupPlansOf(view).find(({ id }) => id === stateId)?.keepMs ?? 0;
  const days = plural(Math.ceil(keepMs / dayMs) + expiryDelayDays, "day");
  const state = view.table("backup").get(stateId);
  const earlier = (state?.generation ?? 0) > 1 ? " Those from before a restore of the swarm never expire." : "";
  const inTarget = [
    `Its specs, secrets, images and project files in the swarm's own backups: for ${days}, if backups go on.${earlier}`,
    "Its volumes' empty repositories, and old versions in a versioned bucket: until you delete them.",
  ];
  return [
    ...(view.cluster?.backups ? inTarget : []),
    "Its specs and secrets in each manager's encrypted Raft log and snapshots: until later changes replace them, which can take months in a quiet swarm.",
    "Its layers from an interrupted push, or on a manager that was down: for up to a day.",
    "Its containers' variables in the free pages of each engine's own database: until the engine reuses them.",
    "Its names in the audit trail and the daemons' logs, and its last requests in the proxies' memory: until newer entries replace them.",
    "Checkouts and build caches, archives, registries, former backup targets, hosts that have left the swarm, and the disks' freed blocks: Skep cannot erase these.",
  ];
}

function hasHistory(view: View, stack: string, parts: StackParts): boolean {
  const hasRecord = view.table("project").get(stack)?.declared !== undefined;
  return hasRecord || parts.serviceIds.length > 0 || historyRowsOf(view, stack, parts).length > 0;
}

const items = (Type: string, names: readonly string[]): readonly ErasedItem[] =>
  [...new Set(names)].sort().map((Name) => ({ Type, Name }));

const dataItem = (Name: string): ErasedItem => ({ Type: isBindDirectory(Name) ? "path" : "volume", Name });
