// Which events a board leaves out, because another one says the same.

import { expect, test } from "vitest";
import type { BoardEvent } from "../../../src/cli/board/board.ts";
import { withoutEchoes } from "../../../src/cli/board/echoes.ts";
import type { JournalEntry } from "../../../src/docker/index.ts";

const live = (text: string, seconds = 0, id = "a"): BoardEvent => ({
  atMs: 1000 * seconds,
  kind: "node",
  id,
  name: id,
  health: "failed",
  text,
});

function entry(words: string, seconds = 0, id = "a"): BoardEvent {
  const [Kind, Action, Problem] = words.split(" ");
  const Message = `${words}: no room.`;
  return { ...live(Message, seconds, id), entry: { Kind, Action, Problem, Message } as JournalEntry };
}

const began = "problem began node-not-ready";

test.each([
  ["the problem of a node that is down", entry(began, 15), entry("node down"), false],
  ["its end", entry("problem ended node-not-ready", 30), entry("node ready"), false],
  ["the problem of another node", entry(began, 0, "b"), entry("node down"), true],
  ["the problem of a later outage", entry(began, 300), entry("node down"), true],
  ["another problem", entry("problem began disk-full"), entry("node down"), true],
  ["a change of a row with the reason of a problem", live("task a.1 is pending: no room"), entry(began), false],
  ["one with another reason", live("task a.1 is pending: no address"), entry(began), true],
])("%s", (_, event, other, stays) => {
  expect(withoutEchoes([event, other])).toEqual(stays ? [event, other] : [other]);
  expect(withoutEchoes([event])).toEqual([event]);
});
