// Tells reads from writes, and makes a read linearizable on request by confirming the leadership with a quorum.

import { orAborted, SwarmError } from "../base/index.ts";
import type { Call } from "./call.ts";
import type { ApiRequest } from "./http.ts";
import { invalid } from "./texts.ts";

/** Whether the request changes nothing. Then any manager may be asked, and asked again. */
export function isReadOnly({ method }: ApiRequest): boolean {
  return method === "GET" || method === "HEAD";
}

/** `Skep-Consistency: linearizable` on a read: it sees every write that was acknowledged before the read was sent. */
export function isLinearizable(request: ApiRequest): boolean {
  const consistency = request.headers["skep-consistency"];
  if (consistency === undefined || !isReadOnly(request)) return false;
  if (consistency === "linearizable") return true;
  throw invalid("invalid Skep-Consistency: the only value is linearizable");
}

/** Another manager may lead by now. */
export class StaleLeaderError extends SwarmError {
  constructor(cause: SwarmError) {
    super("Unavailable", `cannot confirm that this manager is up to date: ${cause.message}`, { cause });
  }
}

/**
 * Asks the other managers whether this one still leads. Rejects with StaleLeaderError if it does not,
 * or if they do not respond in time.
 */
export async function awaitReadIndex({ request, shared }: Call, limitMs: number): Promise<void> {
  const { node, clock } = shared.modules;
  const late = new AbortController();
  const timer = clock.after(limitMs, () =>
    late.abort(new SwarmError("Unavailable", "the other managers are not responding")),
  );
  const signal = AbortSignal.any([late.signal, request.closed()]);
  try {
    await orAborted(node.readIndex(signal), signal);
  } catch (error) {
    throw error instanceof SwarmError ? new StaleLeaderError(error) : error;
  } finally {
    timer.cancel();
  }
}
