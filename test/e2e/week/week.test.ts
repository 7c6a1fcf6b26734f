// A user's week on two hosts that get only the package. After each event, one function checks every feature.
// debian-13.long.test.ts adds restarts and reboots.

import { test } from "vitest";
import { needs } from "../../support/programs.ts";
import { startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { testDeb } from "../support/tarball.ts";
import { liveWeek } from "../support/week/days.ts";
import { Week, weekPrograms } from "../support/week/week.ts";

onRealHosts(...needs(weekPrograms, "a user's week"), () => {
  test("a folder becomes an HTTPS site, which keeps every feature and every row", { timeout: 1_800_000 }, async () => {
    const { deb } = await testDeb();
    await using hosts = await startHosts(2, { images: [] });
    await liveWeek(await Week.start(hosts, deb));
  });
});
