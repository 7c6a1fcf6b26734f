// A local socket that leads to a daemon's socket on another host. ssh forwards it. Where the host forbids that, each
// connection runs `docker system dial-stdio` there, as Docker's own CLI does.
import { spawn } from "node:child_process";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { Transform } from "node:stream";
import { ConnectionError } from "../../errors.ts";
import type { HttpResponse, SshAddress } from "../../io.ts";
import { type Connection, marker } from "./connection.ts";

/** A daemon that is silent for this long has accepted the connection. The request then has its own bound. */
const probeMs = 10_000;
/** The errors of a local connection that ssh has closed, or that it no longer accepts. */
const closedCodes = ["ECONNRESET", "EPIPE", "ECONNREFUSED", "ENOENT"];

/** Prints why the socket $1 cannot be used, or what can reach it. */
const diagnosis = `
if [ ! -S "$1" ]; then
  if [ -d "\${1%/*}" ] && [ ! -x "\${1%/*}" ]; then echo denied; else echo missing; fi
elif [ ! -w "$1" ]; then echo denied
elif command -v docker >/dev/null; then echo docker
fi`;

/** An HTTP request that is sent to a local socket. */
export interface TunnelRequest {
  /** It changes nothing, so it may be sent twice. */
  readonly isRead: boolean;
  readonly sendTo: (socketPath: string) => Promise<HttpResponse>;
}

export class Tunnel {
  readonly #connection: Connection;
  readonly #address: SshAddress;
  readonly #local: string;
  readonly #signal: AbortSignal;
  #isForwarded: Promise<boolean> | undefined;
  #bridge: Promise<string> | undefined;
  #opening: Promise<string> | undefined;

  /** `local` is an unused path for the forwarded socket. The fallback listens on that path plus `-stdio`. */
  constructor(connection: Connection, address: SshAddress, local: string, signal: AbortSignal) {
    this.#connection = connection;
    this.#address = address;
    this.#local = local;
    this.#signal = signal;
  }

  /**
   * Rejects with the code that a local socket would give, and tries again next time. A probe costs two round trips, so
   * a read takes its place: a response shows that the forward works. A write is sent only once that is known.
   */
  async send({ isRead, sendTo }: TunnelRequest): Promise<HttpResponse> {
    if (isRead && this.#opening === undefined && (await this.#forward())) {
      try {
        const response = await sendTo(this.#local);
        this.#opening ??= Promise.resolve(this.#local);
        return response;
      } catch (error) {
        if (!closedCodes.includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
      }
    }
    return sendTo(await this.#open());
  }

  #forward(): Promise<boolean> {
    this.#isForwarded ??= this.#connection.forward(this.#local, this.#address.path);
    return this.#isForwarded;
  }

  /** The path of a local socket that works. */
  #open(): Promise<string> {
    this.#opening ??= this.#find().catch((error: unknown) => {
      this.#opening = undefined;
      throw error;
    });
    return this.#opening;
  }

  async #find(): Promise<string> {
    const { path, maySudo } = this.#address;
    if ((await this.#forward()) && (await answers(this.#local))) return this.#local;
    // Forwarding has failed. Ask the host why, also with sudo if that is allowed, and fall back to its docker CLI.
    const diagnose = async (before: readonly string[]): Promise<string> =>
      (
        await this.#connection.run([...before, "sh", "-c", diagnosis, "sh", path], { signal: this.#signal })
      ).stdout.trim();
    const own = await diagnose([]);
    const sudo = own === "denied" && maySudo === true ? ["sudo", "-n"] : [];
    const found = sudo.length === 0 ? own : (await diagnose(sudo)) || own;
    if (found === "missing") throw failure("ENOENT", `${path} does not exist`);
    if (found === "denied") throw failure("EACCES", "log in as root, or add the user to the docker group");
    if (found !== "docker")
      throw new ConnectionError(
        `Cannot reach ${path} on ${this.#connection.name}: its daemon is stopped, or sshd forbids forwarding. ` +
          "Set AllowTcpForwarding and AllowStreamLocalForwarding there, or install the docker CLI.",
      );
    this.#bridge ??= this.#listen([...sudo, "docker", "--host", `unix://${path}`, "system", "dial-stdio"]);
    const local = await this.#bridge;
    if (await answers(local)) return local;
    throw failure("ECONNREFUSED", `nothing is listening on ${path}`);
  }

  async #listen(command: readonly string[]): Promise<string> {
    const path = `${this.#local}-stdio`;
    const signal = this.#signal;
    const server = createServer((socket) => bridge(socket, this.#connection.session(command), signal));
    await once(server.listen({ path, signal }), "listening");
    return path;
  }
}

function bridge(socket: Socket, [program = "", ...args]: readonly string[], signal: AbortSignal): void {
  const child = spawn(program, args, { stdio: ["pipe", "pipe", "ignore"], detached: true });
  const end = (): void => {
    signal.removeEventListener("abort", end);
    child.kill();
    for (const stream of [socket, child.stdin, child.stdout]) stream.destroy();
  };
  signal.addEventListener("abort", end);
  child.on("error", end);
  // The answer may still be on its way when the daemon stops reading.
  child.stdin.on("error", () => socket.resume());
  socket.on("error", end).on("close", end).pipe(child.stdin);
  child.stdout.pipe(afterMarker()).pipe(socket);
}

/** Drops what the login shell's startup files print. */
function afterMarker(): Transform {
  let tail: Buffer | undefined = Buffer.alloc(0);
  return new Transform({
    transform(chunk: Buffer, _encoding, done) {
      if (tail === undefined) return done(null, chunk);
      const seen = Buffer.concat([tail, chunk]);
      const at = seen.indexOf(marker);
      tail = at < 0 ? seen.subarray(-marker.length) : undefined;
      done(null, at < 0 ? undefined : seen.subarray(at + marker.length));
    },
  });
}

/** ssh accepts every local connection, and closes it if the host cannot connect its own end. */
function answers(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect({ path, timeout: probeMs });
    const end = (isAnswered: boolean) => (): void => {
      resolve(isAnswered);
      socket.destroy();
    };
    socket.on("data", end(true)).on("timeout", end(true)).on("error", end(false)).on("close", end(false));
    socket.write("HEAD /_ping HTTP/1.1\r\nHost: api.skep.localhost\r\n\r\n");
  });
}

function failure(code: string, message: string): Error {
  return Object.assign(new Error(message), { code });
}
