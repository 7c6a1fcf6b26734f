// The problems of a node whose firewall rules do not apply to all that they should.

import type { Node } from "../../../gen/skep/v1/objects.ts";
import { nodeName } from "../../../model/index.ts";
import type { View } from "../../../store/index.ts";
import { firewallName, firewallOf, keptPortRemedies } from "../../control/index.ts";
import type { ProblemReport } from "./kind.ts";

export function firewallBypasses(node: Node, view: View): readonly ProblemReport[] {
  const report = firewallOf(node);
  if (!report) return [];
  const name = nodeName(node);
  const owner = firewallName(report);
  const ofPorts = report.keptPorts.map((kept): ProblemReport => {
    // The node's report can outlast the service for a moment.
    const service = view.table("service").get(kept.serviceId)?.name ?? "a service";
    return {
      key: `${kept.serviceId}:${kept.port}`,
      severity: "warning",
      message: `On ${name}, port ${kept.port} of ${service} is open to everyone, although ${owner} does not allow that. It was open before Skep applied ${owner}'s rules.`,
      remedies: keptPortRemedies(kept, owner),
    };
  });
  if (report.faults.length === 0) return ofPorts;
  const remedies = [
    `see 'Published ports and firewalls' and 'Forged packets' in docs/reference/networking.md`,
  ] as const;
  return [...ofPorts, { severity: "warning", message: `On ${name}, ${report.faults.join("; ")}.`, remedies }];
}
