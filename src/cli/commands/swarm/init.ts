// `skep swarm init`
import { splitHostPort } from "../../../base/index.ts";
import type { Info, InitRequest } from "../../../docker/index.ts";
import { defaultDataPathPort, isPrivateAddress } from "../../../model/index.ts";
import type { Client } from "../../client.ts";
import { verb } from "../../command.ts";
import { CliError } from "../../errors.ts";
import { oneOf, text, toggle, uint32 } from "../../flags/basic.ts";
import {
  addressPools,
  availabilities,
  defaultListenAddr,
  listenAddress,
  parseAvailability,
} from "../../flags/swarm.ts";
import { provisionFlags } from "../../machines/install.ts";
import { createSwarm } from "./create.ts";
import { editedSpec, emptySpec, specFlags } from "./spec.ts";
import { joinCommand, unlockText } from "./words.ts";

const flags = {
  ...specFlags,
  ...provisionFlags,
  "advertise-addr": text('Advertised address (format: "<ip|interface>[:port]")'),
  autolock: toggle("Enable manager autolocking (requiring an unlock key to start a stopped manager)"),
  availability: oneOf(availabilities, 'Availability of the node ("active", "pause", "drain")', { shown: '"active"' }),
  "data-path-addr": text('Address or interface to use for data path traffic (format: "<ip|interface>")'),
  "data-path-port": uint32(
    "Port number to use for data path traffic (1024 - 49151). If no value is set or is set to 0, the default port (4789) is used.",
  ),
  "default-addr-pool": addressPools("default address pool in CIDR format"),
  "default-addr-pool-mask-length": uint32("default address pool subnet mask length", { shown: "24" }),
  "force-new-cluster": toggle("Force create a new cluster from current state"),
  "listen-addr": listenAddress('Listen address (format: "<ip|interface>[:port]")'),
};

const defaultSubnetSize = 24;

export const init = verb({
  name: "init",
  use: "[OPTIONS] [ssh://[USER@]HOST]",
  about: "Initialize a swarm",
  examples: [
    {
      about: "Install Docker Engine and Skep on a new host, and create a swarm there",
      command: "skep swarm init ssh://root@203.0.113.1",
    },
    {
      about: "Create a swarm with this host as its first manager",
      command: "skep swarm init --advertise-addr 10.0.0.1",
    },
  ],
  args: { min: 0, max: 1 },
  hostArgumentAt: 0,
  flags,
  async run({ flags: given, args: [url], client, io }) {
    const sshFlag = Object.keys(provisionFlags).find((name) => name in given);
    if (url === undefined && sshFlag !== undefined) throw new CliError(`--${sshFlag} requires an ssh:// argument`);
    if (url !== undefined && given["force-new-cluster"] === true)
      throw new CliError("--force-new-cluster takes no argument: specify the manager with -H");
    // With `--force-new-cluster` a manager keeps its addresses, unless others are given.
    const listenDefault = given["force-new-cluster"] === true ? await knownListenAddr(client) : defaultListenAddr;
    const body: InitRequest = {
      ListenAddr: given["listen-addr"] ?? listenDefault,
      AdvertiseAddr: given["advertise-addr"] ?? "",
      DataPathAddr: given["data-path-addr"] ?? "",
      DataPathPort: given["data-path-port"] ?? 0,
      ForceNewCluster: given["force-new-cluster"] ?? false,
      Spec: await editedSpec(emptySpec, given, io),
      AutoLockManagers: given.autolock ?? false,
      Availability: parseAvailability(given.availability),
      DefaultAddrPool: given["default-addr-pool"] ?? [],
      SubnetSize: given["default-addr-pool-mask-length"] ?? defaultSubnetSize,
    };
    if (url !== undefined) {
      const { initFirstHost } = await import("./first-host.ts");
      return await initFirstHost(url, body, given, io);
    }
    const nodeId = await createSwarm(client, body, io);
    const command = await joinCommand(client, nodeId, "worker");
    if (command !== undefined) {
      io.stdout.write(command);
      io.stdout.write(
        "To add a manager to this swarm, run 'skep swarm join-token manager' and follow the instructions.\n",
      );
      io.stdout.write(portsText(command, body.DataPathPort || defaultDataPathPort));
    }
    if (given.autolock === true) io.stdout.write(await unlockText(client));
  },
});

/** `command` ends with the manager's address. */
function portsText(command: string, udpPort: number): string {
  const { host = "", port } = splitHostPort(command.trim().split(" ").at(-1) ?? "", 0) ?? {};
  const outside = isPrivateAddress(host)
    ? `Hosts outside the private network of ${host} must use this host's public address to join.\n`
    : "";
  return `\nOpen ${port}/tcp to the managers. Between the nodes, open ${udpPort + 1}/udp on the internet, and ${udpPort}/udp in a private network.\n${outside}`;
}

/** "" tells the daemon to keep a member's address. */
async function knownListenAddr(client: Client): Promise<string> {
  const { Swarm } = await client.get<Info>("/info");
  return Swarm.LocalNodeState === "inactive" ? defaultListenAddr : "";
}
