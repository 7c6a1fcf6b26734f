// A swarm in memory with backups and the projects of two clients, and callers with credentials.

import { text } from "node:stream/consumers";
import { expect } from "vitest";
import { engineHttp } from "../../../../src/api/host/engine.ts";
import type { Caller } from "../../../../src/api/index.ts";
import type { SystemStatus } from "../../../../src/docker/index.ts";
import { handleEmbedded } from "../../../../src/engine/index.ts";
import { apiOf, apiTransport, commandLineOf } from "../../../cli/support/cluster.ts";
import { SimCluster } from "../../../simulator/cluster/index.ts";

export type Agency = Awaited<ReturnType<typeof startAgency>>;

interface Project {
  readonly port?: number;
  readonly dbImage?: number;
  /** Further lines of the service `db`. */
  readonly db?: string;
  /** Further services. */
  readonly more?: string;
}

/** Every name and value of a project has the project's name in it. */
function fileOf(
  name: string,
  { port = name === "shop" ? 8001 : 8002, dbImage = 1, db = "", more = "" }: Project,
): string {
  return `name: ${name}
services:
  web:
    image: ${name}-image:1
    environment: [OWNER=${name}]
    ports: ["${port}:80"]
    secrets: [key]
    configs: [page]
    deploy: {labels: {skep.http: "http://${name.replace("_", "-")}.example.com:80"}}
  db:
    image: ${name}-db:${dbImage}
    volumes: ["data:/data"]
    ${db}
  ${more}
volumes: {data: }
secrets: {key: {environment: KEY}}
configs: {page: {content: ${name}}}
`;
}

export async function startAgency({ level }: { readonly level?: number } = {}) {
  const options = { hosts: 0, areManagersHosts: true, isSilent: true, keepsUsage: true, hasData: true };
  const cluster = await SimCluster.start({ ...options, ...(level && { level }) });
  const { engine, disk } = cluster.hosts[0] ?? expect.unreachable();
  if (disk) disk.isIdle = true;
  const http = engineHttp({
    kind: "handler",
    address: "embedded:",
    handle: (each) => handleEmbedded(engine, each),
  });

  const fetch = http.fetch.bind(http);

  function callerOf(name: string): Caller {
    if (name === "admin") return { kind: "local" };
    const row = [...cluster.store.table("credential").all()].find((each) => each.name === name);
    return { kind: "remote", address: "10.0.0.9", name, credentialId: row?.id ?? expect.unreachable(name) };
  }

  /** `PROJECT` in the line stands for `compose` with that project's file. */
  function skep(user: string, line: string, project: Project = {}) {
    const [first = "", ...rest] = line.split(" ");
    const words = /^(shop|blog)/.test(first) ? ["compose", "-f", "/p/compose.yaml", ...rest] : [first, ...rest];
    const files = { "/p/compose.yaml": fileOf(first, project) };
    return commandLineOf(cluster, { caller: callerOf(user) })(words, { files, env: { KEY: "key" } });
  }

  async function ok(user: string, line: string, project?: Project) {
    const result = await skep(user, line, project);
    expect(result.exit, `${line}\n${result.out}${result.err}`).toBe(0);
    return result;
  }

  await ok("admin", "backup init /mnt/backups");
  await ok("admin", "access create --env --role deployer --stack shop --grant site=*.example.com freelancer");
  /** The daemon's own status counts and names the objects of all stacks. */
  const status = async () => {
    const Warnings = [...cluster.store.table("service").all()].map(({ name }) => name);
    return {
      Node: { Hostname: "m1" },
      Tasks: { Running: cluster.store.table("task").size },
      Warnings,
    } as unknown as SystemStatus;
  };
  const api = apiOf(cluster, undefined, fetch, status);

  async function get(user: string, path: string): Promise<string> {
    const send = apiTransport(api, callerOf(user));
    const reading = send({ kind: "unix", path: "" }, { method: "GET", path, headers: {} });
    return cluster.do(reading.then(({ body }) => text(body)));
  }

  return {
    cluster,
    engine,
    api,
    callerOf,
    skep,
    ok,
    get,
    /** A volume's content is a word. */
    write: (volume: string, word: string): void => {
      const directory = disk?.directoryOf(volume) ?? expect.unreachable(`no volume ${volume}`);
      directory.content = { count: 1, lastWriter: word, lastWriteMs: cluster.clock.now() };
    },
    read: (volume: string) => disk?.directoryOf(volume)?.content.lastWriter,
    volumes: () =>
      engine.namedVolumes
        .describe([])
        .map(({ name }) => name)
        .sort(),
  };
}
