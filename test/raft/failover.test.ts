// The time without a leader after its process dies, on virtual time, with random delays of disks and links.
// docs/reference/benchmarks.md has the target for real processes. This test shows that the protocol itself adds no
// wait.

import { expect, test } from "vitest";
import { SeededRandom } from "../simulator/index.ts";
import { aSwarm } from "../support/raft-swarm.ts";
import { freshSeed } from "../support/seeds.ts";

const failoversEach = 8;

interface Machine {
  readonly syncMsMax: number;
  readonly linkMsMax: number;
  /** The most time between the two survivors noticing the broken connection. */
  readonly noticedMsMax: number;
}

/** The candidate's vote, the other's vote, the new leader's first entry, and the write. */
const syncsMax = 4;
/** There and back, for the pre-vote, the vote, the first entry and the write. */
const hopsMax = 8;
const linkMsMin = 0.1;

/** The time from the leader's death until its successor has acknowledged a write, and what disks and links explain. */
async function failover(seed: number, { syncMsMax, linkMsMax, noticedMsMax }: Machine) {
  const random = new SeededRandom(freshSeed(seed));
  const swarm = aSwarm({ delayMs: () => linkMsMin + random.next() * linkMsMax });
  await swarm.start(3);
  await swarm.clock.advance(random.int(300));
  const survivors = [2, 3].map((id) => ({
    id,
    syncMs: random.next() * syncMsMax,
    noticedMs: random.next() * noticedMsMax,
  }));
  const diedAt = swarm.clock.monotonic();
  swarm.down.add(1);
  for (const { id, syncMs, noticedMs } of survivors) {
    swarm.diskOf(id).delayMs.sync = syncMs;
    swarm.clock.after(noticedMs, () => swarm.get(id).connectionBroken(1));
  }
  const leading = (): number | undefined => [2, 3].find((id) => swarm.get(id).leadingTerm() !== undefined);
  await swarm.clock.runUntil(() => leading() !== undefined, 5000, "a successor");
  await swarm.write(leading() ?? 0, ["after"]);
  const slowest = (key: "syncMs" | "noticedMs") => Math.max(...survivors.map((each) => each[key]));
  return {
    tookMs: swarm.clock.monotonic() - diedAt,
    explainedMs: slowest("noticedMs") + syncsMax * slowest("syncMs") + hopsMax * (linkMsMin + linkMsMax),
  };
}

test.each([
  ["quick disks and links", { syncMsMax: 0.5, linkMsMax: 0.3, noticedMsMax: 3 }],
  ["syncs of up to 10 ms", { syncMsMax: 10, linkMsMax: 1, noticedMsMax: 10 }],
] as const)("%s: none of eight failovers waits for anything else", async (_case, machine) => {
  for (let seed = 1; seed <= failoversEach; seed++) {
    const { tookMs, explainedMs } = await failover(seed, machine);
    expect(tookMs, `seed ${seed}`).toBeLessThan(explainedMs);
  }
});
