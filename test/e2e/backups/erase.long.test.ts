// Puts a marker into all that a project has, erases it, and searches every disk and the bucket's contents for the marker.
// The search cannot see into Raft's files and the backups of the state, which are encrypted. The command names both.

import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { repositoryNameOf } from "../../../src/model/index.ts";
import { needs, programPath } from "../../support/programs.ts";
import { startBucket } from "../support/bucket.ts";
import { eventually } from "../support/eventually.ts";
import type { Host } from "../support/host.ts";
import { asRoot } from "../support/images.ts";
import { busybox, type Hosts, startHosts } from "../support/index.ts";
import { Laptop } from "../support/laptop.ts";
import { onRealHosts } from "../support/on-real-hosts.ts";
import { PooledProject } from "../support/pooled-project.ts";
import { nodeStates, startSwarm } from "../support/swarm.ts";

const timeoutMs = 200_000;
const registryImage = "127.0.0.1:5000/shop/pooled:1";
const title = needs(["restic", "weed", "btrfs", "rsync", "git", "docker-buildx"], "stack erase", { timeout: 480_000 });

/** Where the command says that the marker remains: the checkout, the build cache, and the engines' databases. */
const announced = /^h1\/project-|^h1\/docker\/containerd\/.*\/(blobs|snapshots)\/|^h\d\/docker\/.*\/meta\.db$/;

/** Prints each file that has the marker, also inside gzip, in which blobs and retained logs are stored. */
const search = `const fs = require("node:fs"), zlib = require("node:zlib");
const [marker, ...roots] = process.argv.slice(1);
const inGzip = (bytes) => {
  for (let at = 0; (at = bytes.indexOf("1f8b08", at, "hex")) >= 0; at++)
    try { if (zlib.inflateRawSync(bytes.subarray(at + 10), { finishFlush: 2 }).includes(marker)) return true; } catch {}
};
const visit = (path) => {
  try {
    const stats = fs.lstatSync(path);
    if (stats.isDirectory()) return fs.readdirSync(path).forEach((name) => visit(path + "/" + name));
    const bytes = stats.isFile() && stats.size > 0 ? fs.readFileSync(path) : Buffer.alloc(0);
    if (path.includes(marker) || bytes.includes(marker) || (bytes.length < 2 ** 23 && inGzip(bytes))) console.log(path);
  } catch (error) { if (error.code !== "ENOENT") console.log(path + ": " + error.code); }
};
roots.forEach(visit);`;

function filesOf(name: string, marker: string) {
  const writes = (paths: string) => `for f in ${paths}; do echo $$MARK > $$f/$$MARK; done; echo $$MARK`;
  const service = (node: string, script: string, rest: object, labels = {}) => ({
    image: busybox.name,
    command: ["sh", "-c", script],
    environment: { MARK: marker },
    stop_signal: "KILL",
    deploy: {
      labels,
      placement: { constraints: [`node.hostname${node.startsWith("!") ? "" : "=="}${node}`] },
      update_config: { monitor: "1ms" },
    },
    ...rest,
  });
  const built = { image: undefined, build: ".", secrets: ["key"], configs: ["conf"] };
  const services = {
    app: service("h2", `${writes("/d /files /anonymous /tmp")}; sleep 1d`, {
      ...built,
      volumes: ["rows:/d", "./site:/site", "./conf.txt:/conf.txt:ro", "./files:/files", "/anonymous"],
    }),
    pooled: service(
      "!=h3",
      `${writes("/d /www")}; sleep 1d`,
      { image: registryImage, volumes: ["pooled:/d", "./www:/www", "./conf.txt:/conf.txt:ro"] },
      { "skep.snapshots": "standby" },
    ),
    guest: service(
      "h2",
      `${writes("/theirs")}; sleep 1d`,
      { volumes: ["/srv/theirs:/theirs"] },
      { "skep.backup": "off" },
    ),
    far: service("h3", `${writes("/d")}; sleep 1d`, { ...built, volumes: ["far:/d", "./conf.txt:/conf.txt:ro"] }),
    crash: service("h2", "echo $$MARK; exit 1", { restart: "no" }),
  };
  const objects = { secrets: { key: { file: "key.txt" } }, configs: { conf: { file: "conf.txt" } } };
  const { app, ...others } = services;
  return {
    "compose.yaml": JSON.stringify({
      name,
      services: name === "shop" ? { app, ...others } : { app },
      volumes: { rows: {}, ...(name === "shop" && { pooled: {}, far: {} }) },
      ...objects,
    }),
    Dockerfile: `FROM ${busybox.name}\nCOPY layer.txt /\n`,
    ...Object.fromEntries(
      ["layer.txt", "key.txt", "conf.txt", "site/index.html"].map((file) => [file, `${file} ${marker}\n`]),
    ),
  };
}

