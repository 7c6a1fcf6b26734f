// Helpers for a bind-mounted directory that is converted into a named volume.

import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { preStartOwnerOf, stackOf } from "../../../model/index.ts";
import { keyOf, type View } from "../../../store/index.ts";

/** The lines of a Compose file that mount the volume in place of the directory. */
export function composeLinesFor(specs: readonly ServiceSpec[], directory: string, volume: string): readonly string[] {
  // Only a stack's services are in a Compose file. A `pre_start` step has no entry of its own there.
  const inFile = specs.filter((spec) => stackOf(spec) !== undefined && preStartOwnerOf(spec) === undefined);
  const [first] = inFile;
  if (first === undefined) return [];
  const key = keyOf(first, volume);
  const services = inFile.flatMap((spec) => [
    `  ${keyOf(spec)}:`,
    "    volumes:",
    ...(spec.task?.container?.mounts ?? []).flatMap(({ source, target, readOnly }) =>
      source === directory ? `      - ${key}:${target}${readOnly ? ":ro" : ""}` : [],
    ),
  ]);
  // Compose puts the stack's name before a volume's key, so a volume without that prefix needs an explicit `name`.
  return ["services:", ...services, "volumes:", `  ${key}:`, ...(key === volume ? [`    name: ${volume}`] : [])];
}

/** Finds the directory from which a volume was made. */
export function formerDirectoryOf(view: View, volume: string): string | undefined {
  return [...view.table("volume").all()].find(({ convertedTo }) => convertedTo === volume)?.id;
}
