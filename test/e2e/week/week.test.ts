// A user's week on two hosts that get only the package. After each event, one function checks every feature.

import { test } from "vitest";
import { needs } from "../../support/programs.js";
import { startHosts } from "../support/index.js";
import { onRealHosts } from "../support/on-real-hosts.js";
import { testDeb } from "../support/tarball.js";
import { live } from "../support/week/check.js";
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
} from "../support/week/events.js";
import { usePassword } from "../support/week/password.js";
import { letPreviewExpire } from "../support/week/preview.js";
import { Week, weekPrograms } from "../support/week/week.js";

onRealHosts(...needs(weekPrograms, "a user's week"), () => {
  test("a folder becomes an HTTPS site, which keeps every feature and every row", { timeout: 1_800_000 }, async () => {
    const { deb } = await testDeb();
    await using hosts = await startHosts(2, { images: [] });
    const week = await Week.start(hosts, deb);

    await live(week, "the first deploy", setUp);
    await askDoctor(week);
    await runConsole(week);
    await live(week, "a bad release and a rollback", rollBackBadRelease);
    await live(week, "an orderly reboot while an update is paused", rebootDuringPausedUpdate);
    await live(week, "a new release", release);
    await live(week, "a restart of the manager's daemon", () => restartDaemon(week, week.first));
    await live(week, "a restart of the worker's daemon", () => restartDaemon(week, week.last));
    await live(week, "a restart of the database's engine", restartEngine);
    await live(week, "a power cut of both hosts", () => rebootAll(week, "power cut"));
    await live(week, "the loss of the database's host", loseDatabaseHost);
    await usePassword(week);
    await letPreviewExpire(week);
  });
});
