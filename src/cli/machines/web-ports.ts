// Tests from this machine whether a host's ports 80 and 443 are reachable. Before the first site, nothing listens there,
// and a refused connection could also come from a firewall. So the host runs a listener for the time of the test.
import { connect } from "node:net";
import { proxyPorts } from "../../model/index.ts";
import { CliError } from "../errors.ts";
import type { Machine } from "./machine.ts";
import { listenForTest } from "./web-ports-listener.ts";

export interface PortState {
  readonly port: number;
  readonly state: "open" | "blocked" | "taken";
}

/** Timeout for the test of ports 80 and 443 by `swarm init`. */
const connectMs = 5_000;

/** Finds Node.js as bin/skep does, runs the input with it, and returns after its first line of output. */
const inBackground = `program=$(cat)
node=$(dirname "$(readlink -f "$(command -v skep)")")/node
case $node in /*) [ -x "$node" ] || node=node ;; *) node=node ;; esac
{ "$node" --eval "$program" 2>&1 & } | head -n 1`;

/** `hasProxy`: the ports belong to Skep's proxy, so no listener may take them. */
export async function testWebPorts(machine: Machine, address: string, hasProxy: boolean): Promise<PortState[]> {
  const listen = async (ports: readonly number[]) =>
    hasProxy ? [] : await listenOn(machine, address.includes(":") ? "::" : "0.0.0.0", ports);
  const taken = await listen(proxyPorts);
  const states = await Promise.all(
    proxyPorts.map(async (port): Promise<PortState> => {
      if (taken.includes(port)) return { port, state: "taken" };
      return { port, state: (await accepts(address, port)) ? "open" : "blocked" };
    }),
  );
  // Replacing the listener with one that has no ports frees them again.
  await listen([]);
  return states;
}

/** Replaces the host's listener, and returns the ports that another program has. */
export async function listenOn(machine: Machine, host: string, ports: readonly number[]): Promise<readonly number[]> {
  const input = `(${listenForTest.toString()})(...${JSON.stringify([host, ports])})`;
  const { stdout } = await machine.run(["sh", "-c", inBackground], { input, asRoot: true, name: "the listener" });
  if (!/^\[[\d,]*\]\n$/.test(stdout)) throw new CliError(`the listener failed on ${machine.name}: ${stdout.trim()}`);
  return JSON.parse(stdout) as readonly number[];
}

function accepts(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ host, port, timeout: connectMs });
    const end = (isOpen: boolean) => (): void => {
      resolve(isOpen);
      socket.destroy();
    };
    socket.on("connect", end(true)).on("timeout", end(false)).on("error", end(false));
  });
}
