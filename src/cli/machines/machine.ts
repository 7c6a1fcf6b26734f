// A host that a command works on: this one, or another over ssh. It runs programs, and has an engine and a Skep daemon.
import { messageOf } from "../../base/index.ts";
import { Client } from "../client.ts";
import { CliError } from "../errors.ts";
import { skepSocket } from "../host.ts";
import type { Io, ProgramOptions, ProgramResult, SshTarget } from "../io.ts";
import { isSshHost, parseSshUrl, sshUrl, withoutPassword } from "../ssh-url.ts";

export interface Machine {
  /** Its URL, or "this host". */
  readonly name: string;
  /** Undefined for this host. */
  readonly ssh: SshTarget | undefined;
  /** No shell reads the arguments. A missing program has the code 127. Pass secrets as `input`. */
  run(command: readonly string[], options?: RunOptions): Promise<ProgramResult>;
  engine(path?: string): Client;
  skep(path?: string): Client;
}

export interface RunOptions extends ProgramOptions {
  /** A user other than root needs sudo without a password. */
  readonly asRoot?: boolean;
  /** Returns a code other than 0 instead of throwing. */
  readonly mayFail?: boolean;
}

const engineSocket = "/var/run/docker.sock";

/** A login without a terminal may lack the sbin directories. Programs print untranslated texts. */
const start = 'export LC_ALL=C PATH="$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/sbin"; exec "$@"';
/** For a user other than root, runs `$0` under sudo. The caller passes the script `start` as `$0`. */
const startAsRoot = `[ "$(id -u)" = 0 ] || {
  sudo -n true 2>/dev/null || { echo "needs root: log in as root, or allow sudo without a password" >&2; exit 126; }
  exec sudo -n sh -c "$0" sh "$@"
}; ${start}`;

/** `url` is `ssh://[USER@]HOST[:PORT]`, or undefined for this host. */
export function machineAt(url: string | undefined, io: Io): Machine {
  if (url === undefined) return machine(undefined, io);
  try {
    const { target, path } = parseSshUrl(url);
    return machine(target, io, path);
  } catch (error) {
    throw new CliError(`invalid host ${JSON.stringify(withoutPassword(url))}: ${messageOf(error)}`);
  }
}

/** The host of the client's daemon. Undefined for a daemon behind TCP. */
export function machineOf({ address }: Client, io: Io): Machine | undefined {
  if (address.kind === "tcp") return undefined;
  return machine(address.kind === "ssh" ? address.target : undefined, io, address.path);
}

/**
 * Another host of the same swarm. If the user's ssh configuration names `hostname` or `address`, that entry counts.
 * Otherwise ssh logs in as on `first`, directly or through `first`.
 */
export function machineBeside(first: Machine | undefined, address: string, io: Io, hostname = ""): Machine {
  if (!isSshHost(address)) throw new CliError(`ssh cannot connect to the address ${JSON.stringify(address)}`);
  const target: SshTarget = {
    ...first?.ssh,
    host: address,
    beside: first?.ssh ?? "here",
    alias: isSshHost(hostname) ? hostname : address,
  };
  return machine(target, io);
}

function machine(ssh: SshTarget | undefined, io: Io, skepPath = skepSocket): Machine {
  const name = ssh === undefined ? "this host" : sshUrl(ssh);
  const client = (path: string, daemon: "Docker" | "Skep"): Client =>
    new Client(
      ssh === undefined
        ? { daemon, host: `unix://${path}`, address: { kind: "unix", path } }
        : { daemon, host: name, address: { kind: "ssh", target: ssh, path, maySudo: true } },
      io,
    );
  return {
    name,
    ssh,
    engine: (path = engineSocket) => client(path, "Docker"),
    skep: (path = skepPath) => client(path, "Skep"),
    async run(command, { asRoot = false, mayFail = false, ...options } = {}) {
      const program = command[0] ?? "";
      const line = ["sh", "-c", ...(asRoot ? [startAsRoot, start] : [start, "sh"]), ...command];
      const result = await io.runProgram(ssh, line, { name: program, ...options });
      if (result.code === 0 || mayFail) return result;
      const why = result.stderr.trim() || result.stdout.trim() || `exit code ${result.code}`;
      throw new CliError(`${options.name ?? program} failed on ${name}: ${why}`);
    },
  };
}
