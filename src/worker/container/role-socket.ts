// Gives a task with the label `skep.socket` its own API socket, which is limited to the role in that label.
//
// A mounted socket file stops working when the daemon restarts. So the container mounts the socket's directory, and
// gets a symlink at the usual path. If no symlink can be made there, it mounts the file, and is restarted along with
// the daemon.

import { messageOf, SwarmError } from "../../base/index.ts";
import type { Container, CreateContainer, Engine } from "../../engine/index.ts";
import { TaskState } from "../../gen/skep/v1/objects.ts";
import type { ContainerSpec } from "../../gen/skep/v1/specs.ts";
import { cleanPath, isSocketPlaceholder, isTerminal } from "../../model/index.ts";
import { type ApiSocket, hasStaleSocket, withSocketFile } from "./api-socket.ts";

/** The sockets of this node's tasks. Each socket has a directory of its own, which outlasts the daemon. */
export interface RoleSockets {
  /** Serves the task's socket, unless it is served already. */
  open(taskId: string, name: string, directory?: string): Promise<ApiSocket>;
  /** Ends the socket's connections, and removes its directory unless another task uses it. Never rejects. */
  remove(taskId: string, isInUse?: (directory: string) => boolean): Promise<void>;
  /** Removes the directories of tasks that the node no longer has. Never rejects. */
  removeStrays(hasTask: (taskId: string) => boolean): Promise<void>;
}

export const socketFileName = "docker.sock";
const directoryTarget = "/.skep-socket";
/** The engine mounts these directories at each start. */
const engineMounts = ["/dev", "/proc", "/sys"];
/** The longest path in a plain tar header. */
const linkBytesMax = 100;

interface SocketTask {
  readonly id: string;
  readonly name: string;
  /**
   * The task that created the container. After `compose restart`, a new task takes over its predecessor's container,
   * which still mounts the directory with this name.
   */
  readonly creatorId?: string;
}

interface Modules {
  /** The node's other tasks. */
  readonly neighbours?: { usesFilesOf(creatorId: string): boolean };
  readonly engine: Pick<Engine, "link">;
  /** Undefined: the engine is on another host. */
  readonly roleSockets: RoleSockets | undefined;
}

export class RoleSocket {
  readonly #task: SocketTask;
  readonly #modules: Modules;
  /** Empty: the container mounts the socket's file. */
  readonly #links: readonly string[];
  #state: ApiSocket | "closed" | "failed" | "removed" = "closed";

  constructor(task: SocketTask, spec: ContainerSpec, modules: Modules) {
    this.#task = task;
    this.#modules = modules;
    this.#links = modules.engine.link ? linkPaths(spec) : [];
  }

  /** Serves the socket of a container that an earlier daemon started, and ends the socket with the task. Never rejects. */
  async follow(state: TaskState): Promise<void> {
    if (isTerminal(state)) await this.remove();
    else if (state >= TaskState.STARTING && this.#state === "closed") await this.#open().catch(() => undefined);
  }

  /** Replaces the placeholder mounts, which mark where the task wants its socket, with the real file or directory. */
  async mountedIn(config: CreateContainer): Promise<CreateContainer> {
    const socket = await this.#open();
    if (this.#links.length === 0) return withSocketFile(config, socket, ({ Source }) => isSocketPlaceholder(Source));
    const Source = socket.path.slice(0, -`/${socketFileName}`.length);
    const others = (config.HostConfig.Mounts ?? []).filter((mount) => !isSocketPlaceholder(mount.Source));
    const Mounts = [...others, { Type: "bind", Source, Target: directoryTarget, ReadOnly: true } as const];
    return { ...config, HostConfig: { ...config.HostConfig, Mounts } };
  }

  /**
   * Makes the directory and the links. A reboot removes the directory, and an earlier daemon may have made no links.
   */
  async beforeStart(container: string, signal: AbortSignal): Promise<void> {
    await this.#open();
    for (const path of this.#links)
      await this.#modules.engine.link?.(container, path, `${directoryTarget}/${socketFileName}`, signal);
  }

  /** Whether the container runs without a working socket. Its next start repairs that, or fails with the reason. */
  isStaleIn(container: Container): boolean {
    if (typeof this.#state === "object") return hasStaleSocket(container, this.#state);
    return this.#state === "failed" && container.state.kind === "running";
  }

  async remove(): Promise<void> {
    if (this.#state === "removed") return;
    this.#state = "removed";
    await this.#modules.roleSockets?.remove(
      this.#task.id,
      (directory) => this.#modules.neighbours?.usesFilesOf(directory) ?? false,
    );
  }

  async #open(): Promise<ApiSocket> {
    const { roleSockets } = this.#modules;
    try {
      if (roleSockets === undefined) throw new Error("the engine is on another host");
      this.#state = await roleSockets.open(this.#task.id, this.#task.name, this.#task.creatorId);
      return this.#state;
    } catch (cause) {
      this.#state = "failed";
      throw new SwarmError("FailedPrecondition", `the task's socket cannot be created: ${messageOf(cause)}`, { cause });
    }
  }
}

/** The paths that get a link to the socket. */
function linkPaths({ mounts, readOnly }: ContainerSpec): readonly string[] {
  // A link needs a writable directory of the container itself. In a mount it would be hidden, or stay in a user's data.
  if (readOnly || mounts.some(({ target }) => target.includes("{{"))) return [];
  const paths = mounts.filter(({ source }) => isSocketPlaceholder(source)).map(({ target }) => cleanPath(target));
  const mounted = mounts.filter(({ source }) => !isSocketPlaceholder(source)).map(({ target }) => cleanPath(target));
  const isInMount = (path: string): boolean =>
    [...mounted, ...engineMounts].some((directory) => spellings(path).some((each) => each.startsWith(`${directory}/`)));
  return paths.some((path) => isInMount(path) || Buffer.byteLength(path) > linkBytesMax) ? [] : paths;
}

/** In most images /var/run is a link to /run. */
function spellings(path: string): readonly string[] {
  return [path, path.replace(/^\/var\/run\//, "/run/"), path.replace(/^\/run\//, "/var/run/")];
}
