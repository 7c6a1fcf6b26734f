// The named volumes of an embedded engine. A volume appears when a container mounts it, and has no files.

import { SwarmError } from "../../base/index.ts";
import type { CreateContainer, EngineMount } from "../engine.ts";
import type { EngineVolume } from "../volumes.ts";
import { containerSummary, type EmbeddedContainer } from "./container.ts";
import { rfc3339Nano } from "./times.ts";

type StringMap = Readonly<Record<string, string>>;

interface VolumeOptions {
  readonly Labels?: StringMap;
  readonly DriverConfig?: { readonly Name?: string; readonly Options?: StringMap };
}

export class NamedVolumes {
  readonly #volumes = new Map<string, Omit<EngineVolume, "containers">>();

  /** Makes the volumes that the container mounts, unless they exist. */
  addFor(config: CreateContainer, nowMs: number): void {
    for (const { Source = "", VolumeOptions } of namedMounts(config)) this.add(Source, nowMs, VolumeOptions);
  }

  /** Creates a volume. An existing volume stays as it is. */
  add(name: string, nowMs: number, { Labels = {}, DriverConfig }: VolumeOptions = {}): void {
    if (this.#volumes.has(name)) return;
    this.#volumes.set(name, {
      name,
      driver: DriverConfig?.Name || "local",
      options: DriverConfig?.Options ?? {},
      labels: Labels,
      mountpoint: `/var/lib/docker/volumes/${name}/_data`,
      createdAt: rfc3339Nano(nowMs),
    });
  }

  /** The same object until the volume is removed. */
  get(name: string): Omit<EngineVolume, "containers"> | undefined {
    return this.#volumes.get(name);
  }

  /** All volumes, or only those with these names. */
  describe(containers: readonly EmbeddedContainer[], names?: string | readonly string[]): readonly EngineVolume[] {
    const users = usersByVolume(containers, names === undefined ? undefined : new Set([names].flat()));
    const volumes =
      names === undefined
        ? [...this.#volumes.values()]
        : [names].flat().flatMap((name) => this.#volumes.get(name) ?? []);
    return volumes.map((volume) => ({
      ...volume,
      containers: [...(users.get(volume.name) ?? [])].map(containerSummary),
    }));
  }

  remove(name: string, containers: readonly EmbeddedContainer[]): void {
    const ids = [...(usersByVolume(containers).get(name) ?? [])].map(({ id }) => id);
    if (ids.length > 0)
      throw new SwarmError("FailedPrecondition", `remove ${name}: volume is in use - [${ids.join(", ")}]`);
    this.#volumes.delete(name);
  }
}

function usersByVolume(
  containers: readonly EmbeddedContainer[],
  only?: ReadonlySet<string>,
): ReadonlyMap<string, ReadonlySet<EmbeddedContainer>> {
  const users = new Map<string, Set<EmbeddedContainer>>();
  for (const container of containers)
    for (const { Source = "" } of namedMounts(container.config))
      if (only?.has(Source) ?? true) users.getOrInsert(Source, new Set()).add(container);
  return users;
}

function namedMounts({ HostConfig }: CreateContainer): readonly EngineMount[] {
  return HostConfig.Mounts?.filter(({ Type, Source }) => Type === "volume" && Source) ?? [];
}
