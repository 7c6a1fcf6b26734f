// Anonymous volumes on two hosts. Each test has its own service. Outside a stack, h1 runs the tasks.

import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { needs } from "../../support/programs.ts";
import { Checkout } from "../support/checkout.ts";
import { skepProgram } from "../support/daemon.ts";
import { asRoot, busybox, eventually, type Hosts, type Image, startHosts } from "../support/index.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { hasRelease, releasedProgram, thirdRelease } from "../support/release.ts";
import { serviceContainers, setHeartbeat, startSwarm } from "../support/swarm.ts";

const timeout = 400_000;
const withinMs = 90_000;
/** Like a database, it writes into each new volume. /bin has files from the image, which nobody writes. */
const database: Image = {
  ...asRoot(busybox),
  name: "database:1",
  changes: ["VOLUME /db/data", "VOLUME /bin", 'CMD ["sh", "-c", "date > /db/data/started; exec sleep 9999"]'],
};

const blog: Image = { ...busybox, name: "blog:1", changes: ["VOLUME /www"] };

const composeFile = (volumes: string) => `services:
  app:
    image: ${blog.name}
    command: sleep 9999
    user: "1000"
    stop_signal: KILL
    volumes: [${volumes}]
    deploy: {update_config: {monitor: 1ms}}
    pre_start:
      - {user: root, command: "sh -c 'mkdir /www/up; echo 1 > /www/up/rows; chown -R 1000 /www'"}
      - {command: "sh -c 'echo 2 >> /www/up/rows'"}
`;

let hosts: Hosts;

onRealHosts("anonymous volumes", () => {
  beforeAll(async () => {
    hosts = await startHosts(2, { images: [database, blog] });
    await startSwarm(hosts, { flags: ["--metrics-addr", "127.0.0.1:9323"] });
    await skep("node update --availability pause h2");
    await skep("swarm update --task-history-limit 1");
  }, timeout);
  afterAll(() => hosts?.end());

  test("below a named mount, one is a problem that stops backups and moves, and its remedy keeps the rows", {
    timeout,
  }, async () => {
    const created = await create("db --mount source=rows,target=/db");
    await inTask("db", "echo 42 > /db/data/rows");
    const backup = () => attempt("volume backup rows -o /run/rows.tar");
    expect(await backup()).toMatchObject({ code: 1, stderr: expect.stringContaining("would be incomplete") });

    const mount = "type=volume,source=rows-data,target=/db/data";
    expect(created.stderr).toContain(mount);
    expect((await skep("service update --label-add a=b db")).stderr).toContain(mount);
    for (const command of ["service explain db", "system status", "service plan --force db"]) {
      const { stdout, stderr } = await attempt(command);
      expect(stdout + stderr, command).toContain(mount);
    }
    const mended = await skep(`service plan --mount-add ${mount} db`);
    expect(mended.stdout + mended.stderr).not.toContain("without");
    expect((await skep("volume ls")).stdout).toMatch(/rows +h1 +warning .*db keeps \/db\/data in an anonymous volume/);
    const metrics = await hosts.host(1).exec(["busybox", "wget", "-Y", "off", "-qO-", "http://127.0.0.1:9323/metrics"]);
    expect(metrics.stdout).toContain('skep_volume_problems{kind="anonymous_volume"} 1');
    const refused = { code: 1, stderr: expect.stringContaining("in an anonymous volume") };
    expect(await attempt("volume move rows h2")).toMatchObject(refused);
    expect(await attempt("volume restore rows -i /dev/null")).toMatchObject(refused);
    expect(await inTask("db", "cat /db/data/rows")).toBe("42\n");

    await skep("service scale db=0");
    await untilNoContainer("db");
    expect(await attempt("volume move rows h2")).toMatchObject(refused);
    expect(await backup()).toMatchObject(refused);

    const [copy] = await copiesOf("db");
    await skep(`volume backup ${copy} -o /run/copy.tar`);
    await skep("volume restore rows-data -i /run/copy.tar --node h1 --yes");
    expect((await skep(`service update --mount-add ${mount} --replicas 1 db`)).stderr).not.toContain("anonymous");
    expect(await inTask("db", "cat /db/data/rows")).toBe("42\n");
    expect((await attempt("system status")).stdout).not.toContain("anonymous");
    expect(await backup()).toMatchObject({ code: 0 });
  });

  test("the removal of a service does not allow an incomplete backup", {
    timeout,
  }, async () => {
    await create("s_db --mount source=s_rows,target=/db");
    await skep("service rm s_db");
    await untilNoContainer("s_db");
    expect(await attempt("volume backup s_rows -o /run/s.tar")).toMatchObject({ code: 1 });
    expect(await copiesOf("s_db")).toEqual([expect.stringMatching(/^s_db-anonymous-db-data\./)]);
    await skep("volume dismiss s_rows");
    await skep("volume backup s_rows -o /run/s.tar");
  });

  test("the written files outlive a run of updates and the service, until a prune", { timeout }, async () => {
    await create("app --mount target=/empty");
    await inTask("app", "echo 42 > /db/data/rows");
    const explained = await skep("service explain app");
    const planned = await skep("service plan --force app");
    for (let updates = 0; updates < 5; updates += 1) await skep("service update --force --update-monitor 1ms app");
    await skep("service rm app");
    await untilNoContainer("app");
    const found = await hosts
      .host(1)
      .exec(["sh", "-c", `cat ${await volumesDirectory()}/app*/_data/rows`], { mayFail: true });
    expect(found.stdout).toBe("42\n");

    expect(explained.stdout).toContain("app keeps /bin, /db/data, /empty in anonymous volumes");
    // The label accepts the loss.
    expect(planned.stdout + planned.stderr).not.toContain("that it wrote");
    const copies = await copiesOf("app");
    expect(copies.length).toBeGreaterThan(1);
    expect(copies.length).toBeLessThanOrEqual(4);
    expect(copies.filter((name) => !name.startsWith("app-anonymous-db-data."))).toEqual([]);
    await skep("volume prune --force");
    expect(await copiesOf("app")).toEqual([]);
  });

  // This comes last, because h2 leaves the swarm.
  describe(...needs(["rsync"], "a retained one of a stack's non-root service", { timeout: 600_000 }), () => {
    test("is filled by steps, read by a run, and moved by a drain, after which its node can leave", async () => {
      await skep("swarm update --task-history-limit 5");
      await skep("node update --availability active h2");
      await setHeartbeat(hosts.host(1), "4s");
      const files = { "compose.yaml": composeFile(""), "covering.yaml": composeFile("/www/up, /www/unused") };
      const project = await new Checkout(hosts.host(1), "/run/blog").write(files);
      await project.run("skep node update --availability pause h1; skep stack deploy --resolve-image never blog");
      await project.run("skep service exec blog_app sh -c 'touch /www/new && echo 3 >> /www/up/rows'");
      expect(await project.run("skep service run blog_app cat /www/up/rows")).toContain("1\n2\n3\n");

      const plan = await project.run("skep stack plan --resolve-image never -c covering.yaml blog");
      expect(new Set(plan.match(/(?<=that it wrote at )[\w/]+/g))).toEqual(new Set(["/www/up"]));

      await project.run("skep node update --availability active h1; skep node update --availability drain h2");
      const hasMoved = async () => (await serviceContainers(hosts, "blog_app")).map(({ host }) => host).join() === "h1";
      await eventually(hasMoved, { what: "the task runs on h1", withinMs: 120_000, everyMs: 1_000 });
      await new Checkout(hosts.host(2), "/").run("skep swarm leave");
      expect(await project.run("skep service exec blog_app cat /www/up/rows")).toContain("1\n2\n3\n");
    });
  });
});

