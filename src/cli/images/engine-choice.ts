// Chooses the engine that builds. A build must not load a manager unless the user has asked for that.

import { readContext, readCurrentContext } from "../context.ts";
import { ignoreCliError } from "../errors.ts";
import type { Io } from "../io.ts";

/** The contexts that laptops' engines create for themselves. */
const laptopContexts = ["desktop-linux", "orbstack", "colima", "rancher-desktop", "rootless"];

export interface EngineWish {
  readonly buildHost: string | undefined;
  /** The addresses at which this command reaches the swarm, as the client lists them. */
  readonly swarmHost: string;
}

/** Returns the variables for Docker's CLI. They follow Docker's order, but skip each setting that names the swarm. */
export async function engineVariables({ buildHost, swarmHost }: EngineWish, io: Io): Promise<Io["env"]> {
  const { env } = io;
  if (buildHost) return { ...env, DOCKER_HOST: buildHost, DOCKER_CONTEXT: undefined, BUILDX_BUILDER: "default" };
  const isSwarm = (host: string): boolean => swarmHost.split(", ").includes(host) || host.endsWith("/skep.sock");
  const host = env["DOCKER_HOST"];
  if (host && !isSwarm(host)) return { ...env, DOCKER_CONTEXT: undefined };
  const withoutHost = { ...env, DOCKER_HOST: undefined, DOCKER_TLS: undefined, DOCKER_TLS_VERIFY: undefined };
  for (const name of [env["DOCKER_CONTEXT"], (await readCurrentContext(io)).name]) {
    if (!name) continue;
    const endpoint = await readContext(name, io).catch(ignoreCliError);
    if (!endpoint || ![endpoint.host, ...(endpoint.others ?? [])].some(isSwarm))
      return { ...withoutHost, DOCKER_CONTEXT: name };
  }
  return { ...withoutHost, DOCKER_CONTEXT: await localContext(io) };
}

async function localContext(io: Io): Promise<string> {
  for (const name of laptopContexts) {
    const host = (await readContext(name, io).catch(ignoreCliError))?.host;
    if (host?.startsWith("unix://") && (await io.exists(host.slice("unix://".length)))) return name;
  }
  return "default";
}
