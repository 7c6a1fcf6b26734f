// Remembers the folders of a removed service. Many have no home, so no other row would tell where its data is.

import type { ServiceSpec } from "../../../gen/skep/v1/specs.js";
import { hasOneSlot, isFolderPath } from "../../../model/index.js";
import { mayWrite, type Transaction, writtenBy } from "../../../store/index.js";
import { makeRoom } from "../make-room.js";

/** @limit Volumes: removed services whose folders Skep remembers */
const servicesMax = 1_000;
/** @limit Volumes: folders that Skep remembers of a removed service */
const foldersMax = 20;

/** Notes the folders that the service wrote. */
export function recordLeftFolders(tx: Transaction, name: string, spec: ServiceSpec): void {
  const folders = [...writtenBy(spec)].filter((paths) => paths.every(isFolderPath)).slice(0, foldersMax);
  if (folders.length === 0 || !hasOneSlot(spec) || !mayWrite(tx, "leftFolders")) return;
  makeRoom(tx, "leftFolders", servicesMax);
  tx.put("leftFolders", { id: name, meta: undefined, targets: Object.fromEntries(folders) });
}
