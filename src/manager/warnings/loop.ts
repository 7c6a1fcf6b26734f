// The leader's loop for early warnings: a host's memory, CPU or disk is filling up, or a site returns many 5xx. Once a
// minute it checks the usage history, and stores the open warnings in the rows of the nodes and services.

import { millis, orAborted, wallTime } from "../../base/index.ts";
import type { ErrorWarning, HostWarning, Node, Service } from "../../gen/skep/v1/objects.ts";
import { deepEqual, getsEarlyWarnings, settingOf } from "../../model/index.ts";
import { LeaderLoop, specOf, type WriterModules } from "../../store/index.ts";
import { type HostSources, hostFindings } from "./host-reader.ts";
import { settledMs } from "./series.ts";
import { type SiteSources, siteFinding } from "./site-reader.ts";

const lookEveryMs = 60_000;
/** A look at one node or service costs about as much as reading this many rows. */
const lookSteps = 100;
/** A disk's trend takes hours to show. */
const looksPerDiskLook = 15;
/** The interval at which the figures in an open early warning are renewed. */
const describeEveryMs = 30 * 60_000;

export type WarningLoopModules = WriterModules & HostSources & SiteSources;

export class WarningLoop extends LeaderLoop<WarningLoopModules> {
  readonly tables = ["cluster"] as const;
  #looks = 0;

  async work(signal: AbortSignal): Promise<number | void> {
    const { store, time } = this.modules;
    const isOn = settingOf("early-warnings", store.cluster) === "on";
    // A change of the swarm's settings woke the loop early, and the next look is already scheduled. If the warnings are
    // off, one more pass follows, which removes the open ones.
    if (isOn && this.isTimerSet) return;
    const isDiskDue = isOn && this.#looks++ % looksPerDiskLook === 0;
    // The history answers from memory, so without turns a large swarm's looks would block the event loop.
    let turn = await store.turns.next(signal);
    const inTurn = async (look: Promise<void>): Promise<void> => {
      await orAborted(look, signal);
      if (turn.isOver(lookSteps)) turn = await store.turns.next(signal);
    };
    for (const node of [...store.table("node").all()]) await inTurn(this.#lookAtNode(node, isDiskDue));
    // Only a service with a site has `hidden`, its port for the proxies. A former site may have a warning to remove.
    for (const service of [...store.table("service").all()])
      if (service.hidden ?? service.errorWarning) await inTurn(this.#lookAtService(service));
    // The next look comes as soon as the history has another whole minute.
    if (isOn) return lookEveryMs - ((time.nowMs - settledMs) % lookEveryMs);
  }

  async #lookAtNode(node: Node, isDiskDue: boolean): Promise<void> {
    const { store, writer, clock } = this.modules;
    const warnings = new Map<string, HostWarning>();
    if (getsEarlyWarnings(store.cluster, node.spec)) {
      for (const warning of node.warnings) warnings.set(warning.cause, warning);
      for (const [cause, finding] of Object.entries(await hostFindings(node, isDiskDue, this.modules))) {
        const open = warnings.get(cause);
        const now = wallTime(clock.now());
        if (finding === "end") warnings.delete(cause);
        else if (finding && this.#needsWords(open))
          warnings.set(cause, { cause, message: finding(), since: open?.since ?? now, describedAt: now });
      }
    }
    if (deepEqual([...warnings.values()], node.warnings)) return;
    await writer.update((tx) => {
      const row = tx.table("node").get(node.id);
      if (row) tx.put("node", { ...row, warnings: [...warnings.values()] });
    });
  }

  async #lookAtService(service: Service): Promise<void> {
    const { store, writer, clock } = this.modules;
    // The service may have changed during the looks before it.
    const current = store.table("service").get(service.id);
    if (current === undefined) return;
    const { errorWarning: open, hidden } = current;
    const isWatched = hidden !== undefined && getsEarlyWarnings(store.cluster, specOf(store, current));
    const finding = isWatched ? await siteFinding(current, this.modules) : "end";
    // A finding is undefined for no change, "end" if no warning applies, or a function that collects a warning's facts.
    if (finding === undefined || (finding === "end" ? !open : !this.#needsWords(open))) return;
    const now = wallTime(clock.now());
    const errorWarning =
      finding === "end" ? undefined : { ...(await finding()), since: open?.since ?? now, describedAt: now };
    await writer.update((tx) => {
      const row = tx.table("service").get(service.id);
      if (row) tx.put("service", { ...row, errorWarning });
    });
  }

  /** Each new text is a write, so the figures of an open warning change only now and then. */
  #needsWords(open: HostWarning | ErrorWarning | undefined): boolean {
    return open === undefined || Math.abs(this.modules.clock.now() - millis(open.describedAt)) >= describeEveryMs;
  }
}
