// A connection to the engine that reads to the end. The engine may answer and close before it has read the whole
// request. Node would then report the broken write, and drop the response that is there already.

import { Socket } from "node:net";

const brokenPipeCodes: ReadonlySet<unknown> = new Set(["EPIPE", "ECONNRESET"]);

type Done = (error?: Error | null) => void;

/** Drops writes after the other side has closed, and still reads everything it sent. */
class DrainingSocket extends Socket {
  override _write(chunk: unknown, encoding: BufferEncoding, done: Done): void {
    super._write(chunk, encoding, ignoreBrokenPipe(done));
  }

  override _writev(chunks: { chunk: unknown; encoding: BufferEncoding }[], done: Done): void {
    super._writev?.(chunks, ignoreBrokenPipe(done));
  }
}

/** The address for Node's connect. */
export type Connection = { readonly socketPath: string } | { readonly host: string; readonly port: number };

export function connectDraining(connection: Connection): Socket {
  const target = "socketPath" in connection ? { path: connection.socketPath } : connection;
  return new DrainingSocket().connect(target).setNoDelay();
}

function ignoreBrokenPipe(done: Done): Done {
  return (error) => done(error && brokenPipeCodes.has((error as NodeJS.ErrnoException).code) ? null : error);
}
