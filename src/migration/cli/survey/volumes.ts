// The names that the mounts of a service have on the nodes. A source may be a template.
import type { Mount } from "../../../docker/index.ts";
import { expandSource, isLocalVolume, type TemplateFacts } from "../../../model/index.ts";
import type { PlannedService } from "../plan.ts";
import { mountsOf } from "./services.ts";

/** The source for each slot. Parts that depend on the node or the task stay as placeholders. */
export function sourcesOf({ Source }: Mount, service: PlannedService): readonly string[] {
  if (!Source) return [];
  const slots = service.homes.length > 0 ? service.homes.map(({ slot }) => slot) : [1];
  return [...new Set(slots.map((slot) => sourceIn(Source, service, slot)))];
}

export function sourceIn(source: string, service: PlannedService, slot: number, hostname = "NODE"): string {
  const facts = factsOf(service, slot);
  return expandSource(source, { ...facts, node: { ...facts.node, hostname } }) ?? source;
}

/** Whether the mount is a named volume on the node's own disk. */
export function isOnNode({ Type, Source, VolumeOptions }: Mount): boolean {
  const { Name = "", Options } = VolumeOptions?.DriverConfig ?? {};
  return Type === "volume" && Boolean(Source) && isLocalVolume(Name, Options ?? {});
}

/** The volumes that get a home in Skep, although another service has its own copy on another node. */
export function splitVolumes(services: readonly PlannedService[]) {
  const uses = services.flatMap((service) =>
    mountsOf(service.spec)
      .filter(isOnNode)
      .flatMap((mount) => {
        // `homes` has the node of each slot. A volume is one slot's own with a single replica, or a name for each slot.
        const isOwn = service.homes.length === 1 || sourcesOf(mount, service).length > 1;
        return service.homes.map(({ slot, nodeId }) => {
          const volume = sourceIn(mount.Source ?? "", service, slot);
          // A name with the node in it differs from node to node.
          const key = sourceIn(mount.Source ?? "", service, slot, nodeId);
          return { key, volume, service, nodeId, givesHome: isOwn && !mount.ReadOnly };
        });
      }),
  );
  return [...Map.groupBy(uses, ({ key }) => key).values()].flatMap((all) => {
    const home = all.find(({ givesHome }) => givesHome);
    const away = all.filter(({ nodeId }) => nodeId !== home?.nodeId).map(({ service }) => service);
    return home && away.length > 0 ? [{ volume: home.volume, services: [...new Set([home.service, ...away])] }] : [];
  });
}

/**
 * Which of Docker's ids a template in the mount depends on, as in `data-{{.Node.ID}}`. Skep assigns other ids, so the
 * mount would name other data after the migration. It is found by changing one id at a time.
 */
export function idIn(mount: Mount, service: PlannedService): "service" | "node" | "task" | undefined {
  const facts = factsOf(service, 1);
  // A global task has its node's id as its slot.
  const slot = service.spec.Mode.Global || service.spec.Mode.GlobalJob ? "other" : facts.task.slot;
  const changed = {
    service: { ...facts, service: { ...facts.service, id: "other" } },
    node: { ...facts, node: { ...facts.node, id: "other" }, task: { ...facts.task, slot } },
    task: { ...facts, task: { ...facts.task, id: "other", name: "other" } },
  };
  const texts = [mount.Source ?? "", ...Object.values(mount.VolumeOptions?.DriverConfig?.Options ?? {})];
  return (["service", "node", "task"] as const).find((kind) =>
    texts.some((text) => expandSource(text, facts) !== expandSource(text, changed[kind])),
  );
}

function factsOf({ id, name, spec }: PlannedService, slot: number): TemplateFacts {
  return {
    service: { id, name, labels: spec.Labels ?? {} },
    node: { id: "NODE", hostname: "NODE", architecture: "ARCHITECTURE", os: "linux" },
    task: { id: "TASK", name: "TASK", slot: String(slot) },
  };
}
