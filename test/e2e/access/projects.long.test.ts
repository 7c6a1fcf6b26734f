// A client's viewer and a freelancer's deployer beside another project, with the commands of access.md and recovery.md.

import { afterAll, beforeAll, expect, test } from "vitest";
import { blocksOf, exampleOf } from "../../support/manual.ts";
import { needs } from "../../support/programs.ts";
import { BackupSwarm } from "../support/backup-swarm.ts";
import { type CredentialUser, createCredential } from "../support/credentials.ts";
import { busybox } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";

const timeout = 300_000;
const patient = { timeout: 60_000, interval: 500 };

const fileOf = (name: string, port: number) => `name: ${name}
services:
  web:
    image: ${busybox.name}
    user: "0"
    init: true
    command: [sh, -c, "echo ${name} is open; exec httpd -f -p 8080 -h /data"]
    environment: [PASSWORD=${name}-password]
    ports: ["${port}:8080"]
    volumes: ["data:/data"]
    deploy: { labels: { skep.http: "http://${name}.example.com:8080" } }
volumes: { data: }
`;

onRealHosts(...needs(["restic", "rclone", "haproxy", "rsync"], "the people of a project", { timeout }), () => {
  let swarm: BackupSwarm;
  const users = new Map<string, CredentialUser>();
  const userOf = (name: string) => users.get(name) ?? expect.unreachable();
  const slow = { timeoutMs: timeout, mayFail: true };
  const outputOf = ({ stdout, stderr }: { stdout: string; stderr: string }) => stdout + stderr;
  const skep = (name: string, line: string, input = "") =>
    userOf(name).skep(line.replace(/^compose/, "$& -f -").split(" "), { ...slow, input });
  const docker = async (name: string, line: string) => outputOf(await userOf(name).docker(line.split(" "), slow));
  const shop = fileOf("shop", 8001);
  const inShop = async (script: string) => (await swarm.skep("service exec shop_web sh -c", script)).stdout;

  async function asFreelancer(line: string): Promise<string> {
    const result = await skep("freelancer", line, shop);
    expect(result.code, outputOf(result)).toBe(0);
    return outputOf(result);
  }

  beforeAll(async () => {
    swarm = await BackupSwarm.start([busybox]);
    await swarm.init(await swarm.server.startRest());
    // The tasks run on the manager, whose engine the credentials read.
    await swarm.skep("node update --availability active h1");
    await swarm.skep("node update --availability pause h2");
    const [block = ""] = blocksOf(exampleOf("access#limit-a-credential-to-a-project").text, "sh");
    for (const line of block.trim().split("\n")) {
      const [name = "", ...flags] = line.split(" ").slice(3);
      users.set(name, await createCredential(swarm.manager, name, flags, swarm.hosts.host(2)));
    }
    await swarm.manager.skep(["compose", "-f", "-", "up", "-d"], { input: fileOf("blog", 8002), timeoutMs: timeout });
    await asFreelancer("compose up -d");
  }, timeout);

  afterAll(() => swarm?.hosts.end());

  test("the freelancer's site answers, and the client reads its log", async () => {
    await expect.poll(() => docker("client", "service logs --raw shop_web"), patient).toBe("shop is open\n");
    await inShop("echo orders > /data/index.html");
    const curl = ["curl", "-sm5", "-H", "Host: shop.example.com", "http://127.0.0.1/"];
    await expect.poll(async () => (await swarm.manager.exec(curl, { mayFail: true })).stdout, patient).toBe("orders\n");
  });

  test("the client sees its project with both CLIs, and nothing of the other", async () => {
    const until = Math.floor(Date.now() / 1000);
    const ofDocker = [
      "ps -a",
      "volume ls",
      "network ls",
      "service ls",
      "stack ls",
      "node ps h1",
      "stats --no-stream",
      "inspect shop-web-1",
      `events --since 1 --until ${until}`,
    ];
    const ofSkep = [
      "volume ls",
      "site ls",
      "backup ls",
      "service stats",
      "system history",
      "service explain shop_web",
      "compose ls",
    ];
    const outputs = [
      ...(await Promise.all(ofDocker.map((line) => docker("client", line)))),
      ...(await Promise.all(ofSkep.map((line) => skep("client", line).then(outputOf)))),
    ];
    for (const output of outputs) expect(output).toContain("shop");
    for (const line of ["info", "images", "network inspect -v ingress"]) outputs.push(await docker("client", line));
    for (const line of ["system status", "doctor", "node inspect h1"])
      outputs.push(outputOf(await skep("client", line)));
    expect(outputs.filter((output) => /blog|shop-password|needs a credential/.test(output))).toEqual([]);
    const id = (await swarm.manager.docker(["ps", "-qf", "name=blog_web"], { to: "engine" })).stdout.trim();
    for (const name of [id, "blog-web-1"])
      expect(await docker("client", `container inspect ${name}`)).toContain("No such container");
    expect(await docker("client", "service rm shop_web")).toContain("needs the role deployer");
  });

  test("a taken port is refused without its owner's name", async () => {
    const refused =
      outputOf(await skep("freelancer", "compose up -d", fileOf("shop", 8002))) +
      (await docker("freelancer", "service update -d --publish-add 8002:80 shop_web"));
    expect(refused.match(/8002.* in use/g)).toHaveLength(2);
    expect(refused).not.toContain("blog");
  });

  test("an expired credential works again with the same file", async () => {
    const brief = await createCredential(swarm.manager, "brief", ["--role", "viewer", "--expires", "2s"]);
    const list = async () => outputOf(await brief.docker(["service", "ls"], slow));
    await expect.poll(list, patient).toContain("expired");
    await swarm.skep("access update --expires 1d brief");
    expect(await list()).toContain("shop_web");
  });

  test("the freelancer undoes its own `down -v`", async () => {
    await swarm.until("it has a backup", () => asFreelancer("backup run shop_data"));
    await asFreelancer("backup restore --yes shop_data");
    expect(await asFreelancer("compose down -v")).toContain("was kept");
    expect((await swarm.manager.docker(["volume", "ls", "-qf", "name=shop"], { to: "engine" })).stdout).toMatch(
      /^shop_data\.skep-aside-\w+\n$/,
    );
    expect(await asFreelancer("backup files shop_data")).toContain("index.html");
    for (const { command } of exampleOf("recovery#after-an-accidental-down--v").steps)
      await asFreelancer(command.replace("skep ", ""));
    await swarm.until("it runs", () => inShop("true"));
    expect(await inShop("cat /data/index.html")).toBe("orders\n");
    expect(outputOf(await skep("freelancer", "backup restore --as shop_theirs blog_data"))).toContain(
      "permission denied",
    );
  });
});
