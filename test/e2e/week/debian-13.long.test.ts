// The week of week.test.ts with restarts and reboots, the programs of Debian 13, and the containerd image store.

import { expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { startDebian13 } from "../support/debian-13.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { testDeb } from "../support/tarball.ts";
import { liveWeek, restartEverything } from "../support/week/days.ts";
import { Week, weekPrograms } from "../support/week/week.ts";

onRealHosts(...needs([...weekPrograms, "mmdebstrap"], "a user's week on Debian 13"), () => {
  test("keeps every feature and every row", { timeout: 2_400_000 }, async () => {
    const { deb } = await testDeb();
    await using hosts = await startDebian13(2);
    const week = await Week.start(hosts, deb);
    expect(await week.type("cat /etc/os-release; docker info")).toMatch(/trixie.*io\.containerd\.snapshotter/s);
    await Promise.all(week.hosts.map((host) => host.type("apt-get update")));
    await liveWeek(week, restartEverything);
  });
});
