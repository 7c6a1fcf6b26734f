// The load balancer in a simulated kernel. It refuses the changes that the real kernel refuses.

import type { Balancer, BalancerChange, BalancerRules, Leg } from "../../worker/index.js";

interface SimLeg extends Leg {
  /** The engine's id for the bridge to which the leg was attached. */
  readonly bridge: string;
  readonly vips: Set<string>;
  readonly standIns: Set<string>;
}

export class SimBalancer {
  readonly #bridgeOf: (vni: number) => string | undefined;
  readonly #legs = new Map<number, SimLeg>();
  #rules: BalancerRules | undefined;

  constructor(bridgeOf: (vni: number) => string | undefined) {
    this.#bridgeOf = bridgeOf;
  }

  get tables(): Balancer {
    const legs = [...this.#legs].map(([vni, { link, bridge, vips, standIns }]): readonly [number, Leg] => {
      const isPlugged = this.#bridgeOf(vni) === bridge;
      return [vni, { link: { ...link, isPlugged }, vips: new Set(vips), standIns: new Set(standIns) }];
    });
    return { legs: new Map(legs), rules: this.#rules };
  }

  get rules(): BalancerRules | undefined {
    return this.#rules;
  }

  /** The namespace ends. */
  forget(): void {
    this.#legs.clear();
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
    } else if (change.kind === "remove leg") this.#legs.delete(change.vni);
    else return change.kind === "add leg" ? this.#addLeg(change.vni, change.link) : this.#changeAddress(change);
    return undefined;
  }

  #addLeg(vni: number, link: Leg["link"]): string | undefined {
    const bridge = this.#bridgeOf(vni);
    if (this.#legs.has(vni)) return "File exists";
    if (bridge === undefined) return "Cannot find device";
    this.#legs.set(vni, { link, bridge, vips: new Set(), standIns: new Set() });
    return undefined;
  }

  #changeAddress({ kind, vni, ip }: Extract<BalancerChange, { readonly ip: string }>): string | undefined {
    const leg = this.#legs.get(vni);
    if (!leg) return "Cannot find device";
    const addresses = kind.endsWith("vip") ? leg.vips : leg.standIns;
    if (kind.startsWith("add")) addresses.add(ip);
    else if (!addresses.delete(ip)) return "Cannot assign requested address";
    return undefined;
  }
}
