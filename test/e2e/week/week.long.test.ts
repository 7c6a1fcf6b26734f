// The week of week.test.ts on other swarms, and with rarer events.

import { describe, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { hasRelease, lastRelease } from "../support/release.ts";
import { releasedPackage, testDeb } from "../support/tarball.ts";
import { live } from "../support/week/check.ts";
import { askDoctor, rebootAll, release, restartDaemon, restartEngine, setUp } from "../support/week/events.ts";
import {
  changeLeader,
  changeRole,
  cutOffDatabase,
  cutPowerDuringWrite,
  cutPowerWithAutolock,
  rotateRoot,
  upgrade,
} from "../support/week/rare-events.ts";
import { Week, weekPrograms } from "../support/week/week.ts";

onRealHosts(...needs([...weekPrograms, "weed"], "a user's week"), () => {
  describe("keeps every feature and every row", { timeout: 1_800_000 }, () => {
    test("on one host alone", async () => {
      const { deb } = await testDeb();
      await using hosts = await startHosts(1, { images: [] });
      const week = await Week.start(hosts, deb, "s3");

      await live(week, "the first deploy", setUp);
      await live(week, "a new release", release);
      await live(week, "a restart of the daemon", () => restartDaemon(week, week.first));
      await live(week, "a restart of the engine", restartEngine);
      await live(week, "an orderly reboot", () => rebootAll(week, "orderly"));
      // Docker Swarm did not start after these: moby/swarmkit#2959 and docker/for-linux#984.
      await live(week, "a power cut that tears the Raft log", () =>
        cutPowerDuringWrite(week, 'printf torn-record >> "$(ls raft/log/segment-* | tail -1)"'),
      );
      await live(week, "a power cut that ruins the worker's database", () =>
        cutPowerDuringWrite(week, "truncate --size 0 worker/MANIFEST-*"),
      );
    });

    test("while the managers change", async () => {
      const { deb } = await testDeb();
      await using hosts = await startHosts(3, { images: [] });
      const week = await Week.start(hosts, deb);
      const others = week.hosts.slice(1);

      await live(week, "the first deploy", setUp);
      await live(week, "two promotions", () => changeRole(week, "promote", others));
      await live(week, "a change of leader", changeLeader);
      await live(week, "a rotation of the root", rotateRoot);
      await live(week, "a power cut with autolock", cutPowerWithAutolock);
      await live(week, "two demotions", () => changeRole(week, "demote", others));
      await live(week, "a new release", release);
      await live(week, "a partition", cutOffDatabase);
      await live(week, "a promotion of former managers", () => changeRole(week, "promote", others));
    });

    test.runIf(hasRelease(lastRelease))("in the upgrade from 0.10", async () => {
      const { deb } = await testDeb();
      const old = await releasedPackage(lastRelease, "deb");
      await using hosts = await startHosts(2, { images: [] });
      const week = await Week.start(hosts, old);
      week.hasOldManager = true;

      await live(week, "the first deploy", setUp);
      // The upgrade restarts no task, so the published port becomes strict only with the next release.
      week.problems = ["service-warning shop_search"];
      await live(week, "the manager's upgrade", () => upgrade(week, week.first, deb));
      week.hasOldManager = false;
      await live(week, "a new release beside an old worker", release);
      await live(week, "the worker's upgrade", () => upgrade(week, week.last, deb));
      await askDoctor(week);
      await live(week, "a power cut of both hosts", () => rebootAll(week, "power cut"));
    });
  });
});
