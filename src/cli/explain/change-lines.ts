// The differences between two specs, one per line. Each is named after its flag, if there is one, and uses that flag's
// units.
import { type Mount, type PlannedChange, stackLabel } from "../../docker/index.ts";
import type { Paint } from "../colour.ts";
import { showBytes, showDuration } from "../flags/quantities.ts";
import { familiarImage } from "../registry/image-names.ts";

export function changeLines(changes: readonly PlannedChange[], paint: Paint): readonly string[] {
  const named = changes.map(withFormat);
  const width = Math.max(0, ...named.map(({ name }) => name.length));
  return named.map(({ name, show, Old, New }) => `  ${name.padEnd(width)}   ${diffText(Old, New, show, paint)}`);
}

function withFormat({ Field, Old, New }: PlannedChange) {
  const format = fieldFormatFor(Field);
  const joined = (value: unknown): unknown =>
    format.isOneValue && Array.isArray(value) ? value.join(" ").replace(/^CMD(-SHELL)? /, "") : value;
  return { ...format, Old: joined(Old), New: joined(New) };
}

export interface ChangedValues {
  readonly name: string;
  readonly removed: readonly string[];
  readonly added: readonly string[];
}

/** A list that only changed its order is removed and added as a whole. */
export function changedValues(change: PlannedChange): ChangedValues {
  const { name, show, Old, New } = withFormat(change);
  const was = [Old ?? []].flat().map(show);
  const is = [New ?? []].flat().map(show);
  const removed = without(was, is);
  const added = without(is, was);
  return removed.length + added.length > 0 ? { name, removed, added } : { name, removed: was, added: is };
}

function without(values: readonly string[], others: readonly string[]): readonly string[] {
  const known = new Set(others);
  return values.filter((value) => !known.has(value));
}

type Formatter = (value: unknown) => string;

/** A list shows added and removed entries, and any other value `old → new`. */
function diffText(old: unknown, now: unknown, show: Formatter, paint: Paint): string {
  const before = old ?? [];
  const after = now ?? [];
  const hasList = Array.isArray(old) || Array.isArray(now);
  if (hasList && Array.isArray(before) && Array.isArray(after)) {
    const was = before.map(show);
    const is = after.map(show);
    const removedValues = without(was, is).map((each) => paint.bad(`-${each}`));
    const addedValues = without(is, was).map((each) => paint.good(`+${each}`));
    if (removedValues.length + addedValues.length > 0) return [...removedValues, ...addedValues].join(" ");
    return `${was.join(" ")} → ${is.join(" ")}`;
  }
  return `${old === undefined ? "(none)" : show(old)} → ${now === undefined ? "(none)" : show(now)}`;
}

const formatPlain: Formatter = (value) => {
  if (typeof value === "string") return value === "" ? '""' : value;
  return typeof value === "object" && value !== null ? fieldsOf(value).join(",") || "{}" : JSON.stringify(value);
};

/** The values of an object as `name=value`, as in the flags that take several. */
function fieldsOf(object: object): readonly string[] {
  return Object.entries(object).flatMap(([key, value]: [string, unknown]) => {
    if (Array.isArray(value)) return value.map((each) => `${flagWord(key)}=${formatPlain(each)}`);
    if (typeof value === "object" && value !== null) return fieldsOf(value);
    if (value === true) return flagWord(key);
    if (value === false || value === "") return [];
    return `${flagWord(key)}=${formatPlain(value)}`;
  });
}

/** Turns `StopSignal` into `stop-signal`. The key of a user's map stays as it is. */
function flagWord(key: string): string {
  return /^[A-Z][A-Za-z]*$/.test(key)
    ? key.replaceAll(/(?<=[a-z])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z]{2})/g, "-").toLowerCase()
    : key;
}

const time: Formatter = (value) => (typeof value === "number" ? showDuration(value) : formatPlain(value));
const bytes: Formatter = (value) => (typeof value === "number" ? showBytes(value) : formatPlain(value));
const cpus: Formatter = (value) => (typeof value === "number" ? String(value / 1e9) : formatPlain(value));
const image: Formatter = (value) => (typeof value === "string" ? imageText(value) : formatPlain(value));
const port: Formatter = (value) => portText(value as Readonly<Record<string, unknown>>);

/** `data:/var/lib/data:ro`, and then the options that the user has chosen. */
const mount: Formatter = (value) => {
  const { Type, Source, Target, ReadOnly, BindOptions, VolumeOptions, ...others } = value as Mount;
  const { [stackLabel]: _, ...Labels } = VolumeOptions?.Labels ?? {};
  const kind = Type === "volume" || Type === "bind" ? {} : { Type };
  const options = fieldsOf([kind, { ...BindOptions, CreateMountpoint: false }, { ...VolumeOptions, Labels }, others]);
  const paths = [Source || [], Target, ReadOnly ? "ro" : []].flat().join(":");
  return options.length > 0 ? `${paths} (${options.join(",")})` : paths;
};

/** Shortens a digest to three digits: `nginx:1 (sha256:abc…)`. */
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
  /** The list holds the words of a command. */
  readonly isOneValue?: boolean;
}

function fieldFormatFor(field: string): FieldFormat {
  const known = fieldFormats[field];
  if (known !== undefined) return known;
  for (const [prefix, name] of maps)
    if (field.startsWith(prefix)) return { name: `${name} ${field.slice(prefix.length)}`, show: formatPlain };
  if (!field.startsWith("TaskTemplate.")) return { name: field, show: formatPlain };
  const parts = field.replace(/^TaskTemplate\.(ContainerSpec\.)?/, "").split(".");
  // Field names become a flag's words, and a user's map key stays as it is: `Sysctls.net.core.x` → `sysctls
  // net.core.x`.
  const own = parts.findIndex((part) => !/^[A-Z][A-Za-z]*$/.test(part));
  const [words, key] = own < 0 ? [parts, []] : [parts.slice(0, own), [parts.slice(own).join(".")]];
  return { name: [words.map(flagWord).join("-"), ...key].join(" "), show: formatPlain };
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
  [`${container}.Mounts`]: { name: "mount", show: mount },
  [`${container}.Secrets`]: { name: "secret", show: formatPlain },
  [`${container}.Configs`]: { name: "config", show: formatPlain },
  [`${container}.Healthcheck.Test`]: { name: "health-cmd", show: formatPlain, isOneValue: true },
  [`${container}.Healthcheck.Retries`]: { name: "health-retries", show: formatPlain },
  [`${container}.Healthcheck.StartInterval`]: { name: "health-start-interval", show: time },
  "TaskTemplate.Networks": { name: "network", show: formatPlain },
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
