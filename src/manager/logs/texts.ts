// Docker's texts for logs that could not be read.

/** The maximum number of reasons named; the others are counted. */
const reasonsMax = 20;

export const texts = {
  unavailable: (nodeId: string) => `node ${nodeId} is not available`,
  disconnected: (nodeId: string) => `node ${nodeId} disconnected unexpectedly`,
  unscheduled: (taskId: string) => `task ${taskId} has not been scheduled`,
  leaderChanged: "the swarm changed or lost its leader: request the logs again to get newer lines",
} as const;

export function incomplete(reasons: readonly string[]): string {
  const named = reasons.slice(0, reasonsMax);
  const more = reasons.length > reasonsMax ? [`and ${reasons.length - reasonsMax} more`] : [];
  const why = [...named, ...more].join(", ");
  return `warning: incomplete log stream. some logs could not be retrieved for the following reasons: ${why}`;
}
