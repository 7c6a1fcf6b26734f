// Removes the job of a `service run` at the end of its lifetime. A new leader grants each client the whole time again.

import { type Service, TaskState } from "../../gen/skep/v1/objects.ts";
import { oneOffLeaseMs, oneOffLifetimeOf, stateOf } from "../../model/index.ts";
import { isEndedRun, LeaderLoop, type LoopModules, type RowChange, specOf, type View } from "../../store/index.ts";
import type { ExecBroker } from "./broker.ts";

const checkEveryMs = 1_000;
/** @limit Requests: exited containers of `compose run --detach` or `--name` that are kept */
const keptMax = 50;

export class OneOffReaper extends LeaderLoop<LoopModules & { readonly execs: ExecBroker }> {
  readonly tables = ["service"] as const;

  override *rebuild(): Iterable<unknown> {
    const { store, execs } = this.modules;
    // `oneOffOf` marks the job of a run. `renew` restarts the time for which its client may be silent.
    for (const { id, oneOffOf } of store.table("service").all()) yield oneOffOf && execs.renew(id);
  }

  override onChanges(changes: readonly RowChange[]): void {
    for (const change of changes) {
      if (change.table !== "service" || !change.row?.oneOffOf || change.previous?.oneOffOf) continue;
      this.modules.execs.renew(change.id);
      this.wakeWithin(checkEveryMs);
    }
  }

  async work(): Promise<number | undefined> {
    const { store, writer, log, execs } = this.modules;
    const runs = execs.runs();
    for (const { id, name } of expiredRuns(store, runs)) {
      log.info("removing a run whose client has gone", { service: name });
      await writer.update((tx) => tx.table("service").get(id) && tx.delete("service", id));
    }
    return runs.length > 0 ? checkEveryMs : undefined;
  }
}

function expiredRuns(view: View, runs: ReturnType<ExecBroker["runs"]>): readonly Service[] {
  const expired: Service[] = [];
  const kept: Service[] = [];
  for (const { id, silentMs } of runs) {
    const job = view.table("service").get(id);
    if (job === undefined) continue;
    // A run with the lifetime `client` is removed when its client falls silent. Any other runs on without its client,
    // and is removed once it has ended, except for the newest of those that are `kept`.
    const lifetime = oneOffLifetimeOf(specOf(view, job));
    const runsAlone =
      lifetime !== "client" &&
      [...view.table("task").by("service", id)].some((task) => stateOf(task) === TaskState.RUNNING);
    if (lifetime !== "client" && isEndedRun(view, job)) (lifetime === "kept" ? kept : expired).push(job);
    else if (silentMs >= oneOffLeaseMs && !runsAlone) expired.push(job);
  }
  return [...expired, ...kept.sort((a, b) => b.specVersion - a.specVersion).slice(keptMax)];
}
