// Compares the networks of a file with those of the swarm. Pure.
import type { Stack, StackNetwork } from "../../../compose/index.ts";
import { type Network, type NetworkCreateRequest, stackLabel } from "../../../docker/index.ts";
import { type DeployRequest, isCompose } from "../request.ts";
import type { Findings } from "./operations.ts";

/** The engine's predefined networks exist on every node. */
export function missingNetworks({ networks }: Stack, all: readonly Network[]): readonly StackNetwork[] {
  return networks.filter(({ name }) => !["host", "bridge", "none"].includes(name) && !swarmNetwork(name, all));
}

/** Refuses a missing external network, and names the options that an existing network does not have. */
export function networkFindings(stack: Stack, request: DeployRequest, all: readonly Network[]): Findings {
  // A network's own `request` is the one that creates it, so an external network has none.
  const refusals = missingNetworks(stack, all).flatMap(({ name, origin, request }) =>
    request ? [] : `${origin}: network "${name}" is declared as external, but ${missingNetworkText(name, all)}`,
  );
  const [first, ...others] = stack.networks.flatMap(({ name, origin, request, isAttachableByDefault }) => {
    const present = swarmNetwork(name, all);
    const options = (present && request ? differences(request, present) : [])
      .filter((option) => !(option === "attachable" && isAttachableByDefault))
      .join(", ");
    return options ? { name, origin, options, isOwn: present?.Labels?.[stackLabel] === stack.name } : [];
  });
  if (first === undefined) return { warnings: [], refusals };
  const removal = isCompose(request) ? `skep compose -p ${stack.name} down` : `skep stack rm ${stack.name}`;
  const fix = first.isOwn
    ? `To apply them, rename the network, or run '${removal}' and deploy again, which keeps no anonymous volume.`
    : "Rename it to create a new network.";
  const listed = others.map(({ name, options }) => `${name} (${options})`).join(", ");
  const warning =
    `${first.origin}: the network ${first.name} already exists, so the changed options (${first.options}) are ignored. ` +
    `${fix}${listed && ` The same applies to: ${listed}`}`;
  return { warnings: [warning], refusals };
}

/** `all` includes the local networks of the manager that responds, whose names it refuses for a swarm network. */
function missingNetworkText(name: string, all: readonly Network[]): string {
  const create = `'skep network create --driver overlay --attachable ${name}'`;
  const local = all.find(({ Name }) => Name === name);
  if (local === undefined)
    return `could not be found in the swarm. Create it with 'skep network create --driver overlay ${name}'.`;
  return (
    `could not be found in the swarm: it is a ${local.Driver} network of one host, which services cannot join. ` +
    `On that host, run 'docker network rm ${name}', and then ${create}. ` +
    `If containers use it, run 'docker network disconnect ${name} CONTAINER' first, and connect them again afterwards.`
  );
}

const swarmNetwork = (name: string, all: readonly Network[]): Network | undefined =>
  all.find(({ Name, Scope }) => Name === name && Scope === "swarm");

/** The Compose keys in which the existing network differs from the file. */
function differences(wanted: NetworkCreateRequest, present: Network): readonly string[] {
  const pools = present.IPAM.Config ?? [];
  const isSame = {
    driver: wanted.Driver === present.Driver,
    internal: (wanted.Internal ?? false) === present.Internal,
    attachable: (wanted.Attachable ?? false) === present.Attachable,
    enable_ipv6: (wanted.EnableIPv6 ?? false) === present.EnableIPv6,
    driver_opts: hasPairs(wanted.Options, present.Options),
    labels: hasPairs(wanted.Labels, present.Labels),
    ipam: (wanted.IPAM?.Config ?? []).every(({ Subnet, IPRange, Gateway }) =>
      pools.some(
        (pool) =>
          pool.Subnet === Subnet && (!IPRange || pool.IPRange === IPRange) && (!Gateway || pool.Gateway === Gateway),
      ),
    ),
  };
  return Object.entries(isSame).flatMap(([key, same]) => (same ? [] : [key]));
}

type Pairs = Readonly<Record<string, string>> | null | undefined;

/** Whether `present` has all of `wanted`, apart from the stack's label. */
export function hasPairs(wanted: Pairs, present: Pairs): boolean {
  return Object.entries(wanted ?? {}).every(([key, value]) => key === stackLabel || present?.[key] === value);
}
