// Protects a volume from `docker volume prune`, which spares only the volumes that a container mounts. The volume gets
// a placeholder container that never starts, needs no image, and does not count as a user of the volume.

import { tryParseJson } from "../../base/index.ts";
import { bounds } from "../bounds.ts";
import { type EngineApi, ignoreNotFound, labelFilter } from "./api.ts";
import { parseContainerSummary } from "./container.ts";
import { path } from "./http.ts";
import { items } from "./json.ts";

export const protectorLabel = "skep.protector";
const namePrefix = "skep-newer-copy.";

export async function protectVolumes(
  api: EngineApi,
  owner: string,
  names: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const request = { what: "protect volumes", signal, boundMs: bounds.workMs };
  const Labels = { [protectorLabel]: owner };
  const query = { all: "1", filters: JSON.stringify({ label: labelFilter(Labels) }) };
  const list = await api.send("GET", "/containers/json", { ...request, query });
  const present = items(tryParseJson(list.body)).map((each) =>
    parseContainerSummary(each).name.slice(namePrefix.length),
  );
  for (const name of present) if (!names.includes(name)) await unprotectVolume(api, name, signal);
  for (const Source of names.filter((name) => !present.includes(name))) {
    const Mounts = [{ Type: "volume", Source, Target: "/data", ReadOnly: true, VolumeOptions: { NoCopy: true } }];
    const body = { Cmd: ["none"], Labels, HostConfig: { NetworkMode: "none", Mounts } };
    // The host may have protected the volume as an earlier node.
    await unprotectVolume(api, Source, signal);
    await api.send("POST", "/containers/create", { ...request, query: { name: namePrefix + Source }, body });
  }
}

/** Resolves with whether the volume was protected. */
export async function unprotectVolume(api: EngineApi, name: string, signal: AbortSignal): Promise<boolean> {
  const request = { what: `unprotect volume ${name}`, signal, boundMs: bounds.workMs };
  return (await ignoreNotFound(api.send("DELETE", path`/containers/${namePrefix + name}`, request))) !== undefined;
}
