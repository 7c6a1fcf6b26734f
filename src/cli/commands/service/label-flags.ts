// A flag of `service create` and `service update` for each `skep.` label. The daemon checks the values.

import { skepLabels } from "../../../docker/index.js";
import { type FlagTable, flag } from "../../flags/flag.js";

export const labelFlags: FlagTable = Object.fromEntries(
  skepLabels.map(({ name, flag: flagName, help, placeholder, words }) => [
    flagName,
    flag({ label: placeholder, parse: (text) => text }, `${help} (label ${name})`, words && { offers: { words } }),
  ]),
);

/** The labels of the service or of its container after these flags. An empty value removes the label. */
export function withLabelFlags(
  labels: Readonly<Record<string, string>>,
  flags: Readonly<Record<string, unknown>>,
  on?: "container",
): Record<string, string> {
  const changed = new Map(Object.entries(labels));
  for (const label of skepLabels) {
    const text = flags[label.flag];
    if (label.on !== on || typeof text !== "string") continue;
    if (text === "") changed.delete(label.name);
    else changed.set(label.name, text);
  }
  return Object.fromEntries([...changed].sort(([a], [b]) => (a < b ? -1 : 1)));
}
