// Carries one connection of `service port-forward` to a port inside a container.
//
// Neither side may take a broken stream for a whole one:
//
// - The container gets a reset unless both directions have ended, also if the daemon is killed.
// - The client gets "end" on stderr only after the container's orderly end, and the exit code 1 after a reset.

import { type BoundSocket, Socket, type SocketConstructorOpts } from "node:net";
import { gathered } from "../../base/host/index.ts";
import { onAbort, SwarmError, writeAndFree } from "../../base/index.ts";
import type { ExecProcess } from "../../engine/index.ts";
import type { DialPort } from "../exec.ts";
import { ContainerNetwork } from "./container-network.ts";
import { type Libc, linux } from "./libc.ts";

const connectMs = 10_000;

export const dialPort: DialPort = async (target, signal) => {
  const socket = await connect(target, signal);
  const chunks = gathered(socket);
  onAbort(signal, () => socket.destroy());
  async function* output(): ExecProcess["output"] {
    try {
      for await (const payload of chunks) yield { stream: "stdout", payload };
    } catch {
      // The exit code reports the reset.
      return;
    }
    if (socket.hasLostInput) socket.destroy();
    else yield { stream: "stderr", payload: Buffer.from("end") };
  }
  return {
    output: output(),
    write: (bytes) => new Promise((resolve) => writeAndFree(socket, bytes, resolve)),
    endInput: () => void socket.end(),
    resize: () => Promise.resolve(),
    exitCode: () => socket.exitCode,
  };
};

async function connect(...[target, signal]: Parameters<DialPort>): Promise<ForwardedSocket> {
  await using network = await ContainerNetwork.open(target);
  const limit = AbortSignal.any([signal, AbortSignal.timeout(connectMs)]);
  const socket = await network.connect(target, limit, (handle) => new ForwardedSocket(handle, network.libc));
  if (socket instanceof ForwardedSocket) return socket;
  const fault = socket === "timeout" ? "gives no answer" : "refuses connections";
  throw new SwarmError("FailedPrecondition", `port ${target.port} ${fault}`);
}

type Done = (error?: Error | null) => void;

class ForwardedSocket extends Socket {
  readonly exitCode = new Promise<number>((resolve) => this.once("close", () => resolve(this.#isWhole ? 0 : 1)));
  hasLostInput = false;
  readonly #resetAtClose: (isOn: boolean) => void;

  constructor(handle: BoundSocket, { setsockopt }: Libc) {
    const fd = handle.fd();
    // SO_LINGER with a timeout of 0 makes the kernel send a reset when the socket closes, even if the daemon is killed.
    const resetAtClose = (isOn: boolean): void =>
      void setsockopt(fd, linux.SOL_SOCKET, linux.SO_LINGER, Int32Array.of(Number(isOn), 0), 8);
    resetAtClose(true);
    // Node drops what it has read ahead when it meets a reset, so it must not read ahead.
    super({ handle, allowHalfOpen: true, noDelay: true, readableHighWaterMark: 0 } as SocketConstructorOpts);
    this.#resetAtClose = resetAtClose;
  }

  get #isWhole(): boolean {
    return this.readableEnded && this.writableFinished && !this.hasLostInput;
  }

  override _write(chunk: unknown, encoding: BufferEncoding, done: Done): void {
    super._write(chunk, encoding, this.#surviving(done));
  }

  override _writev(chunks: { chunk: unknown; encoding: BufferEncoding }[], done: Done): void {
    super._writev?.(chunks, this.#surviving(done));
  }

  override _final(done: Done): void {
    super._final(this.#surviving(done));
  }

  override _destroy(error: Error | null, done: Done): void {
    // The kernel may still be sending the end of the input.
    if (this.#isWhole) this.#resetAtClose(false);
    super._destroy(error, done);
  }

  /** A failed write would destroy the socket, and with it the response of a server that has refused an upload. */
  #surviving(done: Done): Done {
    return (error) => {
      if (error) this.hasLostInput = true;
      done();
      if (error && this.readableEnded) this.destroy();
    };
  }
}
