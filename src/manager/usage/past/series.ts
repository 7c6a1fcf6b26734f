// The kinds of series, and their names. A series' name is also the name of its file.

import type { DiskUsage } from "../../../docker/index.ts";

export const taskFigures = ["NanoCPUs", "MemoryBytes", "RxBytesPerSecond", "TxBytesPerSecond"] as const;

/** The figures of each kind, in the order of the stored format. */
export const figuresOf = {
  disk: ["UsedBytes", "TotalBytes"],
  host: ["CPUShare", "MemoryShare"],
  node: taskFigures,
  service: taskFigures,
  // The mean of `ResponseMs` would give a quiet moment the weight of a busy one. Reads divide the two rates instead.
  site: ["RequestsPerSecond", "ErrorsPerSecond", "ResponseMs", "TimedPerSecond", "WaitedMsPerSecond"],
} as const;

export type Kind = keyof typeof figuresOf;
export type FigureOf<K extends Kind> = (typeof figuresOf)[K][number];

/**
 * The key of the *pulse*, an extra series of the kind `node` that gets a sample whenever a leader records. So a gap in
 * the pulse is a gap in the whole history. Its values count the other samples of the same tick, which tells lost
 * samples from ones that were never taken.
 */
export const pulseKey = "swarm";
/**
 * The field in which the pulse counts the samples of a kind. The names are only borrowed: `NanoCPUs` holds the number
 * of service samples. The kinds `node`, `host` and `disk` share one field.
 */
export const pulseFigureOf = (kind?: Kind) =>
  kind === "service" ? "NanoCPUs" : kind === "site" ? "MemoryBytes" : "RxBytesPerSecond";

/** Keeps a file's name below 255 bytes. */
const pathBytesMax = 140;

/** `key` is a node's id or a service's name, so a service that is created again continues its series. */
export function seriesName(kind: Kind, key: string): string {
  return `${kind}.${key}`;
}

/** Undefined: this is not the name of a series. */
export function kindOf(name: string): Kind | undefined {
  return /^(disk|host|node|service|site)\.[\w.-]{1,240}$/.exec(name)?.[1] as Kind | undefined;
}

export function diskKey(nodeId: string, { Use, Path }: Pick<DiskUsage, "Use" | "Path">): string {
  return `${nodeId}.${Use}.${Buffer.from(Path).subarray(-pathBytesMax).toString("base64url")}`;
}

export function diskOf(name: string): Pick<DiskUsage, "Use" | "Path"> {
  const [, , use, path = ""] = name.split(".");
  return { Use: diskUseOf(use), Path: Buffer.from(path, "base64url").toString() };
}

export const diskUseOf = (use = ""): DiskUsage["Use"] => (use === "skep" || use === "data" ? use : "engine");

/**
 * An erased service leaves an anonymous series of zeros, so that the pulse's counts still add up. Its key has this
 * prefix, with which no service name can start.
 */
export const erasedKeyPrefix = "-";
