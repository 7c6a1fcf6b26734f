import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type LogBatch, LogFilter, LogLine, LogReadOptions } from "../../../src/gen/skep/v1/logs.ts";
import { logTimestamp, searchLogs } from "../../../src/model/index.ts";
import { aTask, memoryStore } from "../../support/memory.ts";
import { LogSwarm } from "./support.ts";

async function twoNodes(): Promise<LogSwarm> {
  const swarm = new LogSwarm();
  await swarm.service(["a", "b"]);
  return swarm;
}

test("the leader keeps the order while a node searches", async () => {
  const swarm = await twoNodes();
  const filter = LogFilter.fromPartial({ texts: ["1"], until: "1795132820" });
  const reader = swarm.subscribe({ tail: 2, filter });
  expect(swarm.subscriptionsOf("b").options).toMatchObject({ tail: 2, filter });
  swarm.publish("a").lines(10, 12).end();
  const searching = swarm.publish("b");
  await swarm.m.clock.advance(4_000);
  searching.lines(11).end();
  await reader.over;
  expect(reader.content).toEqual(["a 10", "b 11", "a 12"]);
});

test("kept lines need no row, but are never those of another service", async () => {
  const swarm = await twoNodes();
  await swarm.m.writer.update((tx) => tx.put("task", aTask({ id: "foreign", serviceId: "db", nodeId: "b" })));
  const reader = swarm.subscribe({ filter: LogFilter.fromPartial({ failed: true }) });
  swarm.publish("a").end();
  swarm.publish("b").linesOf("deleted", 1).linesOf("foreign", 2).linesOf("a,b=c", 3).end();
  await reader.over;
  expect(reader.content).toEqual(["b 1"]);
});

test("an ended task of a removed node does not make a service's log incomplete", async () => {
  const swarm = new LogSwarm();
  await swarm.service(["a"]);
  await swarm.m.writer.update((tx) => tx.put("task", aTask({ serviceId: "web", nodeId: "gone", state: "SHUTDOWN" })));
  const reader = swarm.subscribe();
  swarm.publish("a").lines(1).end();
  await reader.over;
  expect(reader.content).toEqual(["a 1"]);
});

/** Each text takes a second to read. */
async function search(texts: readonly string[], wanted: string, tail: number): Promise<readonly LogBatch[]> {
  let at = 0;
  async function* source() {
    for (const text of texts) {
      const line = LogLine.fromPartial({ timestamp: logTimestamp(at++ >> 2), data: Buffer.from(text) });
      yield { subscriptionId: "", lines: [line], failures: [] };
    }
  }
  const read = LogReadOptions.fromPartial({ stdout: true, tail, filter: { texts: [wanted] as readonly string[] } });
  const clock = Object.assign(memoryStore().clock, { monotonic: () => 1000 * at });
  const batches: LogBatch[] = [];
  for await (const batch of searchLogs(source(), read, clock)) batches.push(batch);
  return batches;
}

test("a search equals grep -F and tail", async () => {
  const text = (maxLength: number) =>
    fc.string({ unit: fc.constantFrom("a", "ä", ".", "*", "(", "\\"), minLength: 1, maxLength });
  const agrees = fc.property(fc.array(text(9)), text(2), fc.nat(4), async (texts, wanted, tail) => {
    const found = (await search(texts, wanted, tail)).flatMap(({ lines }) => lines.map(({ data }) => data.toString()));
    expect(found).toEqual(tail === 0 ? [] : texts.filter((each) => each.includes(wanted)).slice(-tail));
  });
  await fc.assert(agrees);
});

test("a search shows that it is alive, and refuses to hold too much", async () => {
  const long = Array<string>(9).fill("a".repeat(2 ** 20));
  expect(await search(long, "(a+)+b", 9)).toHaveLength(9);
  expect((await search(long, "a", 9)).at(-1)?.failures).toMatchObject([{ message: expect.stringContaining("8 MiB") }]);
  expect((await search(long, "a", 7)).flatMap(({ lines }) => lines)).toHaveLength(7);
});
