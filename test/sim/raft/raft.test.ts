// The Raft simulator: seeds that once failed, and for each check a planted bug that it must find.

import { describe, expect, test } from "vitest";
import type { Disk, DiskFile } from "../../../src/base/index.ts";
import type { Message } from "../../../src/gen/skep/raft/v1/messages.ts";
import { type Entry, EntryKind } from "../../../src/gen/skep/raft/v1/raft.ts";
import {
  CheckFailed,
  Checks,
  type CoreView,
  drawPlan,
  type Plants,
  runPlan,
  runRaftSeed,
  shrink,
} from "../../simulator/raft/index.ts";

// The start fails in the moment in which everything is repaired. After that, only the member's supervisor looks again.
test.each([233_878, 237_513])(
  "a member that fails on a disk error is restarted, however late it reports the error (seed %s)",
  async (seed) => {
    const { failure, faults } = await runRaftSeed(seed);
    expect(faults["failed sync"]).toBeGreaterThan(0);
    expect(failure).toBeUndefined();
  },
);

type Case = NonNullable<Message["body"]>["$case"];
type ValueOf<C extends Case> = Extract<NonNullable<Message["body"]>, { readonly $case: C }>["value"];

/** Changes each message of one kind on its way. */
function changed<C extends Case>($case: C, change: (value: ValueOf<C>) => ValueOf<C>): Plants {
  const message = (sent: Message): Message => {
    if (sent.body?.$case !== $case) return sent;
    const value = change(sent.body.value as ValueOf<C>);
    return { ...sent, body: { $case, value } as NonNullable<Message["body"]> };
  };
  return { message };
}

function both(first: Plants, second: Plants): Plants {
  return {
    message: (sent) => {
      const message = first.message?.(sent);
      return message && second.message?.(message);
    },
  };
}

/** A disk whose syncs do nothing. */
function withoutSync(disk: Disk): Disk {
  const ignoringSync = (file: DiskFile): DiskFile => ({
    write: (data, offset) => file.write(data, offset),
    read: (length, offset) => file.read(length, offset),
    size: () => file.size(),
    truncate: (length) => file.truncate(length),
    sync: async () => {},
    close: () => file.close(),
    [Symbol.asyncDispose]: () => file.close(),
  });
  return {
    open: async (name, options) => ignoringSync(await disk.open(name, options)),
    readFile: (name) => disk.readFile(name),
    replaceFile: (name, data) => disk.replaceFile(name, data),
    list: (directory) => disk.list(directory),
    makeDirectory: (directory) => disk.makeDirectory(directory),
    rename: (from, to) => disk.rename(from, to),
    remove: (name) => disk.remove(name),
    syncDirectory: (directory) => disk.syncDirectory(directory),
  };
}

/** Applies each entry with a matching text `times` times. */
function applying(isMeant: (text: string, id: number) => boolean, times: number): Plants {
  return {
    stateMachine: (machine, id) => ({
      apply(entry) {
        const count = isMeant(Buffer.from(entry.data).toString(), id) ? times : 1;
        for (let time = 0; time < count; time++) machine.apply(entry);
      },
      snapshot: () => machine.snapshot(),
      restore: (chunks) => machine.restore(chunks),
    }),
  };
}

const isTenth = (text: string): boolean => text.startsWith("10 ");

/** A planted bug must be found within this many seeds. */
const seedsMax = 100;

const planted: readonly (readonly [bug: string, plants: Plants, found: RegExp])[] = [
  ["every vote is granted", changed("voteAnswer", () => ({ isGranted: true })), /election safety|one leader in a term/],
  [
    "votes are asked for with a log that is not there",
    both(
      changed("vote", (value) => ({ ...value, lastIndex: 1000, lastTerm: 1000 })),
      changed("preVote", (value) => ({ ...value, lastIndex: 1000, lastTerm: 1000 })),
    ),
    /leader completeness/,
  ],
  [
    "followers acknowledge what they do not have",
    changed("appendAnswer", (value) => (value.isRejected ? value : { ...value, index: value.index + 1 })),
    /it had acknowledged|committed entries stay|leader completeness/,
  ],
  [
    "an entry changes on its way",
    changed("append", (value) => ({
      ...value,
      entries: value.entries.map((entry) => (entry.index % 20 === 7 ? { ...entry, data: Buffer.from("!") } : entry)),
    })),
    /log matching/,
  ],
  [
    "a read is answered with an old index",
    changed("readIndexAnswer", (value) => ({ ...value, index: 0 })),
    /^reads are/,
  ],
  ["a read asks no leader", { isReadLocal: true }, /^linearizability/],
  ["nobody can be elected", changed("voteAnswer", () => ({ isGranted: false })), /^liveness/],
  ["syncs do nothing", { disk: withoutSync }, /terms are kept|leader completeness|does not start|committed|lost/],
  ["an entry is applied twice", applying(isTenth, 2), /applied once, in order/],
  [
    "one member applies something else",
    {
      stateMachine: (machine, id) => ({
        apply: (entry) =>
          machine.apply(id === 2 && entry.index % 10 === 0 ? { ...entry, data: Buffer.from("?") } : entry),
        snapshot: () => machine.snapshot(),
        restore: (chunks) => machine.restore(chunks),
      }),
    },
    /state-machine safety/,
  ],
  [
    "one member does not apply something",
    applying((text, id) => id === 2 && isTenth(text), 0),
    /no acknowledged write/,
  ],
  ["the leader does not apply what it acknowledges", applying(isTenth, 0), /acknowledged writes are applied/],
  ["a wiped member comes back under its old id", { isIdKept: true }, /terms are kept|monotonic|its data was lost/],
];

