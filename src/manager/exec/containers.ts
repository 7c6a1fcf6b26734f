// Acts on the running containers of tasks, on any node.

import { SwarmError } from "../../base/index.ts";
import type { SignalRequest, WrittenLayer } from "../../gen/skep/v1/dispatcher.ts";
import { type Node, NodeState, type Task, TaskState } from "../../gen/skep/v1/objects.ts";
import { isOnNode, isWanted, keepsContainers, type NodeCaller, nodeName, stateOf } from "../../model/index.ts";
import { taskSpecOf, type View } from "../../store/index.ts";

/** The timeout for a node to signal or pause containers, or to list the files in their writable layers. */
const withinMs = 20_000;
/** Timeout for a node to list the containers of a stack. */
const listMs = 5_000;

export class TaskContainers {
  readonly #view: View;
  readonly #calls: NodeCaller;

  constructor(view: View, calls: NodeCaller) {
    this.#view = view;
    this.#calls = calls;
  }

  /** Skips the tasks that do not run. Rejects unless all others were reached. */
  async signal(tasks: readonly Task[], request: Omit<SignalRequest, "number" | "taskIds">): Promise<void> {
    const targets = [...Map.groupBy(tasks.filter(hasProcess), ({ nodeId }) => nodeId)].flatMap(([id, own]) => {
      const node = this.#view.table("node").get(id);
      // A Down node is skipped if all these tasks were told to stop. Otherwise its silence fails the request.
      const isGivenUp = node?.status?.state === NodeState.DOWN && !own.some(isWanted);
      return node && !isGivenUp ? { node, taskIds: own.map((task) => task.id) } : [];
    });
    const errorsOf = async ({ node, taskIds }: (typeof targets)[number]) => {
      const answer = await this.#calls.call(
        node,
        { $case: "signalTasks", value: { ...request, taskIds } },
        { withinMs },
      );
      // An answer with a `kind` is a failed call.
      return "kind" in answer ? [`${nodeName(node)}: ${answer.message}`] : answer.errors;
    };
    const errors = (await Promise.all(targets.map(errorsOf))).flat();
    if (errors.length > 0) throw new SwarmError("FailedPrecondition", errors.join("; "));
  }

  /** The files that the node's Compose containers have outside their mounts. Empty if the node does not respond. */
  async writtenLayers(node: Node): Promise<readonly WrittenLayer[]> {
    const taskIds = [...this.#view.table("task").by("node", node.id)]
      .filter((task) => hasProcess(task) && keepsContainers(taskSpecOf(this.#view, task)))
      .map(({ id }) => id);
    if (taskIds.length === 0) return [];
    const answer = await this.#calls.call(node, { $case: "listLayers", value: { taskIds } }, { withinMs });
    return "kind" in answer ? [] : answer.layers;
  }

  /** The nodes that still have a container of a removed service of the stack. `among`: their IDs, or empty for all. */
  async nodesWithLeftovers(stack: string, among: readonly string[]): Promise<readonly Node[]> {
    const view = this.#view;
    const ask = async (node: Node) => {
      const value = { stack, nodeId: node.id, clusterId: view.cluster?.id ?? "" };
      const answer = await this.#calls.call(node, { $case: "listContainers", value }, { withinMs: listMs });
      if ("kind" in answer) return [];
      const hasLeftovers = answer.serviceIds.some((id) => !view.table("service").get(id));
      return hasLeftovers ? node : [];
    };
    const nodes = [...view.table("node").all()]
      .filter(({ description }) => description?.engine)
      .filter(({ id }) => among.length === 0 || among.includes(id));
    return (await Promise.all(nodes.map(ask))).flat();
  }
}

const hasProcess = (task: Task): boolean => isOnNode(task) && stateOf(task) >= TaskState.STARTING;
