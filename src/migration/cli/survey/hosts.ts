// Reads from each node what Docker's managers do not know: routes, containers and WireGuard. It changes nothing.

import { mapAtMost } from "../../../base/index.ts";
import { type Client, segment, unlessNotFound } from "../../../cli/client.ts";
import { CliError } from "../../../cli/errors.ts";
import { parseSubnet } from "../../../model/index.ts";
import type { MigrationHost, MigrationHosts } from "../hosts.ts";
import type { PlainContainer, PlannedNode } from "../plan.ts";

export interface HostFacts {
  readonly nodeId: string;
  /** Why the host could not be read. Its lists are then empty. */
  readonly failure?: string;
  /** The destinations of its IPv4 routes, in all tables. */
  readonly routes: readonly string[];
  readonly hasWireGuard: boolean;
  /** The volumes of the running containers of Docker's services. */
  readonly volumes: readonly { readonly serviceId: string; readonly target: string }[];
  readonly containers: readonly (PlainContainer & { readonly isRunning: boolean })[];
}

interface ListedContainer {
  readonly Id: string;
  readonly Names?: readonly string[] | null;
  readonly State?: string;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly Mounts?: readonly { readonly Type?: string; readonly Destination: string }[] | null;
  readonly NetworkSettings?: { readonly Networks?: Readonly<Record<string, ContainerEndpoint>> | null } | null;
}

interface ContainerEndpoint {
  readonly NetworkID?: string;
  readonly Aliases?: readonly string[] | null;
}

const serviceIdLabel = "com.docker.swarm.service.id";
const hostsAtOnce = 16;

/** A user's PATH often lacks the directories of `ip` and `modinfo`. `ip` may be missing before Skep is installed. */
const script = `PATH=$PATH:/usr/sbin:/sbin
ip -4 route show table all || { echo "the program ip is missing: install iproute2" >&2; exit 1; }
{ command -v wg && { [ -d /sys/module/wireguard ] || modinfo wireguard || ip link show skw0; }; } >/dev/null 2>&1 &&
  echo has-wireguard
exit 0`;

/** `attachable`: the ids of the networks that standalone containers can join. */
export function readHosts(
  nodes: readonly PlannedNode[],
  attachable: ReadonlySet<string>,
  hosts: MigrationHosts,
): Promise<readonly HostFacts[]> {
  return mapAtMost(nodes, hostsAtOnce, async (node) => {
    try {
      return await readHost(node.id, attachable, await hosts.of(node));
    } catch (error) {
      if (!(error instanceof CliError)) throw error;
      return { nodeId: node.id, failure: error.message, routes: [], hasWireGuard: false, volumes: [], containers: [] };
    }
  });
}

async function readHost(nodeId: string, attachable: ReadonlySet<string>, host: MigrationHost): Promise<HostFacts> {
  const { code, stdout, stderr } = await host.run(["sh", "-c", script]);
  if (code !== 0) throw new CliError(stderr.trim().split("\n").at(-1) || `its routes could not be read (exit ${code})`);
  const lines = stdout.split("\n");
  const all = await host.engine.get<readonly ListedContainer[]>("/containers/json", { query: { all: true } });
  const plain = all.filter(
    (container) => !container.Labels?.[serviceIdLabel] && endpointsIn(container, attachable).length > 0,
  );
  return {
    nodeId,
    routes: [...new Set(lines.flatMap(destinationOf))],
    hasWireGuard: lines.includes("has-wireguard"),
    volumes: all.filter(({ State }) => State === "running").flatMap(volumesOf),
    containers: (await mapAtMost(plain, 8, (each) => attachmentsOf(each, nodeId, attachable, host.engine))).flat(),
  };
}

/** Parses a route. A line begins with the destination, or with a type such as `local` or `blackhole` before it. */
function destinationOf(line: string): readonly string[] {
  const word = line.split(" ", 2).find((each) => /^\d/.test(each)) ?? "";
  const subnet = word.includes("/") ? word : `${word}/32`;
  return parseSubnet(subnet) ? [subnet] : [];
}

function volumesOf({ Labels, Mounts }: ListedContainer): HostFacts["volumes"] {
  const serviceId = Labels?.[serviceIdLabel];
  if (serviceId === undefined) return [];
  return (Mounts ?? [])
    .filter(({ Type }) => Type === "volume")
    .map(({ Destination }) => ({ serviceId, target: Destination }));
}

function endpointsIn({ NetworkSettings }: ListedContainer, ids: ReadonlySet<string>): readonly ContainerEndpoint[] {
  return Object.values(NetworkSettings?.Networks ?? {}).filter(({ NetworkID = "" }) => ids.has(NetworkID));
}

/** Inspects a container for its networks. The list of containers has no aliases. */
async function attachmentsOf(
  { Id: id, Names, State }: ListedContainer,
  nodeId: string,
  attachable: ReadonlySet<string>,
  engine: Client,
): Promise<HostFacts["containers"]> {
  const details = await unlessNotFound(engine.get<ListedContainer>(`/containers/${segment(id)}/json`));
  return (details ? endpointsIn(details, attachable) : []).map(({ NetworkID = "", Aliases }) => ({
    id,
    name: Names?.[0]?.replace(/^\//, "") ?? id,
    nodeId,
    networkId: NetworkID,
    aliases: Aliases ?? [],
    isRunning: State === "running",
  }));
}
