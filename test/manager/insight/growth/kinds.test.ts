// No check of one object walks a table, and a scan yields. The kinds come from the scan's own list, so a new one is
// covered.

import { readdirSync } from "node:fs";
import { expect, test, vi } from "vitest";
import { MountType, ServiceSpec } from "../../../../src/gen/skep/v1/specs.ts";
import { problemKinds } from "../../../../src/manager/insight/index.ts";
import type { ProblemKind, SwarmFacts } from "../../../../src/manager/insight/problems/kind.ts";
import { scan } from "../../../../src/manager/insight/problems/scan.ts";
import { validateLeftData } from "../../../../src/model/index.ts";
import { Turns } from "../../../../src/store/index.ts";
import { type Row, rows } from "../../../cli/problems/rows.ts";
import { countReads } from "../../../support/reads.ts";
import { swarmWith } from "./swarm.ts";

const allRows: Record<string, Row> = { ...rows };
for (const file of readdirSync(new URL("../../../cli/problems/rows", import.meta.url)))
  Object.assign(allRows, (await import(`../../../cli/problems/rows/${file.slice(0, -3)}.ts`)).rows);
const kinds = Object.entries(problemKinds).flatMap(([type, each]) =>
  Object.entries<ProblemKind<never>>(each).map(([name, kind]) => ({ type, name, kind })),
);

/** Causes the problem beside other services. Counts the reads of the check that finds it, once a scan has run. */
async function readsOf({ name, kind }: (typeof kinds)[number], stacks: number): Promise<number> {
  const { store, clock, control, change } = await swarmWith(stacks, 1, true);
  const { cause, afterMs = 0 } = allRows[name] ?? expect.unreachable(`add a row for ${name}`);
  await change(cause);
  await clock.advance(afterMs);
  const swarm: SwarmFacts = {
    view: store,
    managers: control.managerStatuses.all(),
    nowMs: clock.now(),
    proxies: control.proxies(),
    diskContentsOf: (nodeId) => control.diskContentsOf(nodeId),
  };
  const find = vi.spyOn(kind, "find");
  scan(swarm);
  const [subject] = find.mock.calls.find((_, at) => [find.mock.results[at]?.value ?? []].flat().length > 0) ?? [];
  find.mockRestore();
  expect(subject, "the object with the problem").toBeDefined();
  return countReads(store, async () => void kind.find(subject as never, swarm));
}

test.each(kinds)("the check for $name reads no more beside ten times the services", async (each) => {
  const few = await readsOf(each, 1);
  const many = await readsOf(each, 10);
  // The swarm is one object, so its check may read each row.
  expect(many).toBeLessThanOrEqual(each.type === "swarm" ? 10 * few : few);
});

test("a scan of a large swarm yields, is shared by its readers, and sees one state", async () => {
  const { store, change, list, loseHome, clock } = await swarmWith(10, 5);
  const waiting = async () => (await list({ kind: "data-unavailable" })).Problems.map(({ Object }) => Object.Name);
  await loseHome();
  await clock.advance(122_000);
  const pins = vi.spyOn(store, "pin");
  const [names, same] = await Promise.all([waiting(), waiting()]);
  expect([names.length, same, pins.mock.calls.length]).toEqual([40, names, 1]);

  await clock.advance(2_000);
  const next = store.turns.next.bind(store.turns);
  using turns = vi.spyOn(Turns.prototype, "next");
  turns.mockImplementationOnce(async (signal) => {
    await change(({ tx }) => {
      for (const table of ["task", "service", "revision"] as const)
        for (const { id } of tx.table(table).all()) tx.delete(table, id);
    });
    return next(signal);
  });
  expect(await waiting()).toEqual(names);
  expect(store.table("service").size).toBe(0);
  expect(await waiting()).toEqual([]);
});

// The rows are read once, so their count does not show a loop over the specs in memory.
test("the check of a changed project's data looks at ten times the services ten times as often", () => {
  const looksAt = (count: number): number => {
    let looks = 0;
    const specs = Array.from({ length: count }, (_, at) => {
      const mounts = [{ type: MountType.VOLUME, source: `data${at}`, target: "/d" }];
      const spec = ServiceSpec.fromPartial({ annotations: { name: `s${at}` }, task: { container: { mounts } } });
      return new Proxy(spec, { get: (target, key) => (looks++, Reflect.get(target, key)) });
    });
    expect(validateLeftData({ cause: "deploy", before: specs, after: specs, staying: [] }, [], {} as never)).toEqual(
      [],
    );
    return looks;
  };
  expect(looksAt(100)).toBeLessThanOrEqual(10 * looksAt(10));
});
