// The kinds of problems of a node.

import { millis } from "../../../base/index.ts";
import { type Node, NodeState } from "../../../gen/skep/v1/objects.ts";
import {
  diskFaultOf,
  diskPressureOf,
  duplicateFix,
  isExposed,
  lostAddressOf,
  networkFaults,
  nodeName,
  overlayFault,
  settingOf,
} from "../../../model/index.ts";
import { encryptionRemedies, isLostBehindNat, pathKinds } from "../networks/paths.ts";
import { proxyKinds } from "../sites/problems.ts";
import { clockSkewFinding } from "./clock-skew.ts";
import { diskWords } from "./disk-words.ts";
import { firewallBypasses } from "./firewall.ts";
import { hostWarnings } from "./host-warnings.ts";
import { type ProblemKinds, type ProblemReport, type SwarmFacts, startGraceMs } from "./kind.ts";
import { isPlannedOutage, plannedText } from "./planned-outage.ts";
import { portConflicts } from "./port-conflict.ts";

/** A node renews its certificate before the last fifth of its life. So this share is left only if the renewal fails. */
const overdueShare = 0.1;
const overdueMaxMs = 7 * 24 * 3_600_000;
const warningsShownMax = 3;

export const nodeKinds = {
  "node-not-ready": {
    about:
      "A node is down, or has not connected within a minute. With early warnings, it is only a warning if the node was drained first.",
    find(node, swarm) {
      const { nowMs } = swarm;
      const { state = NodeState.UNKNOWN, message = "" } = node.status ?? {};
      if (state === NodeState.READY) return undefined;
      if (!isDown(node) && Math.abs(nowMs - statusSinceMs(node)) <= startGraceMs) return undefined;
      const name = nodeName(node);
      // An exposed node may reach the managers from outside its private network, at an address that can change.
      const moved = isExposed(node) ? [`'skep swarm join' on ${name} if a manager has a new address`] : [];
      const removal = `${node.manager ? `'skep node demote ${name}' and ` : ""}'skep node rm ${name}'`;
      if (isPlannedOutage(node, swarm)) return plannedOutage(node, swarm, `${name} is down.`);
      return {
        severity: "failure",
        message: `${name} is ${isDown(node) ? "down" : "unknown"}.${message && ` Status: ${message}.`}`,
        remedies: [`start the daemon and the engine of ${name}`, ...moved, `${removal} if it is permanently gone`],
        sinceMs: statusSinceMs(node),
      };
    },
  },
  "node-suspended": {
    about:
      "A node gets no new tasks, because its host is shutting down, its engine is not responding, its daemon is restarting or its Skep version is too old.",
    find(node) {
      if (node.status?.state !== NodeState.READY || !node.status.suspended || diskFaultOf(node)) return undefined;
      return {
        severity: "warning",
        message: `${nodeName(node)} cannot accept new tasks: ${node.status.message}.`,
        remedies: [`'skep doctor' on ${nodeName(node)}`],
        sinceMs: statusSinceMs(node),
      };
    },
  },
  "node-duplicated": {
    about:
      "A second host has the identity of a node, for example because it was booted from that node's disk snapshot.",
    find(node) {
      if (!node.status?.duplicate) return undefined;
      const { addr, since } = node.status.duplicate;
      const name = nodeName(node);
      return {
        severity: "failure",
        message: `Two hosts have the identity of ${name}: the swarm uses the host at ${node.status.addr}, and refuses the host at ${addr}.`,
        remedies: [
          `to make the host at ${addr} a new node, ${duplicateFix}`,
          "if the refused host has the newer data, see 'Cloned hosts' in docs/guides/operating.md",
        ],
        sinceMs: millis(since),
      };
    },
  },
  "disk-unusable": {
    about:
      "The disk with Skep's or the engine's data directory is full, has no free inodes, is read-only or is not responding.",
    find(node, swarm) {
      const fault = diskFaultOf(node);
      if (fault === undefined) return undefined;
      const name = nodeName(node);
      const { fill, users, remedies } = diskWords(node, swarm, fault);
      return {
        severity: "failure",
        message: `${name} cannot accept new tasks, because ${fault}.${fill}${users}`,
        remedies: [
          ...remedies,
          `free some space on ${name}, for example with 'docker builder prune'`,
          `'dmesg' on ${name}`,
        ],
        sinceMs: statusSinceMs(node),
      };
    },
  },
  "disk-pressure": {
    about: "A disk of a node is nearly full, so the node has the lowest priority for new tasks.",
    find(node, swarm) {
      const pressure = diskPressureOf(node);
      if (pressure === undefined) return undefined;
      const name = nodeName(node);
      const { fill, users, remedies } = diskWords(node, swarm, pressure);
      return {
        severity: "warning",
        message: `${name} has the lowest priority for new tasks, because ${pressure}.${fill}${users}`,
        remedies,
        sinceMs: millis(node.status?.diskPressure?.since),
      };
    },
  },
  "host-warning": {
    about:
      "With [early warnings](warnings.md): a host's memory or CPU stays nearly full, a disk will be full within three days, or a reboot is a week overdue.",
    find: hostWarnings,
  },
  "clock-skew": {
    about: "A node's clock differs from most other clocks by 30 s or more.",
    find: clockSkewFinding,
  },
  "manager-unreachable": {
    about: "The leader cannot reach a manager, so the swarm tolerates one fewer manager failure.",
    find(node, swarm) {
      const manager = swarm.managers.get(node.id);
      if (manager?.reachability !== "unreachable") return undefined;
      const name = nodeName(node);
      if (isPlannedOutage(node, swarm))
        return plannedOutage(
          node,
          swarm,
          `The manager ${name} is unreachable, so the swarm tolerates one fewer failure.`,
        );
      return {
        severity: "failure",
        message: `The manager ${name} is unreachable.`,
        remedies: [`start the daemon of ${name}`, `open ${manager.addr}/tcp to the managers`],
        sinceMs: isDown(node) ? statusSinceMs(node) : undefined,
      };
    },
  },
  "manager-broken": {
    about: "A node has the manager role, but its manager component is not running.",
    find(node) {
      const error = node.description?.managerError;
      if (!error || isDown(node)) return undefined;
      return {
        severity: "failure",
        message: `The manager on ${nodeName(node)} is not running: ${error}.`,
        remedies: [`'journalctl -u skep' on ${nodeName(node)}`, `'skep node demote ${nodeName(node)}'`],
        sinceMs: changedAtMs(node),
      };
    },
  },
  "network-warning": {
    about: "A node reports an error in its overlay networks or published ports.",
    find(node, swarm) {
      // Port conflicts, and paths that are lost behind NAT, are reported as problems of their own.
      const all = networkFaults(node)
        .filter((fault) => fault.conflictingPort === undefined && !isLostBehindNat(node, fault, swarm))
        .map(({ text }) => text);
      if (all.length === 0) return undefined;
      const more = all.length > warningsShownMax ? `; and ${all.length - warningsShownMax} more` : "";
      return {
        severity: "failure",
        message: `The network on ${nodeName(node)} has a problem: ${all.slice(0, warningsShownMax).join("; ")}${more}.`,
        remedies: [
          `'skep node inspect --pretty ${nodeName(node)}', and see 'Node warnings' in docs/guides/networks.md`,
          ...encryptionRemedies(node, swarm),
        ],
        sinceMs: changedAtMs(node),
      };
    },
  },
  ...pathKinds,
  "port-conflict": {
    about: "Another program on a node listens on a published port, and receives the connections meant for the service.",
    find: (node, { view }) => portConflicts(node, view),
  },
  "firewall-bypassed": {
    about:
      "A published port does not follow the node's firewall, or the node accepts a peer's packets on any interface.",
    find: (node, { view }) => firewallBypasses(node, view),
  },
  "no-overlay": {
    about: "A node cannot join overlay networks or the routing mesh.",
    find(node) {
      const missing = overlayFault(node);
      if (!missing || isDown(node)) return undefined;
      return {
        severity: "failure",
        message: `${nodeName(node)} cannot join overlay networks: ${missing}.`,
        remedies: overlayRemedies(node),
        sinceMs: changedAtMs(node),
      };
    },
  },
  // @compat 0.10
  "legacy-bridge": {
    about: "A node has a network bridge created by an older Skep version.",
    find(node) {
      const [notice] = node.description?.overlay?.warnings?.notices ?? [];
      if (notice === undefined || isDown(node)) return undefined;
      return {
        severity: "warning",
        message: `On ${nodeName(node)}, ${notice}.`,
        remedies: [`'skep node update --availability drain ${nodeName(node)}' once`],
        sinceMs: changedAtMs(node),
      };
    },
  },
  "node-certificate-expiring": {
    about: "A node has not renewed its certificate in time.",
    find(node, { view, nowMs }) {
      const endMs = millis(node.certificate?.notAfter);
      const overdueMs = Math.min(overdueMaxMs, millis(view.cluster?.spec?.ca?.nodeCertExpiry) * overdueShare);
      if (endMs === 0 || nowMs < endMs - overdueMs) return undefined;
      const name = nodeName(node);
      const hasExpired = nowMs >= endMs;
      return {
        severity: hasExpired ? "failure" : "warning",
        message: `The certificate of ${name} ${hasExpired ? "expired" : "expires"} at ${new Date(endMs).toISOString()}, and was not renewed.`,
        remedies: [`'journalctl -u skep' on ${name} to see why`, `rejoin ${name} to the swarm`],
        sinceMs: endMs - overdueMs,
      };
    },
  },
  ...proxyKinds,
} satisfies ProblemKinds<Node>;

