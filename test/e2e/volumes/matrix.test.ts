// The operations matrix: every kind of mount goes through every operation, with a non-root image and from a laptop.
// A new feature adds its row to support/matrix/rows.ts.

import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { needs } from "../../support/programs.js";
import { skepProgram } from "../support/daemon.js";
import { operations, perform, untilConnected } from "../support/matrix/operations.js";
import { owner } from "../support/matrix/rows.js";
import { Shop } from "../support/matrix/shop.js";
import { onRealHosts } from "../support/on-real-hosts.js";
import { hasRelease, releasedProgram, sixthRelease } from "../support/release.js";

let shop: Shop;

onRealHosts(...needs(["git", "restic", "weed", "rsync"], "the operations matrix"), () => {
  describe.runIf(hasRelease(sixthRelease))(
    "each task sees its release and its writes after",
    { timeout: 400_000 },
    () => {
      beforeAll(async () => {
        shop = await Shop.start(releasedProgram(sixthRelease));
      }, 400_000);
      afterAll(() => shop?.swarm.hosts.end());

      test("the upgrade from 0.6, which has made the copies private", async () => {
        shop.laptop.program = releasedProgram(sixthRelease);
        // 0.6 ignores the image's USER.
        await shop.push({ keys: { user: owner } });
        await shop.write("0.6");
        await operations["daemon restart"]?.(shop);
        // A new task carries the damaged modes into the synced directory.
        await shop.swarm.skep("service update --force shop_pinned");
        expect(await shop.inTasks("shop_portable", "stat -c %a /m/copy/page")).toEqual(["600\n"]);
        const before = await shop.containersOf("portable");
        shop.laptop.program = skepProgram;
        for (const host of shop.swarm.hosts.all) {
          await host.killDaemon("SIGTERM");
          host.daemon.program = skepProgram;
          await host.startDaemon();
        }
        await untilConnected(shop);
        await vi.waitFor(() => shop.check(), { timeout: 60_000, interval: 500 });
        expect(await shop.containersOf("portable")).toEqual(before);
      });

      test.each(Object.keys(operations))("%s", (name) => perform(shop, name));
    },
  );
});
