// Finds the files that containers have written outside their volumes, and that a drain of their node would lose.

import { type DrainPlan, type LeftFiles } from "../docker/index.ts";
import { findNode } from "../manager/control/index.ts";
import type { LeaderCall } from "./call.ts";
import { seesHost } from "./redact/sight.ts";

export async function leftFilesOf(
  { control: { view }, id, rights, shared }: LeaderCall,
  { Services }: DrainPlan,
): Promise<readonly LeftFiles[]> {
  const moved = Services.filter(({ Placed }) => Placed.length > 0).map(({ Name }) => Name);
  if (moved.length === 0 || !seesHost(rights)) return [];
  const layers = (await shared.modules.node.leading()?.containers?.writtenLayers(findNode(view, id))) ?? [];
  return layers.flatMap(({ taskId, count: Count, paths: Paths }) => {
    const Service = view.table("service").get(view.table("task").get(taskId)?.serviceId ?? "")?.name ?? "";
    return moved.includes(Service) ? { Service, Count, Paths } : [];
  });
}
