// Watches the folders that two stacks share because their tasks only read them. A task may begin to write at any time,
// and the problem `data-shared` must then say so.

import { type NodeVolumes } from "../../../model/index.js";
import { LeaderLoop, type LoopModules, mayWrite, rivalsOf, specOf } from "../../../store/index.js";
import { NodeFacts } from "./facts.js";
import { recordFolders } from "./mounted-folders.js";

/** @limit Volumes: time between two searches of a folder that two stacks share */
const periodMs = 60_000;

export class SharedFolderWatcher extends LeaderLoop<LoopModules & { readonly volumes: NodeVolumes }> {
  readonly tables = ["mountedFolder"] as const;
  readonly #jobs = this.newJobs(1);

  async work(): Promise<number | void> {
    const { store, writer, volumes, clock } = this.modules;
    if (this.isTimerSet) return;
    const shared = [...store.table("service").all()]
      .flatMap((service) => rivalsOf(store, specOf(store, service)))
      .flatMap(({ ids, hasHome }) => (hasHome ? [] : ids));
    const search = async (signal: AbortSignal): Promise<void> => {
      const facts = new NodeFacts(store);
      await facts.settle(volumes, clock, () => shared.map((id) => facts.isOnlyRead(id)));
      if (!signal.aborted) await writer.update((tx) => recordFolders(tx, { searched: facts.searchedFolders }, 0));
    };
    if (shared.length > 0 && !this.#jobs.has("search") && mayWrite(store, "mountedFolder"))
      this.#jobs.start("search", search);
    if (shared.length + store.table("mountedFolder").size > 0) return periodMs;
  }
}
