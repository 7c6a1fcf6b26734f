// A cluster in memory that runs the stack shop, and the commands of those who deploy its previews.
import { expect } from "vitest";
import { AccessRole } from "../../../src/gen/skep/v1/access.ts";
import { createInsight } from "../../../src/manager/insight/index.ts";
import { tableNames } from "../../../src/store/index.ts";
import { commandLineOf } from "../../cli/support/cluster.ts";
import { SimCluster, type SimClusterOptions } from "../../simulator/cluster/index.ts";

export const minuteMs = 60_000;
export const dayMs = 86_400_000;

/** It has one of each thing that a stack can own. */
export const app = `
services:
  web:
    image: web:\${TAG:-1}
    configs: [page]
    deploy:
      replicas: 2
      labels: {skep.http: "http://\${COMPOSE_PROJECT_NAME}.test:80", skep.http.password: staff}
    volumes: [cache:/cache]
  db: {image: db, secrets: [staff], volumes: [data:/data]}
volumes: {data: {}, cache: {}}
secrets: {staff: {environment: STAFF}}
configs: {page: {content: hello}}`;
export const small = "services: {web: {image: web}}";
const STAFF = "anna:$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC";

export function succeeded<T extends { exit: number; err: string }>(result: T): T {
  expect(result.exit, result.err).toBe(0);
  return result;
}

function userOf(skep: ReturnType<typeof commandLineOf>) {
  const deploy = (line: string, file = app, env = {}) =>
    skep(`stack deploy --resolve-image=never ${line}`, { files: { "compose.yaml": file }, env: { STAFF, ...env } });
  return {
    skep,
    deploy,
    ok: async (line: string) => succeeded(await skep(line)),
    deployed: async (...args: Parameters<typeof deploy>) => succeeded(await deploy(...args)),
  };
}

export async function startSwarm(options: SimClusterOptions = { hosts: 1 }) {
  const cluster = await SimCluster.start({ isSilent: true, areManagersHosts: true, ...options });
  const control = () => (cluster.leading ?? expect.unreachable()).control;
  const insight = createInsight(async () => undefined);
  const volumes = (hosts = cluster.hosts) =>
    hosts
      .flatMap(({ name, engine }) => engine.namedVolumes.describe([]).map((each) => `${each.name} on ${name}`))
      .sort();

  /** Each row, volume, container and network that mentions the text. The history and answers to requests do not count. */
  const traces = (text: string, hosts = cluster.hosts): readonly string[] => [
    ...tableNames
      .filter((table) => !["audit", "journalEvent", "tombstone", "request"].includes(table))
      .flatMap((table) =>
        [...cluster.store.table(table).all()].flatMap((row) =>
          JSON.stringify(row).includes(text) ? `${table} ${row.id}` : [],
        ),
      ),
    ...[...volumes(hosts), ...hosts.flatMap(({ engine }) => engine.containers.map(({ name }) => name))].filter((name) =>
      name.includes(text),
    ),
    ...hosts.flatMap(({ engine }) =>
      engine.localNetworks.flatMap((each) => (JSON.stringify(each).includes(text) ? "a network" : [])),
    ),
  ];

  async function deployer(name: string, stacks: readonly string[], grants = ["site=*.test"], validMs = 90 * dayMs) {
    const rights = { role: AccessRole.DEPLOYER, stacks, grants };
    const request = { name, rights, validMs, publicKey: name, serverNames: [] };
    const { credential } = await cluster.do(control().credentials.create(control().requestId(), request));
    return userOf(
      commandLineOf(cluster, { caller: { kind: "remote", address: "10.0.0.9", name, credentialId: credential.id } }),
    );
  }

  return {
    ...userOf(commandLineOf(cluster)),
    cluster,
    control,
    deployer,
    volumes,
    traces,
    previewOf: (stack: string) => cluster.store.table("stack").get(stack)?.preview,
    problems: () => insight.problems(control(), control().view, {}, cluster.clock.now()).Problems,
    /** Moves the wall clocks of all machines. */
    jump: (ms: number): void => {
      for (const { clock } of cluster.hosts) clock.wallOffsetMs += ms;
    },
    gone: (stack: string, withinMs = 2 * minuteMs) =>
      cluster.eventually(`${stack} is gone`, () => !cluster.store.table("stack").get(stack)?.preview, withinMs),
  };
}
