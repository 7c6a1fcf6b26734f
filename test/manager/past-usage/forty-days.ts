// Forty days of three managers. Each term has a new leader and one fault, and ends with a check of the whole month.
//
// One figure names the five minutes in which it was measured, so any mix-up of times shows, also in a partial period.
// Another differs in each tick, and checks the means and peaks of complete periods.

import { expect } from "vitest";
import type { PastUsageReader } from "../../../src/manager/usage/past/history.ts";
import { SeededRandom } from "../../simulator/index.ts";
import { HistoryManager, HistoryManagers } from "./managers.ts";

const minuteMs = 60_000;
const hourMs = 60 * minuteMs;
const dayMs = 24 * hourMs;
const slotMs = 5 * minuteMs;
/** The size that the manual gives for a service. */
const fileBytesMax = 436 * 1024;

const stampOf = (slot: number) => 1 + (slot % 9_973);
const loadOf = (tick: number) => (tick * 7_919) % 1_000;

interface Term {
  readonly swarm: HistoryManagers;
  /** The leader in every third term. */
  readonly victim: HistoryManager;
  readonly random: SeededRandom;
  /** Lets the five minutes around these times be incomplete. */
  readonly excuse: (fromMs: number, toMs?: number) => void;
  /** A manager that is not the victim takes over. */
  readonly replaceLeader: () => Promise<void>;
}

const faults: Readonly<Record<string, (term: Term) => Promise<void>>> = {
  async "a manager is off"({ swarm, victim, replaceLeader }) {
    victim.copy = undefined;
    await replaceLeader();
    await swarm.clock.advance(11 * minuteMs);
    victim.start();
  },
  async "a manager is replaced"({ swarm, victim, random, replaceLeader }) {
    swarm.all.splice(swarm.all.indexOf(victim), 1, new HistoryManager(`m${random.uint32()}`, swarm.clock));
    await replaceLeader();
  },
  async "all managers lose power"({ swarm, random, excuse, replaceLeader }) {
    const sinceMs = swarm.clock.now();
    await swarm.clock.advance(30_000);
    await swarm.depose();
    for (const { disk } of swarm.all) disk.crash("torn", random);
    await swarm.clock.advance(7 * minuteMs);
    for (const each of swarm.all) each.start();
    excuse(sinceMs, swarm.clock.now());
    await replaceLeader();
  },
  async "one clock is wrong"({ swarm, victim, random, replaceLeader }) {
    victim.clock.wallOffsetMs = random.pick([-400 * dayMs, -dayMs, -2 * hourMs, 2 * minuteMs, 365 * dayMs]) ?? 0;
    await swarm.clock.advance(3 * minuteMs);
    await replaceLeader();
    await swarm.clock.advance(minuteMs);
    await swarm.elect(victim);
    await swarm.clock.advance(3 * minuteMs);
    victim.clock.wallOffsetMs = 0;
    await swarm.clock.advance(minuteMs);
    await replaceLeader();
  },
  async "all clocks jump for a moment"({ swarm, random }) {
    const byMs = random.pick([-3 * hourMs, hourMs]) ?? 0;
    for (const { clock } of swarm.all) clock.wallOffsetMs = byMs;
    await swarm.clock.advance(20_000);
    for (const { clock } of swarm.all) clock.wallOffsetMs = 0;
  },
  async "all clocks are a year ahead"({ swarm, excuse }) {
    const sinceMs = swarm.clock.now();
    for (const { clock } of swarm.all) clock.wallOffsetMs = 365 * dayMs;
    await swarm.clock.advance(6 * minuteMs);
    for (const { clock } of swarm.all) clock.wallOffsetMs = 0;
    // The samples land on older slots of both rings.
    for (const backMs of [0, 25 * dayMs, 15 * hourMs]) excuse(sinceMs - backMs, swarm.clock.now() - backMs);
  },
  async "a disk is nearly full"({ swarm, victim }) {
    // It lacks one byte, so any deletion relieves it.
    await victim.setFree(512 * 2 ** 20 - 1);
    await swarm.clock.advance(30 * minuteMs);
    expect(await victim.setFree(512 * 2 ** 20 - 1)).toBe(true);
    await victim.setFree(50e9);
  },
  async "a disk is emptied, and then refuses writes"({ swarm, victim }) {
    await victim.disk.remove("usage");
    await victim.disk.syncDirectory("");
    victim.disk.capacityBytes = 0;
    await swarm.clock.advance(6 * minuteMs);
    victim.disk.capacityBytes = Infinity;
  },
  async "a file is damaged"({ victim: { disk }, random }) {
    const file = await disk.open("usage/service.web");
    const size = await file.size();
    for (let flips = 0; flips < 2_000; flips++) disk.flipBit("usage/service.web", random.int(8 * size));
    await file.write(random.bytes(4_096), random.int(size - 4_096));
    // Intact slots, in the place of others.
    await file.write(await file.read(44_000, 44 * random.int(9_000)), 44 * random.int(9_000));
    await file.truncate(size - random.int(size / 2));
    disk.failNext = random.pick(["open", "read", "write"] as const);
  },
  async "a file has the content of another"({ victim: { disk } }) {
    const other = disk.files().find((path) => path !== "usage/service.web");
    if (other) await disk.replaceFile("usage/service.web", disk.content(other));
  },
};

