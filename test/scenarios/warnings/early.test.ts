// Early warnings, from the hosts' figures to the webhook: whole clusters on virtual time.

import { expect, test } from "vitest";
import { minuteMs, watchedSwarm } from "./support.js";

test("a reboot that is a week overdue is a warning, if the setting is on and no label silences it", async () => {
  const { cluster, skep, run, problems, heard, hears, withRestart } = await watchedSwarm({ hosts: 1 });
  const ids = () => problems().map(({ ID }) => ID);
  const warning = `host-warning:${cluster.node("w1").id}:reboot`;
  await run("swarm update --defaults 0.10");
  await withRestart("w1", (host) => {
    host.rebootRequestMs = cluster.clock.now() - (7 * 24 * 60 - 1) * minuteMs;
  });
  expect(ids()).toEqual([]);
  await hears(1, 3 * minuteMs);
  for (const [line, expected] of [
    ["swarm update --defaults 0.9", []],
    ["swarm update --early-warnings on", [warning]],
    ["node update --label-add skep.early-warnings=off w1", []],
    ["node update --label-rm skep.early-warnings w1", [warning]],
    ["swarm update --defaults 0.10 --early-warnings off", []],
    ["swarm update --early-warnings on", [warning]],
  ] as const) {
    await run(line);
    expect(ids(), line).toEqual(expected);
  }
  expect((await skep("node update --label-add skep.early-warnings=false w1")).err).toContain("must be off or unset");
  await withRestart("w1", (host) => {
    host.rebootRequestMs = undefined;
  });
  await hears(2);
  expect(heard()).toEqual([
    expect.stringMatching(/^Warning: w1 has needed a reboot for 7 days, .* Try: 'ssh -l root [\d.]+ reboot'/),
    expect.stringMatching(/^Resolved: w1 has needed a reboot/),
  ]);
});
