// Finds what keeps a service from its fixed addresses. The control API, the allocator and `explain` share this answer.

import type { Address, Network } from "../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../gen/skep/v1/specs.ts";
import { fixedAddressOf, ipv4Config, stackOf, unusableAddressReason } from "../model/index.ts";
import { nodeNameById, specOf } from "./joins.ts";
import type { View } from "./view.ts";

export interface AddressConflict {
  readonly network: Network;
  /** One sentence without its full stop. */
  readonly message: string;
  /**
   * Whether the conflict may end by itself: the address was released a moment ago, or the same deploy may take it from
   * another service of the stack.
   */
  readonly mayPass: boolean;
}

export function addressConflictsOf(view: View, serviceId: string, spec: ServiceSpec): readonly AddressConflict[] {
  return (spec.task?.networks ?? []).flatMap(({ target, ipv4Address: ip }) => {
    const network = view.table("network").get(target);
    if (!ip || !network) return [];
    const conflict = (reason: string, mayPass = false): AddressConflict => {
      const message = `${spec.annotations?.name} cannot have the address ${ip} in network ${network.name}: ${reason}`;
      return { network, message, mayPass };
    };
    const unusable = unusableReason(ip, network);
    if (unusable) return conflict(unusable);
    const row = view.table("address").get(`${target}/${ip}`);
    if (!row?.owner || row.owner.value === serviceId) return [];
    // A released address keeps its row for a while, with `endedAt`, before it is given out again.
    if (row.owner.$case !== "serviceId")
      return row.endedAt
        ? conflict("it was released less than a minute ago", true)
        : conflict(inUse(ownerText(view, row.owner)));
    const holder = view.table("service").get(row.owner.value);
    if (!holder || row.endedAt) return [];
    const other = specOf(view, holder);
    // Within a stack, a service yields an address once it has asked for another. So two services can swap.
    const wanted = stackOf(spec) && stackOf(spec) === stackOf(other) ? fixedAddressOf(other, target) : undefined;
    return wanted && wanted !== ip ? [] : conflict(inUse(`the service ${holder.name}`), wanted === ip);
  });
}

/** Whole sentences for a service that has been accepted. */
export function addressConflictWarnings(view: View, serviceId: string, spec: ServiceSpec): readonly string[] {
  return addressConflictsOf(view, serviceId, spec).map(
    ({ message }) =>
      `${message}. It uses another address instead. If this lasts, change the address, or remove the stack and deploy it again.`,
  );
}

function unusableReason(ip: string, { spec, allocation, driver }: Network): string | undefined {
  // Only overlay networks have a spec.
  if (!spec) return `a ${driver} network has no virtual IPs`;
  return unusableAddressReason(ip, {
    subnet: "",
    gateway: "",
    auxiliaryAddresses: {},
    ...ipv4Config(spec),
    ...allocation,
  });
}

const inUse = (owner: string): string => `Address already in use by ${owner}`;

function ownerText(view: View, { $case, value }: NonNullable<Address["owner"]>): string {
  if ($case === "nodeId") return `the load balancer of ${nodeNameById(view, value)}`;
  return $case === "taskId" ? `the task ${value}` : "a standalone container";
}
