// Keeps a task's secrets and configs out of `--volumes-from`. They are bind mounts, and the engine would hand on every
// mount. So the request names the other mounts one by one instead.

import { type Json, type JsonObject, objectAt, parseJson, Reader, withFields } from "../../docker/index.ts";
import { isPayloadFile } from "../../model/index.ts";
import type { Call } from "../call.ts";
import { printable } from "../decode/body.ts";
import { type EngineContainer, engineContainer, type MountPoint } from "../engine-container.ts";
import { invalid } from "../texts.ts";

const modes: ReadonlySet<string> = new Set(["ro", "rw", "z", "Z", "consistent", "cached", "delegated"]);

export interface MountSource {
  readonly container: EngineContainer;
  readonly isReadOnly: boolean;
}

/** The same object if no source has secrets or configs. */
export async function withoutInheritedPayloads(call: Call, body: JsonObject): Promise<JsonObject> {
  const entries = hostConfigOf(body).field("VolumesFrom");
  const sources: MountSource[] = [];
  for (const entry of Array.isArray(entries) ? entries : []) {
    const [name = "", ...mode] = String(entry).split(":");
    const container = await engineContainer(call, name);
    // The engine refuses the request in its own words.
    if (container === undefined) return body;
    sources.push({ container, isReadOnly: isReadOnlyMode(mode.join(":")) });
  }
  const hasPayloads = sources.some(({ container }) => container.Mounts?.some(isPayload));
  return hasPayloads ? withMountsOf(body, sources) : body;
}

/** As in the engine, a later source wins over an earlier source, and the container's own mounts win over all. */
export function withMountsOf(body: JsonObject, sources: readonly MountSource[]): JsonObject {
  const host = hostConfigOf(body);
  const inherited = new Map<string, object>();
  for (const source of sources) {
    for (const point of source.container.Mounts ?? []) {
      if (!isPayload(point)) inherited.set(cleanPath(point.Destination), toMount(point, source));
    }
  }
  for (const target of targetsIn(host)) inherited.delete(cleanPath(target));
  const own = host.field("Mounts");
  const added: Json[] = [...inherited.values()].map((mount) => parseJson(JSON.stringify(mount)));
  const Mounts = [...(Array.isArray(own) ? own : []), ...added];
  const changed = withFields(host, { VolumesFrom: [], Mounts });
  return host === body ? changed : withFields(body, { HostConfig: changed });
}

/** The host settings of a request. Without `HostConfig`, older engines read its fields from the top level. */
function hostConfigOf(body: JsonObject): JsonObject {
  return body.field("HostConfig") ? objectAt(body, "HostConfig") : body;
}

function toMount(point: MountPoint, { container, isReadOnly }: MountSource): object {
  const { Type, Destination: Target, Propagation } = point;
  const requested = container.HostConfig?.Mounts?.find((mount) => cleanPath(mount.Target) === cleanPath(Target));
  const mount = { ...requested, Type, Target, ReadOnly: isReadOnly || !point.RW };
  if (Type === "volume") {
    return { ...mount, Source: point.Name, VolumeOptions: { ...requested?.VolumeOptions, NoCopy: true } };
  }
  if (Type !== "bind" || requested) return mount;
  // A default propagation is left out, because the engine chooses it by where the source lies on the host.
  const isDefault = !Propagation || Propagation === "rprivate";
  return { ...mount, Source: point.Source, ...(!isDefault && { BindOptions: { Propagation } }) };
}

function targetsIn(host: JsonObject): readonly string[] {
  const fields = new Reader(host, "HostConfig");
  return [
    ...fields.texts("Binds").map((bind) => bind.split(":")[1] ?? bind),
    ...fields.objects("Mounts").map((mount) => mount.text("Target")),
    ...objectAt(host, "Tmpfs").entries.map(([target]) => target),
  ];
}

function isReadOnlyMode(mode: string): boolean {
  const words = mode === "" ? [] : mode.split(",");
  if (words.every((word) => modes.has(word))) return words.includes("ro");
  throw invalid(`invalid mode: ${printable(mode)}`);
}

function isPayload({ Type, Source = "" }: MountPoint): boolean {
  return Type === "bind" && isPayloadFile(Source);
}

function cleanPath(path: string): string {
  return `/${path
    .split("/")
    .filter((part) => part !== "" && part !== ".")
    .join("/")}`;
}
