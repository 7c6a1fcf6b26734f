// Expected failures with their kinds and texts for users, and the table of their HTTP statuses.

/**
 * The kind of a failure, named after gRPC's codes because Docker shows those names in its messages
 * (`rpc error: code = InvalidArgument desc = …`).
 */
export type ErrorKind =
  | "InvalidArgument"
  | "FailedPrecondition"
  | "OutOfRange"
  | "NotFound"
  | "AlreadyExists"
  | "Unauthenticated"
  | "PermissionDenied"
  | "Unavailable"
  | "Unimplemented"
  | "ResourceExhausted"
  | "Aborted"
  | "DeadlineExceeded"
  | "Unknown"
  | "Internal";

/** The HTTP status of each kind, the same as in Docker. */
export const httpStatusOf: Readonly<Record<ErrorKind, number>> = {
  InvalidArgument: 400,
  FailedPrecondition: 400,
  OutOfRange: 400,
  NotFound: 404,
  AlreadyExists: 409,
  Unauthenticated: 401,
  PermissionDenied: 403,
  Unavailable: 503,
  Unimplemented: 501,
  ResourceExhausted: 500,
  Aborted: 500,
  DeadlineExceeded: 500,
  Unknown: 500,
  Internal: 500,
};

/**
 * Names the failures that a client, the leader or the audit trail reacts to, and that their kind does not tell apart. The API sends
 * it as a header.
 */
export type ErrorCode =
  | "stale-version"
  | "unknown-route"
  | "needs-unlock-key"
  | "no-advertise-address"
  | "credential-refused"
  | "credential-expired"
  | "credential-revoked"
  | "wrong-unlock-key"
  | `needs-role-${string}`
  | `needs-grant-${string}`
  | "outside-stacks"
  | "home-may-run"
  | "long-pause"
  | "bad-backup"
  | "download-cap"
  | "stack-locked"
  | "stack-held"
  | "stack-busy"
  | "lock-lost"
  | "needs-confirmation"
  | "no-leader"
  | "outcome-unknown";

export interface SwarmErrorOptions {
  readonly code?: ErrorCode;
  readonly cause?: unknown;
  /**
   * True if Docker's daemon gets this failure from its cluster store. Then its message has the prefix `rpc error: code
   * = X desc = `, and clients compare it.
   */
  readonly rpc?: boolean;
}

/** An expected failure. Users read its `message`, which never contains a secret. */
export class SwarmError extends Error {
  override readonly name = "SwarmError";
  readonly kind: ErrorKind;
  readonly rpc: boolean;
  readonly code: ErrorCode | undefined;

  constructor(kind: ErrorKind, message: string, options: SwarmErrorOptions = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.kind = kind;
    this.rpc = options.rpc ?? false;
    this.code = options.code;
  }

  /** The text for Docker's clients. */
  get dockerMessage(): string {
    return this.rpc ? `rpc error: code = ${this.kind} desc = ${this.message}` : this.message;
  }
}

/** A failure with the prefix `rpc error: code = …`, as from Docker's cluster store. */
export function rpcError(kind: ErrorKind, message: string, code?: ErrorCode): SwarmError {
  return new SwarmError(kind, message, { rpc: true, ...(code && { code }) });
}

/** The text of anything thrown. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

export function isKind(error: unknown, kind: ErrorKind): error is SwarmError {
  return error instanceof SwarmError && error.kind === kind;
}

export function hasErrorCode(error: unknown, code: ErrorCode): error is SwarmError {
  return error instanceof SwarmError && error.code === code;
}

export function asError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/** Whether an error of Node, of a program or of the engine comes from a full disk. */
export function isNoSpace(error: unknown): boolean {
  return /no space left on device|disk quota exceeded/i.test(messageOf(error));
}
