// GET /skep/v1/problems, the leader's list of what is wrong in the swarm. Docker has no such call.

export interface ProblemList {
  /** The leader's time. */
  readonly At: string;
  /** Failures come before warnings. Then come the swarm, the nodes, the services and the other objects, each by name. */
  readonly Problems: readonly Problem[];
  /** How many more problems there are. A filter shows them. */
  readonly LeftOut: number;
}

export interface Problem {
  /** It stays the same while the problem lasts, under every leader. */
  readonly ID: string;
  /** A fixed word, such as `node-not-ready`. Later releases add kinds. */
  readonly Kind: string;
  readonly Severity: ProblemSeverity;
  readonly Object: ProblemObject;
  /** When the problem began. */
  readonly Since: string;
  /** Whole sentences, which name the object. */
  readonly Message: string;
  /** Commands and instructions, the most promising first. There is at least one. */
  readonly Remedies: readonly string[];
  /** The ID of a problem with the same cause, which sums this one up. */
  readonly PartOf?: string;
}

/** `failure`: something does not work. `warning`: it works in part, or may stop working. */
export type ProblemSeverity = "failure" | "warning";

export interface ProblemObject {
  readonly Type: "swarm" | "node" | "service" | "volume" | "registry";
  readonly ID: string;
  readonly Name: string;
}

/** The query of the route. An empty or absent value selects all. */
export interface ProblemFilter {
  readonly kind?: string;
  /** Id or name. */
  readonly node?: string;
  /** Id or name. It also selects the problems of the service's nodes and volumes, and of the whole swarm. */
  readonly service?: string;
}

/** The response of POST /skep/v1/notify/test. A webhook that fails gives an error instead. */
export interface NotifyTest {
  readonly Reached: readonly ("notify" | "monitor")[];
}
