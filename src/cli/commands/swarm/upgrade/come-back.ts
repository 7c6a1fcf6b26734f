// Waits until a restarted node works again. The leader still shows such a node as Ready, so the node is asked too.
import type { Node, SystemStatus, UnlockKey } from "../../../../docker/index.ts";
import { type Client, segment } from "../../../client.ts";
import type { CommandContext } from "../../../command.ts";
import { readInstallation } from "../../../machines/installation.ts";
import { lacksSession, nodeBlocker } from "../../../machines/node-state.ts";
import { waitUntilClear } from "../../../machines/wait.ts";
import { runsBuild, type Target } from "./survey.ts";

/** One process must work for this long. That is longer than the leader takes to notice a silent manager. */
const steadyMs = 3_000;

/** Undefined when the node is back, or the reason why it is not. It unlocks a locked manager with `key`. */
export function comeBack(
  target: Target,
  key: UnlockKey,
  timeoutMs: number,
  { client, io }: CommandContext,
): Promise<string | undefined> {
  let steady: { readonly pid: number; readonly sinceMs: number } | undefined;
  return waitUntilClear(io, timeoutMs + steadyMs, async (signal) => {
    const before = steady;
    steady = undefined;
    const blocker = await blockerOf(target, key, client.until(signal), signal);
    if (blocker !== undefined) return blocker;
    const installation = await readInstallation(target.machine);
    if (!runsBuild(installation, target.build))
      return "skep.service is not running the newly installed binary: see 'systemctl cat skep'";
    steady = before?.pid === installation.pid ? before : { pid: installation.pid, sinceMs: io.monotonic() };
    return io.monotonic() - steady.sinceMs >= steadyMs ? undefined : "its daemon does not stay running";
  });
}

async function blockerOf(
  { node, machine }: Target,
  key: UnlockKey,
  manager: Client,
  signal: AbortSignal,
): Promise<string | undefined> {
  const daemon = machine.skep().until(signal);
  // The swarm's Raft index is read before the node's own. A busy swarm would otherwise always be ahead of the node.
  const index = node.ManagerStatus && (await manager.get<SystemStatus>("/skep/v1/status").catch(() => undefined));
  const status = await daemon.get<SystemStatus>("/skep/v1/status");
  const { Node: local, Swarm, Warnings } = status;
  if (local.State === "locked") await daemon.post("/swarm/unlock", { body: key });
  if (local.State !== "active") return [`its daemon is ${local.State}.`, ...Warnings].join(" ");
  if (local.NodeID !== node.ID) return "its node ID has changed";
  if (local.Engine.Error !== undefined) return `its Docker Engine is not responding: ${local.Engine.Error}`;
  if (lacksSession(status)) return "it is not connected to a manager";
  const current = await manager.get<Node>(`/nodes/${segment(node.ID)}`);
  if (current.ManagerStatus !== undefined) {
    if (Swarm?.Leader === undefined) return "it has not found the leader";
    if ((Swarm.Raft?.AppliedIndex ?? 0) < (index?.Swarm?.Raft?.AppliedIndex ?? 0))
      return "it has not caught up with the leader's Raft log";
  }
  return nodeBlocker(current);
}
