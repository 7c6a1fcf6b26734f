// The ssh connections of one command, one for each host. A connection that broke is opened again at its next use.
import { spawn } from "node:child_process";
import { setMaxListeners } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { SshAddress, SshTarget } from "../../io.ts";
import { sshUrl } from "../../ssh-url.ts";
import { Connection } from "./connection.ts";
import { routesTo } from "./routes.ts";
import { Tunnel } from "./tunnel.ts";

export class SshPool {
  readonly #mayPrompt: boolean;
  readonly #signal: AbortSignal;
  readonly #connections = new Map<string, Promise<Connection>>();
  readonly #tunnels = new WeakMap<Connection, Map<string, Tunnel>>();
  #directory: string | undefined;
  #paths = 0;
  #lastLogin: Promise<unknown> = Promise.resolve();

  /** The signal ends all connections. */
  constructor(mayPrompt: boolean, signal: AbortSignal) {
    this.#mayPrompt = mayPrompt;
    this.#signal = signal;
    setMaxListeners(0, signal);
  }

  async connection(target: SshTarget): Promise<Connection> {
    const key = sshUrl(target);
    const known = this.#connections.get(key);
    if (known !== undefined) {
      if ((await known).isOpen) return known;
      // Another caller has replaced the broken connection meanwhile.
      if (this.#connections.get(key) !== known) return this.connection(target);
    }
    const opening = this.#open(target);
    this.#connections.set(key, opening);
    opening.catch(() => this.#connections.delete(key));
    return opening;
  }

  async tunnel(address: SshAddress): Promise<Tunnel> {
    const connection = await this.connection(address.target);
    const tunnels = this.#tunnels.get(connection) ?? new Map<string, Tunnel>();
    const key = `${address.maySudo} ${address.path}`;
    const tunnel = tunnels.get(key) ?? new Tunnel(connection, address, this.#freePath(), this.#signal);
    this.#tunnels.set(connection, tunnels.set(key, tunnel));
    return tunnel;
  }

  async #open(target: SshTarget): Promise<Connection> {
    const routes = await routesTo(target, async (through) => (await this.connection(through)).jump());
    const shared = { name: sshUrl(target), mayPrompt: this.#mayPrompt, signal: this.#signal };
    let failure: unknown;
    for (const route of routes) {
      try {
        return await this.#inTurn(() => Connection.open({ ...shared, route, controlPath: this.#freePath() }));
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  /** On a terminal, one login runs at a time, so that the questions of two do not mix. */
  #inTurn(logIn: () => Promise<Connection>): Promise<Connection> {
    if (process.stderr.isTTY !== true) return logIn();
    const login = this.#lastLogin.then(logIn);
    this.#lastLogin = login.catch(() => undefined);
    return login;
  }

  #freePath(): string {
    this.#signal.throwIfAborted();
    this.#directory ??= privateDirectory(this.#signal);
    return join(this.#directory, String(this.#paths++));
  }
}

/** Only this user may enter the directory. It is removed at the signal, or by a shell when this process is killed. */
function privateDirectory(signal: AbortSignal): string {
  // The path of a socket has at most 104 bytes, and ssh gives some characters a meaning.
  const directory = mkdtempSync(join(/^\/[\w./-]{1,60}$/.test(tmpdir()) ? tmpdir() : "/tmp", "skep-"));
  const remover = spawn("/bin/sh", ["-c", 'read -r _; rm -rf "$1"', "skep-ssh", directory], {
    stdio: ["pipe", "ignore", "ignore"],
    detached: true,
  });
  signal.addEventListener("abort", () => {
    rmSync(directory, { recursive: true, force: true });
    remover.stdin.destroy();
  });
  return directory;
}
