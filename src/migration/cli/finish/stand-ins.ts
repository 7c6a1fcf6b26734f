// Creates placeholder networks under the names of Docker's overlay networks, after a migration. An engine starts a
// container only if the network that it was created with exists, even if the container has since left that network.

import type { Client } from "../../../cli/client.ts";
import { type Network, standInLabel } from "../../../docker/index.ts";

interface Container {
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly HostConfig?: { readonly NetworkMode?: string };
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, unknown>> | null };
}

/** Call it after the engine has left Docker's swarm. */
export async function createStandIns(engine: Client): Promise<void> {
  const networks = await engine.get<readonly Network[]>("/networks");
  const bridges = networks.filter(({ Labels }) => Labels?.["skep.network"]);
  // A standalone container that was moved to one of Skep's networks. `NetworkMode` still names its original network.
  const isOnBridge = ({ Labels, NetworkSettings }: Container): boolean =>
    !Labels?.["com.docker.swarm.task.id"] && bridges.some(({ Name }) => NetworkSettings?.Networks?.[Name]);
  const containers = await engine.get<readonly Container[]>("/containers/json", { query: { all: true } });
  for (const Name of new Set(containers.filter(isOnBridge).map(({ HostConfig }) => HostConfig?.NetworkMode ?? ""))) {
    if (Name === "default" || networks.some((each) => each.Name === Name || each.Id.startsWith(Name))) continue;
    await engine.post("/networks/create", { body: { Name, ConfigOnly: true, Labels: { [standInLabel]: "" } } });
  }
}

/** Removes the stand-ins. The engine rejects Docker's tasks beside a network with their overlay network's name. */
export async function removeStandIns(engine: Client): Promise<void> {
  for (const { Id, Labels } of await engine.get<readonly Network[]>("/networks"))
    if (Labels?.[standInLabel] !== undefined) await engine.delete(`/networks/${Id}`);
}
