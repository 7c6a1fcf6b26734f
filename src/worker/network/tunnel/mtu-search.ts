// Finds the MTU of a tunnel path that silently drops large packets. The probes and their responses travel inside the
// tunnel, so the search needs no ICMP from the routers on the way.

import { vxlanBytes } from "./tables.ts";

/** WireGuard pads each packet to a multiple of this size. */
const stepBytes = 16;
/** @limit Networks: smallest MTU that the tunnel adapts to; WireGuard's headers add 60 or 80 */
const mtuMin = 640;
/** A path that drops jumbo frames is assumed to be Ethernet at best. */
const mtuMax = 1_440;
/** A size is too large only if it fails in this many rounds, so random packet loss does not lower the MTU. */
const rounds = 3;

/**
 * Returns the largest VXLAN packet that reaches each target. A target is left out if its own size passes, or if the
 * results are inconclusive. All sizes are sent at once, so a latency spike affects them equally. For each probe,
 * `sendProbes` says which packets got a response: `all` of them, only the `small` one, or `none`.
 */
export async function searchMtus<Target extends { readonly mtu: number }>(
  targets: readonly Target[],
  sendProbes: (targets: readonly Target[]) => Promise<readonly ("all" | "small" | "none")[]>,
): Promise<ReadonlyMap<Target, number>> {
  const passed = new Map<Target, number>();
  let open = targets;
  for (let round = 0; round < rounds && open.length > 0; round += 1) {
    // A later round repeats only the largest size that has passed so far, and the sizes above it.
    const probes = open.flatMap((target) =>
      sizesOf(target.mtu).flatMap((size) => (size >= (passed.get(target) ?? 0) ? { target, size } : [])),
    );
    const answers = await sendProbes(probes.map(({ target, size }) => ({ ...target, mtu: size - vxlanBytes })));
    passed.clear();
    for (const [at, { target, size }] of probes.entries()) if (answers[at] === "all") passed.set(target, size);
    // Sizes ascend, so `passed` has each target's largest. A target whose full size has passed needs no smaller MTU.
    for (const [target, size] of passed) if (size === target.mtu + vxlanBytes) passed.delete(target);
    open = [...passed.keys()];
  }
  return passed;
}

/**
 * Returns the largest VXLAN packet above `mtuInUse` that passes twice, up to the target's own size. A path that has not
 * changed costs a single probe. The probes must bypass the MTU in use.
 */
export async function searchLargerMtu<Target extends { readonly mtu: number }>(
  target: Target,
  mtuInUse: number,
  sendProbes: (targets: readonly Target[]) => Promise<readonly ("all" | "small" | "none")[]>,
): Promise<number | undefined> {
  const passing = async (sizes: readonly number[]): Promise<readonly number[]> => {
    const answers = await sendProbes(sizes.map((size) => ({ ...target, mtu: size - vxlanBytes })));
    return sizes.filter((_, at) => answers[at] === "all");
  };
  const larger = sizesOf(target.mtu).filter((size) => size > mtuInUse);
  if ((await passing(larger.slice(0, 1))).length === 0) return undefined;
  return (await passing(await passing(larger))).at(-1);
}

/** In ascending order. The last is the target's own size. */
function sizesOf(mtu: number): readonly number[] {
  const steps = Array.from({ length: (mtuMax - mtuMin) / stepBytes + 1 }, (_, at) => mtuMin + at * stepBytes);
  return [...steps.filter((size) => size < mtu + vxlanBytes), mtu + vxlanBytes];
}
