// Overlay networks for tests: rows like a manager's, and a simulated kernel that consists of four maps.

import { EndpointState, type NetworkHead, type NetworkPart, NetworkRow } from "../../../src/gen/skep/v1/dispatcher.js";
import { networkDigest, networkRowHash } from "../../../src/model/index.js";
import { SimBalancer } from "../../../src/sim/cluster/balancer.js";
import type { Change, Fence, Guard, Kernel, NetworkTable, Tables } from "../../../src/worker/index.js";

export const own = "10.30.0.1";

export function aHead(change: Partial<NetworkHead> = {}): NetworkHead {
  return {
    name: "web",
    vni: 4097,
    subnet: "10.0.1.0/24",
    gateway: "10.0.1.1",
    mtu: 1450,
    internal: false,
    ingress: false,
    driverOptions: {},
    udpPort: 0,
    ...change,
  };
}

export function aRow(ip: string, host: string): Buffer {
  const value = { ip, host, state: EndpointState.SERVING, taskId: `task ${ip}`, serviceId: "s1", names: [] };
  return Buffer.from(NetworkRow.encode({ row: { $case: "endpoint", value } }).finish());
}

/** All rows of a network, with the digest that a manager computes. */
export function aWhole(networkId: string, head: NetworkHead, rows: readonly Buffer[]): NetworkPart {
  const digest = rows.reduce((sum, bytes) => networkDigest(sum, networkRowHash(bytes)), 0);
  return { networkId, head, rows, removed: [], whole: true, gone: false, digest };
}

export class FakeKernel implements Kernel {
  networks = new Map<number, NetworkTable>();
  guard: Guard | undefined;
  hasUplink = false;
  fence: Fence | undefined;
  readonly balancer = new SimBalancer(() => "bridge");
  missing = "";
  /** The host refuses every change of this network. */
  refuses: number | undefined;
  reads = 0;
  readonly done: Change[] = [];

  probe(): ReturnType<Kernel["probe"]> {
    return Promise.resolve({ missing: this.missing, dataPathAddr: own, mtu: 1500, routes: [] });
  }

  read(): Promise<Tables> {
    this.reads += 1;
    return Promise.resolve({
      networks: new Map(this.networks),
      guard: this.guard,
      hasUplink: this.hasUplink,
      balancer: this.balancer.tables,
      fence: this.fence,
    });
  }

  run(changes: readonly Change[]): Promise<void> {
    const refused = changes.filter((change) => !this.#make(change));
    return refused.length === 0 ? Promise.resolve() : Promise.reject(new Error("ip: No buffer space available"));
  }

  #make(change: Change): boolean {
    if ("vni" in change && change.vni === this.refuses) return false;
    this.done.push(change);
    switch (change.kind) {
      case "add port":
        if (this.networks.has(change.vni)) return false;
        this.networks.set(change.vni, { port: change.port, far: new Map() });
        return true;
      case "remove port":
        return this.networks.delete(change.vni);
      case "set endpoint":
        return this.#endpoints(change.vni, (far) => far.set(change.ip, change.host));
      case "remove endpoint":
        return this.#endpoints(change.vni, (far) => far.delete(change.ip));
      case "guard":
        this.guard = { udpPort: change.udpPort, peers: new Set(change.peers), ports: change.ports, isWhole: true };
        return true;
      case "remove guard":
        this.guard = undefined;
        return true;
      case "add uplink":
      case "remove uplink":
        this.hasUplink = change.kind === "add uplink";
        this.balancer.forget();
        return true;
      case "publish":
        this.guard &&= { ...this.guard, ports: change.to };
        return this.guard !== undefined;
      case "fence":
        this.fence = change.fence;
        return true;
      case "add peers":
      case "remove peers": {
        const peers = new Set(this.guard?.peers);
        for (const host of change.hosts) {
          if (change.kind === "add peers") peers.add(host);
          else peers.delete(host);
        }
        this.guard = this.guard && { ...this.guard, peers };
        return this.guard !== undefined;
      }
      case "tunnel":
      case "neighbour":
        throw new Error("this kernel has neither WireGuard nor IPv6");
      default:
        return this.balancer.make(change) === undefined;
    }
  }

  #endpoints(vni: number, change: (far: Map<string, string>) => unknown): boolean {
    const table = this.networks.get(vni);
    if (!table) return false;
    const far = new Map(table.far);
    change(far);
    this.networks.set(vni, { ...table, far });
    return true;
  }
}
