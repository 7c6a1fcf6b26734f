// What the log page keeps when its stream breaks and begins again.

import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { LogEntry } from "../../../src/cli/board/log.ts";
import { type LogMessage, logLinesMax } from "../../../src/cli/ui/messages.ts";
import { emptyLog, withMessage } from "../../../src/cli/ui/web/log.ts";

const line = (atMs: number, text = `${atMs}`, taskId = "a"): LogEntry => ({ atMs, taskId, isStderr: false, text });
const opens: LogMessage = { isFirst: true, entries: [] };
const breaks: LogMessage = { entries: [], error: "gone" };
const lines = (...times: number[]): LogMessage => ({ entries: times.map((atMs) => line(atMs)) });
const shown = (...messages: LogMessage[]) => messages.reduce(withMessage, emptyLog).entries.map(({ text }) => text);
const interrupted = "The log was interrupted here.";

test("the lines stay, and a break gets one notice however often the page tries again", () => {
  expect(shown(opens, lines(1, 2), breaks, breaks)).toEqual(["1", "2"]);
  expect(shown(opens, lines(1, 2), breaks, opens, breaks, opens, lines(1, 2, 3))).toEqual(["1", "2", interrupted, "3"]);
});

test("a tab that returns gets a notice only if the new lines do not reach back to its own", () => {
  expect(shown(opens, lines(1, 2), opens, lines(2, 3))).toEqual(["1", "2", "3"]);
  expect(shown(opens, lines(1, 2), opens, lines(8, 9))).toEqual(["1", "2", "Lines may be missing here.", "8", "9"]);
});

test("a clock that is set back loses no line", () => {
  expect(shown(opens, lines(5), opens, lines(5, 1, 2))).toEqual(["5", "1", "2"]);
});

test("a line that the page has dropped for space does not return", () => {
  const flood = { entries: Array.from({ length: logLinesMax }, (_, at) => line(2 + at, "b", "b")) };
  expect(shown(opens, lines(1), flood, opens, lines(1))).toEqual(flood.entries.map(() => "b"));
});

test("each line appears once, also among equal lines of one millisecond", async () => {
  const written = fc.record({ task: fc.constantFrom("a", "b"), isStderr: fc.boolean(), afterMs: fc.nat(1) });
  await fc.assert(
    fc.property(fc.array(written, { maxLength: 30 }), fc.array(fc.nat(30)), (writes, cuts) => {
      let atMs = 0;
      const all = writes.map(({ task, isStderr, afterMs }) => ({ ...line((atMs += afterMs), "same", task), isStderr }));
      const streams = [...cuts, all.length].flatMap((end) => [opens, { entries: all.slice(0, end) }, breaks]);
      const { entries } = streams.reduce(withMessage, emptyLog);
      expect(entries.filter(({ text }) => text !== interrupted)).toEqual(all);
    }),
  );
});
