// The differences between two specs, one per line. Each is named after its flag, if there is one, and uses that flag's
// units.
import type { PlannedChange } from "../../../docker/index.js";
import type { Paint } from "../../colour.js";
import { showBytes, showDuration } from "../../flags/quantities.js";
import { familiarImage } from "../images/names.js";

export function changeLines(changes: readonly PlannedChange[], paint: Paint): readonly string[] {
  const named = changes.map((change) => ({ ...change, ...fieldFormatFor(change.Field) }));
  const width = Math.max(0, ...named.map(({ name }) => name.length));
  return named.map(({ name, show, Old, New }) => `  ${name.padEnd(width)}   ${diffText(Old, New, show, paint)}`);
}

export interface ChangedValues {
  readonly name: string;
  readonly removed: readonly string[];
  readonly added: readonly string[];
}

/** A list that only changed its order is removed and added as a whole. */
export function changedValues({ Field, Old, New }: PlannedChange): ChangedValues {
  const { name, show } = fieldFormatFor(Field);
  const [was, is] = [[Old ?? []].flat().map(show), [New ?? []].flat().map(show)];
  const [removed, added] = [without(was, is), without(is, was)];
  return removed.length + added.length > 0 ? { name, removed, added } : { name, removed: was, added: is };
}

function without(values: readonly string[], others: readonly string[]): readonly string[] {
  const known = new Set(others);
  return values.filter((value) => !known.has(value));
}

type Formatter = (value: unknown) => string;

/** A list shows added and removed entries, and any other value `old → new`. */
function diffText(old: unknown, now: unknown, show: Formatter, paint: Paint): string {
  const [before, after] = [old ?? [], now ?? []];
  if ((Array.isArray(old) || Array.isArray(now)) && Array.isArray(before) && Array.isArray(after)) {
    const [was, is] = [before.map(show), after.map(show)];
    const removedValues = without(was, is).map((each) => paint.bad(`-${each}`));
    const addedValues = without(is, was).map((each) => paint.good(`+${each}`));
    if (removedValues.length + addedValues.length > 0) return [...removedValues, ...addedValues].join(" ");
    return `${was.join(" ")} → ${is.join(" ")}`;
  }
  return `${old === undefined ? "(none)" : show(old)} → ${now === undefined ? "(none)" : show(now)}`;
}

const formatPlain: Formatter = (value) =>
  typeof value === "string" ? (value === "" ? '""' : value) : JSON.stringify(value);
const time: Formatter = (value) => (typeof value === "number" ? showDuration(value) : formatPlain(value));
const bytes: Formatter = (value) => (typeof value === "number" ? showBytes(value) : formatPlain(value));
const cpus: Formatter = (value) => (typeof value === "number" ? String(value / 1e9) : formatPlain(value));
const image: Formatter = (value) => (typeof value === "string" ? imageText(value) : formatPlain(value));
const port: Formatter = (value) => portText(value as Readonly<Record<string, unknown>>);

function imageText(value: string): string {
  const [, digest] = /@(sha256:[0-9a-f]{3})[0-9a-f]{61}$/.exec(value) ?? [];
  const name = familiarImage(value);
  return digest === undefined || name.includes("@") ? name : `${name} (${digest}…)`;
}

function portText({
  PublishedPort = 0,
  TargetPort = 0,
  Protocol = "tcp",
  PublishMode = "",
}: Readonly<Record<string, unknown>>): string {
  return `${String(PublishedPort)}:${String(TargetPort)}/${String(Protocol)}${PublishMode === "host" ? " (host)" : ""}`;
}

interface FieldFormat {
  readonly name: string;
  readonly show: Formatter;
}

function fieldFormatFor(field: string): FieldFormat {
  const known = fieldFormats[field];
  if (known !== undefined) return known;
  for (const [prefix, name] of maps)
    if (field.startsWith(prefix)) return { name: `${name} ${field.slice(prefix.length)}`, show: formatPlain };
  return { name: field, show: formatPlain };
}

