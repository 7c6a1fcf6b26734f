// The words that the `volume` commands share.
import type { SwarmVolumeCopy } from "../../../docker/index.ts";
import { dataName, isBindDirectory } from "../../../model/index.ts";
import { humanDuration, parseTimeMs } from "../../words.ts";

/** Decimal units with three digits, as in `docker system df`. */
export function humanSize(bytes: number): string {
  const units = ["B", "kB", "MB", "GB", "TB", "PB"];
  const rounded = Number(bytes.toPrecision(3));
  const power = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, rounded)) / 3));
  return `${Number((rounded / 1000 ** power).toPrecision(3))}${units[power]}`;
}

export function copySizeText({ Usage }: SwarmVolumeCopy): string {
  return Usage === undefined ? "N/A" : `${Usage.Partial ? ">" : ""}${humanSize(Usage.Size)}`;
}

export function lastWriteText({ Usage }: SwarmVolumeCopy, nowMs: number): string {
  return Usage?.LastWrite === undefined ? "" : `${humanDuration(nowMs - parseTimeMs(Usage.LastWrite))} ago`;
}

/** Says where a restore has left the data that it replaced. */
export function previousDataText(id: string, hostname: string): string {
  const removal = isBindDirectory(id) ? `delete it on ${hostname}` : `run 'skep volume rm ${id}'`;
  return `The previous data is in ${dataName(id)}.\nWhen you no longer need it, ${removal}.\n`;
}
