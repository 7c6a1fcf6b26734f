// Connects the standalone containers that are still in an overlay network of Docker's swarm to Skep's network of that
// name.

import type { Client } from "../../../cli/client.ts";
import { CliError } from "../../../cli/errors.ts";
import type { Network } from "../../../docker/index.ts";
import type { NodeHost } from "./nodes.ts";

interface Endpoint {
  readonly Aliases?: readonly string[] | null | undefined;
  readonly IPAMConfig?: { readonly IPv4Address?: string } | null;
}

interface Container {
  readonly Id: string;
  readonly Names?: readonly string[];
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, Endpoint>> | null };
}

/** `manager`: a manager of Skep's swarm. A stopped container migrates, too, because it could not start without its network. */
export async function reconnectPlainContainers(
  { engine, skep, name: node }: NodeHost,
  manager: Client,
  say: (line: string) => void,
): Promise<void> {
  const ofSwarm = (await manager.get<readonly Network[]>("/networks")).filter(({ Scope }) => Scope === "swarm");
  const ofEngine = (await engine.get<readonly Network[]>("/networks")).filter(({ Scope }) => Scope !== "swarm");
  // If the engine has a local network of the same name, a container in it is not in the overlay network.
  const networks = ofSwarm.filter(({ Name }) => !ofEngine.some((other) => other.Name === Name));
  for (const listed of await engine.get<readonly Container[]>("/containers/json", { query: { all: true } })) {
    const { Id: Container, Labels, Names, NetworkSettings } = listed;
    if (Labels?.["com.docker.swarm.task.id"]) continue;
    const name = Names?.[0]?.slice(1) ?? Container;
    for (const { Id, Name } of networks.filter((each) => NetworkSettings?.Networks?.[each.Name])) {
      try {
        // The container is inspected, because the list of containers omits network aliases.
        const joined = (await engine.get<Container>(`/containers/${Container}/json`)).NetworkSettings?.Networks ?? {};
        const { Aliases, IPAMConfig } = joined[Name] ?? {};
        const body = { Container, EndpointConfig: { Aliases, ...(IPAMConfig?.IPv4Address && { IPAMConfig }) } };
        // The engine knows Skep's network as NAME.ID. An earlier run may have connected the container already.
        if (!joined[`${Name}.${Id}`]) await connectOnce(skep, Id, body);
        await engine.post(`/networks/${encodeURIComponent(Name)}/disconnect`, { body: { Container, Force: true } });
        say(`Container ${name} on ${node} is now in Skep's network ${Name}.`);
      } catch (error) {
        if (!(error instanceof CliError)) throw error;
        const remedy = `Disconnect it with 'docker network disconnect', or remove it, and run 'skep move finish' again.`;
        throw new CliError(
          `cannot move container ${name} on ${node} to Skep's network ${Name}: ${error.message}\n${remedy}`,
        );
      }
    }
  }
}

/** Connects a container. The second try asks for no address, as Docker's choice is outside Skep's subnet. */
async function connectOnce(skep: Client, networkId: string, body: { Container: string; EndpointConfig: Endpoint }) {
  const path = `/networks/${networkId}/connect`;
  const { IPAMConfig, ...anyAddress } = body.EndpointConfig;
  await skep.post(path, { body }).catch((error: unknown) => {
    if (!IPAMConfig || !(error instanceof CliError)) throw error;
    return skep.post(path, { body: { ...body, EndpointConfig: anyAddress } });
  });
}
