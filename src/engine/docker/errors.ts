// Turns an engine's failures into SwarmErrors: error statuses, and the different ways of not answering.

import {
  type ErrorKind,
  messageOf,
  redactAuthConfig,
  SwarmError,
  truncate,
  tryParseJson,
  withoutRepository,
} from "../../base/index.ts";
import { engineAddressText, type SocketAddress } from "../address.ts";
import { object, text } from "./json.ts";

const kindOfStatus: Readonly<Record<number, ErrorKind>> = {
  400: "InvalidArgument",
  401: "Unauthenticated",
  403: "PermissionDenied",
  404: "NotFound",
  409: "FailedPrecondition",
  501: "Unimplemented",
  503: "Unavailable",
};

/** Another call is removing the container. */
export class RemovalInProgress extends SwarmError {}

/** The engine does not support the API version of the call, and did nothing. */
export class UnsupportedVersion extends SwarmError {}

/** A response of 400 and above, with the engine's own text. Only that text tells two of its errors apart. */
export function statusError(status: number, body: string, what: string): SwarmError {
  const kind = kindOfStatus[status] ?? "Unknown";
  const message = errorMessageFromBody(status, body, what);
  if (status === 409 && /already in progress/.test(message)) return new RemovalInProgress(kind, message);
  if (status === 400 && /is too (new|old)\./.test(message)) return new UnsupportedVersion(kind, message);
  return new SwarmError(kind, message);
}

function errorMessageFromBody(status: number, body: string, what: string): string {
  const message = text(object(tryParseJson(body))["message"]).trim();
  return message || truncate(body.trim(), 500) || `${what}: the engine returned status ${status}`;
}

/** The connection failed or broke. */
export function unreachable(address: SocketAddress, error: unknown): SwarmError {
  const where = engineAddressText(address);
  const code = error instanceof Error && "code" in error ? error.code : undefined;
  const message =
    code === "ENOENT" || code === "ECONNREFUSED"
      ? `Cannot connect to the Docker daemon at ${where}. Is the docker daemon running?`
      : code === "EACCES"
        ? `permission denied while trying to connect to the Docker daemon socket at ${where}`
        : `the connection to the Docker daemon at ${where} was lost: ${messageOf(error)}`;
  return new SwarmError("Unavailable", message, { cause: error });
}

/** The error for an engine that accepted the connection and does not respond. */
export function noResponseError(address: SocketAddress, what: string, waitedMs: number): SwarmError {
  const where = engineAddressText(address);
  return new SwarmError("Unavailable", `the Docker daemon at ${where} did not respond in ${waitedMs} ms (${what})`);
}

/** The error for a call that does not end, although the engine works. */
export function deadlineError(what: string, boundMs: number): SwarmError {
  return new SwarmError("DeadlineExceeded", `${what}: the engine timed out after ${boundMs / 1000} s`);
}

/**
 * A failed pull. Docker answers with 404, 500, or with 200 and an error in the stream. The text is the registry's, so
 * it decides the kind. That is never Unavailable, which means a silent engine.
 */
export function pullFailure(image: string, message: string): SwarmError {
  const cause = withoutRepository(image, message);
  return new SwarmError(pullKinds.find(([words]) => words.test(cause))?.[1] ?? "Unknown", message);
}

/** Removes the credentials of X-Registry-Auth from a pull's error, which ends up in the task's status. */
export function withoutCredentials(error: SwarmError, registryAuth: string): SwarmError {
  const config = object(tryParseJson(Buffer.from(registryAuth, "base64url").toString()));
  const message = redactAuthConfig(error.message, config);
  return message === error.message ? error : new SwarmError(error.kind, message);
}

const pullKinds: readonly (readonly [RegExp, ErrorKind])[] = [
  // The containerd image store ends this text with "not found".
  [/no matching manifest/, "FailedPrecondition"],
  // Such a text may end with "permission denied".
  [/dial tcp/, "Unknown"],
  [/manifest unknown|not found|name unknown|does not exist/i, "NotFound"],
  [/unauthorized|authentication required|no basic auth/i, "Unauthenticated"],
  [/denied|forbidden/i, "PermissionDenied"],
  [/invalid reference|invalid repository|must be lowercase/i, "InvalidArgument"],
];
