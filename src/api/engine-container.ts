// Inspects one container of this node's engine.

import type { Call } from "./call.ts";
import { fetchFromEngine, taskLabel } from "./engine-networks.ts";
import { invalid } from "./texts.ts";

export interface EngineContainer {
  readonly Name?: string;
  readonly State?: { readonly Running?: boolean };
  readonly Config?: { readonly Labels: object | null };
  readonly HostConfig?: {
    readonly Mounts?: readonly { readonly Target: string; readonly VolumeOptions?: object }[] | null;
  };
  readonly Mounts?: readonly MountPoint[] | null;
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, EngineEndpoint>> | null };
}

export interface MountPoint {
  readonly Type: string;
  readonly Name?: string;
  readonly Source?: string;
  readonly Destination: string;
  readonly RW: boolean;
  readonly Propagation?: string;
}

export interface EngineEndpoint {
  readonly IPAMConfig?: { readonly IPv4Address?: string } | null;
}

/** The bound for a response. The engine answers only after a start or stop of the container has ended. */
const inspectMs = 60_000;

/** Undefined: there is no such container. */
export async function engineContainer(call: Call, idOrName: string): Promise<EngineContainer | undefined> {
  // The engine lists names with a slash, and takes them so.
  const name = idOrName.replace(/^\/+/, "");
  if (name === "") return undefined;
  const path = `/containers/${encodeURIComponent(name)}/json`;
  const engineResult = await fetchFromEngine<EngineContainer>(call, "GET", path, "", inspectMs);
  if ("found" in engineResult) return engineResult.found;
  if (engineResult.refusal.status === 404) return undefined;
  throw invalid(`the engine cannot inspect container ${name}: ${engineResult.message}`);
}

export function isTask(container: EngineContainer | undefined): boolean {
  return taskLabel in (container?.Config?.Labels ?? {});
}
