// `skep swarm init ssh://…`: turns a bare host into the first manager. Each step is skipped if an earlier run did it.
import type { Info, InitRequest } from "../../../docker/index.ts";
import { CliError } from "../../errors.ts";
import type { Io } from "../../io.ts";
import {
  dnsRecordText,
  findAddress,
  prepareFirstManager,
  reportWebPorts,
  saveHost,
  waitUntilReady,
} from "../../machines/first-manager.ts";
import type { ProvisionFlags } from "../../machines/install.ts";
import { type Machine, machineAt } from "../../machines/machine.ts";
import { settledMembership } from "../../machines/wait.ts";
import { createSwarm } from "./create.ts";
import { unlockText } from "./words.ts";

export async function initFirstHost(url: string, request: InitRequest, flags: ProvisionFlags, io: Io): Promise<void> {
  const machine = machineAt(url, io);
  const client = machine.skep();
  await prepareFirstManager(machine, request, { flags, isMember: () => isManager(machine, io) }, io);
  const address = await findAddress(machine, request, io);
  if (await isManager(machine, io)) {
    io.stdout.write(`${machine.name} is already a manager. The settings of its swarm were not changed.\n`);
  } else {
    await createSwarm(
      client,
      { ...request, ...(address.advertised && { FallbackAdvertiseAddr: address.advertised }) },
      io,
    );
  }
  const { NodeID, NodeAddr, Cluster } = (await client.get<Info>("/info")).Swarm;
  if (request.AutoLockManagers && Cluster?.Spec.EncryptionConfig?.AutoLockManagers)
    io.stdout.write(await unlockText(client));
  await waitUntilReady(client, NodeID, io);
  const skep = await saveHost(url, "if none is saved", io);
  await reportWebPorts(machine, address.forSites(NodeAddr), io);
  io.stdout.write(
    `\nCreate this DNS record for each site:\n\n${dnsRecordText(address.forSites(NodeAddr))}` +
      `To deploy a Compose file, run '${skep} compose up -d' in its directory.\n` +
      `To add a node, run '${skep} node add ssh://USER@HOST'.\n`,
  );
}

/** False for a host that is in no swarm. Throws for any other member. */
async function isManager(machine: Machine, io: Io): Promise<boolean> {
  const { LocalNodeState: state, ControlAvailable } = await settledMembership(machine, io);
  if (state === "inactive") return false;
  if (ControlAvailable) return true;
  throw new CliError(
    `${machine.name} is already part of a swarm, but is not a working manager. Run: skep doctor ${machine.name}`,
  );
}
