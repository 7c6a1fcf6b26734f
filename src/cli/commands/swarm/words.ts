// Texts that several swarm subcommands share: how to join, and how to unlock.

import type { Node, Swarm, UnlockKey } from "../../../docker/index.ts";
import { hiddenValue } from "../../../model/index.ts";
import type { Client } from "../../client.ts";
import { segment } from "../../client.ts";
import { CliError } from "../../errors.ts";

export type JoinRole = "worker" | "manager";

/** Undefined when the node is not a manager that others could join. */
export async function joinCommand(client: Client, nodeId: string, role: JoinRole): Promise<string | undefined> {
  const node = await client.get<Node>(`/nodes/${segment(nodeId)}`);
  if (node.ManagerStatus === undefined) return undefined;
  const { JoinTokens } = await swarmWithTokens(client);
  const token = role === "worker" ? JoinTokens.Worker : JoinTokens.Manager;
  return (
    `To add a ${role} to this swarm, run the following command:\n\n` +
    `    skep swarm join --token ${token} ${node.ManagerStatus.Addr}\n\n`
  );
}

/** Reads the swarm, which needs an admin. Other roles get the swarm with a placeholder for each token. */
export async function swarmWithTokens(client: Client): Promise<Swarm> {
  const swarm = await client.get<Swarm>("/swarm");
  if (swarm.JoinTokens.Worker === hiddenValue)
    throw new CliError("permission denied: join tokens require the admin role");
  return swarm;
}

export async function unlockText(client: Client): Promise<string> {
  return unlockKeyText((await client.get<UnlockKey>("/swarm/unlockkey")).UnlockKey);
}

export function unlockKeyText(key: string): string {
  return (
    "To unlock a swarm manager after it restarts, run the `skep swarm unlock`\n" +
    `command and provide the following key:\n\n    ${key}\n\n` +
    "Remember to store this key in a password manager, since without it you\n" +
    "will not be able to restart the manager.\n"
  );
}
