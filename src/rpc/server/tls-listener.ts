// The port: accepts TCP connections, ends TLS, and knows the peer of every connection.
//
// TLS ends here and not in gRPC's server, for two reasons. Only the TLS socket can tell an expired certificate from a
// missing one. And peers without a certificate must be bounded before gRPC sees them (R4). Certificates can be replaced
// while the server runs.

import { constants } from "node:crypto";
import { once } from "node:events";
import net from "node:net";
import tls from "node:tls";
import {
  type Clock,
  joinAddress,
  type Log,
  messageOf,
  peerWarningMs,
  SwarmError,
  ThrottledLog,
} from "../../base/index.ts";
import { NodeRole } from "../../gen/skep/v1/specs.ts";
import type { CredentialSource, Credentials } from "../connection/credentials.ts";
import type { Peer, PeerNode } from "./access.ts";
import { ClientHelloReader, http1 } from "./client-hello.ts";
import { Handshakes } from "./handshakes.ts";
import { UntrustedConnectionCloser } from "./untrusted-connections.ts";

/**
 * The maximum number of connections in all. It is twice the number of agents in the largest known swarm, which has
 * 4,700 nodes.
 */
const connectionsMax = 10_000;
/**
 * The maximum number of connections that the kernel accepts while the event loop is busy. Further ones would try again
 * a second later.
 */
const backlogMax = 4_096;
/**
 * The bound from accepting a connection to its first bytes, and then from the beginning of its TLS handshake to the
 * end.
 */
const handshakeMs = 5_000;
/**
 * The maximum number of open connections of peers without a valid certificate.
 * @limit Nodes: hosts joining at once
 */
const unauthenticatedConnectionsMax = 100;
/** The longest connection of an unauthenticated peer. */
const unauthenticatedConnectionMs = 30_000;

/** Suites with forward secrecy and authenticated encryption. In TLS 1.3 all suites are of this kind. */
const ciphers = [
  ...["ECDHE-ECDSA-AES128-GCM-SHA256", "ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384"],
  ...["ECDHE-RSA-AES256-GCM-SHA384", "ECDHE-ECDSA-CHACHA20-POLY1305", "ECDHE-RSA-CHACHA20-POLY1305"],
  ...["TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"],
].join(":");

export interface TlsListenerOptions {
  readonly host: string;
  readonly port: number;
  /** Shorter bounds, to test them. */
  readonly handshakeMs?: number;
  readonly unauthenticatedConnectionMs?: number;
}

export interface TlsListenerModules {
  readonly identity: CredentialSource;
  readonly clock: Clock;
  readonly log: Log;
  /** The protocols that a connection may use, by their names in the handshake. */
  readonly protocols: readonly string[];
  /** The protocols that only managers use. */
  readonly managersProtocols: readonly string[];
  /** Takes over a connection after its TLS handshake. */
  serve(socket: tls.TLSSocket, peer: Peer): void;
  readonly apiClients?: ApiClients | undefined;
}

/** The PEM texts for one side of TLS. */
export type TlsIdentity = Pick<Credentials, "root" | "certificate" | "key">;

/** Takes the clients of the API that come to this port. They have their own authority, and never reach gRPC (R8). */
export interface ApiClients {
  /** While false, such a client is treated like any other stranger. */
  readonly isOpen: boolean;
  /** False: the connection ends before its handshake. */
  mayTry(address: string): boolean;
  /** Resolves with the same object as long as nothing has changed. */
  identity(): Promise<TlsIdentity>;
  handshakeFailed(address: string): void;
  /** Owns the connection from now on. Its certificate may be missing or invalid. */
  serve(socket: tls.TLSSocket, address: string): void;
}

/** The parts of a socket that identify its connection. */
export interface ConnectionEnds {
  readonly localAddress?: string | undefined;
  readonly localPort?: number | undefined;
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
}