/** For the rest of each term's share of the days, a leader works if `isBusy`, and otherwise there is none. */
export async function runFortyDays(seed: number, terms: number, isBusy: boolean) {
  const random = new SeededRandom(seed);
  const ticksBySlot = new Map<number, number[]>();
  const excused = new Set<number>();
  const swarm: HistoryManagers = new HistoryManagers(3, (tick) => {
    const slot = Math.floor(tick / 30);
    ticksBySlot.set(slot, [...(ticksBySlot.get(slot) ?? []), tick]);
    const web = {
      NanoCPUs: loadOf(tick),
      MemoryBytes: stampOf(slot),
      RxBytesPerSecond: 0,
      TxBytesPerSecond: 0,
      Tasks: 1,
    };
    return { Services: { web, ...(clock.monotonic() < 4 * dayMs && { removed: { ...web, MemoryBytes: 0 } }) } };
  });
  const { clock } = swarm;
  const excuse = (fromMs: number, toMs = fromMs): void => {
    for (let slot = Math.floor((fromMs - minuteMs) / slotMs); slot <= (toMs + minuteMs) / slotMs; slot++)
      excused.add(slot);
  };
  const kinds = Object.entries(faults);
  let checked = 0;
  for (let term = 0; term < terms; term++) {
    const at = random.int(3);
    const leader = swarm.all[at] ?? expect.unreachable();
    const victim = swarm.all[(at + term) % 3] ?? leader;
    let history = await swarm.elect(leader);
    await clock.advance(6 * minuteMs + 10_000 * random.int(30));
    const [name, fault] = kinds[(term + seed) % kinds.length] ?? expect.unreachable();
    const replaceLeader = async () => {
      history = await swarm.elect(swarm.all.find((each) => each !== victim) ?? leader);
    };
    for (const each of swarm.all) await each.writeBack();
    await fault({ swarm, victim, random, excuse, replaceLeader });
    await clock.advance(2 * minuteMs);
    const what = `seed ${seed}, term ${term}, ${name}`;
    checked += await check(history, clock.now(), ticksBySlot, excused, what);
    for (const { bytes, disk } of swarm.all)
      expect(bytes, what).toBeLessThanOrEqual(disk.files().length * fileBytesMax);
    if (!isBusy) await swarm.depose();
    await clock.advance(Math.floor(((term + 1) * 40 * dayMs) / terms / 10_000) * 10_000 - clock.monotonic());
  }
  await swarm.depose();
  return { checked, files: swarm.all.map(({ disk }) => disk.files()), messageBytesMax: swarm.messageBytesMax };
}

/** Returns the number of complete periods. */
async function check(
  history: PastUsageReader,
  nowMs: number,
  ticksBySlot: ReadonlyMap<number, readonly number[]>,
  excused: ReadonlySet<number>,
  what: string,
): Promise<number> {
  const past = await history.service("web", { sinceMs: 0, untilMs: Infinity, stepMs: slotMs });
  const wrong: string[] = [];
  let complete = 0;
  expect(past.Times.length, what).toBeGreaterThanOrEqual(8_640);
  for (const [at, time] of past.Times.entries()) {
    const slot = (time * 1000) / slotMs;
    const loads = (ticksBySlot.get(slot) ?? []).map(loadOf);
    const count = (past.MeasuredSeconds[at] ?? 0) / 10;
    const stamp = count === 0 ? null : stampOf(slot);
    const mayLack = excused.has(slot) || time * 1000 < nowMs - 30 * dayMs + slotMs;
    const isComplete = count > 0 && count === loads.length;
    const mean = loads.reduce((sum, load) => sum + load, 0) / count;
    const faulty = {
      "a value of another time": past.MemoryBytes[at] !== stamp || past.Peaks.MemoryBytes[at] !== stamp,
      "samples that nobody took": count > loads.length,
      "lost samples": count < loads.length && !mayLack,
      "a wrong mean": isComplete && Math.abs((past.NanoCPUs[at] ?? 0) - mean) > 0.01,
      "a wrong peak": isComplete && past.Peaks.NanoCPUs[at] !== Math.max(...loads),
    };
    for (const [fault, is] of Object.entries(faulty))
      if (is) wrong.push(`${fault} ${(nowMs - time * 1000) / minuteMs} min ago: ${count} of ${loads.length}`);
    if (isComplete) complete += 1;
  }
  expect(wrong.slice(0, 5), what).toEqual([]);
  return complete;
}
