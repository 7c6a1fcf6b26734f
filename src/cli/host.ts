// Reads the address of a daemon, and makes the error when it does not respond.
import { messageOf } from "../base/index.ts";
import { CliError, ConnectionError } from "./errors.ts";
import type { Address, TlsFiles } from "./io.ts";
import { parseSshUrl, withoutPassword } from "./ssh-url.ts";

export const apiVersionMax = "1.50";
export const skepSocket = "/run/skep/skep.sock";
export const defaultHost = `unix://${skepSocket}`;
const defaultPort = 2375;
const defaultTlsPort = 2376;
const noSwarmHint = "To set up a server, or to use one that already runs Skep, run 'skep swarm init ssh://USER@HOST'.";

/** The host that the user named. The order of precedence is `-H`, SKEP_HOST, DOCKER_HOST. */
export function namedHost(
  given: readonly string[] | undefined,
  env: Readonly<Record<string, string | undefined>>,
): string | undefined {
  if (given !== undefined && given.length > 1) throw new CliError("Specify only one -H");
  return [given?.[0], env["SKEP_HOST"], env["DOCKER_HOST"]].find((host) => host !== undefined && host !== "");
}

export function parseHost(host: string, tls: TlsFiles | undefined): Address {
  const [, scheme = "tcp", rest = ""] = /^(?:([a-z][a-z+]*):\/\/)?(.*)$/s.exec(host) ?? [];
  if (scheme === "unix") {
    if (!rest.startsWith("/")) throw badHost(host, "unix:// must be followed by an absolute path");
    return { kind: "unix", path: rest };
  }
  if (scheme === "ssh") return sshAddress(host);
  if (scheme !== "tcp" && scheme !== "http" && scheme !== "https")
    throw badHost(host, "expected unix://, tcp:// or ssh://");
  return tcpAddress(host, rest, scheme === "https" ? (tls ?? { verify: true }) : tls);
}

function sshAddress(host: string): Address {
  try {
    return { kind: "ssh", path: skepSocket, ...parseSshUrl(host) };
  } catch (error) {
    throw badHost(withoutPassword(host), messageOf(error));
  }
}

function tcpAddress(host: string, rest: string, tls: TlsFiles | undefined): Address {
  const [, bracketed, plain, port] = /^(?:\[([0-9a-fA-F:.%]+)\]|([^:/[\]]*))(?::(\d{1,5}))?\/?$/.exec(rest) ?? [];
  const name = bracketed ?? plain;
  if (name === undefined) throw badHost(host, "expected tcp://HOST:PORT");
  const usualPort = tls === undefined ? defaultPort : defaultTlsPort;
  const number = Number(port ?? usualPort);
  if (number < 1 || number > 65_535) throw badHost(host, "the port is not between 1 and 65535");
  return { kind: "tcp", host: name === "" ? "localhost" : name, port: number, ...(tls === undefined ? {} : { tls }) };
}

function badHost(host: string, why: string): CliError {
  return new CliError(`invalid argument ${JSON.stringify(host)} for "-H, --host" flag: ${why}`, 125);
}

export function cannotConnect(host: string, error: unknown, daemon = "Skep"): CliError {
  if (error instanceof ConnectionError) return error;
  const code = error instanceof Error && "code" in error ? String(error.code) : "";
  const why = error instanceof Error ? error.message : String(error);
  if (code === "EACCES" || code === "EPERM") {
    return new CliError(
      `permission denied while trying to connect to the ${daemon} daemon socket at ${host}: ${why}`,
      1,
      error,
    );
  }
  if (code === "ENOENT" || code === "ECONNREFUSED") {
    const hint = code === "ENOENT" && host === defaultHost ? `\n${noSwarmHint}` : "";
    return new ConnectionError(
      `Cannot connect to the ${daemon} daemon at ${host}. Is the ${daemon.toLowerCase()} daemon running?${hint}`,
      1,
      error,
    );
  }
  return new ConnectionError(`error during connect: ${why} (${host})`, 1, error);
}