onRealHosts("anonymous volumes after an upgrade", () => {
  afterAll(() => hosts?.end());

  test.runIf(hasRelease(thirdRelease))("a task that release 0.3 started shows its problem", { timeout }, async () => {
    hosts = await startHosts(1, { images: [database] });
    const host = hosts.host(1);
    host.daemon.program = releasedProgram(thirdRelease);
    await startSwarm(hosts);
    await create("db --mount source=rows,target=/db");
    await inTask("db", "echo 42 > /db/data/rows");
    await host.killDaemon("SIGTERM");
    host.daemon.program = skepProgram;
    await host.startDaemon();
    const isShown = async () => (await skep("volume ls")).stdout.includes("in an anonymous volume");
    await eventually(isShown, { what: "the problem is shown", withinMs, everyMs: 1_000 });
    expect(await inTask("db", "cat /db/data/rows")).toBe("42\n");
  });
});

function skep(command: string, mayFail = false) {
  return hosts.host(1).skep(command.split(" "), { mayFail, timeoutMs: withinMs });
}

function attempt(command: string) {
  return skep(command, true);
}

/** The label keeps Skep from retaining the volumes. */
function create(nameAndFlags: string) {
  return skep(
    `service create --label skep.data=prefer --stop-grace-period 0s --update-monitor 1ms --name ${nameAndFlags} database:1`,
  );
}

function engine(...args: readonly string[]): Promise<string> {
  return hosts
    .host(1)
    .docker(args, { to: "engine" })
    .then(({ stdout }) => stdout);
}

async function inTask(service: string, script: string): Promise<string> {
  const id = await engine("ps", "-q", "--filter", `label=com.docker.swarm.service.name=${service}`);
  return engine("exec", id.trim(), "sh", "-c", script);
}

async function untilNoContainer(service: string): Promise<void> {
  const list = () => engine("ps", "-aq", "--filter", `label=com.docker.swarm.service.name=${service}`);
  await eventually(async () => (await list()) === "", { what: `${service} has no container`, withinMs, everyMs: 500 });
}

async function volumesDirectory(): Promise<string> {
  return `${(await engine("info", "--format", "{{.DockerRootDir}}")).trim()}/volumes`;
}

async function copiesOf(service: string): Promise<readonly string[]> {
  const { stdout } = await skep("volume ls -q");
  return stdout.split("\n").filter((name) => name.startsWith(`${service}-anonymous-`));
}
