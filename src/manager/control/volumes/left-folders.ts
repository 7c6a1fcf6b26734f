// Remembers the folders of a removed service. Many have no home, so no other row would tell where its data is.

import type { ServiceSpec } from "../../../gen/skep/v1/specs.js";
import { hasOneSlot, isFolderPath } from "../../../model/index.js";
import { mayWrite, type Transaction, writtenBy } from "../../../store/index.js";

/** @limit Volumes: removed services whose folders Skep remembers */
const servicesMax = 1_000;
/** @limit Volumes: folders that Skep remembers of a removed service */
const foldersMax = 20;

/** Notes the folders that the service wrote. */
export function recordLeftFolders(tx: Transaction, name: string, spec: ServiceSpec): void {
  const folders = [...writtenBy(spec)].filter((paths) => paths.every(isFolderPath)).slice(0, foldersMax);
  if (folders.length === 0 || !hasOneSlot(spec) || !mayWrite(tx, "leftFolders")) return;
  const newestFirst = [...tx.table("leftFolders").all()].sort(
    (a, b) => (b.meta?.version ?? 0) - (a.meta?.version ?? 0),
  );
  for (const { id } of newestFirst.slice(servicesMax - 1)) tx.delete("leftFolders", id);
  tx.put("leftFolders", { id: name, meta: undefined, targets: Object.fromEntries(folders) });
}