/** One accepted connection. */
interface Connection {
  readonly address: string;
  readonly socket: net.Socket;
  readonly hello: ClientHelloReader;
  /** Set from the hello of an API client to the end of its handshake. */
  apiClients?: ApiClients | undefined;
  /** Known after the handshake. */
  peer: Peer | undefined;
}

export class TlsListener {
  readonly #options: TlsListenerOptions;
  readonly #modules: TlsListenerModules;
  readonly #tcp: net.Server;
  readonly #tls: tls.Server;
  readonly #connections = new Map<string, Connection>();
  readonly #handshakes: Handshakes<Connection>;
  readonly #unauthenticated = new Set<Connection>();
  readonly #unsubscribeCredentials: () => void;
  readonly #untrustedCloser: UntrustedConnectionCloser;
  readonly #overloadLog: ThrottledLog;
  readonly #onEmpty: (() => void)[] = [];
  #apiTls: { readonly identity: TlsIdentity; readonly server: tls.Server } | undefined;

  constructor(options: TlsListenerOptions, modules: TlsListenerModules) {
    this.#options = options;
    this.#modules = modules;
    this.#overloadLog = new ThrottledLog(modules, peerWarningMs);
    this.#handshakes = new Handshakes<Connection>(
      { helloTimeoutMs: options.handshakeMs ?? handshakeMs },
      {
        clock: modules.clock,
        begin: ({ hello, socket, apiClients }) => {
          hello.unshift();
          if (apiClients) this.#beginApiHandshake(socket, apiClients);
          else this.#tls.emit("connection", socket);
        },
        refuse: ({ address, socket }, why) => {
          // @log All nodes connected at once, and this manager is slow. The nodes try again until all are connected.
          if (why === "late") this.#overloadLog.warn("connection refused: TLS handshake queue timed out", { address });
          if (why === "crowded")
            // @log Either all nodes connected at once, or the client at `address` is opening connections without using
            // them.
            this.#overloadLog.warn("connection refused: too many pending TLS handshakes", { address });
          socket.destroy();
        },
      },
    );
    this.#tcp = net.createServer({ noDelay: true, keepAlive: true }, (socket) => this.#accept(socket));
    this.#tcp.maxConnections = connectionsMax;
    this.#tls = tls.createServer({
      ...secureContext(modules.identity.current),
      requestCert: true,
      rejectUnauthorized: false,
      ALPNProtocols: [...modules.protocols],
      handshakeTimeout: options.handshakeMs ?? handshakeMs,
    });
    this.#tls.on("secureConnection", (socket) => this.#onSecureConnection(socket));
    this.#tls.on("tlsClientError", (error: NodeJS.ErrnoException, socket) => {
      modules.log.debug("TLS handshake failed", { address: socket.remoteAddress, reason: error.code ?? error.message });
      socket.destroy();
    });
    this.#untrustedCloser = new UntrustedConnectionCloser(modules.identity.current.root, modules.clock);
    this.#unsubscribeCredentials = modules.identity.onChange((current) => {
      this.#tls.setSecureContext(secureContext(current));
      this.#untrustedCloser.setRoots(current.root, options.handshakeMs ?? handshakeMs);
    });
  }

  /** The number of connections, for metrics and tests. */
  get counts(): { readonly handshakes: number; readonly unauthenticated: number; readonly all: number } {
    return {
      handshakes: this.#handshakes.size,
      unauthenticated: this.#unauthenticated.size,
      all: this.#connections.size,
    };
  }

  /** The peer of the connection between these two ends; undefined when it is gone already. */
  peerAt(ends: ConnectionEnds): Peer | undefined {
    return this.#connections.get(connectionKey(ends))?.peer;
  }

  /** Resolves with the port once connections are accepted. */
  async listen(): Promise<number> {
    const { host, port } = this.#options;
    await once(this.#tcp.listen({ host, port, backlog: backlogMax }), "listening").catch((error: Error) => {
      throw listenError(error, host, port);
    });
    // @log The daemon accepts no new connections from other nodes. Check the limit of open files.
    this.#tcp.on("error", (error) => this.#modules.log.error("cluster port listener failed", { error: error.message }));
    const bound = this.#tcp.address();
    return bound !== null && typeof bound === "object" ? bound.port : port;
  }

  /** Accepts no new connections; existing ones stay. */
  stopAccepting(): void {
    this.#unsubscribeCredentials();
    this.#untrustedCloser.stop();
    this.#tcp.close();
  }

  /** Resolves once no connection is left. */
  untilEmpty(): Promise<void> {
    if (this.#connections.size === 0) return Promise.resolve();
    return new Promise((resolve) => {
      this.#onEmpty.push(resolve);
    });
  }

  /** Ends every connection. */
  destroy(): void {
    for (const { socket } of this.#connections.values()) socket.destroy();
  }

  /** nothing → waiting for its handshake, within the bounds. */
  #accept(socket: net.Socket): void {
    // A listener for both families shows an IPv4 client in the form of IPv6.
    const address = (socket.remoteAddress ?? "").replace(/^::ffff:(?=.*\.)/, "");
    socket.on("error", () => socket.destroy());
    const hello = new ClientHelloReader(socket, () => this.#onHello(connection));
    const connection: Connection = { address, socket, hello, peer: undefined };
    const key = connectionKey(socket);
    this.#connections.set(key, connection);
    socket.once("close", () => this.#forget(key, connection));
    if (address === "") socket.destroy();
    else this.#handshakes.register(connection);
  }

  #onHello(connection: Connection): void {
    const { apiClients, managersProtocols } = this.#modules;
    const { hello, address, socket } = connection;
    if (apiClients?.isOpen && hello.isApiClient) {
      if (!apiClients.mayTry(address)) return void socket.destroy();
      connection.apiClients = apiClients;
      socket.once("close", () => {
        if (connection.apiClients) apiClients.handshakeFailed(address);
      });
    }
    // Queues the handshake. A peer that offers a protocol of managers goes first.
    this.#handshakes.ready(connection, !connection.apiClients && managersProtocols.some((name) => hello.offers(name)));
  }

  #beginApiHandshake(socket: net.Socket, apiClients: ApiClients): void {
    apiClients
      .identity()
      .then((identity) => {
        if (this.#apiTls?.identity !== identity) this.#apiTls = { identity, server: this.#newApiTls(identity) };
        if (!socket.destroyed) this.#apiTls.server.emit("connection", socket);
      })
      .catch((error: unknown) => {
        // @log This manager could not make its certificate for API clients. Use another manager, and report `error`.
        this.#overloadLog.warn("connection refused: no certificate for clients with credentials", {
          error: messageOf(error),
        });
        socket.destroy();
      });
  }

  #newApiTls(identity: TlsIdentity): tls.Server {
    const options = {
      ...secureContext(identity),
      requestCert: true,
      // A client with a bad certificate gets a response that says what is wrong.
      rejectUnauthorized: false,
      ALPNProtocols: [http1],
      handshakeTimeout: this.#options.handshakeMs ?? handshakeMs,
    };
    return tls
      .createServer(options, (socket) => this.#onApiClient(socket))
      .on("tlsClientError", (_error, socket) => socket.destroy());
  }

  /** handshake → gone from this listener. */
  #onApiClient(socket: tls.TLSSocket): void {
    const key = connectionKey(socket);
    const connection = this.#connections.get(key);
    const apiClients = connection?.apiClients;
    socket.on("error", () => socket.destroy());
    if (connection === undefined || apiClients === undefined) return void socket.destroy();
    connection.apiClients = undefined;
    this.#forget(key, connection);
    apiClients.serve(socket, connection.address);
  }

  #forget(key: string, connection: Connection): void {
    this.#handshakes.unregister(connection);
    this.#unauthenticated.delete(connection);
    if (this.#connections.get(key) === connection) this.#connections.delete(key);
    if (this.#connections.size === 0) for (const resolve of this.#onEmpty.splice(0)) resolve();
  }

  /** handshake → member or unauthenticated peer, according to its certificate. */
  #onSecureConnection(socket: tls.TLSSocket): void {
    const connection = this.#connections.get(connectionKey(socket));
    socket.on("error", () => socket.destroy());
    if (connection === undefined || !this.#modules.protocols.includes(socket.alpnProtocol || "")) {
      socket.destroy();
      return;
    }
    this.#handshakes.unregister(connection);
    const certificate = socket.getPeerCertificate();
    const peer = identifyPeer(socket, certificate, connection.address);
    if (peer.node === undefined && !this.#admitUnauthenticated(connection, socket)) return;
    connection.peer = peer;
    if (peer.node) this.#untrustedCloser.watch(socket, certificate.raw);
    socket.once("close", () => this.#forget(connectionKey(socket), connection));
    this.#modules.serve(socket, peer);
  }

  #admitUnauthenticated(connection: Connection, socket: tls.TLSSocket): boolean {
    if (this.#unauthenticated.size >= unauthenticatedConnectionsMax) {
      // @log Join fewer hosts at once. If none is joining, it may be an attack.
      this.#overloadLog.warn("connection refused: too many unauthenticated connections", {
        address: connection.address,
      });
      socket.destroy();
      return false;
    }
    this.#unauthenticated.add(connection);
    const timer = this.#modules.clock.after(
      this.#options.unauthenticatedConnectionMs ?? unauthenticatedConnectionMs,
      () => socket.destroy(),
    );
    socket.once("close", () => timer.cancel());
    return true;
  }
}

