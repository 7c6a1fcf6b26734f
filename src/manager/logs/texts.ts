// Docker's texts for logs that could not be read.

const reasonsMax = 20;

export const texts = {
  unavailable: (nodeId: string) => `node ${nodeId} is not available`,
  disconnected: (nodeId: string) => `node ${nodeId} disconnected unexpectedly`,
  unscheduled: (taskId: string) => `task ${taskId} has not been scheduled`,
  leaderChanged: "the swarm changed or lost its leader: request the logs again to get newer lines",
} as const;

export function incomplete(reasons: readonly string[]): string {
  const more = reasons.length > reasonsMax ? `, and ${reasons.length - reasonsMax} more` : "";
  const why = reasons.slice(0, reasonsMax).join(", ") + more;
  return `warning: incomplete log stream. some logs could not be retrieved for the following reasons: ${why}`;
}
