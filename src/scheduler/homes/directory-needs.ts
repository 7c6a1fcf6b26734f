// Narrows a task's choice of nodes to those that have its bind-mounted directories, if no row ties those to a node.
// Pure.
//
// placement.ts calls `lookInDirectory` for each such mount, and `lookInTrees` for the mounts of their parents and
// children. Each adds a requirement on the node. `narrow` then picks a node that meets all of them, or makes the task
// wait.

import { type Task } from "../../gen/skep/v1/objects.ts";
import { type Volume } from "../../gen/skep/v1/volume.ts";
import { hasChosenPrefer, isResponsive, type LocalData } from "../../model/index.ts";
import { type DataUser, groupVolumesOf } from "../../store/index.ts";
import { type NodeInfo } from "../decide/node-info.ts";
import { comparator } from "../decide/scorers.ts";
import { anyNode, type Choice, failedFilter, type PlacementContext, waiting } from "./decision.ts";
import { type DirectoryAnswers, type DirectoryNeed, directoryNeedOf, writtenDirectoryOf } from "./directories.ts";
import { lastPlacedTask } from "./history.ts";
import { treeNeedOf, treesOf } from "./trees.ts";
import { checkingText } from "./waits.ts";

export class DirectoryNeeds {
  /** The directories, or `anyNode`, whose change makes the scheduler decide again about the task. */
  readonly watched: string[] = [];
  /** What the nodes reported about the task's own directories, by path. */
  readonly answers = new Map<string, DirectoryAnswers>();
  readonly #user: DataUser;
  readonly #context: PlacementContext;
  readonly #needs: DirectoryNeed[] = [];

  constructor(user: DataUser, context: PlacementContext) {
    this.#user = user;
    this.#context = context;
  }

  /**
   * Notes what a directory asks of a node, unless a `row` records its *home*, the node that stores it. The result is a
   * wait, or undefined.
   */
  lookInDirectory(data: LocalData, row: Volume | undefined, user = this.#user): Choice | undefined {
    const { view, locations, task } = this.#context;
    // `data.directory` is set only if the engine would create a missing directory. Any other directory asks nothing of
    // a node, and the answers only show whether replicas write separate copies of it.
    const path = data.directory ?? writtenDirectoryOf(data);
    if (path === undefined || row !== undefined || task === undefined) return undefined;
    // With the data policy `prefer`, a user has accepted that the service may start without its data.
    if (hasChosenPrefer(user.spec, view.cluster)) return undefined;
    const answers = locations.inDirectory(path, data.id);
    // The nodes have not said yet whether they have the directory.
    if (answers === undefined) return waiting("asking", data.id, checkingText("the nodes", path));
    if (path === data.id && user === this.#user) this.answers.set(path, answers);
    const last = lastPlacedTask(view, { ...user, id: task.id }, hadContainer);
    const need = data.directory && directoryNeedOf(view, { user, data, path, answers, last });
    if (need) this.#needs.push(need);
    return undefined;
  }

  /**
   * Notes what each mount's *tree*, the mounted paths above and below it, asks of a node. Such a need is dropped unless
   * some node meets it along with the earlier needs. `companions` are the other members of the task's group.
   */
  lookInTrees(): Choice | undefined {
    const { view, nodes, locations, task, companions = [] } = this.#context;
    const fits = (nodeId: string): boolean => {
      const info = nodes.get(nodeId);
      const isWithGroup = groupVolumesOf(view, this.#user).every(({ home }) => home === nodeId);
      return info !== undefined && isWithGroup && failedFilter(this.#context, info, ["group"]) === undefined;
    };
    for (const user of [this.#user, ...companions]) {
      for (const tree of treesOf(view, user)) {
        const { id } = tree.mount;
        this.watched.push(...tree.homes.map((row) => row.id));
        const answers = locations.inDirectory(id, id);
        if (answers === undefined) return waiting("asking", id, checkingText("the nodes", id));
        const last = lastPlacedTask(view, { ...user, id: task?.id ?? "" }, hadContainer);
        const need = treeNeedOf(view, tree, { answers, last, fits });
        const agrees = ({ node }: NodeInfo): boolean =>
          !!need?.isMetBy(node) && (!isResponsive(node) || this.#needs.every((other) => other.isMetBy(node)));
        if (need && [...nodes.all()].some(agrees)) this.#needs.push(need);
      }
    }
    return undefined;
  }

  /**
   * Keeps a choice that meets all needs, or else takes the best node that does, or waits. `mayTake`: whether the task's
   * other data lets it go to that node instead.
   */
  narrow(choice: Choice, mayTake: (info: NodeInfo) => boolean): Choice {
    const { nodes, group, nowMs } = this.#context;
    const unmetOn = ({ node }: NodeInfo) => this.#needs.find((need) => !need.isMetBy(node));
    const [first] = this.#needs;
    if (first === undefined || choice.kind === "wait" || (choice.kind === "node" && !unmetOn(choice.info)))
      return choice;
    const fitting = [...nodes.all()].filter((info) => failedFilter(this.#context, info) === undefined);
    this.watched.push(anyNode);
    // Every fitting node meets the needs, so the ordinary placement may choose.
    if (choice.kind === "anywhere" && fitting.length > 0 && !fitting.some(unmetOn)) return choice;
    const [best] = fitting
      .filter((info) => mayTake(info) && !unmetOn(info))
      .sort(comparator({ ...group, nodes, nowMs }));
    if (best !== undefined) return { kind: "node", info: best };
    // Without a fitting node the task waits like any other, and its filters give the reason.
    if (fitting.length === 0 && choice.kind === "anywhere" && ![...nodes.all()].some(unmetOn)) return choice;
    const need = (choice.kind === "node" ? unmetOn(choice.info) : fitting.map(unmetOn)[0]) ?? first;
    return waiting("directory", need.path, need.text);
  }
}

const hadContainer = ({ status }: Task): boolean => !!status?.container?.containerId;
