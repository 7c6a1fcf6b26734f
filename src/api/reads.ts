// Decides how current the answer to a read must be.

import { orAborted, SwarmError } from "../base/index.js";
import type { Call } from "./call.js";
import type { ApiRequest } from "./http.js";

/** Whether the request changes nothing. Then any manager may be asked, and asked again. */
export function readsOnly({ method }: ApiRequest): boolean {
  return method === "GET" || method === "HEAD";
}

/** `Skep-Consistency: linearizable` on a read: it sees every write that was acknowledged before the read was sent. */
export function isLinearizable(request: ApiRequest): boolean {
  const wish = request.headers["skep-consistency"];
  if (wish === undefined || !readsOnly(request)) return false;
  if (wish === "linearizable") return true;
  throw new SwarmError("InvalidArgument", "invalid Skep-Consistency: the only value is linearizable");
}

/** Another manager may lead by now. */
export class NotCurrent extends SwarmError {
  constructor(cause: SwarmError) {
    super("Unavailable", `cannot confirm that this manager is up to date: ${cause.message}`, { cause });
  }
}

/**
 * Asks the other managers whether this one still leads, within a bound. Rejects with NotCurrent if it does not, or they
 * do not answer.
 */
export async function untilCurrent({ request, shared }: Call, limitMs: number): Promise<void> {
  const { node, clock } = shared.modules;
  const late = new AbortController();
  const timer = clock.after(limitMs, () =>
    late.abort(new SwarmError("Unavailable", "the other managers do not answer")),
  );
  const signal = AbortSignal.any([late.signal, request.closed()]);
  try {
    await orAborted(node.readIndex(signal), signal);
  } catch (error) {
    throw error instanceof SwarmError ? new NotCurrent(error) : error;
  } finally {
    timer.cancel();
  }
}
