// Decides what a cycle does after the home's snapshot, from what the two nodes report. Pure.
//
// The home is not trusted. Its snapshot gets the leader's time, and only the members that the row names.

import type { Standby } from "../../../gen/skep/v1/standby.ts";
import type { StandbySnapshot, StandbyState } from "../../../gen/skep/v1/transfer.ts";
import { dataName } from "../../../model/index.ts";

/** @limit Volumes: bytes of the labels of one volume that has a standby */
const labelBytesMax = 128 * 1024;
const sequenceMax = 2 ** 48;

/**
 * A *cycle* copies a snapshot of the home's pool to its standby. `confirm`: the standby has that snapshot already.
 * `send`: it gets the changes since the snapshot `base`, or everything if `base` is empty.
 */
export type NextStep =
  | { readonly kind: "refuse"; readonly reason: string }
  | { readonly kind: "confirm"; readonly snapshot: StandbySnapshot }
  | { readonly kind: "send"; readonly snapshot: StandbySnapshot; readonly base: string };

export interface CycleFacts {
  readonly home: StandbyState | undefined;
  readonly standby: StandbyState | undefined;
  /** When the leader asked for the snapshot. */
  readonly timeMs: number;
  /** The standby cannot apply a difference. */
  readonly sendsAll: boolean;
}

export function nextStep({ epoch, volumes }: Standby, facts: CycleFacts): NextStep {
  const { home, standby, timeMs, sendsAll } = facts;
  const { uuid = "", sequence = 0, members: all = [], epoch: own } = home?.snapshots.at(-1) ?? {};
  if (own !== epoch || sequence > sequenceMax || !/^[0-9a-f-]{36}$/.test(uuid))
    return { kind: "refuse", reason: "the home has reported no valid snapshot" };
  const members = volumes.flatMap((id) => all.find((member) => member.id === id) ?? []);
  const missing = volumes.find((id) => !members.some((member) => member.id === id));
  if (missing) return { kind: "refuse", reason: `the home's pool lacks the ${dataName(missing)}` };
  const large = members.find((member) => JSON.stringify(member).length > labelBytesMax);
  if (large) return { kind: "refuse", reason: `the labels of the ${dataName(large.id)} are too long` };
  const snapshot = { epoch, sequence, uuid, timeMs, members, isReceived: true };
  if (standby?.snapshots.at(-1)?.uuid === uuid) return { kind: "confirm", snapshot };
  return { kind: "send", snapshot, base: sendsAll ? "" : commonBase(home, standby) };
}

/** The UUID of the newest snapshot that both nodes have, whichever of them took it. Empty: there is none. */
export function commonBase(home: StandbyState | undefined, standby: StandbyState | undefined): string {
  return home?.snapshots.findLast(({ uuid }) => standby?.snapshots.some((each) => each.uuid === uuid))?.uuid ?? "";
}

/**
 * The lowest *epoch* that both nodes accept. That number grows with each change of the home, and a node refuses older
 * ones. 0: none will do, as when the supposed home is itself a standby and has another home's data.
 */
export function neededEpoch(home: StandbyState | undefined, standby: StandbyState | undefined): number {
  if (home === undefined || home.isReceiving) return 0;
  const needed = Math.max(home.epoch, standby && !standby.isReceiving ? standby.epoch + 1 : 0);
  return needed > sequenceMax ? 0 : needed;
}
