// Handles clients that are too old to know a field. Such a client cannot set the field on purpose, or clear it by
// leaving it out.

import type { ClusterSpec, ServiceSpec } from "../gen/skep/v1/specs.ts";
import { deepEqual } from "../model/index.ts";
import { type ApiVersion, isBelow } from "./api-version.ts";
import { swarmSpec } from "./cluster.ts";
import { Reader } from "./json/reader.ts";
import { serviceSpec } from "./service-spec.ts";
import { type AnyTable, fieldsOf, type NamedField } from "./table.ts";

type Model = Readonly<Record<string, unknown>>;

/** The spec without the fields that Docker ignores when a client of this version sends them. */
export function withoutIgnoredFields(spec: ServiceSpec, version: ApiVersion): ServiceSpec {
  // 1.46 added the newest of these fields, so later clients lose nothing.
  return isBelow(version, "1.46")
    ? (dropIgnoredFields(serviceSpec, spec as unknown as Model, version) as unknown as ServiceSpec)
    : spec;
}

function dropIgnoredFields(table: AnyTable, value: Model, version: ApiVersion): Model {
  return mapFields(table, value, (field, existing) => {
    if (existing === undefined) return existing;
    // Reading from an empty object gives the field's zero value.
    if (field.isIgnoredBefore && isOlder(version, field)) return field.read(Reader.none, field.name);
    const inner = field.table;
    return inner ? mapOneOrMany(existing, (part) => dropIgnoredFields(inner, part, version)) : existing;
  });
}

/** Replaces each field by the result of `change`. The value is copied only if a field changes, which is rare. */
function mapFields(table: AnyTable, value: Model, change: (field: NamedField, existing: unknown) => unknown): Model {
  let changed = value;
  for (const field of fieldsOf(table)) {
    const existing = changed[field.at];
    const now = change(field, existing);
    if (now !== existing) changed = { ...changed, [field.at]: now };
  }
  return changed;
}

/**
 * Keeps the fields that an older client cannot send. An update replaces the whole spec. Fields that the client does not
 * know keep their stored values. Docker resets them, so an old client that only adds a label also removes settings of
 * the service.
 */
export function preserveServiceFields(asked: ServiceSpec, stored: ServiceSpec, version: ApiVersion): ServiceSpec {
  const kept = withoutCleared(preserveNewerFields(serviceSpec, asked, withoutOutdatedReplace(stored, asked), version));
  // The mode never changes, and an older client cannot express a job.
  const isJob = stored.mode?.$case === "replicatedJob" || stored.mode?.$case === "globalJob";
  return isJob && isBelow(version, "1.41") ? { ...kept, mode: stored.mode } : kept;
}

/**
 * `--replace-changed` lets a deploy's project files overwrite edits on the node. That consent covers one version of the
 * files, so it is dropped from each mount for which the request has other files.
 */
function withoutOutdatedReplace(stored: ServiceSpec, asked: ServiceSpec): ServiceSpec {
  const { task } = stored;
  if (!task?.container?.mounts.some(({ replaceChanged }) => replaceChanged)) return stored;
  const mounts = task.container.mounts.map((mount) => {
    const { files = mount.files } = asked.task?.container?.mounts.find(({ target }) => target === mount.target) ?? {};
    return files === mount.files ? mount : { ...mount, replaceChanged: undefined };
  });
  return { ...stored, task: { ...task, container: { ...task.container, mounts } } };
}

/** Removes Skep's own fields where they are empty. A cleared field then equals a field that was never set. */
export function withoutCleared(spec: ServiceSpec): ServiceSpec {
  return clearEmptyFields(serviceSpec, spec as unknown as Model) as unknown as ServiceSpec;
}

function clearEmptyFields(table: AnyTable, value: Model): Model {
  return mapFields(table, value, ({ isSkepOnly, table: inner }, existing) => {
    if (existing === undefined || (isSkepOnly && isCleared(existing))) return undefined;
    return inner ? mapOneOrMany(existing, (part) => clearEmptyFields(inner, part)) : existing;
  });
}

