// Adds hosts to the swarm. It changes no host until all hosts have passed the checks, and a second run goes on where the
// first stopped. The join token travels only in the body of a request.

import { escapeControls, parseIpv4, splitHostPort } from "../../../base/index.ts";
import type { Info, JoinRequest, Node, SiteRoute, Swarm } from "../../../docker/index.ts";
import { type Client, segment } from "../../client.ts";
import type { CommandContext } from "../../command.ts";
import { checkHosts, type Diagnostic } from "../../doctor/index.ts";
import { CliError, ignoreCliError } from "../../errors.ts";
import { parseAvailability } from "../../flags/swarm.ts";
import { onEachHost } from "../../machines/each-host.ts";
import { type Machine, machineAt, machineOf } from "../../machines/machine.ts";
import { nodeBlocker, nodeName } from "../../machines/node-state.ts";
import { type HostPlan, planHost, provision } from "../../machines/provision.ts";
import { Releases } from "../../machines/releases.ts";
import { readyMs, settledMembership, waitUntilClear } from "../../machines/wait.ts";
import { swarmWithTokens } from "../swarm/words.ts";
import type { AddFlags } from "./add-flags.ts";
import { checkHostnames } from "./add-hostnames.ts";
import { checkVersions } from "./add-versions.ts";

interface Candidate extends HostPlan {
  /** Set if the host is in this swarm already. */
  readonly node: Node | undefined;
}

export async function addNodes(urls: readonly string[], flags: AddFlags, context: CommandContext): Promise<void> {
  const { client, io } = context;
  const machines = [...new Set(urls)].map((url) => machineAt(url, io));
  checkFlags(flags, machines.length);
  const swarm = await swarmWithTokens(client);
  const releases = new Releases(flags.release, io, machineOf(client, io));
  const candidates = await onEachHost(machines, async (machine): Promise<Candidate> => {
    const plan = await planHost(machine, flags, releases);
    // "none": the host's daemon already responds, so it may be in a swarm.
    return { ...plan, node: plan.daemon.step === "none" ? await memberOn(machine, flags, context) : undefined };
  });
  await checkVersions(candidates, context);
  const managerAddress = await addressOf(client);
  const joining = candidates.filter(({ node }) => node === undefined);
  await checkHostnames(joining, context);
  const fresh = joining.map(({ machine }) => machine);
  const isChecked = fresh.length > 0 && flags["skip-checks"] !== true;
  await provision(
    candidates,
    async () => (isChecked ? findFaults(fresh, swarm, managerAddress, flags, context) : []),
    io,
  );
  // Hosts join one at a time, because Raft adds one manager at a time.
  for (const { machine } of candidates) await join(machine, managerAddress, flags, context);
  if (flags.role !== "manager") return;
  const managers = (await client.get<readonly Node[]>("/nodes")).filter(({ ManagerStatus }) => ManagerStatus);
  if (managers.length === 2)
    io.stderr.write("WARNING: With two managers, the swarm loses quorum if either one fails. Add a third manager.\n");
}

function checkFlags(flags: AddFlags, hosts: number): void {
  if (flags.role !== undefined && flags.role !== "worker" && flags.role !== "manager")
    throw new CliError(`invalid role ${JSON.stringify(flags.role)}, only worker and manager are supported`);
  parseAvailability(flags.availability);
  for (const name of ["advertise-addr", "data-path-addr"] as const) {
    const host = splitHostPort(flags[name] ?? "", 0)?.host ?? "";
    const isAddress = parseIpv4(host) !== undefined;
    if (isAddress && hosts > 1)
      throw new CliError(
        `--${name}: several hosts cannot share an address; specify an interface, or add one host at a time`,
      );
  }
}

/** Where the asked manager listens for nodes. */
async function addressOf(client: Client): Promise<string> {
  const { NodeID } = (await client.get<Info>("/info")).Swarm;
  const address = (await client.get<Node>(`/nodes/${segment(NodeID)}`)).ManagerStatus?.Addr;
  if (address === undefined) throw new CliError("This node is no longer a manager: run the command on another manager");
  return address;
}