/** Without early warnings it is a failure, for which `doctor` exits with 1. */
function plannedOutage(node: Node, { view }: SwarmFacts, message: string): ProblemReport {
  const name = nodeName(node);
  const removal = `${node.manager ? `'skep node demote ${name}' and ` : ""}'skep node rm ${name}'`;
  return {
    severity: settingOf("early-warnings", view.cluster) === "on" ? "warning" : "failure",
    message: `${message} ${plannedText}`,
    remedies: [`'skep node update --availability active ${name}' once it is back`, `${removal} if it stays off`],
    sinceMs: statusSinceMs(node),
  };
}

function overlayRemedies(node: Node): ProblemReport["remedies"] {
  const name = nodeName(node);
  const lost = lostAddressOf(node);
  if (lost !== undefined) {
    const move = `if ${name} has a new address, start its daemon once with '--advertise-addr NEW-ADDRESS'`;
    return [move, `give ${name} the address ${lost} again`];
  }
  return [`'skep doctor' on ${name} shows what to install or change; then restart its daemon`];
}

/** Whether the node is down. A node that is down reports nothing, so its last reports may be out of date. */
function isDown({ status }: Node): boolean {
  return status?.state === NodeState.DOWN;
}

function statusSinceMs({ status, meta }: Node): number {
  return millis(status?.since ?? meta?.createdAt);
}

/** When the node last changed. A report without a time of its own is at least as old as the node's row. */
function changedAtMs({ meta }: Node): number {
  return millis(meta?.updatedAt);
}
