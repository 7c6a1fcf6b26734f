// Runs programs on this machine and on others. The code for that loads at its first use.
import { orAborted } from "../../base/index.ts";
import type { HttpResponse, RunProgram, SshAddress } from "../io.ts";
import type { SshPool } from "./ssh/pool.ts";
import type { TunnelRequest } from "./ssh/tunnel.ts";

export interface MachinesOptions {
  /** Whether ssh may ask for a password or about a host key. */
  readonly mayPrompt: boolean;
  /** Ends all ssh connections. */
  readonly signal: AbortSignal;
}

export interface Machines {
  readonly runProgram: RunProgram;
  /** Sends a request through a local socket that leads to the address. */
  readonly tunnel: (address: SshAddress, request: TunnelRequest, signal?: AbortSignal) => Promise<HttpResponse>;
}

export function realMachines({ mayPrompt, signal: end }: MachinesOptions): Machines {
  let loading: Promise<SshPool> | undefined;
  const withPool = <T>(use: (pool: SshPool) => Promise<T>, signal: AbortSignal | undefined): Promise<T> => {
    loading ??= import("./ssh/pool.ts").then(({ SshPool }) => new SshPool(mayPrompt, end));
    return signal === undefined ? loading.then(use) : orAborted(loading.then(use), signal);
  };
  return {
    runProgram: async (target, command, options = {}) =>
      target === undefined
        ? (await import("./process.ts")).runProcess(command, options)
        : (await withPool((pool) => pool.connection(target), options.signal)).run(command, options),
    tunnel: (address, request, signal) => withPool(async (pool) => (await pool.tunnel(address)).send(request), signal),
  };
}
