// Repeats the secret rotations that happened after a backup, so that restoring the swarm brings back no revoked value.

import type { Payload } from "../../../gen/skep/v1/objects.ts";
import { payloadName } from "../../../model/index.ts";
import type { Transaction, View, Writer } from "../../../store/index.ts";
import { outdatedServices, redirectFallbacks, updateServices } from "./move.ts";
import { addRevocations, isRevoked } from "./revocations.ts";
import { versionsOf } from "./versions.ts";

export interface RotatedSecret {
  readonly name: string;
  /** Those of its revoked values. */
  readonly digests: readonly string[];
  /** Undefined: the secret was removed. */
  readonly current: Payload | undefined;
}

export function rotatedSecretsOf(view: View): readonly RotatedSecret[] {
  return [...view.table("revocation").all()]
    .filter(({ digests }) => digests.length > 0)
    .map(({ id, digests }) => ({ name: id, digests, current: currentOf(view, id) }));
}

/** Revokes the same values. If the current one is among them, the services get the later value. */
export async function repeatRotation(view: View, writer: Writer, rotated: RotatedSecret): Promise<void> {
  const replaced = await writer.update((tx) => replaceRevoked(tx, rotated));
  if (replaced === undefined) return;
  const rollout = { kind: "secret", name: payloadName(replaced), except: new Set<string>() } as const;
  // The revisions that a failed update would return to must not have the revoked value either.
  await writer.update((tx) => redirectFallbacks(tx, rollout.name));
  while (outdatedServices(view, rollout).length > 0) await writer.update((tx) => updateServices(tx, rollout));
}

/** Returns the version that is no longer current. */
function replaceRevoked(tx: Transaction, { name, digests, current: later }: RotatedSecret): Payload | undefined {
  const saved = currentOf(tx, name);
  addRevocations(tx, name, digests, later?.spec?.data);
  // `saved` is the version in the backup, and `later` the one after the rotations. Only a revoked value is replaced.
  if (!saved?.spec || !later?.spec || !isRevoked(tx, name, saved.spec.data)) return undefined;
  const spec = { ...later.spec, annotations: saved.spec.annotations };
  tx.put("secret", { ...later, meta: tx.table("secret").get(later.id)?.meta, spec, number: saved.number + 1 });
  return saved;
}

function currentOf(view: View, name: string): Payload | undefined {
  return versionsOf(view, "secret", name).find(({ removedAt }) => !removedAt);
}
