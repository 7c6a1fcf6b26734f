// The stock CLI as a deployer of one stack, on two real hosts.

import { mkdirSync, writeFileSync } from "node:fs";
import { beforeAll, expect, test } from "vitest";
import { type CredentialUser, createCredential } from "../support/credentials.ts";
import { busybox, type Hosts, selectedDockerClis } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { untilRunning } from "../support/swarm.ts";
import { sharedSwarm } from "./swarm.ts";

const clis = await selectedDockerClis();
const patient = { timeout: 60_000, interval: 200 };
const own = "--label com.docker.stack.namespace=shop";

const stackFile = `
version: "3.8"
services:
  web:
    image: busybox
    stop_signal: SIGKILL
    command: sh -c 'cat /run/secrets/key /page; exec sleep 1d'
    ports: ["8080:80"]
    volumes: ["data:/data"]
    secrets: [key]
    configs: [page]
    deploy: { placement: { constraints: [node.role == worker] } }
volumes: { data: {} }
secrets: { key: { file: ./key } }
configs: { page: { file: ./page } }
`;

let hosts: Hosts;
let ci: CredentialUser;
/** The values of `$NAME` in a command line. */
const values = new Map<string, string>();

const words = (line: string) => line.replace(/\$(\w+)/g, (_, name: string) => values.get(name) ?? name).split(" ");
const admin = async (line: string, input = "") => (await hosts.host(1).skep(words(line), { input })).stdout.trim();
const create = (flags: string) => `service create -d --no-resolve-image --name shop_app ${own} ${flags} busybox true`;

onRealHosts("a deployer of one stack", () => {
  beforeAll(async () => {
    hosts = await sharedSwarm([busybox]);
    const h1 = hosts.host(1);
    const h2 = hosts.host(2);
    ci = await createCredential(h1, "ci", ["--role", "deployer", "--stack", "shop"], h2);
    values.set("FOLDER", `${h2.directory}/files`);
    mkdirSync(`${h2.directory}/files`);
    for (const [name, text] of Object.entries({ "stack.yml": stackFile, key: "one\n", page: "two\n" }))
      writeFileSync(`${h2.directory}/files/${name}`, text);
    const blog = "--label com.docker.stack.namespace=blog";
    const idle = "service create -d --no-resolve-image --replicas 0";
    await admin(`secret create ${blog} blog_key -`, "theirs");
    values.set("NETWORK", await admin(`network create -d overlay ${blog} blog_net`));
    values.set("SERVICE", await admin(`${idle} ${blog} --name blog_web busybox`));
    await admin(`${idle} --label com.docker.stack.namespace=tools --name tools_agent --privileged busybox`);
    await h2.docker(words("volume create -o type=none -o o=bind -o device=$FOLDER shop_host"), { to: "engine" });
  });

  test.each(clis)("docker $version deploys, uses and removes the stack", async ({ path: cli }) => {
    const docker = async (line: string) => (await ci.docker(words(line), { cli })).stdout;
    const deploy = () => docker("stack deploy --prune --resolve-image never -c $FOLDER/stack.yml shop");
    expect(await deploy()).toContain("Creating service shop_web");
    await untilRunning(hosts, "shop_web", 1, patient.timeout);
    await expect.poll(() => docker("service logs --raw shop_web"), patient).toBe("one\ntwo\n");
    expect((await ci.skep(words("service exec shop_web cat /page"))).stdout).toBe("two\n");
    expect(await deploy()).toContain("Updating service shop_web");
    expect(await docker("stack ps shop")).toMatch(/shop_web\.1 +busybox:latest +h2 +Running/);
    await docker("stack rm shop");
    for (const kind of ["service", "secret", "config", "network"])
      expect(await admin(`${kind} ls -q --filter label=com.docker.stack.namespace=shop`)).toBe("");
    await untilRunning(hosts, "shop_web", 0, patient.timeout);
  });

  test.each([
    [create("--mount type=bind,src=$FOLDER,dst=/m"), "needs the grant bind=/"],
    [create("--mount src=shop_v,dst=/m,volume-opt=o=bind,volume-opt=device=$FOLDER"), "needs the grant volume-options"],
    [create("--mount src=shop_host,dst=/m"), "driver options on h2 needs the grant volume=shop_host"],
    [create("--mount type=bind,src=/var/run/docker.sock,dst=/m"), "needs the grant socket=admin"],
    [create("--label skep.socket=viewer"), "needs the grant socket=viewer"],
    [create("--network host"), "needs the grant host-network"],
    [create("--cap-add SYS_ADMIN"), "needs the grant cap-add=SYS_ADMIN"],
    [create("--secret blog_key"), "secret not found: blog_key"],
    [create("--mount src=blog_data,dst=/m"), "needs the grant volume=blog_data"],
    [create("--network $NETWORK"), "not found"],
    [create("").replace("shop_app", "blog_app").replace("  ", " "), "must start with shop_"],
    [`service update -d --label-add com.docker.stack.namespace=shop $SERVICE`, "not found"],
    ["service logs blog_web", "no such task or service"],
    ["stack rm blog", "othing found in stack"],
    [`network create ${own} shop_bridge`, "needs the role admin"],
    ["volume create shop_new", "needs the role admin"],
    ["create busybox true", "needs the role admin"],
  ])("docker %s is refused", async (line, right) => {
    expect(await ci.docker(words(line), { mayFail: true })).toMatchObject({ stderr: expect.stringContaining(right) });
  });

  // The stock CLI has no flags for these.
  test.each([
    [create("--privileged"), "needs the grant privileged"],
    [create("--device /dev/null"), "needs the grant devices"],
    ["service exec tools_agent true", "not found"],
  ])("skep %s is refused", async (line, right) => {
    expect(await ci.skep(words(line), { mayFail: true })).toMatchObject({ stderr: expect.stringContaining(right) });
  });

  test("the refusals have changed nothing", async () => {
    const services = await admin("service ls --format {{.Name}}");
    expect(services.split("\n")).toEqual(["blog_web", "tools_agent"]);
    expect(await admin("secret ls --format {{.Name}}")).toBe("blog_key");
    expect(await admin("network ls -q --no-trunc")).toContain(values.get("NETWORK"));
  });

  test("a grant opens exactly its path, and no service with more rights", async () => {
    const flags = words("--role deployer --stack tools --grant bind=$FOLDER:ro");
    const tools = await createCredential(hosts.host(1), "tools", flags, hosts.host(2));
    const run = (line: string) => tools.docker(words(line), { mayFail: true });
    const reader = (source: string) =>
      run(
        "service create -d --no-resolve-image --label com.docker.stack.namespace=tools --name tools_reader " +
          `--restart-condition none --mount type=bind,src=${source},dst=/m,ro busybox cat /m/page`,
      );
    expect((await reader("$FOLDER/below")).stderr).toContain("needs the grant bind=");
    expect((await reader("$FOLDER")).stderr).toBe("");
    await expect.poll(async () => (await run("service logs --raw tools_reader")).stdout, patient).toBe("two\n");
    expect((await run("service scale -d tools_agent=1")).stderr).toContain("needs the grant privileged");
  });
});
