// The unlock key, with which every manager encrypts its keys on disk (autolock). It is stored in the cluster row. The
// transaction that changes the setting also draws, replaces or drops it. Users see it in Docker's form.

import { type Random, SwarmError } from "../../base/index.ts";
import type { Cluster, UnlockKey } from "../../gen/skep/v1/objects.ts";

export const unlockKeyBytes = 32;
const prefix = "SWMKEY-1-";

/** What a transaction wants of the cluster row's key. */
export interface UnlockKeyOptions {
  /** Whether to draw a new key. It is ignored unless managers are locked, as in Docker. */
  readonly rotate: boolean;
  /** The version the transaction will have. */
  readonly version: number;
  readonly random: Random;
}

/**
 * The row with the key that its spec asks for: drawn when locking turns on, dropped when it turns off, replaced on
 * request.
 */
export function withUnlockKey(cluster: Cluster, { rotate, version, random }: UnlockKeyOptions): Cluster {
  const isLocked = isKey(cluster.unlockKey);
  const locks = cluster.spec?.encryption?.autoLockManagers ?? false;
  if (locks === isLocked && !(locks && rotate)) return cluster;
  const key = Buffer.from(locks ? random.bytes(unlockKeyBytes) : []);
  return { ...cluster, unlockKey: { key, version } };
}

/** The key that locks managers; undefined: they are not locked. */
export function unlockKeyOf(cluster: Cluster | undefined): Uint8Array | undefined {
  return isKey(cluster?.unlockKey) ? cluster?.unlockKey?.key : undefined;
}

function isKey(key: UnlockKey | undefined): boolean {
  return key !== undefined && key.key.length > 0;
}

/** The key in Docker's form: `SWMKEY-1-` and 43 characters of base 64. Secret. */
export function unlockKeyText(key: Uint8Array): string {
  return prefix + Buffer.from(key).toString("base64").replace(/=+$/, "");
}

/** Reads a key that a user typed. Any other form gets Docker's response, which does not repeat the text. */
export function parseUnlockKey(text: string): Uint8Array {
  if (!/^SWMKEY-1-[A-Za-z0-9+/]{43}$/.test(text)) throw new SwarmError("InvalidArgument", "invalid key string");
  return new Uint8Array(Buffer.from(text.slice(prefix.length), "base64"));
}
