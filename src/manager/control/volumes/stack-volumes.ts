// Records which volumes belong to a stack when one of its services is removed, so that `stack rm --volumes` finds them
// later. A volume that a restore has made lacks the stack's label, and one whose task never started has only a row.

import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { dataUsesOf, stackIn, stackOf } from "../../../model/index.ts";
import { slotsWithData, type Transaction } from "../../../store/index.ts";

export function recordStackVolumes(tx: Transaction, service: Service, spec: ServiceSpec): void {
  // The job of a one-off task only borrows the volumes of its service.
  if (service.oneOffOf) return;
  for (const { id, mount } of slotsWithData(tx, service).flatMap((slot) => dataUsesOf(spec, service.id, slot))) {
    const row = tx.table("volume").get(id);
    // The mount of an external volume has no label.
    const stack = stackIn(mount.volume?.labels) === stackOf(spec) ? stackOf(spec) : undefined;
    if (row && row.stack !== stack) tx.put("volume", { ...row, stack });
  }
}
