// Writes the facts of a snapshot as restic's flags, and reads them from restic's list of snapshots.

import { SwarmError, tryParseJson } from "../base/index.ts";
import { type BackupSnapshot, bySnapshotOrder, type SnapshotFacts } from "../model/index.ts";

const kinds = ["files", "dump", "state", "claim"] as const;

/** No release takes a snapshot with this tag for a backup. */
export const draftTag = "skep=draft";

/** The flags that describe a snapshot. The time is in UTC. */
export function flagsOf(
  { timeMs, hostname }: Pick<SnapshotFacts, "timeMs" | "hostname">,
  tags: readonly string[],
): string[] {
  const time = new Date(timeMs).toISOString().replace("T", " ").replace("Z", "");
  return [`--time=${time}`, `--host=${hostname}`, ...tags.map((tag) => `--tag=${tag}`)];
}

export function tagsOf(facts: SnapshotFacts): string[] {
  const { kind, generation, number, isUnconfirmed, writer, run, labels, idMapping, tree } = facts;
  return [
    `skep=${kind}`,
    `generation=${generation}`,
    `number=${number}`,
    ...(isUnconfirmed ? ["unconfirmed"] : []),
    ...(writer === "" ? [] : [`writer=${writer}`]),
    ...(run ? [`run=${run}`] : []),
    ...(facts.isIncidental ? ["incidental"] : []),
    ...(facts.replicaHostnames ? [`hostnames=${facts.replicaHostnames}`] : []),
    ...(idMapping === "" ? [] : [`userns=${idMapping}`]),
    ...(tree ? [`tree=${tree.diskBytes}:${tree.files}:${tree.digest}`] : []),
    // A comma would end the tag.
    ...Object.entries(labels).map((pair) => `label:${pair.map(encodeURIComponent).join("=")}`),
  ];
}

/** Finds the drafts in the output of `restic snapshots --json`, and the backup that has come from `draftId`. */
export function parseDrafts(
  json: string,
  draftId = "",
): { readonly ids: string[]; readonly published: string | undefined } {
  const list = listOf(json);
  const drafts = list.filter((entry) => [fieldOf(entry, "tags")].flat().includes(draftTag));
  return {
    ids: drafts.map((entry) => fieldOf(entry, "id")).filter(isSnapshotId),
    published: snapshotOf(list.find((entry) => fieldOf(entry, "original") === draftId))?.id,
  };
}

/**
 * Finds the new snapshot's id in the output of `restic tag --json`. restic prints it from 0.18 on, and only after it has
 * saved that snapshot and deleted the old one.
 */
export function parseRetagged(output: string): string | undefined {
  return output
    .split("\n")
    .map((line) => fieldOf(tryParseJson(line), "new_snapshot_id"))
    .find(isSnapshotId);
}

/** Parses the output of `restic snapshots --json`, and leaves out the snapshots that Skep did not make. */
export function parseSnapshots(json: string): BackupSnapshot[] {
  return listOf(json)
    .flatMap((entry) => snapshotOf(entry) ?? [])
    .toSorted(bySnapshotOrder);
}

function listOf(json: string): readonly unknown[] {
  const list = tryParseJson(json);
  if (!Array.isArray(list)) throw new SwarmError("Unknown", "restic printed no list of snapshots");
  return list;
}

export function isSnapshotId(text: unknown): text is string {
  return typeof text === "string" && /^[0-9a-f]{8,64}$/.test(text);
}

/** A field of restic's JSON, which may have any shape. */
export function fieldOf(value: unknown, key: string): unknown {
  return typeof value === "object" && value !== null ? (value as Record<string, unknown>)[key] : undefined;
}

export function textOf(value: unknown, key: string): string {
  const field = fieldOf(value, key);
  return typeof field === "string" ? field : "";
}

export function countOf(value: unknown, key: string): number {
  const count = fieldOf(value, key);
  return typeof count === "number" && Number.isSafeInteger(count) && count > 0 ? count : 0;
}

function snapshotOf(entry: unknown): BackupSnapshot | undefined {
  const [id, time, hostname, list] = ["id", "time", "hostname", "tags"].map((key) => fieldOf(entry, key));
  const tags = Array.isArray(list) ? list.filter((tag) => typeof tag === "string") : [];
  const values = (prefix: string): string[] =>
    tags.filter((tag) => tag.startsWith(prefix)).map((tag) => tag.slice(prefix.length));
  const kind = kinds.find((each) => tags.includes(`skep=${each}`));
  const [generation = ""] = values("generation=");
  const timeMs = typeof time === "string" ? Date.parse(time) : Number.NaN;
  if (!isSnapshotId(id) || kind === undefined || !/^\d{1,15}$/.test(generation) || !(timeMs >= 0)) return undefined;
  const [, diskBytes, files, digest] = /^(\d{1,15}):(\d{1,15}):(\w+)$/.exec(values("tree=")[0] ?? "") ?? [];
  const [run] = values("run=");
  const [replicaHostnames] = values("hostnames=");
  return {
    id,
    kind,
    timeMs,
    hostname: typeof hostname === "string" ? hostname : "",
    generation: Number(generation),
    number: Number(values("number=").find((text) => /^\d{1,15}$/.test(text)) ?? 0),
    isUnconfirmed: tags.includes("unconfirmed"),
    writer: values("writer=")[0] ?? "",
    ...(run && { run }),
    ...(replicaHostnames && { replicaHostnames }),
    ...(tags.includes("incidental") && { isIncidental: true }),
    labels: Object.fromEntries(values("label:").flatMap(labelOf)),
    idMapping: values("userns=")[0] ?? "",
    ...(digest && { tree: { diskBytes: Number(diskBytes), files: Number(files), digest } }),
    bytes: countOf(fieldOf(entry, "summary"), "total_bytes_processed"),
  };
}

function labelOf(text: string): [string, string][] {
  const [key = "", value = ""] = text.split("=");
  try {
    return [[decodeURIComponent(key), decodeURIComponent(value)]];
  } catch {
    return [];
  }
}
