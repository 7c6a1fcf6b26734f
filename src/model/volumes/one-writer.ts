// Says which services must never run two tasks of a slot at once, because both would write to the same files.

import { MountType, type ServiceSpec } from "../../gen/skep/v1/specs.js";
import { defineLabel } from "../labels/label.js";
import { oneOfWords } from "../labels/values.js";
import { hasOneSlot, holdsData, sourceOfSlot } from "./data.js";

export const dataWriters = defineLabel({
  name: "skep.data.writers",
  ...oneOfWords(["one", "many"] as const),
  default: "one",
  grant: "none",
  level: 4,
  help: 'Tasks of a slot that may write its data at once ("one", "many")',
});

const known = new WeakMap<ServiceSpec, string | undefined>();

/**
 * A volume or folder that only one slot writes, on any driver. A global service has one slot on each node. Undefined:
 * there is none, or the label allows several writers.
 */
export function singleWriterDataOf(spec: ServiceSpec): string | undefined {
  if (!spec.task?.container?.mounts.length) return undefined;
  if (!known.has(spec)) known.set(spec, dataWriters.of(spec) === "many" ? undefined : firstOwnSource(spec));
  return known.get(spec);
}

function firstOwnSource(spec: ServiceSpec): string | undefined {
  const isAlone = hasOneSlot(spec) || spec.mode?.$case === "global";
  for (const { type, readOnly, source } of spec.task?.container?.mounts ?? []) {
    if (readOnly || (type !== MountType.VOLUME && type !== MountType.BIND)) continue;
    const nameIn = (slot: number, task: string) =>
      sourceOfSlot(spec, source, { serviceId: "", slot, node: "NODE", task });
    const name = nameIn(1, "a");
    if (name && holdsData(name) && name === nameIn(1, "b") && (isAlone || name !== nameIn(2, "a"))) return name;
  }
  return undefined;
}
