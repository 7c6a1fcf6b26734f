// The guard of a lease, and the freezer on both versions of cgroups.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import * as fc from "fast-check";
import { expect, onTestFinished, test } from "vitest";
import { LeaseOrder } from "../../../src/gen/skep/v1/lease.ts";
import { Guard, type GuardedHold } from "../../../src/worker/volumes/lease/guard.ts";
import { freeze, thaw } from "../../../src/worker/volumes/lease/host/freezer.ts";
import { freshSeed } from "../../support/seeds.ts";

const hold = { id: "s", key: "key", volumes: ["data"], witness: "10.0.0.3" };

/** A guard whose lease was renewed at 0 s. */
function guarded(saved?: readonly GuardedHold[], isWitnessed = !saved) {
  const host = { nowMs: 0, ids: 0, isFrozen: false, sent: [] as string[], saved };
  const guard = new Guard(
    {
      nowMs: () => host.nowMs,
      newId: () => `id${++host.ids}`,
      send: (datagram) => host.sent.push(datagram),
      freeze: (ids) => (host.isFrozen ? [] : ((host.isFrozen = true), ids)),
      thaw: () => (host.isFrozen = false),
      save: (holds) => (host.saved = structuredClone(holds)),
    },
    saved,
  );
  const order = (fields: Partial<LeaseOrder>) =>
    guard.ask({ stored: [], users: { s: ["c"] }, order: LeaseOrder.fromPartial(fields) });
  const nonce = saved ? "" : order({ nonce: order({}).nonce, holds: [hold] }).nonce;
  if (isWitnessed) guard.receive("renew key id1 0", hold.witness);
  const isFrozenAt = (ms: number): boolean => {
    host.nowMs = ms;
    guard.tick();
    return host.isFrozen;
  };
  return { guard, host, order, nonce, isFrozenAt };
}

test("an order renews the lease from the time of the report that it answers", () => {
  const { order, nonce, isFrozenAt } = guarded();
  expect([isFrozenAt(19_999), isFrozenAt(20_000), isFrozenAt(25_000)]).toEqual([false, true, true]);
  const late = order({ nonce, holds: [hold] });
  expect(isFrozenAt(25_000)).toBe(true);
  order({ nonce: late.nonce, holds: [hold] });
  expect([isFrozenAt(44_999), isFrozenAt(45_000)]).toEqual([false, true]);
});

test("an order with a used nonce neither releases a lease nor undoes a revocation", () => {
  const { order, nonce, isFrozenAt } = guarded();
  order({ nonce, holds: [hold], revoked: ["other"] });
  expect(order({ nonce, released: ["s"], witnessed: ["other"] }).witnessed).toMatchObject([{ revokedMs: 0 }]);
  expect(isFrozenAt(20_000)).toBe(true);
});

test("the witness's answer counts from its question", () => {
  const { guard, host, isFrozenAt } = guarded();
  isFrozenAt(4_000);
  const answer = host.sent.at(-1)?.replace("ask", "renew") ?? "";
  isFrozenAt(22_000);
  guard.receive(answer, hold.witness);
  expect([isFrozenAt(23_999), isFrozenAt(24_000)]).toEqual([false, true]);
});

test("a lease whose witness has never answered freezes nothing, and does not count as enforced", () => {
  const { order, isFrozenAt } = guarded(undefined, false);
  expect([isFrozenAt(60_000), order({}).holds]).toMatchObject([false, [{ isEnforced: false }]]);
});

test("the next guard of the same boot continues the lease", () => {
  const { isFrozenAt } = guarded(guarded().host.saved);
  expect([isFrozenAt(19_999), isFrozenAt(20_000)]).toEqual([false, true]);
});

test("no datagram without the key renews a lease or gets an answer, and none with it reaches into the future", () => {
  const word = fc.oneof(fc.constantFrom("ask", "renew", "id1", "running", "NaN", "Infinity", "1e9", ""), fc.string());
  const check = (words: readonly string[], hasKey: boolean): void => {
    const { guard, host, order, nonce, isFrozenAt } = guarded();
    order({ nonce, holds: [hold], witnessed: ["other"] });
    const sent = host.sent.length;
    guard.receive((hasKey ? ["renew", "key", "id1", ...words] : words).join(" "), "10.0.0.9");
    expect([host.sent.length, isFrozenAt(20_000)]).toEqual([sent, true]);
  };
  return fc.assert(fc.property(fc.array(word, { maxLength: 6 }), fc.boolean(), check), { seed: freshSeed(147) });
});

test.each([
  ["2", "0::/system.slice/docker-ID.scope/init.scope", "system.slice/docker-ID.scope/cgroup.freeze", "0", "1"],
  ["1", "6:freezer:/docker/ID\n0::/", "freezer/docker/ID/freezer.state", "THAWED", "FROZEN"],
])(
  "cgroup v%s: only the listed containers are frozen, and a paused one is not thawed",
  (_, line, file, thawed, frozen) => {
    const root = mkdtempSync(join(tmpdir(), "skep-freezer-"));
    onTestFinished(() => rmSync(root, { recursive: true }));
    const fileOf = (id: string) => join(root, "sys/fs/cgroup", file.replace("ID", id));
    const write = (path: string, text: string) => {
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text);
    };
    const ids = ["running", "paused", "unlisted"];
    ids.forEach((id, at) => {
      // No process has such a pid, so a failure here kills none.
      write(join(root, `proc/${2 ** 23 + at}/cgroup`), line.replace("ID", id));
      write(fileOf(id), id === "paused" ? frozen : thawed);
    });
    const states = () => ids.map((id) => readFileSync(fileOf(id), "utf8"));
    const own = freeze(["running", "paused", ""], root);
    expect(states()).toEqual([frozen, frozen, thawed]);
    thaw(own, root);
    expect(states()).toEqual([thawed, frozen, thawed]);
  },
);