/** The host's node in this swarm, or undefined if the host is in no swarm. Throws if it cannot become such a node. */
async function memberOn(machine: Machine, flags: AddFlags, { client, io }: CommandContext): Promise<Node | undefined> {
  const { LocalNodeState: state, NodeID } = await settledMembership(machine, io);
  if (state === "inactive") return undefined;
  const node = (await client.get<readonly Node[]>("/nodes")).find(({ ID }) => ID === NodeID);
  if (node === undefined)
    throw new CliError(
      `${machine.name} is in another swarm, or was removed from this one. ` +
        `To stop its tasks and make it leave that swarm, run: skep -H ${machine.name} swarm leave --force`,
    );
  if (flags.role !== undefined && node.Spec.Role !== flags.role) {
    const command = `skep node ${flags.role === "manager" ? "promote" : "demote"} ${nodeName(node)}`;
    throw new CliError(`${machine.name} is already a ${node.Spec.Role} of this swarm. To change that, run: ${command}`);
  }
  return node;
}

/**
 * Checks the hosts before they are added. The asked manager takes part in the probes if it allows that. Its other
 * findings are no reason to refuse a host.
 */
async function findFaults(
  machines: readonly Machine[],
  swarm: Swarm,
  managerAddress: string,
  flags: AddFlags,
  { client, io }: CommandContext,
): Promise<readonly Diagnostic[]> {
  const own = machineOf(client, io);
  const hasRoot = (await own?.run(["true"], { asRoot: true, mayFail: true }))?.code === 0;
  const { host: address = "", port: tcpPort } = splitHostPort(managerAddress, 0) ?? {};
  const advertised = splitHostPort(flags["advertise-addr"] ?? "", 0)?.host ?? "";
  const targets = [
    ...(own !== undefined && hasRoot ? [{ machine: own, name: own.name, address, isManager: true }] : []),
    ...machines.map((machine) => ({
      machine,
      name: machine.name,
      ...(parseIpv4(advertised) === undefined ? {} : { address: advertised }),
      isManager: flags.role === "manager",
    })),
  ];
  const sites = await client.get<readonly SiteRoute[]>("/skep/v1/sites").catch(ignoreCliError);
  const options = {
    tcpPort,
    udpPort: swarm.DataPathPort,
    pools: swarm.DefaultAddrPool ?? undefined,
    joinsSites: Boolean(sites?.length),
  };
  if (!hasRoot)
    io.stderr.write("WARNING: The manager's ports were not checked, because that requires root on the manager.\n");
  const blocksJoin = ({ Host, Check, Severity, Since }: Diagnostic): boolean => {
    // The problems of the swarm do not hold up a new host, which may be their remedy.
    const isSwarmProblem = Since !== undefined;
    if (Severity === "ok" || isSwarmProblem) return false;
    const isOfManager = Host === own?.name;
    return !isOfManager || Check === "ports" || Check === "mtu";
  };
  return (await checkHosts(targets, options, io)).filter(blocksJoin);
}

async function join(machine: Machine, managerAddress: string, flags: AddFlags, context: CommandContext): Promise<void> {
  const { client, io } = context;
  // A daemon that has just started may have an earlier membership, and two URLs may name one host.
  const member = await memberOn(machine, flags, context);
  if (member === undefined) {
    const { JoinTokens } = await client.get<Swarm>("/swarm");
    const body: JoinRequest = {
      // A swarm that migrated from Docker listens on another port.
      ListenAddr: `0.0.0.0:${splitHostPort(managerAddress, 0)?.port}`,
      AdvertiseAddr: flags["advertise-addr"] ?? "",
      DataPathAddr: flags["data-path-addr"] ?? "",
      RemoteAddrs: [managerAddress],
      JoinToken: flags.role === "manager" ? JoinTokens.Manager : JoinTokens.Worker,
      Availability: parseAvailability(flags.availability),
    };
    await machine
      .skep()
      .post("/swarm/join", { body })
      .catch((error: unknown) => {
        throw error instanceof CliError ? new CliError(`${machine.name} did not join: ${error.message}`) : error;
      });
  }
  const path = `/nodes/${segment((await machine.skep().get<Info>("/info")).Swarm.NodeID)}`;
  const blocker = await waitUntilClear(io, readyMs, async (signal) =>
    nodeBlocker(await client.until(signal).get<Node>(path)),
  );
  if (blocker !== undefined)
    throw new CliError(
      `${machine.name} is in the swarm, but ${escapeControls(blocker)}. Run: skep doctor ${machine.name}`,
    );
  const node = await client.get<Node>(path);
  const what = member === undefined ? "joined the swarm as" : "is already in the swarm as";
  io.stdout.write(`${machine.name}: ${nodeName(node)} ${what} a ${node.Spec.Role}\n`);
}