onRealHosts(...title, () => {
  const [marker, otherMarker] = ["erased", "spared"].map((word) => word + randomBytes(8).toString("hex")) as [
    string,
    string,
  ];
  let hosts: Hosts;
  let otherCompose: (line: string) => Promise<void>;
  const known = new Set(["images"]);
  let bucket: Awaited<ReturnType<typeof startBucket>>;
  const skep = async (line: string) => (await hosts.host(1).skep(line.split(" "), { timeoutMs })).stdout;
  const until = (what: string, look: () => Promise<unknown>) =>
    eventually(look, { what, withinMs: timeoutMs, everyMs: 2_000 });

  /** The checkout exists only for the command, so the nodes get the project's files. h1 builds. */
  async function deploy(name: string, text: string): Promise<(line: string) => Promise<void>> {
    const laptop = new Laptop(hosts.host(1), name);
    await laptop.add(filesOf(name, text));
    const commit = `git -c user.name=test -c user.email=test@example.test commit -qm ${text}`;
    const script = `${commit}; export PATH=${dirname(programPath("docker-buildx"))}:$PATH`;
    const compose = async (line: string): Promise<void> => {
      const { code, text: output } = await laptop.skep(["compose", ...line.split(" ")], { checkout: name, script });
      expect(code, output).toBe(0);
    };
    await compose("up -d --build");
    return compose;
  }

  /** Each host has the registry at its own 127.0.0.1, because engines use plain HTTP only there. */
  async function pushMarkedImage(): Promise<void> {
    const serve = `${process.execPath} ${resolve("test/e2e/support/registry-server.mjs")} 5000 ${hosts.run.path}/registry ""`;
    for (const host of hosts.all)
      await host.exec(["sh", "-c", `setsid ${serve} > /run/registry.log 2>&1 < /dev/null &`]);
    const docker = (...args: readonly string[]) => hosts.host(1).docker(args, { to: "engine" });
    await docker("run", "--name", "marked", "--network", "none", busybox.name, "sh", "-c", `echo ${marker} > /pulled`);
    await docker("commit", "marked", registryImage);
    await docker("rm", "marked");
    await until("the registry has the image", () => docker("push", registryImage));
    await docker("rmi", registryImage);
  }

  async function foundOn(host: Host, text = marker): Promise<readonly string[]> {
    const { stdout } = await host.exec([process.execPath, "-e", search, text, host.directory], { timeoutMs });
    return stdout.split("\n").flatMap((path) => (path ? path.replace(host.directory, host.name) : []));
  }

  async function repositoryNames(): Promise<readonly string[]> {
    const ids = (await skep("backup ls --format {{.Name}}")).split("\n").filter((id) => /^(shop|\/srv\/shop)/.test(id));
    for (const id of ids) known.add(repositoryNameOf(id));
    return [...known].sort();
  }

  /** The repositories with the marker in a restored snapshot, or with data although they have no snapshot. */
  async function foundInBucket(
    names: readonly string[],
    which: "all" | "latest" = "all",
    text = marker,
  ): Promise<readonly string[]> {
    const key = readFileSync(join(hosts.host(1).directory, "recovery-key"), "utf8").trim();
    const found: string[] = [];
    for (const name of names) {
      const restic = (...args: readonly string[]) => bucket.server.restic(bucket, name, key, args);
      const target = join(bucket.server.directory, `restored-${name}-${randomBytes(4).toString("hex")}`);
      const snapshots = (await restic("list", "snapshots")).stdout.match(/\w{64}/g) ?? [];
      for (const id of which === "all" ? snapshots : [which]) await restic("restore", id, "--target", join(target, id));
      const { stdout } = await bucket.server.exec([process.execPath, "-e", search, text, target]);
      const hasLooseData = snapshots.length === 0 && (await restic("list", "packs")).stdout !== "";
      if (stdout !== "" || hasLooseData) found.push(name);
    }
    return found;
  }

  async function foundOnHosts(text: string, among = hosts.all): Promise<readonly string[]> {
    const all = await Promise.all(among.map((host) => foundOn(host, text)));
    return all.flat().filter((path) => !announced.test(path));
  }

  /** The build cache shares its directories with the images, so the engines' lists must show that these are gone. */
  async function imagesOf(stack: string): Promise<readonly string[]> {
    const list = ["image", "ls", "--all", "--format", "{{.Repository}}"];
    const lists = await Promise.all(hosts.all.map((host) => host.docker(list, { to: "engine" })));
    return lists
      .flatMap(({ stdout }) => stdout.split("\n"))
      .filter((name) => name.includes(`/${stack}/`) || name === "<none>");
  }

  beforeAll(async () => {
    hosts = await startHosts(3, { images: [asRoot(busybox)] });
    for (const host of hosts.all) await PooledProject.mountSrv(host);
    [bucket] = await Promise.all([startBucket(hosts), startSwarm(hosts)]);
    await skep("swarm update --dispatcher-heartbeat 10s --log-retention 7d");
    const key = join(hosts.host(1).directory, "recovery-key");
    await skep(`backup init ${bucket.url} --env-file ${bucket.envFile} --recovery-key-file ${key}`);
  }, 2 * timeoutMs);
  afterAll(() => hosts?.end());

  test("a running project, also on a node that is down", async () => {
    const h2 = hosts.host(2);
    const h3 = hosts.host(3);
    await h2.exec(["sh", "-ec", "mkdir -p /srv/theirs; echo notes > /srv/theirs/notes"]);
    await pushMarkedImage();
    await deploy("shop", marker);
    otherCompose = await deploy("shop_v2", otherMarker);
    await until("the pool has a standby", async () =>
      /h\d, \d+ seconds? old/.test(await skep("volume ls --format {{.Standby}}")),
    );
    await skep("backup run");
    // A restore leaves set-aside copies, a directory that no mount has created, and the logs of stopped containers.
    await skep("backup restore -y shop_rows");
    await skep("backup restore -y /srv/shop/files");
    const repositories = await repositoryNames();
    const before = (await foundOnHosts(marker)).join("\n");
    for (const place of [
      /h1.*images/,
      /h2.*retained-logs/,
      /h2.*failed-logs/,
      /-pools.*points/,
      /-pools.*standby/,
      /h2.*\/fs\/pulled/,
      /h2.*skep-aside/,
      /h3.*shop_far/,
    ])
      expect.soft(before).toMatch(place);
    expect((await foundInBucket(repositories)).length).toBeGreaterThan(4);

    const [month] = (
      await hosts.host(1).skep(["service", "stats", "--month", "this", "--format", "json"], { mayFail: true })
    ).stdout.split("\n");
    console.log(month);
    const positive = expect.toSatisfy((value: number) => value > 0);
    expect
      .soft(JSON.parse(month ?? ""))
      .toMatchObject({ Stack: "shop", MemoryByteHours: positive, VolumeBytes: positive, BackupBytes: positive });

    const bind = ["--network", "none", "-v", "/srv/shop/site:/site:ro", busybox.name];
    await h2.docker(["create", "--name", "reader", ...bind, "true"], { to: "engine" });
    const declined = await hosts.host(1).skep(["stack", "erase", "shop"], { input: "n\n", mayFail: true, timeoutMs });
    expect.soft(declined.stdout).toContain("path /srv/shop/site on h2: container reader uses it");
    await h2.docker(["rm", "reader"], { to: "engine" });

    await h3.killDaemon();
    await until("h3 is down", async () => (await nodeStates(hosts.host(1)))["h3"]?.startsWith("Down"));
    const output = await skep("stack erase -y shop");
    console.log(output);
    expect.soft(output).toContain("All that h3 has");
    expect.soft(output).toContain("path /srv/theirs on h2: Skep did not create it");
    expect.soft(await foundOnHosts(marker, [h2])).toEqual(["h2/srv/theirs/" + marker]);
    await h3.startDaemon();
    await until("the erasure has ended", async () => (await skep("stack erase shop")).trim() === "");

    expect.soft(await foundOnHosts(marker)).toEqual(["h2/srv/theirs/" + marker]);
    expect.soft(await foundInBucket(repositories)).toEqual(["images"]);
    expect.soft(await foundInBucket(["images"], "latest")).toEqual([]);
    expect.soft(await imagesOf("shop")).toEqual([]);
    expect(await imagesOf("shop_v2")).toContain("127.0.0.1:2374/shop_v2/app");
    expect(await skep("system history")).not.toContain(marker);
    expect(await skep("stack services shop_v2 --format {{.Replicas}}")).toBe("1/1\n");
    expect((await foundOnHosts(otherMarker, [h2])).join("\n")).toMatch(/shop_v2_rows/);
  });

  test("a project after `down -v`", async () => {
    await otherCompose("down -v");
    console.log(await skep("stack erase -y shop_v2"));
    expect.soft(await foundOnHosts(otherMarker)).toEqual([]);
    expect.soft(await imagesOf("shop_v2")).toEqual([]);
    expect.soft(await foundInBucket(await repositoryNames(), "all", otherMarker)).toEqual(["images"]);
    expect.soft(await foundInBucket(["images"], "latest", otherMarker)).toEqual([]);
  });
});
