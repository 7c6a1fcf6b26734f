// Chooses the daemon for a command, also from Docker's contexts. It only reads the files that `docker context` writes.

import { createHash } from "node:crypto";
import { decodeLeniently, isRecord, messageOf, splitHostPort, tryParseJson } from "../base/index.ts";
import { isCredentialContext, otherManagers, readAccessVariable } from "./access.ts";
import { Client } from "./client.ts";
import { CliError, ConnectionError, ignoreCliError } from "./errors.ts";
import { failingOver } from "./fail-over.ts";
import { defaultHost, namedHost, parseHost, skepSocket } from "./host.ts";
import type { Address, Io, TlsFiles } from "./io.ts";
import { hasNoSwarm, readSavedHost, savedHostClient } from "./saved-host.ts";
import { fileErrorText, readTextFile } from "./text-file.ts";
import { type TlsFlags, tlsFiles } from "./tls.ts";

interface HostFlags extends TlsFlags {
  readonly host?: readonly string[];
  readonly context?: string;
}

interface Endpoint {
  readonly host: string;
  readonly tls: TlsFiles | undefined;
  /** The managers that are asked when `host` does not respond. */
  readonly others?: readonly string[];
  /** It is from `skep access create`. */
  readonly isCredential?: boolean;
}

/**
 * The *saved host* is the server on which this user has created a swarm over SSH. This type says whether a command
 * falls back to it, and what takes precedence: Skep, or also a Docker swarm.
 */
type SavedHostUse = "never" | "unless Skep" | "unless any swarm";

/**
 * Chooses the daemon to talk to. The order is Docker's: `--context` or `-H`, SKEP_ACCESS, SKEP_HOST, DOCKER_HOST,
 * DOCKER_CONTEXT, the current context, then this machine's daemon. But a machine that has a daemon keeps using it,
 * whichever context is current. The saved host comes last.
 */
export async function chooseClient(
  flags: HostFlags,
  io: Io,
  { savedHost }: { readonly savedHost: SavedHostUse } = { savedHost: "never" },
): Promise<Client> {
  const plain = (host: string): Client => clientOf({ host, tls: tlsFiles(flags, io.env) }, io);
  const inContext = async (name: string): Promise<Client> =>
    name === "default" ? plain(defaultHost) : clientOf(await readContext(name, io), io);
  if (flags.context !== undefined && flags.context !== "") {
    if (flags.host !== undefined) throw new CliError("conflicting options: cannot specify both --host and --context");
    return inContext(flags.context);
  }
  const access = io.env["SKEP_ACCESS"];
  if (access !== undefined && flags.host === undefined) return accessClient(access, io);
  const named = namedHost(flags.host, io.env);
  if (named !== undefined) return plain(named);
  // Commands that need no daemon must work with a context that is gone.
  const lazily = (name: string): Promise<Client> => inContext(name).catch((error: unknown) => failingClient(error, io));
  const chosen = io.env["DOCKER_CONTEXT"] ?? "";
  if (chosen !== "") {
    const client = await lazily(chosen);
    const isLocal = client.address.kind === "unix" && (await io.exists(skepSocket));
    // The variable may name a second engine of this machine, such as a rootless one.
    return isLocal && (await client.negotiate().catch(ignoreCliError))?.isSkep !== true ? plain(defaultHost) : client;
  }
  const { name: current, fault } = await readCurrentContext(io);
  if (fault !== undefined && !(await io.exists(skepSocket)))
    io.stderr.write(`WARNING: Error loading config file: ${fault}; its current context is ignored\n`);
  if (current === "default" || !(await io.exists(skepSocket))) {
    const client = await lazily(current);
    const saved = savedHost === "never" || flags.host !== undefined ? "" : await readSavedHost(io);
    const usesSaved = saved !== "" && (await hasNoSwarm(client, current, savedHost === "unless any swarm", io));
    return usesSaved ? savedHostClient(saved, io) : client;
  }
  const other = await readContext(current, io).catch(ignoreCliError);
  if (io.stderr.isTerminal && other?.host.startsWith("unix:") === false)
    io.stderr.write(`Using this host's daemon. For Docker's current context, add --context ${current}.\n`);
  return plain(defaultHost);
}

/** Commands that change the membership of "this host" must not act on a host that the user did not name. */
export function savedHostUse(command: string, { anyEngine }: { readonly anyEngine?: boolean }): SavedHostUse {
  if (/^(move .*|swarm (init|join|leave))$/.test(command)) return "never";
  return anyEngine === true ? "unless any swarm" : "unless Skep";
}

/** A client whose calls all fail. It names no local socket, so no command takes this machine for its host. */
function failingClient(error: unknown, io: Io): Client {
  const transport = () => Promise.reject(new ConnectionError(messageOf(error)));
  return new Client({ host: "", address: { kind: "tcp", host: "", port: 0 } }, { ...io, transport });
}

