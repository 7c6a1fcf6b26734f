// The load balancer in a simulated kernel. It refuses the changes that the real kernel refuses.

import type { Balancer, BalancerChange, BalancerInterface, BalancerRules } from "../../worker/index.js";

interface SimInterface extends BalancerInterface {
  /** The engine's id for the bridge to which the interface was attached. */
  readonly bridge: string;
  readonly vips: Set<string>;
  readonly proxyAddresses: Set<string>;
}

export class SimBalancer {
  readonly #bridgeOf: (vni: number) => string | undefined;
  readonly #interfaces = new Map<number, SimInterface>();
  #rules: BalancerRules | undefined;

  constructor(bridgeOf: (vni: number) => string | undefined) {
    this.#bridgeOf = bridgeOf;
  }

  get tables(): Balancer {
    const interfaces = [...this.#interfaces].map(
      ([vni, { link, bridge, vips, proxyAddresses }]): readonly [number, BalancerInterface] => {
        const isAttached = this.#bridgeOf(vni) === bridge;
        return [vni, { link: { ...link, isAttached }, vips: new Set(vips), proxyAddresses: new Set(proxyAddresses) }];
      },
    );
    return { interfaces: new Map(interfaces), rules: this.#rules };
  }

  get rules(): BalancerRules | undefined {
    return this.#rules;
  }

  /** The namespace ends. */
  forget(): void {
    this.#interfaces.clear();
    this.flush();
  }

  /** Another program removes the rules. */
  flush(): void {
    this.#rules = undefined;
  }

  /** Makes the change, or returns the error text of the real programs. */
  make(change: BalancerChange): string | undefined {
    if (change.kind === "balance") {
      if (change.from && !this.#rules) return "No such file or directory";
      this.#rules = change.to;
    } else if (change.kind === "remove interface") this.#interfaces.delete(change.vni);
    else
      return change.kind === "add interface"
        ? this.#addInterface(change.vni, change.link)
        : this.#changeAddress(change);
    return undefined;
  }

  #addInterface(vni: number, link: BalancerInterface["link"]): string | undefined {
    const bridge = this.#bridgeOf(vni);
    if (this.#interfaces.has(vni)) return "File exists";
    if (bridge === undefined) return "Cannot find device";
    this.#interfaces.set(vni, { link, bridge, vips: new Set(), proxyAddresses: new Set() });
    return undefined;
  }

  #changeAddress({ kind, vni, ip }: Extract<BalancerChange, { readonly ip: string }>): string | undefined {
    const iface = this.#interfaces.get(vni);
    if (!iface) return "Cannot find device";
    const addresses = kind.endsWith("vip") ? iface.vips : iface.proxyAddresses;
    if (kind.startsWith("add")) addresses.add(ip);
    else if (!addresses.delete(ip)) return "Cannot assign requested address";
    return undefined;
  }
}
