// The Compose file in an export gives the same services again on another swarm.

import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { parse } from "yaml";
import { encodeServiceSpec } from "../../../src/docker/index.ts";
import { specOf } from "../../../src/store/index.ts";
import { type Swarm, startSwarm } from "./swarm.ts";

const hash = `$2y$05$${"a".repeat(53)}`;
const files = {
  ".env": `GREETING='a "b" \\ $c\n#d'\n`,
  "conf/index": "version 1",
  password: "shop-secret",
  users: `ana:${hash}\n`,
};

const file = `name: shop
services:
  db:
    image: postgres:17
    environment: { GREETING: "\${GREETING}", BRACES: "{{ user }}", "odd name": "$$1", EMPTY: "", "no": "yes" }
    secrets: [{ source: password, target: pw, uid: "999", mode: "0400" }]
    volumes: [data:/data, { type: tmpfs, target: /t, tmpfs: { size: 1m } }]
    tmpfs: ["/run:size=64m,noexec"]
    healthcheck: { test: pg_isready, interval: 1500ms, retries: 9, start_period: 1m }
    networks: { back: { aliases: [sql] } }
    shm_size: 128m
    stop_grace_period: 1m30s
    ulimits: { nofile: { soft: 10, hard: 20 } }
    mem_limit: 64m
    memswap_limit: 96m
    deploy: { labels: { skep.backup: "0 * * * *" }, resources: { limits: { cpus: "0.25", pids: 50 } } }
  web:
    image: web:1
    entrypoint: []
    command: [sh, -c, "echo $$HOME $\${ARGS[@]}", "", "256", "1:30"]
    user: "1000"
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
    extra_hosts: ["mail=10.0.0.5"]
    dns: [10.0.0.53]
    sysctls: { net.core.somaxconn: 99 }
    labels: { users: "a:$$apr1$$x", skep.drain: 3s }
    logging: { driver: json-file, options: { max-size: 1m } }
    configs: [{ source: motd, target: /etc/motd }]
    volumes: [./conf:/conf:ro]
    ports: ["127.0.0.1:8080:80", { target: 53, published: 5353, protocol: udp, mode: host }]
    networks: [default, back]
    depends_on: { db: { condition: service_healthy, restart: true } }
    pre_start:
      - { command: ["true"], environment: { STEP: "1" }, user: "0" }
      - { image: seeder:2, command: ["true"] }
    deploy:
      labels: { skep.http: "http://shop.example.com:3000", skep.http.password: users }
      update_config: { order: stop-first, parallelism: 0, monitor: 1s }
      restart_policy: { condition: on-failure, max_attempts: 3, delay: 2s }
      placement: { constraints: [node.labels.zone!=b] }
  exporter:
    image: exporter:1
    network_mode: service:db
  agent:
    image: agent:1
    hostname: "{{.Node.Hostname}}"
    deploy: { mode: global }
  report:
    image: web:1
    deploy: { mode: replicated-job, labels: { skep.cron: "0 3 * * *" } }
secrets: { password: { file: password }, users: { file: users } }
configs: { motd: { content: "costs $$5" } }
networks: { back: { internal: true, ipam: { config: [{ subnet: 10.77.0.0/24 }] } } }
volumes: { data: { name: orders, labels: { kind: rows } } }
`;

/** Without what differs between two swarms: IDs, the place of project files, and the labels that describe the file. */
function stateOf({ cluster: { store } }: Swarm) {
  const nameOf = (id: string) => store.table("network").get(id)?.name;
  const replacer = (key: string, value: unknown) =>
    /ID$|config-hash|stack\.image|compose\.(project\.|version)/.test(key)
      ? undefined
      : (nameOf(String(value)) ?? value);
  const specs = [...store.table("service").all()].map((service) => {
    const text = JSON.stringify(encodeServiceSpec(specOf(store, service)), replacer).replaceAll(
      "/files/files/",
      "/files/",
    );
    return [service.name, JSON.parse(text) as unknown];
  });
  const payloads = [...store.table("secret").all(), ...store.table("config").all()].map(({ spec }) => [
    spec?.annotations?.name,
    { ...spec, data: String(Buffer.from(spec?.data ?? [])) },
  ]);
  const networks = [...store.table("network").all()].map(({ name, spec, driver }) => [name, { spec, driver }]);
  return Object.fromEntries([...specs, ...payloads, ...networks]) as Record<string, unknown>;
}

test.each(["stack deploy -d shop", "compose up -d"])("a stack of `%s` arrives with the same specs", async (command) => {
  const from = await startSwarm();
  await from.deploy(file, command, files);
  await from.ok("service update -d --env-add LATER=1 shop_agent");
  const { path, files: exported } = await from.export("--secrets ");
  const to = await startSwarm();
  copyFileSync(path, join(to.directory, "shop.tar"));
  await to.ok("stack deploy -d --archive shop.tar");
  expect(stateOf(to)).toEqual(stateOf(from));
  expect(readFileSync(join(to.directory, "shop/files/conf/index"), "utf8")).toBe("version 1");

  const { services, secrets } = parse(exported["compose.yaml"] ?? "") as Record<string, Record<string, object>>;
  const completed = { condition: "service_completed_successfully" };
  expect(services).toMatchObject({
    db: { restart: "unless-stopped", environment: expect.arrayContaining(["BRACES={{ user }}"]) },
    web: {
      depends_on: { db: { condition: "service_healthy" }, "web-pre-start-1": completed, "web-pre-start-2": completed },
      ports: expect.arrayContaining([{ target: 3000, published: "8081", host_ip: "127.0.0.1" }]),
    },
    "web-pre-start-2": { restart: "no", depends_on: { "web-pre-start-1": completed } },
    exporter: { network_mode: "service:db" },
    agent: { hostname: "localhost" },
    report: { profiles: ["manual"] },
  });
  expect(secrets?.["password"]).toMatchObject({ file: "./secrets/shop_password" });
});

test("the volumes of replicas return on separate nodes", async () => {
  const from = await startSwarm(1);
  await from.deploy(`services:
  db: { image: db, volumes: [data:/d], deploy: { replicas: 2, placement: { max_replicas_per_node: 1 } } }
volumes: { data: { name: "data-{{.Task.Slot}}" } }`);
  const { path, files } = await from.export();
  expect(files["compose.yaml"]).toContain("name: data-1\n");
  const to = await startSwarm(1);
  copyFileSync(path, join(to.directory, "shop.tar"));
  expect(await to.ok("stack deploy --archive shop.tar")).toMatch(/data-1 on (m1|w1)\nRestored data-2 on (?!\1)/);
});
