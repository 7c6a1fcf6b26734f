// The requests that the leader makes to a node. The leader and the agent both read this table.

import type { AgentMessage, ManagerMessage } from "../../gen/skep/v1/dispatcher.ts";
import type { Node } from "../../gen/skep/v1/objects.ts";
import type { Unanswered } from "../volumes/volumes.ts";

type ToAgent = NonNullable<ManagerMessage["message"]>;
type ToLeader = NonNullable<AgentMessage["message"]>;

/**
 * The case of each request in ManagerMessage, with the case of its answer in AgentMessage. `feature` is a row of
 * store/agent-features.ts. A request and its answer have the same `number`, or the same `jobId`.
 */
export const nodeRequests = {
  copyUsage: { answer: "usageCopied" },
  countTraffic: { answer: "traffic" },
  eraseStack: { answer: "stackErased", feature: "erasesStacks" },
  findImage: { answer: "imageFound" },
  lease: { answer: "lease", feature: "keepsStandbys" },
  listContainers: { answer: "containers", feature: "listsContainers" },
  listCopies: { answer: "copies" },
  listDiskUsers: { answer: "diskUsers", feature: "listsDiskUsers" },
  listLayers: { answer: "layers" },
  listPaths: { answer: "paths" },
  measureLatency: { answer: "latency" },
  pruneVolumes: { answer: "volumesPruned" },
  readAccessLog: { answer: "accessLog" },
  signalTasks: { answer: "signalled" },
  transfer: { answer: "transfer" },
} as const satisfies { readonly [K in ToAgent["$case"]]?: { answer: ToLeader["$case"]; feature?: string } };

export type RequestKind = keyof typeof nodeRequests;
export type NodeRequest = Extract<ToAgent, { $case: RequestKind }>;
export type NodeAnswer = Extract<ToLeader, { $case: (typeof nodeRequests)[RequestKind]["answer"] }>;
export type RequestOf<K extends RequestKind> = Extract<NodeRequest, { $case: K }>["value"];
export type AnswerOf<K extends RequestKind> = Extract<
  NodeAnswer,
  { $case: (typeof nodeRequests)[K]["answer"] }
>["value"];

/** The leader's way to ask a node. */
export interface NodeCaller {
  call<K extends RequestKind>(
    node: Node,
    request: NewRequest<K>,
    options: CallOptions<K>,
  ): Promise<AnswerOf<K> | Unanswered>;
  /** Sends a request once, and waits for no answer. */
  send(nodeId: string, request: NodeRequest): void;
}

/** A request without a `jobId` gets its `number` from the call. */
export interface NewRequest<K extends RequestKind> {
  readonly $case: K;
  readonly value: Omit<RequestOf<K>, "number">;
}

export interface CallOptions<K extends RequestKind> {
  readonly withinMs: number;
  /** The call then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** Repeats the request, so that the call outlives a short break of the session. The agent answers each repeat. */
  readonly repeat?: Repeat<AnswerOf<K>>;
}

export interface Repeat<Answer> {
  readonly everyMs: number;
  /** A node that answers no repeat for this long is away. */
  readonly silenceMaxMs: number;
  /** False: the answer only shows that the node still works on the request. */
  isFinal(answer: Answer): boolean;
}

const answerCases: ReadonlySet<string> = new Set(Object.values(nodeRequests).map(({ answer }) => answer));

export function isNodeRequest(message: ToAgent): message is NodeRequest {
  return Object.hasOwn(nodeRequests, message.$case);
}

export function isNodeAnswer(message: ToLeader): message is NodeAnswer {
  return answerCases.has(message.$case);
}
