// The events of the usual week on two hosts, in their order.

import { live } from "./check.ts";
import {
  askDoctor,
  loseDatabaseHost,
  rebootAll,
  rebootDuringPausedUpdate,
  release,
  restartDaemon,
  restartEngine,
  rollBackBadRelease,
  runConsole,
  setUp,
} from "./events.ts";
import { usePassword } from "./password.ts";
import { letPreviewExpire } from "./preview.ts";
import type { Week } from "./week.ts";

/** `afterRollback` adds events. */
export async function liveWeek(week: Week, afterRollback?: (week: Week) => Promise<void>): Promise<void> {
  await live(week, "the first deploy", setUp);
  await askDoctor(week);
  await runConsole(week);
  await live(week, "a bad release and a rollback", rollBackBadRelease);
  await afterRollback?.(week);
  await live(week, "the loss of the database's host", loseDatabaseHost);
  await usePassword(week);
  await letPreviewExpire(week);
}

export async function restartEverything(week: Week): Promise<void> {
  await live(week, "an orderly reboot while an update is paused", rebootDuringPausedUpdate);
  await live(week, "a new release", release);
  await live(week, "a restart of each daemon", async () => {
    for (const host of [week.first, week.last]) await restartDaemon(week, host);
  });
  await live(week, "a restart of the database's engine", restartEngine);
  await live(week, "a power cut of both hosts", () => rebootAll(week, "power cut"));
}
