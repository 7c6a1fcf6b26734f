// The TLS client of one probe. The helper holds the socket in the container's network, and relays its bytes.

import { Duplex } from "node:stream";
import { connect, createSecureContext, type SecureContext, type TLSSocket } from "node:tls";

export interface TlsProbeOptions {
  /** The HTTP request. Absent: the handshake alone passes. */
  readonly request: string | undefined;
  readonly headBytesMax: number;
  /** Sends bytes to the container. Even an empty buffer makes the helper read on. */
  readonly send: (data: Buffer) => void;
  /** Called at most once, with one of the helper's words, `no-tls` or `no-certificate`. */
  readonly decide: (word: string, detail?: string) => void;
}

/** Without `ca`, each context would load the system's roots, which no probe uses. */
let secureContext: SecureContext | undefined;

export class TlsProbe {
  readonly #options: TlsProbeOptions;
  readonly #wire: Duplex;
  readonly #socket: TLSSocket;
  #isSecure = false;
  #isDecided = false;
  #head = "";
  #bytes = 0;

  constructor(options: TlsProbeOptions) {
    this.#options = options;
    this.#wire = new Duplex({
      read: () => undefined,
      write(data: Buffer, _, done) {
        options.send(data);
        done();
      },
    });
    secureContext ??= createSecureContext({ ca: [] });
    // The connection never leaves the container, so there is no other party that a certificate could rule out.
    this.#socket = connect({ socket: this.#wire, secureContext, servername: "localhost", rejectUnauthorized: false });
    this.#socket.on("secureConnect", () => this.#ask());
    this.#socket.on("data", (data: Buffer) => this.#read(data));
    this.#socket.on("end", () => this.end("closed"));
    this.#socket.on("error", ({ code = "" }: NodeJS.ErrnoException) =>
      this.#decide(/ALERT_(CERTIFICATE_REQUIRED|BAD_CERTIFICATE)$/.test(code) ? "no-certificate" : "no-tls"),
    );
  }

  /** Takes bytes from the container. */
  receive(data: Buffer): void {
    if (data.length > 0) this.#wire.push(data);
    setImmediate(() => this.#options.send(Buffer.alloc(0)));
  }

  /** Takes the word with which the connection has ended. */
  end(word: string, detail?: string): void {
    this.#decide(word === "closed" && !this.#isSecure ? "no-tls" : word, detail);
    this.#socket.destroy();
  }

  #ask(): void {
    const { request } = this.#options;
    this.#isSecure = true;
    if (request !== undefined) this.#socket.write(request);
    else {
      this.#socket.end();
      this.#decide("passed");
    }
  }

  /** Applies the rules of `readable` in prober.pl. */
  #read(data: Buffer): void {
    if (this.#isDecided) return;
    this.#bytes += data.length;
    this.#head = (this.#head + data.toString("latin1")).replace(/^(HTTP\/1\.\d 1\d\d.*?\r?\n\r?\n)+/s, "");
    const status = /^HTTP\/1\.\d ([2-9]\d\d)\s/.exec(this.#head)?.[1];
    const isForeign = this.#head.length > "HTTP/1.1 200".length && !/^HTTP\/1\.\d 1\d\d/.test(this.#head);
    if (status !== undefined) this.#decide(Number(status) < 400 ? "passed" : "status", status);
    else if (isForeign || this.#bytes >= this.#options.headBytesMax) this.#decide("garbled");
  }

  #decide(word: string, detail?: string): void {
    if (!this.#isDecided) this.#options.decide(word, detail);
    this.#isDecided = true;
  }
}
