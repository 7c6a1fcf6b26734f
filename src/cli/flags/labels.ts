// A flag of `service create` and `service update` for each `skep.` label. The daemon checks the values.

import { type ServiceSpec, skepLabels } from "../../docker/index.ts";
import type { Client } from "../client.ts";
import { CliError } from "../errors.ts";
import { type FlagTable, flag } from "./flag.ts";

/** Appends the accepted values, unless the help already explains them. */
function withValues(help: string, words: readonly string[] = []): string {
  const quoted = words.map((word) => `"${word}"`);
  return quoted.every((word) => help.includes(word)) ? help : `${help} (${quoted.join(", ")})`;
}

export const labelFlags: FlagTable = Object.fromEntries(
  skepLabels.map(({ name, flag: flagName, help, placeholder, words }) => [
    flagName,
    flag(
      { label: placeholder, parse: (text) => text },
      `${withValues(help, words)} (label ${name})`,
      words && { offers: { words } },
    ),
  ]),
);

/**
 * Refuses a new label that the leader does not know. During an upgrade, the leader would store a label of a newer
 * level and ignore it.
 * `before`: the spec that is stored.
 */
export async function requireKnownLabels(
  client: Client,
  changes: readonly { readonly spec: ServiceSpec; readonly before?: ServiceSpec | undefined }[],
): Promise<void> {
  // A label with a `level` above 0 came with a later version of Skep, so only such a label can be unknown.
  const added = skepLabels.filter(({ name, level, on }) => {
    const textIn = (each?: ServiceSpec) =>
      (on === "container" ? each?.TaskTemplate?.ContainerSpec : each)?.Labels?.[name];
    return (
      level > 0 && changes.some(({ spec, before }) => textIn(spec) !== undefined && textIn(spec) !== textIn(before))
    );
  });
  if (added.length === 0) return;
  const known = await client.get<readonly { readonly Name: string }[]>("/skep/v1/labels");
  const unknown = added.find(({ name }) => !known.some(({ Name }) => Name === name));
  if (unknown) throw new CliError(`the label ${unknown.name} needs a newer Skep on every manager`);
}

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
