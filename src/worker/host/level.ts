// The node's memory on disk, in LevelDB. Its keys are `format`, `boot`, `assignment/<task id>`, `status/<task id>` and
// `interrupted/<task id>`. `network/<network id>` holds a network's head, and each of its rows has a key below that.

import { Level } from "level";
import { SwarmError } from "../../base/index.js";
import { NetworkHead, TaskAssignment } from "../../gen/skep/v1/dispatcher.js";
import { TaskStatus } from "../../gen/skep/v1/objects.js";
import type { LocalChange, LocalContent, LocalState } from "../state.js";

/** Format of the keys and values below. */
const localFormat = 1;

type Put = { readonly type: "put"; readonly key: string; readonly value: Uint8Array };
type Operation = Put | { readonly type: "del"; readonly key: string };

export class LevelState implements LocalState {
  readonly #db: Level<string, Uint8Array>;
  /** A write failed. LevelDB would not find later entries of the same log at the next start. */
  #isTorn = false;
  #isClosed = false;

  private constructor(db: Level<string, Uint8Array>) {
    this.#db = db;
  }

  /**
   * Opens or creates the memory in `folder`. It holds registry credentials, so the caller keeps the folder private
   * (0700).
   */
  static async open(folder: string): Promise<LevelState> {
    const db = new Level<string, Uint8Array>(folder, { valueEncoding: "view" });
    await db.open();
    await checkFormat(db, folder);
    return new LevelState(db);
  }

  async load(): Promise<LocalContent> {
    const assignments: TaskAssignment[] = [];
    const statuses = new Map<string, TaskStatus>();
    const interrupted = new Set<string>();
    const networks: { id: string; head: NetworkHead; rows: Uint8Array[] }[] = [];
    for await (const [key, value] of this.#db.iterator()) {
      const [kind, id = "", row] = key.split("/");
      if (kind === "assignment") assignments.push(TaskAssignment.decode(value));
      if (kind === "status") statuses.set(id, TaskStatus.decode(value));
      if (kind === "interrupted") interrupted.add(id);
      // Keys are sorted, so a network comes before its rows.
      if (kind === "network" && row === undefined) networks.push({ id, head: NetworkHead.decode(value), rows: [] });
      if (kind === "network" && row !== undefined) networks.at(-1)?.rows.push(value);
    }
    const boot = await this.#db.get("boot");
    return {
      bootId: boot && decodeText(boot),
      tasks: assignments.map((assignment) => ({
        assignment,
        status: statuses.get(assignment.id),
        ...(interrupted.has(assignment.id) && { isInterrupted: true }),
      })),
      networks,
    };
  }

  /**
   * The change survives the end of the process at any point. It is not synced. After a power cut, the containers and
   * the leader know what was lost.
   */
  async write(changes: readonly LocalChange[]): Promise<void> {
    if (this.#isTorn) await this.#openAgain();
    try {
      await this.#db.batch(changes.flatMap(operationsOf));
    } catch (error) {
      this.#isTorn = true;
      throw error;
    }
  }

  /** Opening LevelDB again begins a new log. */
  async #openAgain(): Promise<void> {
    if (this.#isClosed) throw new Error("the node's local store is closed");
    await this.#db.close();
    await this.#db.open();
    this.#isTorn = false;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return this.#db.close();
  }
}

async function checkFormat(db: Level<string, Uint8Array>, folder: string): Promise<void> {
  const stored = await db.get("format");
  const found = stored === undefined ? 0 : Number(decodeText(stored));
  if (found > localFormat) {
    await db.close();
    throw new SwarmError(
      "FailedPrecondition",
      `the node's state in ${folder} has format ${found}; this version reads up to ${localFormat}: use a newer skep`,
    );
  }
  if (found === 0) await db.put("format", encodeText(String(localFormat)));
}

function operationsOf(change: LocalChange): Operation[] {
  switch (change.kind) {
    case "assignment":
      return [put(`assignment/${change.assignment.id}`, TaskAssignment.encode(change.assignment).finish())];
    case "status":
      return [put(`status/${change.taskId}`, TaskStatus.encode(change.status).finish())];
    case "interrupted":
      return [put(`interrupted/${change.taskId}`, new Uint8Array())];
    case "resumed":
      return [{ type: "del", key: `interrupted/${change.taskId}` }];
    case "forget":
      return ["assignment", "status", "interrupted"].map((kind) => ({ type: "del", key: `${kind}/${change.taskId}` }));
    case "boot":
      return [put("boot", encodeText(change.bootId))];
    case "network": {
      const key = `network/${change.id}`;
      return [
        change.head ? put(key, NetworkHead.encode(change.head).finish()) : { type: "del", key },
        ...change.removed.map((row): Operation => ({ type: "del", key: `${key}/${row}` })),
        ...change.put.map(([row, bytes]) => put(`${key}/${row}`, bytes)),
      ];
    }
    default:
      return change satisfies never;
  }
}

function put(key: string, value: Uint8Array): Put {
  return { type: "put", key, value };
}

function encodeText(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function decodeText(bytes: Uint8Array): string {
  return new TextDecoder().decode(bytes);
}
