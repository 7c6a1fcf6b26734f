// Makes sure that a `-rm` flag of `service update` succeeds only if what it names is gone. Pure.
//
// - Every spelling of an entry removes it: `--mount-rm /data/`, `--env-rm A=1`, or a secret's ID.
// - Another property of an entry removes nothing, because it could also be the name of an entry that is gone. The
//   update is refused with the right flag. For 8080:80, `--publish-rm 8080` gets "use --publish-rm 80/tcp".
// - Any other value gets a warning, so that a script can remove something twice. But a typing error must not leave
//   access in place, so the value is refused if the service has other entries that give such access.
// - A value that the same command adds is no mistake: that is how a script replaces an entry that may be absent.

import { goQuote, listSome, shellQuote, truncate } from "../../../base/index.ts";
import { keptCapabilities, type PortConfig, type ServiceSpec } from "../../../docker/index.ts";
import { CliError } from "../../errors.ts";
import { cut } from "../../flags/pairs.ts";
import { parsePublish } from "../../flags/publish.ts";
import { type Entry, type RemovalFlag, removables } from "./removable.ts";
import type { UpdateValues } from "./update-flags.ts";

const flagNames = Object.keys(removables) as readonly RemovalFlag[];
const namesMax = 10;

/** Adds to each flag the stored names of the entries that its values spell differently. */
export function withStoredNames(flags: UpdateValues, spec: ServiceSpec): UpdateValues {
  const given = flagNames.flatMap((flag) => {
    const texts = flags[flag];
    if (texts === undefined) return [];
    const named = removables[flag].entries(spec).filter((entry) => texts.some((text) => isMatch(entry, text)));
    return [[flag, [...new Set([...texts, ...named.map(({ name }) => name)])]] as const];
  });
  return { ...flags, ...Object.fromEntries(given) };
}

export interface Change {
  readonly before: ServiceSpec;
  readonly after: ServiceSpec;
  /** The ID for each value of `--network-rm`. */
  readonly networkIds: ReadonlyMap<string, string>;
}

/** Returns the warnings. @throws CliError if something may stay that the user believes to be gone */
export function checkRemovals(flags: UpdateValues, change: Change): readonly string[] {
  return [
    ...flagNames.flatMap((flag) => (flags[flag] ?? []).flatMap((text) => checkRemoval(flag, text, flags, change))),
    ...portWarnings(flags, change),
    ...capabilityWarnings(flags, change.after),
  ];
}

function checkRemoval(flag: RemovalFlag, given: string, flags: UpdateValues, change: Change): readonly string[] {
  const { before, after, networkIds } = change;
  const { noun, givesAccess, neighbour, entries, elsewhere } = removables[flag];
  const text = (flag === "network-rm" && networkIds.get(given)) || given;
  const had = entries(before);
  const hint = elsewhere?.(after);
  if ([...had, ...entries(after)].some((entry) => isMatch(entry, text))) {
    // The value names an entry, or one that this command adds. A similar entry that still gives access gets a warning.
    const isKept = ({ name }: Entry): boolean => entries(after).some((entry) => entry.name === name);
    const left = had.filter(
      (entry) => givesAccess && !isMatch(entry, text) && entry.resembles?.(text) && isKept(entry),
    );
    return left.length > 0 ? [`${before.Name} keeps a similar entry: to remove it, use ${flagsFor(flag, left)}`] : [];
  }
  // The value of a variable may be secret.
  const shown = flag === "env-rm" ? given.replace(/=.*/s, "=...") : given;
  const missing = `${before.Name} has no ${noun} ${goQuote(truncate(shown, 80))}`;
  const refusal = (advice: string) => new CliError(`${missing}: ${advice}. Nothing was changed.`);
  // `neighbour` is the flag that users confuse with this one, so the value may have been meant for it.
  for (const each of neighbour ? [flag, neighbour] : [flag]) {
    const meant = untouched(each, flags, change).filter((entry) => isMatch(entry, text) || entry.resembles?.(text));
    if (meant.length > 0) throw refusal(`use ${flagsFor(each, meant)}`);
  }
  if (hint) throw refusal(hint);
  if (!givesAccess || had.length === 0) return [`${missing}, so --${flag} changes nothing`];
  if (flag === "network-rm") throw refusal(`see 'skep service inspect --pretty ${before.Name}'`);
  throw refusal(`it has ${listSome([...new Set(had.map(({ name }) => name))], namesMax)}`);
}

/** The entries that the command neither removes nor sets. The user has thought of the others. */
function untouched(flag: RemovalFlag, flags: UpdateValues, { before, after }: Change): readonly Entry[] {
  const { entries, adder } = removables[flag];
  const set = (adder && flags[adder])?.map((text) => cut(text)[0]) ?? [];
  const kept = new Set(entries(after).map(({ name }) => name));
  return entries(before).filter(({ name }) => kept.has(name) && !set.includes(name));
}

function isMatch({ name, is }: Entry, text: string): boolean {
  return text === name || (is?.(text) ?? false);
}

function flagsFor(flag: RemovalFlag, entries: readonly Entry[]): string {
  return listSome([...new Set(entries.map(({ name }) => `--${flag} ${shellQuote(name)}`))], namesMax);
}

/** As in Docker, `--publish-rm 81:80` removes every port with the target 80. */
function portWarnings(flags: UpdateValues, { before, after }: Change): readonly string[] {
  const asked = (flags["publish-rm"] ?? []).flatMap(parsePublish);
  const has = (ports: readonly PortConfig[], { TargetPort, PublishedPort }: PortConfig): boolean =>
    ports.some((each) => each.TargetPort === TargetPort && (each.PublishedPort ?? PublishedPort) === PublishedPort);
  return (before.EndpointSpec?.Ports ?? [])
    .filter((port) => port.PublishedPort && !has([...asked, ...(after.EndpointSpec?.Ports ?? [])], port))
    .map(
      ({ PublishedPort, TargetPort }) =>
        `--publish-rm matches by target port, so it removes ${PublishedPort}:${TargetPort}`,
    );
}

/** As in Docker, `--cap-drop` undoes an earlier `--cap-add`, and no flag limits a privileged container. */
function capabilityWarnings(flags: UpdateValues, { Name, TaskTemplate }: ServiceSpec): readonly string[] {
  const { HostAccess, CapabilityAdd, CapabilityDrop } = TaskTemplate.ContainerSpec ?? {};
  if (HostAccess?.Privileged)
    return (flags["cap-drop"] ?? flags["device-rm"] ?? flags["device-cgroup-rule-rm"])
      ? [`${Name} is privileged, so it keeps every capability and device: use --privileged=false`]
      : [];
  const after = { added: CapabilityAdd ?? [], dropped: CapabilityDrop ?? [] };
  const kept = keptCapabilities(after, flags["cap-add"] ?? [], flags["cap-drop"] ?? []);
  return kept.length > 0
    ? [
        `${Name} keeps ${kept.join(", ")}: run another update with ${kept.map((name) => `--cap-drop ${name}`).join(" ")}`,
      ]
    : [];
}
