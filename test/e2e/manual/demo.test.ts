// The README's demo tells its whole story, with and without a Docker Engine.

import { availableParallelism, loadavg } from "node:os";
import { describe, expect, test } from "vitest";
import { Demo, noEngine, nothingIsLeft, storyMs, useDemoFolder, useEngine } from "../support/demo.js";
import { onRealHosts } from "../support/on-real-hosts.js";

const steps = [
  ...["Six hosts come up", "The first becomes a swarm", "A service of 3 replicas", "A container is killed"],
  ...["A worker dies", "A worker is drained", "An update rolls", "It scales to 5"],
  ...["The manager that leads is killed", "The service is removed"],
] as const;

useDemoFolder();

describe("npm run demo, without a Docker Engine", () => {
  test("runs all steps on the embedded engine, and names that engine", async () => {
    const demo = new Demo(noEngine, ["--once"]);
    expect(await demo.ended(storyMs), demo.output).toBe(0);
    expect(demo.output).toContain(`No Docker Engine answers at ${noEngine}: the demo runs on the embedded engine`);
    tellsTheStory(demo.output);
    nothingIsLeft();
  });
});

onRealHosts("npm run demo, with a Docker Engine", () => {
  const engine = useEngine();

  test("runs all steps on the Docker Engine", async () => {
    const demo = new Demo(engine.address(), ["--once"]);
    expect(await demo.ended(storyMs), demo.output).toBe(0);
    expect(demo.output).toContain(`The demo runs on the Docker Engine at ${engine.address()}`);
    tellsTheStory(demo.output);
    nothingIsLeft();
    engine.expectOnlyOtherContainer();
  });
});

function tellsTheStory(output: string): void {
  for (const step of steps) expect(output).toContain(step);
  expect(output.match(/ {4}✓ .+ \(\d+\.\d s\)/g)).toHaveLength(steps.length);
  expect(output).toMatch(/All 10 steps were seen, in \d+\.\d s/);
  const tookSeconds = Number(/steps were seen, in (\d+)/.exec(output)?.[1]);
  // On a busy machine, the demo gets only a part of the processors.
  const sharers = Math.max(1, (loadavg()[0] ?? 0) / availableParallelism());
  expect(tookSeconds).toBeLessThan(60 * sharers);
}
