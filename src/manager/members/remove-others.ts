// After `--force-new-cluster`: removes the other managers from the Raft cluster, and their raft ids can never join
// again. They keep the role of manager, so one that comes back asks to join as a new member.

import { anyManager, type Writer } from "../../store/index.ts";
import type { KnownManager } from "./directory.ts";
import { retireRaftIds } from "./role-manager.ts";

export async function removeOtherMembers(self: KnownManager, writer: Writer): Promise<void> {
  await writer.update((tx) => {
    const raftIds: number[] = [];
    for (const node of [...tx.table("node").by("manager", anyManager)]) {
      const { manager } = node;
      if (manager === undefined || manager.raftId === self.raftId) continue;
      raftIds.push(manager.raftId);
      tx.put("node", { ...node, manager: undefined });
    }
    if (raftIds.length > 0) retireRaftIds(tx, raftIds);
  });
}
