// The engine refuses an exec in a paused container, and a backup pauses its writers.

import { expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { busybox, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { PooledProject, startOwnSwarm } from "../support/pooled-project.ts";

onRealHosts(...needs(["rsync"], "service exec"), () => {
  test("never fails while backups pause its task", async () => {
    await using hosts = await startHosts(1, { images: [busybox] });
    const host = hosts.host(1);
    await PooledProject.mountSrv(host);
    await startOwnSwarm(host);
    const shop = new PooledProject(host, "shop");
    await shop.up("off");

    let isBackingUp = true;
    const backUp = async () => {
      for (let count = 0; count < 10; count++)
        expect(await shop.skep(`volume backup shop_rows -o /srv/${count}.tar`)).toContain("the tasks were paused");
    };
    const exec = async () => {
      while (isBackingUp) await shop.skep("service exec shop_app true");
    };
    await Promise.all([exec(), exec(), backUp().finally(() => (isBackingUp = false))]);
  });
});
