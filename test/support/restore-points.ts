// A shop with a database, uploads and a migration, on a simulated cluster with backups. A volume's content is a word.

import { expect } from "vitest";
import type { Caller } from "../../src/api/index.ts";
import { SwarmError, sleep } from "../../src/base/index.ts";
import type { Restic } from "../../src/model/index.ts";
import { pointStateOf, releasesOf, specOf } from "../../src/store/index.ts";
import { type CommandOptions, commandLineOf } from "../cli/support/cluster.ts";
import { SimCluster, type SimClusterOptions } from "../simulator/cluster/index.ts";

export interface Version {
  readonly db?: number;
  readonly web?: number;
  /** It shares no network with the data. */
  readonly cache?: number;
  readonly migration?: string;
  readonly dbLabels?: string;
  readonly webLabels?: string;
  /** The node of the uploads. */
  readonly filesNode?: string;
}

export const composeFile = ({
  db = 1,
  web = 1,
  cache = 1,
  migration = "sleep 1",
  dbLabels = "",
  webLabels = "",
  filesNode = "w2",
}: Version) => `name: shop
services:
  db:
    image: db:${db}
    volumes: [rows:/data]
    deploy: {labels: {${dbLabels}}, placement: {constraints: [node.hostname==w1]}}
  files:
    image: files:1
    volumes: [uploads:/data]
    networks: [storage]
    deploy: {placement: {constraints: [node.hostname==${filesNode}]}}
  cache: {image: "cache:${cache}", networks: [apart]}
  web:
    image: web:${web}
    depends_on: [db]
    deploy: {labels: {${webLabels}}}
    ${migration && `pre_start: [{command: '${migration}'}]`}
networks: {storage: , apart: }
volumes: {rows: , uploads: }
`;

export type Shop = Awaited<ReturnType<typeof startShop>>;

export async function startShop({
  hasBackups = true,
  first = {},
  ...options
}: SimClusterOptions & { readonly hasBackups?: boolean; readonly first?: Version } = {}) {
  const cluster = await SimCluster.start({ hosts: 2, hasData: true, isSilent: true, ...options });
  for (const { disk } of cluster.hosts) if (disk) disk.isIdle = true;
  const diskOf = (volume: string) => cluster.host(volume.includes("rows") ? "w1" : (first.filesNode ?? "w2")).disk;
  const write = (volume: string, word: string): void => {
    const directory = diskOf(volume)?.directoryOf(volume) ?? expect.unreachable(`no volume ${volume}`);
    directory.content = { count: 1, lastWriter: word, lastWriteMs: cluster.clock.now() };
  };
  const hooks: { onStart?: (() => unknown) | undefined; onRequest?: ((path: string) => unknown) | undefined } = {};
  const onRequest = async (path: string): Promise<void> => {
    await hooks.onRequest?.(path);
  };
  for (const { engine } of cluster.hosts) {
    const start = engine.start.bind(engine);
    engine.start = async (id, signal) => {
      await start(id, signal);
      hooks.onStart?.();
    };
  }
  const as = (caller?: Caller) => commandLineOf(cluster, { onRequest, ...(caller && { caller }) });
  const skep = as();
  const withFile = (line: string, version: Version, more: CommandOptions = {}, run = skep) =>
    run(line, { ...more, files: { "compose.yaml": composeFile({ ...first, ...version }) } });
  const deploy = (version: Version, flags = "", run = skep) =>
    withFile(`stack deploy --resolve-image=never ${flags} shop`.replace("  ", " "), version, {}, run);
  const ok = async (running: ReturnType<typeof skep> | string) => {
    const result = await (typeof running === "string" ? skep(running) : running);
    expect(result.exit, result.err).toBe(0);
    return result;
  };
  const { storage } = cluster.backupTarget;
  if (hasBackups) await ok("backup init /mnt/backups");
  const firstDeploy = await ok(deploy({}));
  write("shop_rows", "old orders");
  write("shop_uploads", "old files");
  if (hasBackups) await ok("backup run");
  write("shop_rows", "orders");
  write("shop_uploads", "files");
  const serviceOf = (key: string) => [...cluster.store.table("service").by("name", `shop_${key}`)][0];
  return {
    cluster,
    storage,
    hooks,
    firstDeploy,
    as,
    skep,
    ok,
    withFile,
    deploy,
    write,
    serviceOf,
    read: (volume: string) => diskOf(volume)?.directoryOf(volume)?.content.lastWriter,
    /** The words in the volume and in its set-aside copies. */
    copies: (volume: string) =>
      diskOf(volume)
        ?.copiesOf(volume)
        .map(({ content }) => content.lastWriter),
    image: (key: string) => specOf(cluster.store, serviceOf(key) ?? expect.unreachable()).task?.container?.image,
    /** The data is ruined in the instant in which the next container starts. */
    ruinAtFirstStart(then?: () => unknown): void {
      hooks.onStart = () => {
        hooks.onStart = undefined;
        write("shop_rows", "ruined");
        return then?.();
      };
    },
    points: (release: number) =>
      releasesOf(cluster.store, "shop")
        .find(({ number }) => number === release)
        ?.points.map((each) => `${each.volume} ${pointStateOf(each)}`),
    /** Without a method, every call is affected. Without a delay, the calls fail. */
    breakTarget(method?: keyof Restic, delayMs?: number): void {
      storage.before = (called, _, signal) => {
        if (method !== undefined && called !== method) return undefined;
        if (delayMs !== undefined) return sleep(cluster.clock, delayMs, signal);
        throw new SwarmError("Unavailable", "the target is down");
      };
    },
    mendTarget(): void {
      storage.before = () => undefined;
    },
  };
}
