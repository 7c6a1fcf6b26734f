// The input of the allocator's decisions within one transaction.

import type { WallTime } from "../../base/index.ts";
import type { Transaction } from "../../store/index.ts";
import type { Ipam } from "./ipam.ts";
import type { SlotAddresses } from "./slot-addresses.ts";

export interface ReconcileContext {
  readonly tx: Transaction;
  readonly ipam: Ipam;
  readonly slotAddresses: SlotAddresses;
  readonly now: WallTime;
  /** Why networks have no subnet yet, by their id: a clause that follows the name. */
  readonly subnetErrors: Map<string, string>;
  /** Why services lack an ingress port, by their id. */
  readonly portErrors: Map<string, string>;
  /** Whether an internal port was freed too recently to be given again. */
  readonly isResting: (port: number) => boolean;
  /** The last node of tasks and attachments that are gone, by their id. */
  readonly lastNodeByOwner: ReadonlyMap<string, string>;
}
