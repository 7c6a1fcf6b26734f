// The host that `swarm init ssh://…` saved. A command uses it only if it would otherwise reach no swarm, and then says so.
import { decodeLeniently, messageOf } from "../base/index.ts";
import type { Info } from "../docker/index.ts";
import { Client } from "./client.ts";
import { CliError, ignoreCliError } from "./errors.ts";
import { skepSocket } from "./host.ts";
import type { Io } from "./io.ts";
import { parseSshUrl } from "./ssh-url.ts";
import { readTextFile } from "./text-file.ts";

/** A stopped daemon has no socket, but leaves these directories. */
const daemonTraces = [skepSocket, "/run/skep", "/var/lib/skep"];
/** The contexts that desktop engines create for themselves. */
const desktopContext = /^(desktop-linux|orbstack|rancher-desktop|rootless|colima(-.+)?)$/;

export function savedHostFile({ XDG_CONFIG_HOME: config, HOME: home = "" }: Io["env"]): string {
  return `${config || `${home}/.config`}/skep/host`;
}

/** Returns the saved address, or "". */
export async function readSavedHost(io: Io): Promise<string> {
  return (await readTextFile(savedHostFile(io.env), io, decodeLeniently).catch(() => "")).trim();
}

/**
 * Whether `client`, which is that of Docker's current context, has no swarm: neither a running nor a stopped one. In
 * doubt the answer is no, so that a command meant for a local swarm never goes to the saved host. `acceptsEngine`: the
 * command also works on a Docker Engine's own swarm.
 */
export async function hasNoSwarm(client: Client, context: string, acceptsEngine: boolean, io: Io): Promise<boolean> {
  if (client.address.kind !== "unix") return false;
  for (const path of daemonTraces) if (await io.exists(path)) return false;
  if (context === "default") return true;
  if (io.env["SKEP_ALLOW_ENGINE"] === "1") return false;
  const handshake = await client.negotiate().catch(ignoreCliError);
  // A socket that does not respond may belong to a stopped Skep daemon, unless it is a desktop engine's.
  if (handshake === undefined) return desktopContext.test(context);
  if (handshake.isSkep) return false;
  return !acceptsEngine || (await client.get<Info>("/info").catch(ignoreCliError))?.Swarm.LocalNodeState === "inactive";
}

/** The client names the host before its first request, and so before any change or question. */
export function savedHostClient(host: string, io: Io): Client {
  const file = savedHostFile(io.env);
  let isNamed = false;
  const transport: Io["transport"] = (address, request) => {
    if (!isNamed) io.stderr.write(`Using ${host}\n`);
    isNamed = true;
    return io.transport(address, request);
  };
  try {
    const address = { kind: "ssh", path: skepSocket, maySudo: true, ...parseSshUrl(host) } as const;
    return new Client({ host, address }, { ...io, transport });
  } catch (error) {
    throw new CliError(`invalid host in ${file}: ${messageOf(error)}`);
  }
}