/** The client for SKEP_ACCESS. An empty value fails, or a CI job without its secret would act as a local admin. */
function accessClient(value: string, io: Io): Client {
  if (value === "") return failingClient(new CliError("SKEP_ACCESS is empty: set it to a credential, or unset it"), io);
  try {
    const {
      hosts: [host = "", ...others],
      texts,
    } = readAccessVariable(value);
    return clientOf({ host, others, tls: { verify: true, texts }, isCredential: true }, io);
  } catch (error) {
    return failingClient(error, io);
  }
}

function clientOf({ host, tls, others = [], isCredential }: Endpoint, io: Io): Client {
  const address = parseHost(host, tls);
  const moved = isCredential ? movedManager(address, io.env) : undefined;
  const addresses = [...(moved ? [moved.address] : []), address, ...others.map((other) => parseHost(other, tls))];
  const transport = addresses.length > 1 ? failingOver(addresses, io.transport) : io.transport;
  const hosts = [...(moved ? [moved.host] : []), host, ...others].join(", ");
  const hint = isCredential && !moved ? { connectHint: movedHint } : {};
  return new Client({ host: hosts, address, ...hint }, { ...io, transport });
}

const movedHint =
  "If the managers have moved, set SKEP_ACCESS_HOST=tcp://ADDRESS to use this credential with a new address.";

/**
 * The address in SKEP_ACCESS_HOST, which a credential tries before its own. SKEP_HOST would not do: a script may have set
 * it for a restored copy of the swarm, which accepts the same credentials.
 */
function movedManager(own: Address, env: Io["env"]): { readonly host: string; readonly address: Address } | undefined {
  const host = env["SKEP_ACCESS_HOST"] ?? "";
  if (own.kind !== "tcp" || !host.startsWith("tcp://")) return undefined;
  if (!own.tls?.verify || (own.tls.texts ?? own.tls.ca) === undefined) return undefined;
  const named = splitHostPort(host.slice("tcp://".length).replace(/\/$/, ""), own.port);
  if (!named?.host || !named.port) return undefined;
  return { host, address: { kind: "tcp", ...named, tls: { ...own.tls, acceptsAnyManager: true } } };
}

export function dockerConfigDirectory(env: Io["env"]): string {
  return env["DOCKER_CONFIG"] || `${env["HOME"] ?? ""}/.docker`;
}

/** The context that Docker's config names. As in Docker, a file that cannot be read names none. `fault` says why. */
export async function readCurrentContext(io: Io): Promise<{ readonly name: string; readonly fault?: string }> {
  const file = `${dockerConfigDirectory(io.env)}/config.json`;
  try {
    const config = tryParseJson((await readTextFile(file, io, decodeLeniently)).trim() || "{}");
    if (config === undefined) return { name: "default", fault: `${file} is not valid JSON` };
    const name = field(config, "currentContext");
    return { name: typeof name === "string" && name !== "" ? name : "default" };
  } catch (error) {
    const isAbsent = error instanceof Error && "code" in error && error.code === "ENOENT";
    return { name: "default", ...(!isAbsent && { fault: fileErrorText(file, error) }) };
  }
}

export async function readContext(name: string, io: Io): Promise<Endpoint> {
  const id = createHash("sha256").update(name).digest("hex");
  const directory = `${dockerConfigDirectory(io.env)}/contexts`;
  const file = `${directory}/meta/${id}/meta.json`;
  const text = await readTextFile(file, io, decodeLeniently).catch((error: unknown) => {
    throw new CliError(`context ${JSON.stringify(name)}: context not found: ${fileErrorText(file, error)}`);
  });
  const meta = tryParseJson(text);
  if (meta === undefined) throw new CliError(`context ${JSON.stringify(name)}: ${file} is not valid JSON`);
  const endpoint = field(field(meta, "Endpoints"), "docker");
  const host = field(endpoint, "Host");
  if (typeof host !== "string")
    throw new CliError(`context ${JSON.stringify(name)}: ${file} does not define a Docker endpoint`);
  const files: Record<string, string> = {};
  for (const kind of ["ca", "cert", "key"]) {
    const path = `${directory}/tls/${id}/docker/${kind}.pem`;
    if (await io.exists(path)) files[kind] = path;
  }
  const verify = field(endpoint, "SkipTLSVerify") !== true;
  const tls = verify && Object.keys(files).length === 0 ? undefined : { verify, ...files };
  return { host, tls, others: otherManagers(meta, host), isCredential: isCredentialContext(meta) };
}

function field(value: unknown, name: string): unknown {
  return isRecord(value) ? value[name] : undefined;
}