/** Uses both ends: a peer may use the same port of its own for two addresses of this node. */
function connectionKey(ends: ConnectionEnds): string {
  return `${ends.remoteAddress} ${ends.remotePort} ${ends.localAddress} ${ends.localPort}`;
}

/** Describes a peer only by what the handshake verified (R2). */
function identifyPeer(socket: tls.TLSSocket, certificate: tls.PeerCertificate, address: string): Peer {
  if (certificate.raw === undefined) return { address, node: undefined, problem: undefined };
  if (!socket.authorized) {
    return { address, node: undefined, problem: String(socket.authorizationError) };
  }
  const node = nodeFromCertificate(certificate);
  return { address, node, problem: node === undefined ? "NOT_A_NODE_CERTIFICATE" : undefined };
}

function nodeFromCertificate({ subject, valid_to }: tls.PeerCertificate): PeerNode | undefined {
  const { CN: nodeId, O: clusterId, OU: unit } = subject;
  if (typeof nodeId !== "string" || typeof clusterId !== "string") return undefined;
  if (unit !== "swarm-manager" && unit !== "swarm-worker") return undefined;
  const role = unit === "swarm-manager" ? NodeRole.MANAGER : NodeRole.WORKER;
  return { nodeId, clusterId, role, notAfterMs: Date.parse(valid_to) };
}

/** The TLS settings. No node resumes a TLS session, so session tickets would only make each handshake slower. */
function secureContext({ root, certificate, key }: TlsIdentity): tls.SecureContextOptions {
  return {
    ca: root,
    cert: certificate,
    key,
    ciphers,
    minVersion: "TLSv1.2",
    secureOptions: constants.SSL_OP_NO_TICKET,
  };
}

function listenError(error: NodeJS.ErrnoException, host: string, port: number): Error {
  const why = listenFailures[error.code ?? ""] ?? error.message;
  return new SwarmError("FailedPrecondition", `cannot listen on ${joinAddress(host, port)}: ${why}`, { cause: error });
}

const listenFailures: Readonly<Record<string, string>> = {
  EADDRINUSE:
    "bind: address already in use; stop the process that uses it or choose another address with --listen-addr",
  EADDRNOTAVAIL: "bind: cannot assign requested address; choose an address of this machine with --listen-addr",
  EACCES: "bind: permission denied",
  ENOTFOUND: "no such host",
};
