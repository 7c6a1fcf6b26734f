// Builds the alert that reports a period without a leader, after it has ended. Nobody could send one when it began.

import { humanDuration, type WallTime, wallTime } from "../../base/index.ts";
import type { Alert } from "../../gen/skep/v1/notifications.ts";
import { anyManager, lastLeaderless, type View } from "../../store/index.ts";

export function outageAlert(view: View): { readonly alert: Alert; readonly endedAt: WallTime } | undefined {
  const outage = lastLeaderless(view);
  if (outage === undefined) return undefined;
  const { sinceMs, untilMs, wasDown } = outage;
  const isAlone = [...view.table("node").by("manager", anyManager)].length === 1;
  const down = isAlone ? "The only manager was down" : "All managers, or too many for a quorum, were down";
  const [from, until] = [sinceMs, untilMs].map((ms) => `${new Date(ms).toISOString().slice(0, 19)}Z`);
  const time = `${humanDuration(untilMs - sinceMs).toLowerCase()}, from ${from} to ${until}`;
  const alert = {
    id: `manager-unreachable:${view.cluster?.id}:${from}`,
    kind: "manager-unreachable",
    severity: "failure",
    message: `${wasDown ? down : "Too few managers could reach each other"} for ${time}. The swarm has a leader again: see 'skep system history --since ${from}'.`,
    remedy: "",
    since: wallTime(sinceMs),
    hasEnded: true,
    isSent: false,
  };
  return { alert, endedAt: wallTime(untilMs) };
}
