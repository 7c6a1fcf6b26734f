// The local state on disk, in LevelDB. Its keys are `format`, `boot`, `move`, `assignment/<task id>`, `status/<task id>`
// and `interrupted/<task id>`. `network/<network id>` holds a network's head, and each of its rows has a key below that.
// Registry logins are never stored. `login/<task id>` marks a task whose login was left out.
// `memo/<task id>` holds JSON.

import { mkdir, rm } from "node:fs/promises";
import { Level } from "level";
import { LevelWriter } from "../../base/host/index.ts";
import { isRecord, type Log, messageOf, SwarmError } from "../../base/index.ts";
import { MigrationState, NetworkHead, TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import type { Hold } from "../../gen/skep/v1/lease.ts";
import { TaskState, TaskStatus } from "../../gen/skep/v1/objects.ts";
import {
  type ContainerMemo,
  type Deletions,
  type LocalChange,
  type LocalContent,
  type LocalState,
  type LocalTask,
} from "../state.ts";
import { OutdatedMark } from "./outdated-mark.ts";

/** Format of the keys and values below. */
const localFormat = 1;

type Put = { readonly type: "put"; readonly key: string; readonly value: Uint8Array };
type Operation = Put | { readonly type: "del"; readonly key: string };

/** Under Node, `level` is `classic-level`. Its types leave out the methods that browsers lack. */
interface Compactable {
  compactRange(first: string, last: string): Promise<void>;
}

export class LevelState implements LocalState {
  readonly #db: Level<string, Uint8Array>;
  readonly #mark: OutdatedMark;
  readonly #writer: LevelWriter;

  private constructor(db: Level<string, Uint8Array>, mark: OutdatedMark) {
    this.#db = db;
    this.#mark = mark;
    this.#writer = new LevelWriter(db);
  }

  /**
   * Opens or creates the database in `directory`. It holds the specs of tasks, so the caller keeps the directory
   * private. A corrupt database is replaced with an empty one, because the leader and the engine know what it held.
   */
  static async open(directory: string, log?: Log): Promise<LevelState> {
    const db = await openChecked(directory).catch(async (error: unknown) => {
      const corruption = [error, (error as Error).cause].find(
        (each) => isRecord(each) && each["code"] === "LEVEL_CORRUPTION",
      );
      if (corruption === undefined) throw error;
      // @log The node gets its tasks from the leader again, and keeps their containers. Check the disk.
      log?.warn("corrupt task database replaced", { folder: directory, error: messageOf(corruption) });
      await rm(directory, { recursive: true });
      await mkdir(directory, { mode: 0o700 });
      return openChecked(directory);
    });
    return new LevelState(db, await OutdatedMark.open(directory));
  }

  async load(): Promise<LocalContent> {
    const assignments: TaskAssignment[] = [];
    const statuses = new Map<string, TaskStatus>();
    const interrupted = new Set<string>();
    const memos = new Map<string, ContainerMemo>();
    const withoutLogin = new Set<string>();
    const networks: { id: string; head: NetworkHead; rows: Uint8Array[] }[] = [];
    for await (const [key, value] of this.#db.iterator()) {
      const [kind, id = "", row] = key.split("/");
      if (kind === "assignment") assignments.push(TaskAssignment.decode(value));
      if (kind === "status") statuses.set(id, TaskStatus.decode(value));
      if (kind === "interrupted") interrupted.add(id);
      if (kind === "memo") memos.set(id, JSON.parse(decodeText(value)) as ContainerMemo);
      if (kind === "login") withoutLogin.add(id);
      // Keys are sorted, so a network comes before its rows.
      if (kind === "network" && row === undefined) networks.push({ id, head: NetworkHead.decode(value), rows: [] });
      if (kind === "network" && row !== undefined) networks.at(-1)?.rows.push(value);
    }
    const boot = await this.#db.get("boot");
    const migration = await this.#db.get("move");
    const deletions = await this.#db.get("deletions");
    const leases = await this.#db.get("leases");
    const tasks = assignments.map((assignment) => ({
      assignment,
      status: statuses.get(assignment.id),
      ...(interrupted.has(assignment.id) && { isInterrupted: true }),
      memo: memos.get(assignment.id),
    }));
    // A task that may still pull its image is useless without its login, so it is forgotten. The leader sends it again,
    // and a pull waits for a leader in any case.
    const incomplete = new Set(tasks.filter((task) => withoutLogin.has(task.assignment.id) && mayPull(task)));
    // A full disk must not stop the node. The next start tries again.
    await this.#purgeLogins(assignments, [...incomplete]).catch(() => undefined);
    return {
      bootId: boot && decodeText(boot),
      tasks: tasks.filter((task) => !incomplete.has(task)),
      networks,
      ...(migration && { migration: MigrationState.decode(migration) }),
      ...(deletions && { deletions: JSON.parse(decodeText(deletions)) as Deletions }),
      ...(leases && { leases: JSON.parse(decodeText(leases)) as readonly Hold[] }),
      ...((await this.#mark.isSet()) && { isOutdated: true }),
    };
  }

  setOutdated(isOutdated: boolean): Promise<void> {
    return this.#mark.set(isOutdated);
  }

  /** Removes the logins of stored assignments, also from replaced and deleted entries in LevelDB's files. */
  async #purgeLogins(assignments: readonly TaskAssignment[], incomplete: readonly LocalTask[]): Promise<void> {
    await this.write([
      ...assignments.filter(hasLogin).map((assignment) => ({ kind: "assignment", assignment }) as const),
      ...incomplete.map(({ assignment }) => ({ kind: "forget", taskId: assignment.id }) as const),
    ]);
    await this.compact("assignment/", "assignment/~");
  }

  async compact(first = "a", last = "~"): Promise<void> {
    // LevelDB rewrites a file of its deepest level only if newer keys overlap the file.
    await this.#db.batch([first, last].map((key) => ({ type: "del", key })));
    await (this.#db as unknown as Compactable).compactRange(first, last);
  }

  /**
   * The change survives the end of the process at any point. It is synced only if a change asks for that. After a
   * power cut, the containers and the leader know what was lost.
   */
  write(changes: readonly LocalChange[]): Promise<void> {
    const sync = changes.some((change) => "mustSync" in change && change.mustSync);
    return this.#writer.write(() => this.#db.batch(changes.flatMap(toOperations), { sync } as object));
  }

  close(): Promise<void> {
    return this.#writer.close();
  }
}

/** Opens the database and reads all keys, because LevelDB notices a corrupt table only when it reads the table. */
async function openChecked(directory: string): Promise<Level<string, Uint8Array>> {
  const db = new Level<string, Uint8Array>(directory, { valueEncoding: "view" });
  await db.open();
  try {
    await checkFormat(db, directory);
    await db.keys().all();
    return db;
  } catch (error) {
    await db.close();
    throw error;
  }
}

async function checkFormat(db: Level<string, Uint8Array>, directory: string): Promise<void> {
  const stored = await db.get("format");
  const found = stored === undefined ? 0 : Number(decodeText(stored));
  if (found > localFormat) {
    throw new SwarmError(
      "FailedPrecondition",
      `the node's state in ${directory} has format ${found}; this version supports formats up to ${localFormat}: upgrade Skep`,
    );
  }
  if (found === 0) await db.put("format", encodeText(String(localFormat)));
}

function toOperations(change: LocalChange): Operation[] {
  switch (change.kind) {
    case "assignment":
      return assignmentOperations(change.assignment);
    case "status":
      return [put(`status/${change.taskId}`, TaskStatus.encode(change.status).finish())];
    case "interrupted":
      return [put(`interrupted/${change.taskId}`, new Uint8Array())];
    case "resumed":
      return [{ type: "del", key: `interrupted/${change.taskId}` }];
    case "memo":
      return [put(`memo/${change.taskId}`, encodeText(JSON.stringify(change.memo)))];
    case "forget":
      return ["assignment", "status", "interrupted", "memo", "login"].map((kind) => ({
        type: "del",
        key: `${kind}/${change.taskId}`,
      }));
    case "boot":
      return [put("boot", encodeText(change.bootId))];
    case "deletions":
      return [put("deletions", encodeText(JSON.stringify(change.deletions)))];
    case "leases":
      return [put("leases", encodeText(JSON.stringify(change.leases)))];
    case "migration":
      return [
        change.migration ? put("move", MigrationState.encode(change.migration).finish()) : { type: "del", key: "move" },
      ];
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

function assignmentOperations(assignment: TaskAssignment): Operation[] {
  const { id, spec } = assignment;
  const stored = (value: TaskAssignment) => put(`assignment/${id}`, TaskAssignment.encode(value).finish());
  if (!spec?.container || !hasLogin(assignment)) return [stored(assignment)];
  const container = { ...spec.container, registryAuth: "" };
  return [
    stored({ ...assignment, spec: { ...spec, container }, mountLogins: [] }),
    put(`login/${id}`, new Uint8Array()),
  ];
}

function hasLogin({ spec, mountLogins }: TaskAssignment): boolean {
  return Boolean(spec?.container?.registryAuth) || mountLogins.length > 0;
}

/** From READY on, the task has its container. */
function mayPull({ assignment, status = assignment.status }: LocalTask): boolean {
  return (status?.state ?? TaskState.NEW) < TaskState.READY;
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
