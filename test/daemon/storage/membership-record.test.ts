import { expect, test } from "vitest";
import {
  MembershipRecord,
  withAdvertiseAddr,
  withoutJoiningFlag,
  withoutManager,
} from "../../../src/daemon/storage/membership-record.ts";
import type { SwarmMembership } from "../../../src/daemon/storage/state.ts";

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

test("nothing is written after the close, so a deleted membership does not return", async () => {
  const { record, writes } = aRecord();
  void record.change((known) => ({ ...known, managers: ["b"] }));
  const late = record.change((known) => ({ ...known, managers: ["c"] }));
  await turn();
  const closed = record.close();
  writes[0]?.done();
  await closed;
  await late;
  await record.write();
  expect(writes).toHaveLength(1);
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
