// Connects to the hosts of a migration: the one that the user names, and the other nodes of its Docker swarm.
import { escapeControls } from "../../base/index.ts";
import type { Client } from "../../cli/client.ts";
import type { CommandContext } from "../../cli/command.ts";
import { CliError, ignoreCliError } from "../../cli/errors.ts";
import { skepSocket } from "../../cli/host.ts";
import { type Machine, machineAt, machineOf } from "../../cli/machines/machine.ts";
import { machineOfNode, refuseUnknownNodes, type SshFlags, sshFlags } from "../../cli/machines/nodes.ts";
import type { Info, Node, SwarmInfo, SystemStatus } from "../../docker/index.ts";
import type { MigrationHost, MigrationHosts } from "./hosts.ts";

export const hostFlags = sshFlags;

/** Splits `[ssh://HOST] [GROUP...]`. The first argument is the host if it starts with a URL scheme. */
export function splitArguments(args: readonly string[]): { url: string | undefined; names: readonly string[] } {
  const hasUrl = /^[a-z+]+:\/\//.test(args[0] ?? "");
  return { url: hasUrl ? args[0] : undefined, names: args.slice(hasUrl ? 1 : 0) };
}

/** Connects to the first host. Without `url`, the first host is that of `-H`, or this machine. */
export async function connect(
  url: string | undefined,
  flags: SshFlags,
  context: CommandContext,
): Promise<MigrationHosts> {
  const { client, io } = context;
  const machine = url === undefined ? machineOf(client, io) : machineAt(url, io);
  if (machine === undefined)
    throw new CliError("migration does not support tcp:// addresses: specify a manager as ssh://USER@HOST");
  // The CLI's own connection may lead to Skep or, as DOCKER_HOST usually does, to the old swarm's engine. It is reused
  // for whichever it is.
  const given = url === undefined ? await client.negotiate().catch(ignoreCliError) : undefined;
  const first = await hostOf(machine, given?.isSkep === false ? { engine: client } : given && { skep: client });
  let nodes: Promise<readonly Node[]> | undefined;
  let firstId: Promise<string | undefined> | undefined;
  const hosts = new Map<string, Promise<MigrationHost>>();
  const reach = async (id: string, hostname: string): Promise<MigrationHost> => {
    nodes ??= first.engine.get<readonly Node[]>("/nodes");
    firstId ??= swarmInfo(first.engine).then(({ NodeID }) => NodeID);
    const [all, own] = await Promise.all([nodes, firstId]);
    refuseUnknownNodes(all, flags);
    if (id === own) return first;
    const name = escapeControls(hostname);
    const node = all.find(({ ID }) => ID === id);
    if (node === undefined) throw new CliError(`node ${name} is no longer in the Docker swarm`);
    const host = await hostOf(machineOfNode(node, machine, flags, io));
    if ((await swarmInfo(host.engine)).NodeID === id) return host;
    throw new CliError(
      `${host.machine.name} is not the node ${name}: specify that node's SSH address with --ssh ${id}=ssh://USER@HOST`,
    );
  };
  return {
    first,
    of: ({ id, hostname }) =>
      hosts.getOrInsertComputed(id, () =>
        reach(id, hostname).catch((error: unknown) => {
          hosts.delete(id);
          nodes = firstId = undefined;
          throw error;
        }),
      ),
  };
}

/** The place of an engine in Docker's swarm, or of a daemon in Skep's. */
export async function swarmInfo(client: Client): Promise<SwarmInfo> {
  return (await client.get<Info>("/info")).Swarm;
}

/** Completes the pair of clients for a machine, one for its Docker Engine and one for its Skep daemon. */
async function hostOf(machine: Machine, given: { engine?: Client; skep?: Client } = {}): Promise<MigrationHost> {
  const skep = given.skep ?? machine.skep(given.engine && skepSocket);
  return {
    address: machine.ssh && machine.name,
    machine,
    engine: given.engine ?? machine.engine(given.skep && (await enginePathOf(skep))),
    skep,
    run: (argv) => machine.run(argv, { mayFail: true }),
  };
}

/** Finds the engine's socket. A daemon on another socket than the usual one may also use another engine. */
async function enginePathOf(skep: Client): Promise<string | undefined> {
  const status = await skep.get<SystemStatus>("/skep/v1/status").catch(ignoreCliError);
  return /^unix:\/\/(.+)$/s.exec(status?.Node.Engine.Address ?? "")?.[1];
}