describe("a planted bug is found", () => {
  test.each(planted)("%s", async (_, plants, found) => {
    const messages: string[] = [];
    for (let seed = 1; seed <= seedsMax; seed++) {
      const { failure } = await runRaftSeed(seed, plants);
      if (failure && found.test(failure.message)) return;
      if (failure) messages.push(failure.message);
    }
    expect(messages).toContainEqual(expect.stringMatching(found));
  });

  test("and its plan shrinks to nearly the minimum", async () => {
    const plants = applying(isTenth, 2);
    const shrunk = await shrink(drawPlan(5), (plan) => runPlan(plan, plants));
    expect(shrunk?.failure.message).toMatch(/applied once, in order/);
    expect(shrunk?.plan).toMatchObject({ members: 1, faults: [], network: { loss: 0, repeat: 0 }, diskMs: 0 });
  });
});

describe("each check detects its own fault", () => {
  interface Shown {
    readonly role?: string;
    readonly term?: number;
    readonly commit?: number;
    readonly log?: readonly [term: number, text: string][];
  }
  function aCore({ role = "follower", term = 1, commit = 0, log = [] }: Shown): CoreView {
    const entries = log.map(
      ([of, text], at): Entry => ({ term: of, index: at + 1, kind: EntryKind.NORMAL, data: Buffer.from(text) }),
    );
    return {
      role,
      term,
      commit,
      firstIndex: 1,
      lastIndex: log.length,
      termOf: (index) => (index === 0 ? 0 : log[index - 1]?.[0]),
      entriesFrom: (index) => entries.slice(index - 1),
    };
  }
  const applied = (index: number, text: string): [{ index: number; term: number; data: Buffer }, string, undefined] => [
    { index, term: 1, data: Buffer.from(text) },
    text,
    undefined,
  ];

  test.each<[string, (checks: Checks) => void]>([
    ["election safety", (c) => [1, 2].forEach((id) => c.check(id, 1, aCore({ role: "leader" })))],
    ["log matching", (c) => ["a", "b"].forEach((text, at) => c.check(at, 1, aCore({ log: [[1, text]] })))],
    [
      "leader completeness",
      (c) => {
        c.check(1, 1, aCore({ log: [[1, "a"]], commit: 1 }));
        c.check(2, 1, aCore({ role: "leader", term: 2 }));
      },
    ],
    [
      "committed entries stay",
      (c) => [1, 2].forEach((term) => c.check(term, 1, aCore({ term, log: [[term, "a"]], commit: 1 }))),
    ],
    ["monotonic term", (c) => [2, 1].forEach((term) => c.check(1, 1, aCore({ term })))],
    ["monotonic commit", (c) => [1, 0].forEach((commit) => c.check(1, 1, aCore({ commit, log: [[1, "a"]] })))],
    [
      "terms are kept",
      (c) => {
        c.promised(1, 5);
        c.check(1, 2, aCore({ term: 4 }));
      },
    ],
    ["state-machine safety", (c) => ["a", "b"].forEach((text, at) => c.applied(at, ...applied(1, text)))],
    ["applied once, in order", (c) => c.applied(1, applied(1, "a")[0], "a", { index: 1, text: "a" })],
    ["acknowledged writes are applied", (c) => c.writeAcknowledged("a")],
    [
      "refused writes never happen",
      (c) => {
        c.writeRefused("a");
        c.applied(1, ...applied(1, "a"));
      },
    ],
    ["reads are linearizable", (c) => c.read(1, 7, 6)],
    [
      "no acknowledged write is lost",
      (c) => {
        c.applied(1, ...applied(1, "a"));
        c.complete(2, []);
      },
    ],
  ])("%s", (property, run) => {
    const found = (): unknown => {
      try {
        run(new Checks());
        return undefined;
      } catch (error) {
        return error instanceof CheckFailed ? error.property : error;
      }
    };
    expect(found()).toBe(property);
  });
});
