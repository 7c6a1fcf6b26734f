/**
 * Checks hosts and their swarm, for `skep doctor` and for the commands that bring Skep to a host.
 *
 * Must stay true: a check writes no file, binds no port and changes no setting. A host needs only `sh`, and `perl` for
 * the probes. What could not be checked is a finding, and never counts as good. Start at check-hosts.ts. gather.ts and
 * port-probe.ts collect the facts, and rules/ judges them (pure).
 */
export { type CheckOptions, checkHosts, checkThroughApi } from "./check-hosts.js";
export { type Finding, findingsText, hasFailure } from "./finding.js";
export type { Target } from "./gather.js";
