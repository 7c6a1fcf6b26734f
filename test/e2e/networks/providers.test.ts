// A public manager, a worker behind a cloud's NAT and a worker at home, with the printed commands and no setting.

import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import { exampleOf, missingLines } from "../../support/manual.js";
import { needs } from "../../support/programs.js";
import type { Host } from "../support/index.js";
import { skep } from "../support/network-health.js";
import { onRealHosts } from "../support/on-real-hosts.js";
import { startWorld, type World } from "../support/worlds/index.js";
import {
  deployShop,
  formSwarm,
  isReadable,
  order,
  rowsOf,
  shopImage,
  showLogs,
  untilPaths,
  untilProblems,
} from "../support/worlds/shop.js";

onRealHosts("servers at several providers", () => {
  describe(
    ...needs(["wireguard-go", "wg", "tcpdump"], "with a public host, a cloud and a home", { timeout: 240_000 }),
    () => {
      let world: World;
      let [manager, cloud, home] = [] as unknown as [Host, Host, Host];

      beforeAll(async () => {
        world = await startWorld([{ kind: "public" }, { kind: "cloud" }, { kind: "home" }], { images: [shopImage] });
        [manager, cloud, home] = [world.host(1), world.host(2), world.host(3)];
      }, 180_000);
      afterEach(({ task }) => void (task.result?.state === "fail" && showLogs(world)));
      afterAll(() => world?.end());

      test("a site, a port and a database work, and the internet reads nothing from the first packet on", async () => {
        const capture = await world.internet.capture();
        const [init, inspect] = exampleOf("networks#multi-cloud-swarms").steps;
        expect(
          missingLines(init?.shown ?? ["no step"], await formSwarm(world, manager.address, { heartbeat: "4s" })),
        ).toEqual([]);
        await deployShop(world, { web: home, db: cloud });
        const marker = await order(world, manager, cloud);
        const seen = await capture.stop();
        expect(seen.length).toBeGreaterThan(4_000_000);
        expect(seen.includes(marker)).toBe(false);
        await untilPaths(world, home, ["h1 at 203.0.113.1:4790, encrypted", "h2 at 203.0.113.2:4790, encrypted"]);
        expect(missingLines(inspect?.shown ?? ["no step"], await skep(manager, "node inspect --pretty h3"))).toEqual(
          [],
        );
        await untilProblems(world, []);
      });

      test("with encryption off, the worker at home stays in the tunnel, because nothing else reaches it", async () => {
        await skep(manager, "swarm update --traffic-encryption off");
        expect(await isReadable(world, manager)).toBe(false);
      });

      test("the database's host comes back from a power cut with its rows", async () => {
        const marker = await order(world, manager);
        await cloud.reboot("power cut");
        await order(world, manager, cloud);
        expect(await rowsOf(world)).toContain(marker);
      });
    },
  );
});
