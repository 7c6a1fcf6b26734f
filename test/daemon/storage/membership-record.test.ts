import { expect, test, vi } from "vitest";
import {
  MembershipRecord,
  withAdvertiseAddr,
  withoutJoiningFlag,
  withoutManager,
} from "../../../src/daemon/storage/membership-record.ts";
import type { SwarmMembership } from "../../../src/daemon/storage/state.ts";
import { VirtualClock } from "../../simulator/index.ts";

const membership: SwarmMembership = {
  format: 1,
  clusterId: "c",
  nodeId: "n",
  listenAddr: "0.0.0.0:2377",
  advertiseAddr: "",
  dataPathAddr: "",
  managers: ["a"],
};

/** A record whose writes end when the test says so. */
function aRecord() {
  const writes: { readonly membership: SwarmMembership; readonly done: () => void }[] = [];
  const record = new MembershipRecord(
    { setMembership: (next) => new Promise((done) => writes.push({ membership: next, done })) },
    membership,
  );
  return { record, writes };
}

const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

test("changes apply at once, and are written in order", async () => {
  const { record, writes } = aRecord();
  void record.change((known) => ({ ...known, managers: ["b"] }));
  await turn();
  const second = record.change((known) => ({ ...known, raftId: 7 }));
  expect(record.current).toEqual({ ...membership, managers: ["b"], raftId: 7 });
  await turn();
  expect(writes.map((write) => write.membership)).toEqual([{ ...membership, managers: ["b"] }]);
  writes[0]?.done();
  await turn();
  writes[1]?.done();
  await second;
  expect(writes[1]?.membership).toEqual(record.current);
});

test("the changes of one turn reach the disk together, so no stop separates them", async () => {
  const { record, writes } = aRecord();
  const managerAddresses = [{ nodeId: "m", addr: "b", otherAddrs: [], worked: [], isDetoured: false }];
  void record.change((known) => ({ ...known, managerAddresses }));
  void record.change((known) => ({ ...known, managers: ["b"] }));
  await turn();
  expect(writes[0]?.membership).toEqual({ ...membership, managerAddresses, managers: ["b"] });
});

test("the close waits for earlier changes and writes no later one, so a deleted membership does not return", async () => {
  const written: SwarmMembership[] = [];
  const setMembership = (stored: SwarmMembership) => turn().then(() => void written.push(stored));
  const record = new MembershipRecord({ setMembership }, membership);
  void record.change((known) => ({ ...known, managers: ["b"] }));
  await turn();
  void record.change((known) => ({ ...known, managers: ["c"] }));
  await record.close();
  await record.write();
  expect(written.map(({ managers }) => managers)).toEqual([["b"], ["c"]]);
});

test("the close repeats a write that has failed", async () => {
  const setMembership = vi.fn(async (_next: SwarmMembership) => {}).mockRejectedValueOnce(new Error("disk full"));
  const record = new MembershipRecord({ setMembership }, membership);
  await expect(record.change((known) => ({ ...known, managers: ["b"] }))).rejects.toThrow("disk full");
  await record.close();
  expect(setMembership.mock.calls.map(([{ managers }]) => managers)).toEqual([["b"], ["b"]]);
});

test("a failed write is repeated until the disk takes it", async () => {
  const full = new Error("disk full");
  const setMembership = vi
    .fn(async () => {})
    .mockRejectedValueOnce(full)
    .mockRejectedValueOnce(full);
  const record = new MembershipRecord({ setMembership }, membership);
  const clock = new VirtualClock();
  void record.run(clock, new AbortController().signal);
  await expect(record.write()).rejects.toThrow(full);
  await clock.advance(60_000);
  expect(setMembership).toHaveBeenCalledTimes(3);
});

test("a demoted manager forgets its raft membership", () => {
  const peers = [{ raftId: 1, nodeId: "x", addr: "a" }];
  expect(withoutManager({ ...membership, raftId: 7, isJoining: true, peers })).toEqual(membership);
  expect(withoutJoiningFlag({ ...membership, raftId: 7, isJoining: true })).toEqual({ ...membership, raftId: 7 });
});

test.each([
  ["listens everywhere", "0.0.0.0:2377", "10.0.0.1:2377", "0.0.0.0:2377"],
  ["listens on the old address", "10.0.0.1:2377", "10.0.0.1:2377", "10.0.0.9:2377"],
  ["has no advertise address", "0.0.0.0:2377", "", "0.0.0.0:2377"],
])("a node that %s and moves advertises its new address", (_title, listenAddr, advertiseAddr, listens) => {
  const before = {
    ...membership,
    listenAddr,
    advertiseAddr,
    dataPathAddr: "10.0.0.1",
    managers: ["10.0.0.1:2377", "x"],
  };
  const after = withAdvertiseAddr(before, { host: "10.0.0.9", port: 0 });
  expect(after.advertiseAddr).toBe("10.0.0.9:2377");
  expect(after.listenAddr).toBe(listens);
  if (advertiseAddr !== "") expect(after).toMatchObject({ dataPathAddr: "10.0.0.9", managers: ["10.0.0.9:2377", "x"] });
  expect(withAdvertiseAddr(after, { host: "10.0.0.9", port: 0 })).toEqual(after);
});

test("a node listens on a new advertised port, and an IPv6 address gets brackets", () => {
  const after = withAdvertiseAddr({ ...membership, advertiseAddr: "10.0.0.1:2377" }, { host: "fd00::9", port: 2400 });
  expect(after).toMatchObject({ advertiseAddr: "[fd00::9]:2400", listenAddr: "0.0.0.0:2400" });
});
