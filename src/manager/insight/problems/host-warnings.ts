// The early warnings of a node. manager/warnings decides those that follow from its usage, and stores them.

import { humanDuration, millis } from "../../../base/index.ts";
import type { HostWarning, Node } from "../../../gen/skep/v1/objects.ts";
import { earlyWarningsLabel, getsEarlyWarnings, nodeName } from "../../../model/index.ts";
import { diskWords } from "./disk-words.ts";
import type { ProblemReport, SwarmFacts } from "./kind.ts";

/** The time for which a host may need a reboot before it gets an early warning. */
const rebootOverdueMs = 7 * 24 * 3_600_000;

export function hostWarnings(node: Node, swarm: SwarmFacts): readonly ProblemReport[] | undefined {
  if (node.warnings.length === 0 && node.description?.rebootRequiredSince === undefined) return undefined;
  if (!getsEarlyWarnings(swarm.view.cluster, node.spec)) return undefined;
  const silence = `'skep node update --label-add ${earlyWarningsLabel.name}=off ${nodeName(node)}' if this is normal for it`;
  return [...node.warnings.map((warning) => usageReport(node, warning, swarm)), ...rebootReports(node, swarm)].map(
    (report) => ({ ...report, remedies: [...report.remedies, silence] }),
  );
}

function usageReport(node: Node, { cause, message, since }: HostWarning, swarm: SwarmFacts): ProblemReport {
  const report = { key: cause, severity: "warning", message, sinceMs: millis(since) } as const;
  if (cause === "disk") {
    const { users, remedies } = diskWords(node, swarm, message);
    return { ...report, message: `${message}${users}`, remedies };
  }
  const limit = `'skep service update --limit-${cause} AMOUNT SERVICE' to restrain a service`;
  const history = `'skep service stats --since 24h' to see which service has grown`;
  return { ...report, remedies: [history, limit, "'skep service rebalance' if other nodes have capacity"] };
}

function rebootReports(node: Node, { nowMs }: SwarmFacts): readonly ProblemReport[] {
  const sinceMs = millis(node.description?.rebootRequiredSince);
  if (sinceMs === 0 || nowMs - sinceMs < rebootOverdueMs) return [];
  const name = nodeName(node);
  const effect = node.description?.hasOutdatedEngine
    ? "because its Docker Engine still runs code that an update has replaced"
    : "so its updates are not yet in effect";
  return [
    {
      key: "reboot",
      severity: "warning",
      message: `${name} has needed a reboot for ${humanDuration(nowMs - sinceMs)}, ${effect}.`,
      // The webhook's text puts an invisible character after an at sign, which would break the pasted command.
      remedies: [`'ssh -l root ${node.status?.addr || name} reboot' while all other nodes are ready`],
      sinceMs: sinceMs + rebootOverdueMs,
    },
  ];
}
