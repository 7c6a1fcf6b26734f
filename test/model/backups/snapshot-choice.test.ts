import { expect, test } from "vitest";
import { parseAt } from "../../../src/cli/commands/backups/snapshot-flags.ts";
import { CliError } from "../../../src/cli/errors.ts";
import { type BackupSnapshot, chooseSnapshot, type SnapshotChoice } from "../../../src/model/index.ts";
import { SeededRandom } from "../../simulator/random.ts";
import { freshSeed } from "../../support/seeds.ts";

const snapshot = (id: string, timeMs: number, more: Partial<BackupSnapshot> = {}) =>
  ({ id, timeMs, bytes: 1, isUnconfirmed: false, ...more }) as BackupSnapshot;
const choose = (snapshots: readonly BackupSnapshot[], choice: SnapshotChoice = {}) =>
  chooseSnapshot(snapshots, choice, { subject: "volume db" }).id;

test("the order of the snapshots counts, and not a clock that was wrong", () => {
  const all = [snapshot("a", 9_000), snapshot("b", 1_500), snapshot("c", 3_000)];
  expect([choose(all), choose(all, { atMs: 1_000 }), choose(all, { atMs: 9_000 })]).toEqual(["c", "b", "c"]);
});

test("an unconfirmed or an empty snapshot is taken only by its id", () => {
  const full = snapshot("aa", 0);
  const empty = snapshot("bb", 1_000, { bytes: 0 });
  const unconfirmed = snapshot("cc", 2_000, { isUnconfirmed: true });
  expect(choose([full, unconfirmed])).toBe("aa");
  expect(() => choose([unconfirmed])).toThrow("only unconfirmed");
  expect(() => choose([full, empty])).toThrow(/bb of volume db is empty, and aa .* is the last with data/);
  expect([choose([empty]), choose([full, empty], { id: "b" }), choose([unconfirmed], { id: "c" })]).toEqual([
    "bb",
    "bb",
    "cc",
  ]);
  expect(() => choose([full, snapshot("ab", 0)], { id: "a" })).toThrow("several snapshots");
});

const nowMs = Date.parse("2026-03-10T12:00:00Z");

test.each([
  ["2026-01-02T13:23:37Z", "2026-01-02T13:23:37Z"],
  ["2026-01-02 13:23+02:00", "2026-01-02T11:23:00Z"],
  ["2026-01-02", "2026-01-02T23:59:59"],
  ["1h30m", "2026-03-10T10:30:00Z"],
  ["7d", "2026-03-03T12:00:00Z"],
])("--at %s is %s", (text, time) => expect(parseAt(text, nowMs)).toBe(Date.parse(time)));

test.each(["", "0", "7", "-1h", "monday 1", "2026-02-30", "2026-01-02T25:00:00Z", "99999d"])(
  "--at %j is refused",
  (text) => expect(() => parseAt(text, nowMs)).toThrow("invalid --at"),
);

test("any text for --at gives a time or the one error", () => {
  const random = new SeededRandom(freshSeed(1));
  const parts = [
    "2026-01-02",
    "0000-13-99",
    "T",
    " ",
    "13:23",
    ":37",
    ".5",
    "Z",
    "+02:00",
    "7",
    "99999",
    "d",
    "h",
    "s",
    "-",
  ];
  for (let count = 0; count < 5_000; count++) {
    const text = Array.from({ length: 1 + random.int(5) }, () => random.pick(parts)).join("");
    try {
      expect(parseAt(text, nowMs)).toBeGreaterThanOrEqual(0);
    } catch (error) {
      expect(error, text).toBeInstanceOf(CliError);
    }
  }
});
