// Random faults around a database with a lease. It never has two writers, and runs again when the faults end.

import { afterEach, expect, test, vi } from "vitest";
import { Exchange } from "../../src/manager/volumes/failover/exchange.ts";
import { Guard } from "../../src/worker/volumes/lease/guard.ts";
import { Leases } from "../../src/worker/volumes/lease/leases.ts";
import type { SimHost } from "../simulator/cluster/host.ts";
import { SeededRandom } from "../simulator/index.ts";
import { type FailoverWorld, startFailover } from "../support/failover.ts";
import { drawSeeds } from "../support/seeds.ts";

afterEach(() => {
  vi.restoreAllMocks();
});

/** Begins a fault of a host, and returns what ends it. `other` is another host. */
type Fault = (w: FailoverWorld, host: SimHost, other: SimHost) => () => void;

const faults: Record<string, Fault> = {
  partition(_, host) {
    host.cutLine();
    return () => host.healLine();
  },
  "one-way partition": (w, host, other) => cut(w, [[host, other]]),
  "nothing arrives": (w, host) =>
    cut(
      w,
      w.cluster.hosts.map((each) => [each, host]),
    ),
  "broken link": (w, host, other) =>
    cut(w, [
      [host, other],
      [other, host],
    ]),
  "power cut"(_, host) {
    host.powerOff();
    return () => host.powerOn();
  },
  "reboot without a network"(_, host) {
    host.powerOff();
    host.powerOn();
    host.cutLine();
    return () => host.healLine();
  },
  "killed daemon"(_, host) {
    host.killDaemon();
    return () => host.startDaemon();
  },
  "paused daemon"(_, host) {
    host.pauseDaemon();
    return () => host.resumeDaemon();
  },
  election({ cluster }, host) {
    const leader = cluster.hosts.find(({ name }) => name === cluster.managers.leader?.name) ?? host;
    leader.killDaemon();
    cluster.clock.after(1_000, () => leader.startDaemon());
    return () => {};
  },
  "slow clock"(_, host) {
    host.skew(1.15);
    return () => host.skew(1);
  },
  "fast clock"(_, host) {
    host.skew(0.87);
    return () => host.skew(1);
  },
  "late datagrams"(_, { leaseGuard }) {
    if (leaseGuard) leaseGuard.delayMs = 25_000;
    return () => leaseGuard && (leaseGuard.delayMs = 1);
  },
};

/** Any node may be given up meanwhile, although its own host is well. */
function cut({ cluster }: FailoverWorld, ways: readonly (readonly [SimHost, SimHost])[]): () => void {
  const heals = ways.map(([from, to]) => cluster.network.cut(from.name, to.name));
  const excuse = (): void => {
    cluster.disturb();
    if (heals.length > 0) cluster.clock.after(10_000, excuse);
  };
  excuse();
  return () => heals.splice(0).forEach((heal) => heal());
}

/** Returns the number of promotions. */
async function run(seed: number): Promise<number> {
  const random = new SeededRandom(seed);
  const pick = <T>(all: readonly T[]): T => all[Math.floor(random.next() * all.length)] as T;
  const w = await startFailover({ seed, hosts: seed % 2 });
  const { cluster } = w;
  let endMs = 0;
  for (let count = 0; count < 6; count++) {
    // Most faults hit the two nodes that matter.
    const host = pick([w.home(), w.home(), w.standby(), pick(cluster.hosts)].filter(Boolean));
    const end = pick(Object.values(faults))(w, host, pick(cluster.hosts.filter((each) => each !== host)));
    const lastsMs = pick([3_000, 15_000, 28_000, 40_000, 60_000]) * (0.8 + 0.4 * random.next());
    // Without a leader, or under one that has a fault, any node may be given up.
    cluster.disturb();
    cluster.clock.after(lastsMs, () => [cluster.disturb(), end()]);
    endMs = Math.max(endMs, cluster.clock.monotonic() + lastsMs);
    await cluster.advance(pick([500, 5_000, 20_000, 45_000]) * (0.5 + random.next()));
  }
  await cluster.advance(Math.max(0, endMs - cluster.clock.monotonic()) + 2_000);
  await w.untilHeld(300_000);
  return (w.row()?.epoch ?? 1) - 1;
}

test("under random faults, the data never has two writers, and has one in the end", {
  timeout: 7_200_000,
}, async () => {
  let promotions = 0;
  const { all } = drawSeeds(3);
  const failures: string[] = [];
  for (const seed of all)
    await run(seed).then(
      (count) => (promotions += count),
      (error: Error) => failures.push(`seed ${seed}: ${error.message}`),
    );
  console.log(`${all.length} seeds, ${promotions} promotions`);
  expect(failures).toEqual([]);
  expect(promotions).toBeGreaterThan(0);
});

const bugs: Record<string, () => void> = {
  "a booted node starts its tasks without a lease": () => vi.spyOn(Leases.prototype, "recall").mockReturnValue(),
  "a witness goes on renewing, and says that it has stopped"() {
    const ask = Reflect.get(Guard.prototype, "ask");
    vi.spyOn(Guard.prototype, "ask").mockImplementation(function (this: Guard, request) {
      const { order } = request;
      const kept = order && { ...order, witnessed: [...order.witnessed, ...order.revoked], revoked: [] };
      const reply = ask.call(this, { ...request, order: kept });
      return { ...reply, witnessed: reply.witnessed.map(({ key }) => ({ key, silentMs: 60_000, revokedMs: 60_000 })) };
    });
  },
  "the leader and the witness do not wait for the lease to expire"() {
    const contact = Reflect.get(Object.getOwnPropertyDescriptor(Exchange.prototype, "contact") ?? {}, "get");
    vi.spyOn(Exchange.prototype, "contact", "get").mockImplementation(function (this: Exchange) {
      const { report, silentMs } = contact.call(this) as Exchange["contact"];
      const witnessed = report?.witnessed.map((each) => ({ ...each, revokedMs: each.revokedMs && 30_000 })) ?? [];
      return { report: report && { ...report, witnessed }, silentMs: silentMs >= 10_000 ? 30_000 : silentMs };
    });
  },
};

test.each(Object.keys(bugs))("it finds a planted bug: %s", { timeout: 600_000 }, async (name) => {
  bugs[name]?.();
  const search = async () => {
    for (let seed = 1; seed <= 150; seed++) await run(seed).catch(rethrowTwoWriters(seed));
  };
  await expect(search()).rejects.toThrow("the data has one writer");
});

const rethrowTwoWriters = (seed: number) => (error: Error) => {
  if (!error.message.includes("the data has one writer")) return;
  console.log(`found by seed ${seed}`);
  throw error;
};
