// One type for each step of a transfer. On the wire, all steps share `TransferOrder`, which explains the fields.

import type { TransferOrder, TransferProgress, TransferStep } from "../../../gen/skep/v1/transfer.ts";

export type Order = TransferKey & StepOrder;

/** `moveId` names the transfer: a move, a backup or a restore. */
export type TransferKey = Pick<TransferOrder, "volume" | "moveId">;

export type StepOrder =
  | Step<TransferStep.CHECK, never, "isFinal" | "repository" | "agesAtMs">
  | Step<TransferStep.CHECK_TARGET, "repository">
  | Step<TransferStep.SCAN, never, "isFinal" | "pass" | "base" | "parents">
  | Step<TransferStep.SEND, "pass" | "run", "isFinal">
  | Step<TransferStep.DIGEST, "isFinal">
  | Step<TransferStep.PREPARE, never, "isFresh" | "isSnapshot" | "isRestore">
  | Step<TransferStep.RECEIVE>
  | Step<TransferStep.COMMIT, never, "isFinal" | "pass" | "size">
  | Step<TransferStep.INSTALL, "labels", "isRestore">
  | Step<TransferStep.DISCARD>
  | Step<TransferStep.ERASE>
  | Step<TransferStep.SET_ASIDE>
  | Step<TransferStep.PACK, never, "isFinal" | "isSnapshot" | "quiesce" | "replicaHostnames">
  | Step<TransferStep.UNPACK>
  | Step<TransferStep.PULL, "image" | "registryAuth", "platform">
  | Step<
      TransferStep.SNAPSHOT,
      "isSnapshot" | "pass",
      "base" | "quiesce" | "expectsIdle" | "companions" | "parents" | "holdMs" | "sharesPause"
    >
  | Step<TransferStep.UPLOAD, "repository" | "snapshot">
  | Step<TransferStep.UPLOAD, "repository" | "snapshot" | "pointOf" | "snapshotId" | "tree" | "parents">
  | Step<TransferStep.LOAD, "repository" | "snapshotId" | "load">
  | Step<TransferStep.DUMP, "repository" | "snapshot" | "dump">
  | Step<TransferStep.SAVE_PATHS, "paths", "repository" | "snapshot">
  | Step<TransferStep.RESTORE_PATHS, "repository" | "snapshotId" | "paths" | "labels">
  | Step<TransferStep.DOWNLOAD, "repository" | "snapshotId" | "size", "tree">
  | Step<TransferStep.DOWNLOAD, "pointOf" | "snapshotId">
  | Step<TransferStep.PUT_BACK, "entry", "repository" | "snapshotId" | "pointOf">
  | Step<TransferStep.POOL_COPY | TransferStep.POOL_SWITCH, "pool">
  | Step<TransferStep.TAKE_POINT, "companions", "holdMs">
  | Step<TransferStep.RESUME>
  | Step<TransferStep.READ_POINT, "snapshotId" | "entry", "listingDepth">
  | Step<StandbyStep, "standby">
  | Step<TransferStep.STANDBY_PROMOTE, "standby" | "companions">
  | Step<TransferStep.DRAFT, "companions" | "repositories" | "snapshot" | "parents">
  | Step<TransferStep.PUBLISH, "repository" | "snapshot" | "snapshotId" | "tree">
  | Step<TransferStep.TEST_RESTORE, "repository" | "snapshotId" | "size", "tree" | "load">;

export type StandbyStep =
  | TransferStep.STANDBY_LIST
  | TransferStep.STANDBY_SNAPSHOT
  | TransferStep.STANDBY_SEND
  | TransferStep.STANDBY_RECEIVE
  | TransferStep.STANDBY_CONFIRM
  | TransferStep.STANDBY_DROP
  | TransferStep.STANDBY_PROVIDE;

export type OrderOf<S extends TransferStep> = Extract<StepOrder, { readonly step: S }>;
export type FieldsOf<S extends TransferStep> = Omit<OrderOf<S>, "step">;

type Field = keyof TransferOrder;

/** The order for step `S`, with the fields of `TransferOrder` that it needs, and those that it may have. */
type Step<S extends TransferStep, Needed extends Field = never, Optional extends Field = never> = {
  readonly step: S;
  readonly onProgress?: (progress: TransferProgress) => void;
} & { readonly [F in Needed]: NonNullable<TransferOrder[F]> } & Partial<Pick<TransferOrder, Optional>>;
