// A deploy from a machine whose folders no node has.

import { expect, test } from "vitest";
import { needs } from "../../support/programs.js";
import { filesInTasks } from "../support/builds.js";
import { DataSwarm } from "../support/data-swarm.js";
import { asRoot, busybox } from "../support/index.js";
import { Laptop } from "../support/laptop.js";
import { onRealHosts } from "../support/on-real-hosts.js";

const compose = `services:
  web:
    image: ${busybox.name}
    command: [sh, -c, "echo row >> /app/rows; cat /conf/a /app/* > /seen; exec sleep 1d"]
    stop_signal: SIGKILL
    network_mode: none
    volumes: [./conf:/conf:ro, ./app:/app]
    deploy: { update_config: { monitor: 1ms } }
`;

onRealHosts(...needs(["git"], "the project's files"), () => {
  test("reach a read-only and a writable mount, which keeps what its task wrote", async () => {
    const swarm = await DataSwarm.start(1, [asRoot(busybox)]);
    await using hosts = swarm.hosts;
    const laptop = new Laptop(swarm.h(1), "shop");
    await laptop.add({ "compose.yaml": compose, ".gitignore": "*.db", "app/local.db": "of the laptop\n" });
    for (const [version, rows] of [
      ["1", "row\n"],
      ["2", "row\nrow\n"],
    ] as const) {
      await laptop.add({ "conf/a": `conf ${version}\n`, "app/a": `app ${version}\n` });
      expect(await laptop.stack("deploy", { checkout: version })).toMatchObject({ code: 0 });
      await expect
        .poll(() => filesInTasks(hosts.all, "shop_web", "/seen"))
        .toEqual([`conf ${version}\napp ${version}\n${rows}`]);
    }
  });
});
