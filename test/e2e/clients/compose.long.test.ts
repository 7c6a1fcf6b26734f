// Many drawn projects run under Docker Compose and under Skep. `SKEP_COMPOSE_SEEDS=7` or `1..50` chooses other seeds.

import { needs } from "../../support/programs.js";
import { testSeeds } from "../support/compose/seeds.js";
import { onRealHosts } from "../support/on-real-hosts.js";

const asked = process.env["SKEP_COMPOSE_SEEDS"] ?? "1..10";
if (!/^\d+(\.\.\d+)?$/.test(asked)) throw new Error(`SKEP_COMPOSE_SEEDS must be like 7 or 1..50, not ${asked}`);
const [first = 1, last = first] = asked.split("..").map(Number);

onRealHosts(...needs(["docker-compose-2", "git"], "Skep beside Docker Compose"), () => {
  testSeeds(
    Array.from({ length: last - first + 1 }, (_, at) => first + at),
    5,
  );
});
