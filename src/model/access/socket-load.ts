// Bounds the requests that the sockets of tasks have open. A worker counts its own tasks, and a manager counts again.

interface Load {
  requests: number;
  bytes: number;
}

/** @limit Access: in-flight requests on the socket of one task, streams included */
export const taskRequestsMax = 64;
/** @limit Access: in-flight requests on the sockets of one node's tasks */
const nodeRequestsMax = 256;
/** @limit Access: bytes in the in-flight requests on the socket of one task */
const taskBytesMax = 8 * 1024 * 1024;
/** @limit Access: bytes in the in-flight requests on the sockets of one node's tasks */
const nodeBytesMax = 32 * 1024 * 1024;

export class SocketLoad {
  readonly #loads = new Map<string, Load>();

  /** Counts a request until `leave` is called once. A request above a bound is refused and not counted. */
  enter(nodeId: string, taskId: string, bytes: number): { readonly leave: () => void } | { readonly refusal: string } {
    const keys = [`${nodeId} ${taskId}`, nodeId] as const;
    const refusal =
      this.#excess(keys[0], bytes, { requests: taskRequestsMax, bytes: taskBytesMax }, "this task has") ??
      this.#excess(keys[1], bytes, { requests: nodeRequestsMax, bytes: nodeBytesMax }, "the tasks of this node have");
    if (refusal !== undefined) return { refusal };
    for (const key of keys) this.#add(key, 1, bytes);
    return { leave: () => keys.forEach((key) => this.#add(key, -1, -bytes)) };
  }

  #excess(key: string, bytes: number, max: Load, subject: string): string | undefined {
    const load = this.#loads.get(key) ?? { requests: 0, bytes: 0 };
    if (load.requests >= max.requests) return `${subject} ${max.requests} open requests: wait for one to finish`;
    if (load.bytes + bytes <= max.bytes) return undefined;
    return `${subject} more than ${max.bytes} bytes in open requests: wait for one to finish`;
  }

  #add(key: string, requests: number, bytes: number): void {
    const load = this.#loads.get(key) ?? { requests: 0, bytes: 0 };
    if (load.requests + requests === 0) this.#loads.delete(key);
    else this.#loads.set(key, { requests: load.requests + requests, bytes: load.bytes + bytes });
  }
}
