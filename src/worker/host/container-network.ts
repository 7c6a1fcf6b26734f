// Connects to a port inside a container, for probes and `service port-forward`.
//
// A socket stays in the network namespace in which it was created. So the main thread:
//
// 1. enters the container's namespace,
// 2. creates a socket, and binds it to the address that it will connect to,
// 3. returns to the host's namespace, and only then connects.
//
// Steps 1 to 3 are synchronous, so no other code of the daemon runs in the container's namespace. Only an address of the
// container can be bound, so no connection leaves the container.

import { closeSync, openSync, writeSync } from "node:fs";
import { type FileHandle, open, readFile } from "node:fs/promises";
import { BoundSocket, isIP, Socket } from "node:net";
import { messageOf, onAbort, SwarmError } from "../../base/index.ts";
import type { ProbeRequest } from "../probe/probe.ts";
import { type Libc, linux, loadLibc } from "./libc.ts";

/** `reset`: a server accepted the connection, and ended it at once. `timeout`: the signal has aborted. */
export type NoConnection = "refused" | "reset" | "timeout";

export class ContainerNetwork implements AsyncDisposable {
  readonly libc: Libc;
  readonly #namespace: FileHandle;

  private constructor(libc: Libc, namespace: FileHandle) {
    this.libc = libc;
    this.#namespace = namespace;
  }

  static async open({ pid, containerId }: Pick<ProbeRequest, "pid" | "containerId">): Promise<ContainerNetwork> {
    const libc = await loadLibc().catch(failWith("the native addon cannot be loaded"));
    const unreadable = failWith("the container's process cannot be read");
    const namespace = await open(`/proc/${pid}/ns/net`).catch(unreadable);
    try {
      // The container may have ended, and another process may have its pid.
      const groups = await readFile(`/proc/${pid}/cgroup`, "utf8").catch(unreadable);
      if (!groups.includes(containerId)) throw new SwarmError("FailedPrecondition", "the container has ended");
      return new ContainerNetwork(libc, namespace);
    } catch (error) {
      await namespace.close();
      throw error;
    }
  }

  /**
   * Connects to the first address that accepts. Rejects only for a fault of this node. The caller must destroy the
   * socket. `adopt` wraps each bound socket.
   */
  async connect(
    { addresses, port }: Pick<ProbeRequest, "addresses" | "port">,
    signal: AbortSignal,
    adopt = (handle: BoundSocket) => new Socket({ handle }),
  ): Promise<Socket | NoConnection> {
    for (const host of addresses.filter(isIP)) {
      using bound = this.#bind(host);
      // A socket that got the very port would connect to itself. It also shows that nothing listens there.
      if (!bound || bound.address().port === port) continue;
      const socket = adopt(bound);
      const failure = await new Promise<NoConnection | undefined>((resolve) => {
        socket.on("error", ({ code }: NodeJS.ErrnoException) =>
          resolve(code === "ECONNRESET" || code === "EPIPE" ? "reset" : "refused"),
        );
        socket.connect({ host, port }, () => resolve(undefined));
        const forget = onAbort(signal, () => resolve("timeout"));
        socket.once("connect", forget).once("close", forget);
      });
      if (failure === undefined) return socket;
      socket.destroy();
      if (failure !== "refused") return failure;
    }
    return "refused";
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#namespace.close();
  }

  /** Undefined: the container does not have this address. */
  #bind(host: string): BoundSocket | undefined {
    try {
      return inNamespace(this.libc, this.#namespace.fd, () => new BoundSocket({ host }));
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === "EADDRNOTAVAIL" || code === "EAFNOSUPPORT") return undefined;
      return failWith("no socket can be opened in the container's network")(error);
    }
  }
}

/** Runs `create` in another network namespace. It must be synchronous, and must start no thread or process. */
export function inNamespace<T>({ setns }: Pick<Libc, "setns">, namespace: number, create: () => T): T {
  const home = openSync("/proc/thread-self/ns/net", "r");
  try {
    // In a user namespace, a process may have the right to leave, but not to return. This call tests the way back.
    setns(home, linux.CLONE_NEWNET);
    setns(namespace, linux.CLONE_NEWNET);
    try {
      return create();
    } finally {
      returnOrDie(() => setns(home, linux.CLONE_NEWNET));
    }
  } finally {
    closeSync(home);
  }
}

/** A daemon that went on would apply the host's firewall and routes to a container. No exit handler may run either. */
function returnOrDie(enterHome: () => void): void {
  try {
    enterHome();
  } catch (error) {
    try {
      writeSync(2, `cannot return to the host's network namespace: ${messageOf(error)}\n`);
    } finally {
      process.kill(process.pid, "SIGKILL");
    }
  }
}

/** Gives only an error's code, because its message may contain paths of the host. */
function failWith(what: string): (error: unknown) => never {
  return (error) => {
    throw new SwarmError("FailedPrecondition", `${what}: ${(error as NodeJS.ErrnoException).code ?? messageOf(error)}`);
  };
}
