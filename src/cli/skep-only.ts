// Makes sure that subcommands which change a cluster talk to Skep. On a plain engine they would start Docker's own
// swarm mode.
import { compareVersions } from "../base/index.ts";
import type { Client } from "./client.ts";
import { CliError } from "./errors.ts";
import type { Io } from "./io.ts";

/** An older daemon would silently ignore the options that it does not know. @compat 0.10 */
const oldestDaemon = "0.10";

/**
 * Refuses a daemon that is not Skep, or too old. The `Server` header is the engine's, so only Skep's version can tell.
 */
export async function requireSkep(client: Client, io: Io): Promise<void> {
  if (io.env["SKEP_ALLOW_ENGINE"] === "1") return;
  const { skepVersion } = await client.negotiate();
  if (skepVersion === undefined)
    throw new CliError(
      "this is a Docker Engine, not Skep.\n" +
        "Start 'skep daemon' on this host, or specify its socket: -H unix:///run/skep/skep.sock (or SKEP_HOST)",
    );
  if (compareVersions(skepVersion, oldestDaemon) < 0)
    throw new CliError(
      `${client.host} runs Skep ${skepVersion}, which is too old for this CLI. Nothing was changed.\n` +
        `Upgrade the swarm to ${oldestDaemon} first, with the CLI of ${oldestDaemon}.`,
    );
}
