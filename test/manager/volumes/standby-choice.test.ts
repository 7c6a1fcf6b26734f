// Which standby restores lost data, also when the store is older than the nodes or knows nothing.

import { expect, test } from "vitest";
import { VolumeCopy } from "../../../src/gen/skep/v1/copies.ts";
import { Standby } from "../../../src/gen/skep/v1/standby.ts";
import { StandbyState } from "../../../src/gen/skep/v1/transfer.ts";
import { Volume } from "../../../src/gen/skep/v1/volume.ts";
import { standbyCandidates } from "../../../src/manager/backups/recovery/standby-choice.ts";
import { resolveHome } from "../../../src/scheduler/homes/resolve.ts";
import { aNode, memoryStore } from "../../support/memory.ts";

interface Copy {
  readonly on: string;
  readonly id?: string;
  readonly isReceiving?: boolean;
  readonly sequence?: number;
  readonly timeMs?: number;
  readonly members?: readonly string[];
}

/** `homes`: by volume. A home that ends with `!` has lost the data. Returns `FROM>TO MEMBERS` for each choice. */
async function chosen(homes: Readonly<Record<string, string>>, copies: readonly Copy[]): Promise<readonly string[]> {
  const { store, writer } = memoryStore();
  await writer.update((tx) => {
    for (const [id, home] of Object.entries(homes))
      tx.put("volume", Volume.fromPartial({ id, home: home.replace("!", "") }));
  });
  const offers = copies.map(({ on, id = "s", isReceiving = true, members = ["db", "/up"], ...snapshot }) => ({
    node: aNode({ id: on }),
    state: StandbyState.fromPartial({
      id,
      isReceiving,
      snapshots: [{ ...snapshot, members: members.map((each) => ({ id: each })) }],
    }),
  }));
  const lost = new Set(Object.keys(homes).filter((id) => homes[id]?.endsWith("!")));
  return standbyCandidates(store, lost, offers).map(({ from, to, members }) => `${from}>${to} ${members.join()}`);
}

const lost = { db: "a!", "/up": "a!" };

test.each<[string, Record<string, string>, Copy[], string[]]>([
  ["all lost members", lost, [{ on: "b" }], ["a>b db,/up"]],
  ["nothing while the home has its data", { db: "a", "/up": "a" }, [{ on: "b" }], []],
  ["nothing while the home has one member", { db: "a!", "/up": "a" }, [{ on: "b" }], []],
  ["no member that was restored elsewhere", { db: "c", "/up": "a!" }, [{ on: "b" }], ["a>b /up"]],
  ["no member that a user has forgotten", { db: "", "/up": "a!" }, [{ on: "b" }], ["a>b /up"]],
  ["a member that is newer than the store", { db: "a!" }, [{ on: "b" }], ["a>b db,/up"]],
  ["no invalid name", { db: "a!" }, [{ on: "b", members: ["db", "../etc"] }], ["a>b db"]],
  [
    "the later snapshot, although the clock went back",
    lost,
    [
      { on: "b", sequence: 1, timeMs: 9 },
      { on: "c", sequence: 2, timeMs: 5 },
    ],
    ["a>c db,/up"],
  ],
  [
    "the later of two unrelated standbys",
    lost,
    [
      { on: "b", id: "old", sequence: 9, timeMs: 5 },
      { on: "c", sequence: 1, timeMs: 9 },
    ],
    ["a>c db,/up"],
  ],
  ["the former home's own snapshot just after a move", lost, [{ on: "b", isReceiving: false }], ["a>b db,/up"]],
  ["no snapshot of the home itself", lost, [{ on: "a", isReceiving: false }], []],
  ["a saved home that has become the standby", { db: "a!", "/up": "b!" }, [{ on: "b" }], ["a>b db,/up"]],
  ["a standby in a new swarm", {}, [{ on: "b" }], [">b db,/up"]],
  ["nothing in a new swarm that has the home", {}, [{ on: "b" }, { on: "a", isReceiving: false }], []],
])("a restore takes %s", async (_, homes, copies, expected) => {
  expect(await chosen(homes, copies)).toEqual(expected);
});

test.each([
  [false, "b"],
  [true, "a"],
])(
  "after a swarm's restore, a saved home whose pool is receiving (%s) gives the home %s",
  async (isReceiving, home) => {
    const { store, writer } = memoryStore();
    await writer.update((tx) => {
      tx.put("node", aNode({ id: "b" }));
      tx.put("volume", Volume.fromPartial({ id: "db", home: "b", isUnverified: true }));
      tx.put("standby", Standby.fromPartial({ id: "s", home: "b", nodeId: "a", volumes: ["db"] }));
    });
    const copy = VolumeCopy.fromPartial({ name: "db", driver: "local", usage: { files: 1 }, pool: { isReceiving } });
    const answers = { copies: new Map([["b", copy]]), waitedMs: 0, isMeasured: true, expectedOn: undefined };
    expect(resolveHome(store, { id: "db", task: undefined, answers, nowMs: 0 }).next?.row.home).toBe(home);
  },
);
