// Describes calls of `ip`, `nft` and the other network programs as values, with their order and their error handling.
// host/programs.ts runs them.

import { balancerNamespacePath } from "./uplink.ts";

/** One call of a program, with its input. */
export interface Batch {
  readonly command: readonly [program: string, ...arguments_: string[]];
  readonly input?: string;
  /** Set for removals of entries that may not exist. */
  readonly mayFail?: boolean;
  /** The call is skipped when this other call succeeds. */
  readonly unless?: Batch;
  /** Set for listings. A failure means "nothing to list" only if this other call fails, too. */
  readonly exists?: Batch;
  /** Without this file the call is skipped, and a listing is empty. */
  readonly needsFile?: string;
}

export interface Result {
  /** -1: the program did not start or did not end. */
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** A step starts when the step before it has ended. */
export type Plan = readonly (Batch | { readonly branches: readonly Plan[] })[];

/** One step in which these plans run at the same time. */
export function parallel(...branches: readonly Plan[]): Plan {
  const busy = branches.filter((branch) => branch.length > 0);
  return busy.length > 1 ? [{ branches: busy }] : busy.flat();
}

/** Goes on after a line that fails, and reports the failure at the end. */
export function lines(program: "ip" | "bridge", all: readonly string[]): readonly Batch[] {
  if (all.length === 0) return [];
  return [{ command: [program, "-force", "-batch", "-"], input: `${all.join("\n")}\n` }];
}

/** A call of nft. The whole input is one transaction. */
export function nft(input: string): Batch {
  return { command: ["nft", "-f", "-"], input };
}

export function optional(batch: Batch): Batch {
  return { ...batch, mayFail: true };
}

/** Lists an nft table that may not exist, as JSON. */
export function listTable(table: string): Batch {
  const words = ["list", "table", ...table.split(" ")];
  return { command: ["nft", "-j", ...words], exists: { command: ["nft", "-t", ...words] } };
}

/** A listing in the balancer's namespace, which may not exist. */
export function listInBalancer(...command: Batch["command"]): Batch {
  return { ...inBalancer({ command }), exists: inBalancer({ command: ["true"] }), needsFile: balancerNamespacePath };
}

/** `ip netns exec` would copy all mounts of the host for each call, so this uses nsenter. */
export function inBalancer(batch: Batch): Batch {
  return { ...batch, command: ["nsenter", `--net=${balancerNamespacePath}`, ...batch.command] };
}
