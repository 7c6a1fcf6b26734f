// Waits for a condition on a host whose daemon may be starting.
import type { Info } from "../../docker/index.ts";
import { CliError } from "../errors.ts";
import type { Io } from "../io.ts";
import type { Machine } from "./machine.ts";

const pollMs = 250;

/** The timeout for an added node to become ready. A new manager first gets a copy of the whole store. */
export const readyMs = 120_000;

/**
 * `blocker` returns the reason to wait on, and a failed call is such a reason too. Resolves with undefined on success,
 * or with the last reason after `timeoutMs`. The signal ends calls that hang.
 */
export async function waitUntilClear(
  io: Io,
  timeoutMs: number,
  blocker: (signal: AbortSignal) => Promise<string | undefined>,
): Promise<string | undefined> {
  const deadline = io.monotonic() + timeoutMs;
  const signal = AbortSignal.timeout(Math.ceil(Math.min(timeoutMs, 2 ** 31 - 1)));
  let last = "it is not responding";
  for (;;) {
    const reason = await blocker(signal).catch((error: unknown) => {
      if (signal.aborted) return last;
      if (error instanceof CliError) return error.message;
      throw error;
    });
    if (reason === undefined || signal.aborted || io.monotonic() >= deadline) return reason;
    last = reason;
    await io.sleep(pollMs);
  }
}

/** Returns the host's membership once its daemon is no longer starting or joining. Throws if it is locked. */
export async function settledMembership(machine: Machine, io: Io): Promise<Info["Swarm"]> {
  const pending = await waitUntilClear(io, readyMs, async (signal) => {
    const { Swarm } = await machine.skep().until(signal).get<Info>("/info");
    return Swarm.LocalNodeState === "pending" ? "it is still joining a swarm" : undefined;
  });
  if (pending !== undefined) throw new CliError(`${machine.name}: ${pending}`);
  const { Swarm } = await machine.skep().get<Info>("/info");
  if (Swarm.LocalNodeState === "locked")
    throw new CliError(`${machine.name} is a locked manager: run 'skep swarm unlock' there`);
  return Swarm;
}
