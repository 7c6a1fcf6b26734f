// Makes sure that verbs which change a cluster talk to Skep. On a plain engine they would start Docker's own swarm
// mode.
import type { Client } from "./client.js";
import { CliError } from "./errors.js";
import type { World } from "./world.js";

/** Skep's answers contain its version. The `Server` header does not help: it is the engine's, for Docker's clients. */
export async function requireSkep(client: Client, world: World): Promise<void> {
  if (world.env["SKEP_ALLOW_ENGINE"] === "1") return;
  const { isSkep } = await client.negotiate();
  if (isSkep) return;
  throw new CliError(
    "this is a Docker Engine, not Skep.\n" +
      "Start 'skep daemon' on this host, or name its socket: -H unix:///run/skep/skep.sock (or SKEP_HOST)",
  );
}
