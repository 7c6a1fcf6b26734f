// Lets a manager answer from rows that no leader has migrated yet, as when an upgraded swarm has no quorum.

import type { TableName } from "../schema.ts";
import { Table } from "../table.ts";
import type { View } from "../view.ts";
import { lacksProtection } from "./level.ts";
import { rowsOfLabels } from "./sites.ts";

/** The view, with the protection that the next leader will store. Without it, a closed site would be listed as open. */
export function asMigrated(view: View): View {
  const { version, cluster } = view;
  if (cluster === undefined || !lacksProtection(cluster)) return view;
  const protection = new Table("protection");
  for (const row of rowsOfLabels(view).values()) protection.set(row);
  const table = (name: TableName) => (name === "protection" ? protection : view.table(name));
  return { version, cluster, table: table as View["table"] };
}
