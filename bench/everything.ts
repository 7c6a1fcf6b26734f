// Every everyday operation through `skep`, the Docker CLI, the HTTP API and `skep ui`, beside Docker Swarm and Docker
// Compose: on the host and over ssh with a round trip of 50 ms, in a small swarm and in one that is ten times as large.
//   npm run bench -- everything [--rounds 5] [--seed 1] [--services 20] [--places local,ssh] [--only REGEX]
//                               [--beside COMMIT] [--json FILE]
// Each side has one host, and all get the same seeded stacks. Operations that wait for tasks to converge, or that move
// data, have benchmarks of their own.

import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { realHosts, startHosts } from "../test/e2e/support/index.ts";
import { besideOption, versionsOf } from "./support/beside.ts";
import { type Client, type Place, startSides } from "./support/everything/clients.ts";
import { type Sequence, sequences } from "./support/everything/sequences.ts";
import { drawStacks, servicesPerStack } from "./support/everything/stacks.ts";
import { type Timing, tableOf } from "./support/everything/table.ts";

const { values: flags } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    seed: { type: "string", default: "1" },
    services: { type: "string", default: "20" },
    places: { type: "string", default: "local,ssh" },
    only: { type: "string", default: "" },
    json: { type: "string" },
    ...besideOption,
  },
});

const found = realHosts();
if (!found.ok) {
  console.error(`no real hosts: ${found.why}`);
  process.exit(2);
}
const versions = versionsOf(flags.beside);
const chosen = sequences.filter(({ lines }) => lines.some((line) => new RegExp(flags.only).test(line)));
const smallCount = Math.ceil(Number(flags.services) / servicesPerStack);
const stacks = drawStacks(Number(flags.seed), 10 * smallCount);
const timings: Timing[] = [];
{
  await using hosts = await startHosts(versions.length + 1);
  await using sides = await startSides(hosts, versions);
  for (const [size, added] of [
    ["small", stacks.slice(0, smallCount)],
    ["large", stacks.slice(smallCount)],
  ] as const) {
    await sides.deploy(added);
    for (const place of flags.places.split(",") as Place[])
      for (let round = 1; round <= Number(flags.rounds); round++) {
        console.error(`${size}, ${place}: round ${round}`);
        await timeRound(sides.clients, size, place);
      }
  }
}
if (flags.json !== undefined) writeFileSync(flags.json, JSON.stringify(timings));
console.log(tableOf(timings, versions));

/** A light command over ssh mostly waits for the link, so the sides run those at the same time. */
async function timeRound(clients: readonly Client[], size: Timing["size"], place: Place): Promise<void> {
  const timeInTurn = async (some: readonly Sequence[], turns: readonly Client[]): Promise<void> => {
    for (const { lines, through, hasPeer } of some)
      for (const { side, isPeer, kind, time } of turns) {
        const isAsked = isPeer ? hasPeer && through.at(-1) === kind : through.includes(kind);
        if (!isAsked) continue;
        for (const line of lines) timings.push({ line, side, isPeer, kind, size, place, ms: await time(line, place) });
      }
  };
  const { together = [], alone = [] } = Object.groupBy(chosen, ({ isHeavy }) =>
    place === "ssh" && !isHeavy ? "together" : "alone",
  );
  const sides = Map.groupBy(clients, ({ side }) => side).values();
  await Promise.all(sides.map((ofSide) => timeInTurn(together, ofSide)));
  await timeInTurn(alone, clients);
}
