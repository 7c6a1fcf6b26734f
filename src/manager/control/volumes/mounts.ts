// Checks and completes what a spec says about its data.

import type { ServiceSpec } from "../../../gen/skep/v1/specs.js";
import { preStartOwnerOf, stackOf } from "../../../model/index.js";
import { keyOf, type View } from "../../../store/index.js";

/** The lines of a Compose file that mount the volume in place of the folder. */
export function composeLinesFor(specs: readonly ServiceSpec[], folder: string, volume: string): readonly string[] {
  const inFile = specs.filter((spec) => stackOf(spec) !== undefined && preStartOwnerOf(spec) === undefined);
  const [first] = inFile;
  if (first === undefined) return [];
  const key = keyOf(first, volume);
  const services = inFile.flatMap((spec) => [
    `  ${keyOf(spec)}:`,
    "    volumes:",
    ...(spec.task?.container?.mounts ?? []).flatMap(({ source, target, readOnly }) =>
      source === folder ? `      - ${key}:${target}${readOnly ? ":ro" : ""}` : [],
    ),
  ]);
  return ["services:", ...services, "volumes:", `  ${key}:`, ...(key === volume ? [`    name: ${volume}`] : [])];
}

/** Finds the folder from which a volume was made. */
export function formerFolderOf(view: View, volume: string): string | undefined {
  return [...view.table("volume").all()].find(({ convertedTo }) => convertedTo === volume)?.id;
}
