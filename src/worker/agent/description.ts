// The description that a node sends to the leader, made from its engine's own.

import type { WallTime } from "../../base/index.ts";
import type { EngineInfo } from "../../engine/index.ts";
import type { DockerConflict, NodeDescription, OverlayAbility, TlsInfo } from "../../gen/skep/v1/objects.ts";
import type { GenericResource } from "../../gen/skep/v1/specs.ts";

/** The daemon's part of the description. */
export interface DaemonFacts {
  /** The value of `--name`; the engine's host name when absent. */
  readonly name?: string;
  readonly skepVersion: string;
  /** The highest format level this daemon can read. */
  readonly level: number;
  readonly bootId?: string;
  readonly instanceId?: string | undefined;
  readonly tlsInfo?: TlsInfo;
  /** Why this node's manager does not run although it should. */
  readonly managerError?: string | undefined;
  readonly rebootRequiredSince?: WallTime | undefined;
  readonly hasOutdatedEngine?: boolean | undefined;
}

export function describeNode(
  engine: EngineInfo,
  daemon: DaemonFacts,
  overlay: OverlayAbility,
  conflicts: readonly DockerConflict[] = [],
): NodeDescription {
  return {
    hostname: daemon.name ?? engine.hostname,
    platform: { architecture: engine.architecture, os: engine.os },
    resources: {
      nanoCpus: engine.nanoCpus,
      memoryBytes: engine.memoryBytes,
      generic: engine.genericResources.map(genericResource),
    },
    engine: {
      version: engine.version,
      labels: engine.labels,
      plugins: engine.plugins.map(({ type, name }) => ({ type, name })),
    },
    tlsInfo: daemon.tlsInfo,
    skepVersion: daemon.skepVersion,
    level: daemon.level,
    managerError: daemon.managerError ?? "",
    overlay,
    ...(daemon.rebootRequiredSince && { rebootRequiredSince: daemon.rebootRequiredSince }),
    ...(daemon.hasOutdatedEngine && { hasOutdatedEngine: true }),
    ...(daemon.bootId && { bootId: daemon.bootId }),
    ...(daemon.instanceId && { instanceId: daemon.instanceId }),
    dockerSwarm: engine.inSwarm || conflicts.length > 0 ? { isMember: engine.inSwarm, conflicts } : undefined,
  };
}

function genericResource(resource: EngineInfo["genericResources"][number]): GenericResource {
  return "named" in resource
    ? { kind: resource.kind, amount: { $case: "named", value: resource.named } }
    : { kind: resource.kind, amount: { $case: "discrete", value: resource.discrete } };
}
