// Recovers the fields of format 7 from a node's status messages, which are all that 0.6 reports and stores.
// The patterns are the frozen wording of that version. @compat 0.6

import { type DiskFault, NodeState, type NodeStatus, type WarningCause } from "../../gen/skep/v1/objects.js";

export function legacyDiskFault({ state, suspended, message }: NodeStatus): DiskFault | undefined {
  const match = state === NodeState.READY && suspended && /disk unusable: (.*)/s.exec(message);
  return match ? { message: match[1] ?? "", isOnlyReason: match.index === 0 } : undefined;
}

export function legacyIsRestarting({ suspended, message }: NodeStatus): boolean {
  return suspended && message.startsWith("daemon restarting since ");
}

/** The rest of the message names the release of the leader that wrote it. */
export function legacyIsTooOld({ message }: NodeStatus): boolean {
  return message.startsWith("the node runs Skep ");
}

export function legacyWarningCause(text: string): WarningCause {
  return {
    lostPeer: /^all packets to (\S+) are lost:/.exec(text)?.[1],
    conflictingPort: /^published port (\S+) on \S+ is held by another program, which keeps its clients$/.exec(
      text,
    )?.[1],
    isProxyBlocked: text.startsWith("the proxy's connections to the tasks of ") || undefined,
  };
}