function isCleared(value: unknown): boolean {
  return typeof value === "object" && value !== null ? Object.values(value).every(isZero) : isZero(value);
}

export function preserveClusterFields(asked: ClusterSpec, stored: ClusterSpec, version: ApiVersion): ClusterSpec {
  // The decoder has kept these lists already, so an absent list was emptied on purpose.
  const others = { ...stored, trustedProxies: undefined, proxyProtocol: undefined };
  return preserveNewerFields<ClusterSpec>(swarmSpec, asked, others, version);
}

/** `asked`, with the stored value in each field that is newer than the client and missing in the request. */
function preserveNewerFields<T extends object>(table: AnyTable, asked: T, stored: T, version: ApiVersion): T {
  return mapFields(table, asked as Model, (field, sent) => {
    const existing = (stored as Model)[field.at];
    if (isUnset(field, existing)) return sent;
    // Docker's clients do not know Skep's own fields, whatever their version.
    if (field.isSkepOnly) return sent ?? existing;
    if (isOlder(version, field)) return isUnset(field, sent) ? existing : sent;
    return field.table ? preserveInStruct(field, field.table, sent, existing as Model, version) : sent;
  }) as T;
}

function preserveInStruct(
  { isAtomic = false }: { readonly isAtomic?: boolean },
  table: AnyTable,
  sent: unknown,
  existing: Model,
  version: ApiVersion,
): unknown {
  if (Array.isArray(existing))
    return preserveInList(table, sent as readonly Model[], existing as readonly Model[], version);
  if (sent !== undefined) return preserveNewerFields(table, sent as Model, existing, version);
  // The client left out the whole struct. An atomic one, such as a health check, is then removed with all its fields.
  // Any other struct is emptied, and stays only if it has a field that the client does not know.
  if (isAtomic) return undefined;
  // `go` is the field's type in Docker's source, and `at` its name in the stored spec.
  const pointers = Object.values(table.fields).flatMap(({ at, go }) => (go.startsWith("*") ? [at] : []));
  const empty = Object.fromEntries(
    Object.entries(existing).map(([key, value]) => [key, pointers.includes(key) ? undefined : zeroLike(value)]),
  );
  const kept = preserveNewerFields(table, empty, existing, version);
  return deepEqual(kept, empty) ? undefined : kept;
}

/** Gives each item the values of the stored item that names the same thing. Items of one name pair up in order. */
function preserveInList(
  table: AnyTable,
  sent: readonly Model[],
  existing: readonly Model[],
  version: ApiVersion,
): unknown {
  const known = Map.groupBy(existing.toReversed(), (item) => identityOf(item));
  return sent.map((item) => {
    const before = known.get(identityOf(item))?.pop();
    return before === undefined ? item : preserveNewerFields(table, item, before, version);
  });
}

/** The fields that identify a mount, port, network or external CA. */
function identityOf({ type, source, target, protocol, targetPort, publishedPort, url }: Model): string {
  return JSON.stringify([type, source, target, protocol, targetPort, publishedPort, url]);
}

function isOlder(version: ApiVersion, { since }: NamedField): boolean {
  return since !== undefined && isBelow(version, since);
}

function mapOneOrMany(value: unknown, change: (part: Model) => Model): unknown {
  if (!Array.isArray(value)) return change(value as Model);
  return value.length === 0 ? value : value.map((part: Model) => change(part));
}

/** Whether a field is absent. Behind a pointer, 0 and false are values: a swap of 0 bytes turns swapping off. */
function isUnset({ go }: { readonly go: string }, value: unknown): boolean {
  return go === "*int" || go === "*bool" ? value === undefined : isZero(value);
}

function isZero(value: unknown): boolean {
  if (value === undefined || value === "" || value === 0 || value === false) return true;
  if (Array.isArray(value)) return value.length === 0;
  return typeof value === "object" && value !== null && Object.keys(value).length === 0;
}

function zeroLike(value: unknown): unknown {
  if (Array.isArray(value)) return [];
  return { string: "", number: 0, boolean: false }[typeof value as string];
}
