import { expect, test } from "vitest";
import { runChaos } from "../support/chaos/chaos.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";

/** The time with faults. Making the swarm, healing the last fault and checking take more time. */
const FAULTS_MS = Number(process.env["SKEP_CHAOS_MS"] ?? 15_000);
const seed = Number(process.env["SKEP_CHAOS_SEED"] ?? Date.now() % 2 ** 31);

onRealHosts("five managers under faults and constant writes", () => {
  test(`seed ${seed}: the history is linearizable, and all managers have the same state in the end`, async () => {
    const report = await runChaos({ seed, forMs: FAULTS_MS, say: (line) => console.log(line) });
    console.log(`seed ${seed}: ${JSON.stringify(report)}`);
    expect(report.operations).toBeGreaterThan(FAULTS_MS / 300);
  }, 600_000);
});
