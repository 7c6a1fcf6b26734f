import { expect, test } from "vitest";
import { SiteReport } from "../../../src/gen/skep/v1/sites.ts";
import { RequestHistory } from "../../../src/manager/dispatcher/sites/history.ts";
import { SiteRequestCounts } from "../../../src/manager/dispatcher/sites/requests.ts";
import type { View } from "../../../src/store/index.ts";
import { VirtualClock } from "../../simulator/index.ts";

test("two nodes give a flat hour with a weighted mean, and a time without reports is a gap, not zero", async () => {
  const clock = new VirtualClock();
  const history = new RequestHistory(clock);
  expect(history.of("web")).toEqual([]);
  const counts = (requests: number, errors: number, eachMs: number) => [
    { serviceId: "web", isCanary: false, requests, errors, times: { count: requests, totalMs: requests * eachMs } },
  ];
  for (let reports = 0; reports < 1_300; reports++) {
    await clock.advance(3_000);
    history.add(counts(27, 0, 10), 3_000);
    history.add(counts(3, 3, 110), 3_000);
  }
  const steady = { rates: { requests: expect.closeTo(10), errors: expect.closeTo(1) }, responseMs: expect.closeTo(20) };
  expect(history.of("web")).toMatchObject(Array(360).fill(steady));
  expect(history.of("quiet").at(-1)).toMatchObject({ rates: { requests: 0, errors: 0 }, responseMs: undefined });
  await clock.advance(30_000);
  expect(history.of("web").at(-1)).toMatchObject({ rates: undefined, responseMs: undefined });
});

test("a late report does not count for a task that started during its period", async () => {
  const clock = new VirtualClock();
  const view = { table: () => ({ get: () => ({ hidden: { ports: [] } }) }) } as unknown as View;
  const counts = new SiteRequestCounts(view, clock);
  const report = async (periodMs: number, errors: number) => {
    await clock.advance(periodMs);
    counts.add("n1", SiteReport.fromPartial({ periodMs, requests: [{ serviceId: "web", requests: errors, errors }] }));
  };
  const startedMs = clock.now() + 5_000;
  await report(15_000, 3);
  await report(2_000, 1);
  expect([counts.recentOf("web")?.errors, counts.recentOf("web", 20_000, startedMs)?.errors]).toEqual([4, 1]);
});
