// Serves the API of this node on its sockets, and connects it to the node, its engine and its status.

import { dirname } from "node:path";
import { type ListenAddress as ApiAddress, type ApiServer, createApiServer } from "../../api/host/index.ts";
import { type MetricsRegistry, systemRandom } from "../../base/host/index.ts";
import { type Clock, type Log, newId } from "../../base/index.ts";
import type { DockerEngine, EmbeddedEngine, EngineAddress } from "../../engine/index.ts";
import type { Restic } from "../../model/index.ts";
import { nextTurn } from "../../raft/host/index.ts";
import { type Pools, removeOnPurpose, type VolumeMarks } from "../../worker/index.ts";
import { type DaemonOptions, defaults, type ListenAddress } from "../flags.ts";
import { loadManager } from "../load-manager.ts";
import type { LocalNode } from "../node.ts";
import { makeSocketDirectory } from "../storage/permissions.ts";
import { clearSocketPath } from "./sockets.ts";
import { apiSlackMs, systemStatus } from "./status.ts";
import { readTlsFiles } from "./tls-files.ts";

export interface ApiParts {
  readonly address: EngineAddress;
  readonly engine: DockerEngine | EmbeddedEngine;
  /** Identifiers that tell a volume from a later one with the same name. */
  readonly marks?: VolumeMarks;
  readonly pools?: Pools;
  readonly node: LocalNode;
  readonly restic: Restic;
  readonly version: string;
  readonly clock: Clock;
  readonly log: Log;
  readonly metrics: MetricsRegistry;
  /** Requests wait until this resolves. Otherwise a client would see a node that does not know its swarm yet. */
  readonly ready: Promise<void>;
}

export type Api = Pick<ApiServer, "accept" | "answer" | "answerTask" | "close" | "refused" | "taskServer">;

/** Listens on every address in the flags, or on none. */
export async function serveApi(options: DaemonOptions, parts: ApiParts): Promise<Api> {
  const { address, engine, marks, pools, node, version, clock, log, ready } = parts;
  for (const host of options.hosts) {
    if (host.kind !== "unix") continue;
    await makeSocketDirectory(dirname(host.path), `unix://${host.path}` === defaults.host, log);
    await clearSocketPath(host.path);
  }
  const engineAddress = options.engine;
  const server = createApiServer(
    { listen: options.hosts.map(withTlsTexts), version, nodeName: options.name },
    {
      ...parts,
      opened: ready,
      defaultAdvertiseAddr: options.defaultAdvertiseAddr,
      engine: await apiEngine(options.engine, address, engine),
      // Extra time for the engine's responses, which grows with the swarm's heartbeat period.
      engineSlackMs: () => apiSlackMs(engine),
      // Records that a user removed the volume, so that the leader does not take it for lost data.
      removeOnPurpose: (name, remove, signal) =>
        removeOnPurpose(name, () => pools?.whileRemovable(name, remove) ?? remove(), { engine, marks }, signal),
      // These two load their code at the first use. `insight` explains a service's state and plans changes.
      headManifest: async (...args) => (await import("../images/head-manifest.ts")).headManifest(...args),
      newId: () => newId(systemRandom),
      insight: async () => (await loadManager()).createInsight(() => new Promise(nextTurn)),
      status: () =>
        systemStatus({
          name: options.name,
          version,
          engine,
          engineAddress,
          clock,
          state: () => node.state(),
          member: () => node.member,
        }),
    },
  );
  for (const listening of await server.listen()) log.info("API listening", { address: listening });
  return server;
}

async function apiEngine(text: string, address: EngineAddress, engine: DockerEngine | EmbeddedEngine) {
  switch (address.kind) {
    case "unix":
      return { kind: "socket", path: address.path } as const;
    case "tcp":
      return { kind: "tcp", host: address.host, port: address.port } as const;
    case "embedded": {
      const { handleEmbedded } = await import("../on-demand/embedded-engine.ts");
      return {
        kind: "handler",
        address: text,
        handle: (request: Parameters<typeof handleEmbedded>[1]) => handleEmbedded(engine as EmbeddedEngine, request),
      } as const;
    }
    default:
      return address satisfies never;
  }
}

/** Reads the files in the flags, because the API takes their contents. */
function withTlsTexts(address: ListenAddress): ApiAddress {
  if (address.kind === "unix") return address;
  const { tls, ...rest } = address;
  return tls === undefined ? rest : { ...rest, tls: readTlsFiles(tls) };
}
