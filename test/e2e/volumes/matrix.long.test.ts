// The operations of the matrix in a seeded order.

import { test } from "vitest";
import { SeededRandom } from "../../../src/sim/index.js";
import { needs } from "../../support/programs.js";
import { operations, perform } from "../support/matrix/operations.js";
import { Shop } from "../support/matrix/shop.js";
import { onRealHosts } from "../support/on-real-hosts.js";

const seed = Number(process.env["SKEP_MATRIX_SEED"] ?? 1);

onRealHosts(...needs(["git", "restic", "weed", "rsync"], "the operations matrix"), () => {
  test(`holds in the order of seed ${seed}`, { timeout: 1_200_000 }, async () => {
    const random = new SeededRandom(seed);
    const drawn = Object.keys(operations).map((name) => ({ name, place: random.next() }));
    const shop = await Shop.start();
    await using _ = shop.swarm.hosts;
    for (const name of ["deploy", ...drawn.sort((a, b) => a.place - b.place).map((each) => each.name)]) {
      console.log(name);
      await perform(shop, name);
    }
  });
});
