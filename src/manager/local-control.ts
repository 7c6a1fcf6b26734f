// The control of a manager that does not lead. It reads the state applied here, and refuses every write.

import type { Environment } from "../base/index.ts";
import { asMigrated, NotLeader, type Store, type View, type Writer } from "../store/index.ts";
import { Ca, type Pki } from "./ca/index.ts";
import { Control, type ManagerStatuses } from "./control/index.ts";

export interface LocalControlModules extends Environment {
  readonly store: Store;
  readonly managerStatuses: ManagerStatuses;
  readonly pki: Pki;
  /** Aborts when this manager stops. */
  readonly signal: AbortSignal;
}

export function localControl(modules: LocalControlModules): Control {
  const ca = new Ca({ ...modules, writer: readOnlyWriter });
  return new LocalControl({ signal: modules.signal }, { ...modules, writer: readOnlyWriter, ca });
}

class LocalControl extends Control {
  override get view(): View {
    return asMigrated(super.view);
  }
}

const readOnlyWriter: Writer = {
  term: 0,
  update: () => Promise.reject(new NotLeader()),
  once: () => Promise.reject(new NotLeader()),
};