const maps = [
  ["Labels.", "label"],
  ["TaskTemplate.ContainerSpec.Labels.", "container-label"],
] as const;

const container = "TaskTemplate.ContainerSpec";
const resources = "TaskTemplate.Resources";
const placement = "TaskTemplate.Placement";

const fieldFormats: Readonly<Record<string, FieldFormat>> = {
  "Mode.Replicated.Replicas": { name: "replicas", show: formatPlain },
  "Mode.ReplicatedJob.MaxConcurrent": { name: "max-concurrent", show: formatPlain },
  "Mode.ReplicatedJob.TotalCompletions": { name: "replicas", show: formatPlain },
  [`${container}.Image`]: { name: "image", show: image },
  [`${container}.Env`]: { name: "env", show: formatPlain },
  [`${container}.Args`]: { name: "args", show: formatPlain },
  [`${container}.Command`]: { name: "entrypoint", show: formatPlain },
  [`${container}.Hostname`]: { name: "hostname", show: formatPlain },
  [`${container}.User`]: { name: "user", show: formatPlain },
  [`${container}.Dir`]: { name: "workdir", show: formatPlain },
  [`${container}.Mounts`]: { name: "mount", show: formatPlain },
  [`${container}.StopGracePeriod`]: { name: "stop-grace-period", show: time },
  [`${container}.Healthcheck.Interval`]: { name: "health-interval", show: time },
  [`${container}.Healthcheck.Timeout`]: { name: "health-timeout", show: time },
  [`${container}.Healthcheck.StartPeriod`]: { name: "health-start-period", show: time },
  [`${resources}.Limits.NanoCPUs`]: { name: "limit-cpu", show: cpus },
  [`${resources}.Limits.MemoryBytes`]: { name: "limit-memory", show: bytes },
  [`${resources}.Limits.Pids`]: { name: "limit-pids", show: formatPlain },
  [`${resources}.Reservations.NanoCPUs`]: { name: "reserve-cpu", show: cpus },
  [`${resources}.Reservations.MemoryBytes`]: { name: "reserve-memory", show: bytes },
  [`${resources}.Reservations.GenericResources`]: { name: "generic-resource", show: formatPlain },
  [`${placement}.Constraints`]: { name: "constraint", show: formatPlain },
  [`${placement}.MaxReplicas`]: { name: "replicas-max-per-node", show: formatPlain },
  [`${placement}.Preferences`]: { name: "placement-pref", show: formatPlain },
  [`${placement}.Platforms`]: { name: "platforms of the image", show: formatPlain },
  "TaskTemplate.RestartPolicy.Condition": { name: "restart-condition", show: formatPlain },
  "TaskTemplate.RestartPolicy.Delay": { name: "restart-delay", show: time },
  "TaskTemplate.RestartPolicy.MaxAttempts": { name: "restart-max-attempts", show: formatPlain },
  "TaskTemplate.RestartPolicy.Window": { name: "restart-window", show: time },
  "TaskTemplate.ForceUpdate": { name: "force", show: formatPlain },
  "EndpointSpec.Ports": { name: "publish", show: port },
  "EndpointSpec.Mode": { name: "endpoint-mode", show: formatPlain },
  ...updateFieldFormats("UpdateConfig", "update"),
  ...updateFieldFormats("RollbackConfig", "rollback"),
};

function updateFieldFormats(part: string, flag: string): Readonly<Record<string, FieldFormat>> {
  return {
    [`${part}.Parallelism`]: { name: `${flag}-parallelism`, show: formatPlain },
    [`${part}.Delay`]: { name: `${flag}-delay`, show: time },
    [`${part}.Monitor`]: { name: `${flag}-monitor`, show: time },
    [`${part}.FailureAction`]: { name: `${flag}-failure-action`, show: formatPlain },
    [`${part}.MaxFailureRatio`]: { name: `${flag}-max-failure-ratio`, show: formatPlain },
    [`${part}.Order`]: { name: `${flag}-order`, show: formatPlain },
  };
}
