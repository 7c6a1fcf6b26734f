// Turns the HTTP status and the error code of a response into the outcome of its audit record.

import type { ErrorCode } from "../../base/index.ts";
import { grantKinds } from "../../model/index.ts";
import type { Outcome } from "./record.ts";

const refusedStatuses: Readonly<Record<number, string>> = {
  401: "not authenticated",
  403: "permission denied",
  429: "too many attempts",
};

const failedStatuses: Readonly<Record<number, string>> = {
  400: "invalid request",
  404: "not found",
  409: "conflict",
  501: "not supported",
  503: "unavailable",
};

const reasons: ReadonlyMap<string, string> = new Map<ErrorCode, string>([
  ...[...grantKinds.keys()].map((kind) => [`needs-grant-${kind}`, `needs the grant ${kind}`] as const),
  ["outside-stacks", "outside its stacks"],
  ["needs-role-admin", "needs the role admin"],
  ["needs-role-deployer", "needs the role deployer"],
  ["credential-expired", "expired credential"],
  ["credential-revoked", "revoked credential"],
  ["wrong-unlock-key", "wrong unlock key"],
  ["stale-version", "stale version"],
  ["no-leader", "no leader"],
]);

const undecided: ErrorCode = "outcome-unknown";

/** `code`: the header Skep-Error. A newer leader may send a code that this release lacks. */
export function outcomeOf(status: number, code = ""): Outcome {
  if (status < 400) return { result: "ok" };
  if (code === undecided) return { result: "unknown", reason: "no answer" };
  const refusal = refusedStatuses[status];
  if (refusal !== undefined) return { result: "refused", reason: reasons.get(code) ?? refusal };
  return { result: "failed", reason: reasons.get(code) ?? failedStatuses[status] ?? `status ${status}` };
}
