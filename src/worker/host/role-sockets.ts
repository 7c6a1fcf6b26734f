// Serves Skep's API to single tasks, each on a Unix socket of its own. The sockets are kept in memory, beside the
// tasks' secrets. Every user of a container may use its socket. Other users of the host cannot, because only the
// daemon's user can enter the common directory.

import { once } from "node:events";
import { chmod, readdir, rm } from "node:fs/promises";
import type { Server } from "node:http";
import { join } from "node:path";
import { makeDirectories } from "../../base/host/index.ts";
import type { ApiSocket } from "../container/api-socket.ts";
import { type RoleSockets, socketFileName } from "../container/role-socket.ts";
import { memoryRoot, requirePrivate, type TmpfsDirectoryOptions } from "./payload-directory.ts";

/** The kernel's bound. Node cuts a longer path without an error. */
const pathBytesMax = 107;

interface Served extends ApiSocket {
  readonly server: Server;
}

export class HostRoleSockets implements RoleSockets {
  readonly #options: TmpfsDirectoryOptions;
  readonly #serverFor: (taskId: string, name: string) => Server;
  readonly #served = new Map<string, Promise<Served>>();
  /** By task ID. */
  readonly #directories = new Map<string, string>();

  constructor(options: TmpfsDirectoryOptions, serverFor: (taskId: string, name: string) => Server) {
    this.#options = options;
    this.#serverFor = serverFor;
  }

  async open(taskId: string, name: string, directory = taskId): Promise<ApiSocket> {
    if ((this.#directories.get(taskId) ?? directory) !== directory) await this.remove(taskId);
    this.#directories.set(taskId, directory);
    return this.#served.getOrInsertComputed(taskId, () =>
      this.#listen(taskId, name, directory).catch((error: unknown) => {
        this.#served.delete(taskId);
        throw error;
      }),
    );
  }

  async remove(taskId: string, isInUse?: (directory: string) => boolean): Promise<void> {
    const directory = this.#directories.get(taskId) ?? taskId;
    this.#directories.delete(taskId);
    await this.#stop(taskId);
    await this.#root()
      .then(requirePrivate)
      .then((root) => (isInUse?.(directory) ? undefined : rm(join(root, directory), { recursive: true, force: true })))
      .catch(() => undefined);
  }

  async removeStrays(hasTask: (taskId: string) => boolean): Promise<void> {
    const taskIds = await this.#root()
      .then((root) => readdir(root))
      .catch(() => []);
    for (const taskId of taskIds) if (!hasTask(taskId)) await this.remove(taskId);
  }

  /** Keeps the directories, because running containers have mounted them. */
  async close(): Promise<void> {
    await Promise.all([...this.#served.keys()].map((taskId) => this.#stop(taskId)));
  }

  async #listen(taskId: string, name: string, directoryName: string): Promise<Served> {
    const root = await this.#root();
    await makeDirectories(root, 0o700);
    const directory = join(await requirePrivate(root), directoryName);
    const path = join(directory, socketFileName);
    if (Buffer.byteLength(path) > pathBytesMax) throw new Error(`${path} is too long: use a shorter --secrets-dir`);
    await makeDirectories(directory);
    await chmod(directory, 0o755);
    await rm(path, { force: true });
    const createdAtMs = Date.now();
    const server = this.#serverFor(taskId, name);
    await once(server.listen({ path, readableAll: true, writableAll: true }), "listening");
    return { path, createdAtMs, server };
  }

  async #stop(taskId: string): Promise<void> {
    const served = this.#served.get(taskId);
    this.#served.delete(taskId);
    const { server } = (await served?.catch(() => undefined)) ?? {};
    server?.close().closeAllConnections();
  }

  #root(): Promise<string> {
    return memoryRoot("skep-sockets-", this.#options);
  }
}
