// Finds the wrong values and the unknown names among the `skep.` labels of a spec.

import { nearest, plural, rpcError, truncate } from "../../base/index.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import { fitsMode, type SkepLabel } from "./label.ts";
import { httpRoutes, internalLabels, skepLabels } from "./table.ts";
import { alternatives } from "./values.ts";

/** A name or a value is cut to this length in a message. */
const quotedMax = 64;
const unknownNamesMax = 10;

/**
 * Throws for the first invalid label. One that was already invalid in the `stored` spec passes, because earlier
 * versions stored any text, and such a service must remain updatable.
 */
export function validateLabels(spec: ServiceSpec, stored?: ServiceSpec, labels = skepLabels): void {
  for (const label of labels) {
    const fault = faultOf(label, spec);
    if (fault === undefined) continue;
    if (stored && label.textIn(stored) === label.textIn(spec) && faultOf(label, stored) === fault) continue;
    throw rpcError("InvalidArgument", `the label ${label.name} ${fault}`);
  }
  if (labels.includes(httpRoutes) && httpRoutes.textIn(spec) !== undefined) refuseIdleRules(spec, stored);
}

/** Refuses a misspelt access rule, which would leave a site open. `docker stack deploy` hides a warning. */
function refuseIdleRules(spec: ServiceSpec, stored: ServiceSpec | undefined): void {
  const added = Object.entries(spec.annotations?.labels ?? {}).filter(
    ([name]) => looksLikeGuard(name.toLowerCase()) && stored?.annotations?.labels[name] === undefined,
  );
  const [text] = unknownNames(Object.fromEntries(added), undefined);
  if (text !== undefined) throw rpcError("InvalidArgument", text);
}

/** Whether a label seems meant as an access rule, such as `skep.http.pasword` or `skep.http.basicauth`. */
function looksLikeGuard(name: string): boolean {
  if (/^skep\..*(password|allow)$/.test(name)) return true;
  const words = /^skep\.https?\.(.{1,64})$/.exec(name)?.[1]?.split(/[._-]/) ?? [];
  const isGuardWord = (word: string): boolean =>
    /passw|^(ip)?(allow|whitelist)|^(basic|forward)?(auth|auht|atuh)$/.test(word) ||
    nearest(word, ["password", "allow"]).length > 0;
  return words.some(isGuardWord);
}

/** Whole sentences about the labels of an accepted spec that do not have the intended effect. */
export function labelWarnings(spec: ServiceSpec): readonly string[] {
  const faults = skepLabels.flatMap((label) => {
    const fault = faultOf(label, spec);
    if (fault === undefined) return [];
    return `The label ${label.name} ${fault}.${label.of(spec) === undefined ? " It has no effect." : ""}`;
  });
  const unknown = [
    ...unknownNames(spec.annotations?.labels, undefined),
    ...unknownNames(spec.task?.container?.labels, "container"),
  ];
  return [...faults, ...unknown];
}

/** The labels of the spec that a manager of this level would ignore. */
export function newerLabels(spec: ServiceSpec, level: number): readonly SkepLabel<unknown>[] {
  return skepLabels.filter((label) => label.level > level && label.textIn(spec) !== undefined);
}

function faultOf(label: SkepLabel<unknown>, spec: ServiceSpec): string | undefined {
  const text = label.textIn(spec);
  if (text === undefined) return undefined;
  const value = label.parse(text);
  if (value === undefined) {
    return label.explain?.(text, spec) ?? `must be ${label.values}, not ${JSON.stringify(text.slice(0, quotedMax))}`;
  }
  if (!fitsMode(label, spec)) {
    return `needs the mode ${alternatives((label.modes ?? []).map((mode) => mode.replace("Job", "-job")))}`;
  }
  if (label.needs && label.needs.textIn(spec) === undefined) return `needs the label ${label.needs.name}`;
  return label.check?.(value, spec);
}

function unknownNames(
  labels: Readonly<Record<string, string>> | undefined,
  on: "container" | undefined,
): readonly string[] {
  const isKnown = (name: string): boolean =>
    internalLabels.includes(name) || skepLabels.some((label) => label.name === name && label.on === on);
  const names = Object.keys(labels ?? {}).filter((name) => /^skep\./i.test(name) && !isKnown(name));
  const warnings = names.slice(0, unknownNamesMax).map((name) => unknownWarning(name, on));
  const rest = names.length - warnings.length;
  return rest > 0 ? [...warnings, `The same applies to ${plural(rest, "more label")}.`] : warnings;
}

function unknownWarning(name: string, on: "container" | undefined): string {
  if (skepLabels.some((label) => label.name === name)) {
    return on === "container"
      ? `The label ${name} has no effect on a container. Set it on the service, with --label or under deploy.labels.`
      : `The label ${name} has no effect on a service. Set it on the container, with --container-label or under labels.`;
  }
  const shown = truncate(name, quotedMax);
  const similar = similarNames(shown.toLowerCase());
  const advice =
    similar.length > 0 ? `Did you mean ${alternatives(similar)}?` : "'skep service create --help' lists the labels.";
  return `The label ${JSON.stringify(shown)} is unknown and has no effect. ${advice}`;
}

/** Compares without the common prefix, which would make all short names similar. */
function similarNames(name: string): readonly string[] {
  const withoutPrefix = (whole: string): string => whole.slice("skep.".length);
  const word = withoutPrefix(name);
  const known = skepLabels.map((label) => withoutPrefix(label.name));
  const close = nearest(word, known);
  const isRelated = (each: string): boolean => each.split(".").some((part) => word.split(".").includes(part));
  return (close.length > 0 ? close : known.filter(isRelated)).map((each) => `skep.${each}`);
}
