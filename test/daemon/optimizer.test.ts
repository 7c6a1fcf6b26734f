import { execFileSync } from "node:child_process";
import { expect, test } from "vitest";
import { deferOptimizer } from "../../src/daemon/optimizer.js";
import { VirtualClock } from "../../src/sim/index.js";

function deferred() {
  const clock = new VirtualClock();
  const state = { cpuMs: 5_000, switches: [] as boolean[] };
  const start = deferOptimizer(clock, { cpuMs: () => state.cpuMs, setOptimizing: (isOn) => state.switches.push(isOn) });
  return { clock, state, start };
}

test("the optimizer stays off during light work, and starts when the daemon is busy", async () => {
  const { clock, state } = deferred();
  for (const usedMs of [500, 500, 500, 600]) {
    expect(state.switches).toEqual([false]);
    state.cpuMs += usedMs;
    await clock.advance(3_000);
  }
  expect(state.switches).toEqual([false, true]);
  expect(clock.pending).toBe(0);
});

test("the optimizer starts on request", () => {
  const { clock, state, start } = deferred();
  start();
  expect(state.switches).toEqual([false, true]);
  expect(clock.pending).toBe(0);
});

test("this Node optimizes a function that became hot while the optimizer was off", () => {
  const script = `
    const { nodeRuntime } = await import("./src/daemon/optimizer.ts");
    const hot = (value) => (value * 3) % 7;
    for (const isOn of [false, process.argv[1] === "on"]) {
      nodeRuntime.setOptimizing(isOn);
      new Array(500_000).fill(1).map(hot);
    }`;
  const flags = ["--import", "./test/support/typescript.mjs", "--trace-opt", "--no-concurrent-recompilation"];
  const trace = (mode: string): string =>
    execFileSync(process.execPath, [...flags, "--input-type=module", "-e", script, mode], { encoding: "utf8" });
  expect(trace("off")).not.toContain("JSFunction hot");
  expect(trace("on")).toMatch(/completed .*JSFunction hot .*TURBOFAN/);
});
