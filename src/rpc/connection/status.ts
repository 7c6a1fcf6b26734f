// Turns typed failures into gRPC statuses and back. The kinds have gRPC's own names.

import { Metadata, type ServiceError, status } from "@grpc/grpc-js";
import { type ErrorKind, type Log, messageOf, SwarmError } from "../../base/index.ts";
import type { LineEnd } from "../../gen/skep/v1/line.ts";

const codeByKind: Readonly<Record<ErrorKind, status>> = {
  InvalidArgument: status.INVALID_ARGUMENT,
  FailedPrecondition: status.FAILED_PRECONDITION,
  OutOfRange: status.OUT_OF_RANGE,
  NotFound: status.NOT_FOUND,
  AlreadyExists: status.ALREADY_EXISTS,
  Unauthenticated: status.UNAUTHENTICATED,
  PermissionDenied: status.PERMISSION_DENIED,
  Unavailable: status.UNAVAILABLE,
  Unimplemented: status.UNIMPLEMENTED,
  ResourceExhausted: status.RESOURCE_EXHAUSTED,
  Aborted: status.ABORTED,
  DeadlineExceeded: status.DEADLINE_EXCEEDED,
  Unknown: status.UNKNOWN,
  Internal: status.INTERNAL,
};

const kindByCode: ReadonlyMap<status, ErrorKind> = new Map(
  Object.entries(codeByKind).map(([kind, code]) => [code, kind as ErrorKind]),
);

/** A trailer with the leader's address, from a manager that does not lead. */
export const leaderTrailer = "skep-leader";

/** A trailer that says that a call was refused because the node was removed. */
export const removedTrailer = "skep-removed";

export interface CallStatus {
  readonly code: status;
  readonly details: string;
  readonly metadata?: Metadata;
}

/** The caller asked a manager that does not lead for something that only the leader answers. */
export class NotTheLeader extends SwarmError {
  /** host:port, or "" when unknown. */
  readonly leaderAddr: string;

  constructor(leaderAddr: string) {
    super("Unavailable", "this manager does not lead the swarm");
    this.leaderAddr = leaderAddr;
  }
}

/** This node was removed from its swarm: no manager talks to it any more. */
export class NodeRemoved extends SwarmError {
  constructor(message: string) {
    super("PermissionDenied", message);
  }
}

/**
 * The status that the caller gets. An unexpected error goes only into the log, and the caller gets a plain sentence.
 */
export function toCallStatus(error: unknown, log: Log): CallStatus {
  const metadata = new Metadata();
  if (error instanceof NotTheLeader) metadata.set(leaderTrailer, error.leaderAddr);
  if (error instanceof SwarmError) return { code: codeByKind[error.kind], details: error.message, metadata };
  // @log Bug.
  log.error("RPC handler failed", { error: messageOf(error) });
  return { code: status.INTERNAL, details: "internal error: see the manager's log for details", metadata };
}

/** The kind of a failed call. */
export function errorKindForStatus(error: Pick<ServiceError, "code">): ErrorKind {
  return kindByCode.get(error.code) ?? "Unknown";
}

/** The reason that the other side gave when it ended a connection. */
export function errorFromEndFrame({ code, details, removed }: LineEnd): SwarmError {
  return removed ? new NodeRemoved(details) : new SwarmError(errorKindForStatus({ code }), details);
}
