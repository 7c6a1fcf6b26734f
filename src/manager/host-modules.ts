// The dependencies that a manager gets from its host. A daemon passes all of them, and simulations and tests only those
// that they need.

import type { AskCredentialHelper, Disk } from "../base/index.ts";
import type { AccessPki, Restic } from "../model/index.ts";
import type { HttpGet } from "./autoscaler/index.ts";
import type { SaveState } from "./backups/index.ts";
import type { Acme } from "./certificates/index.ts";
import type { CallWebhook } from "./control/index.ts";
import type { AskManager, Blobs } from "./images/index.ts";

export interface ManagerHost {
  readonly accessPki: AccessPki;
  readonly askCredentialHelper: AskCredentialHelper;
  readonly httpGet: HttpGet;
  readonly callWebhook: CallWebhook;
  readonly acme: Acme;
  readonly restic: Restic;
}

/** The modules that depend on the node's membership. */
export interface ManagerFiles {
  readonly saveState: SaveState;
  /** Holds the directory of the usage history. */
  readonly usageDisk: Disk;
  readonly imageFiles: { readonly blobs: Blobs; readonly askManager: AskManager };
}
