// What an export holds, who may make one, and what a deploy of the archive refuses.

import * as fs from "node:fs";
import { join } from "node:path";
import { Readable } from "node:stream";
import { describe, expect, test, vi } from "vitest";
import { type Entry, packEntries } from "../../../src/cli/export/tar.ts";
import { Quiesce } from "../../../src/gen/skep/v1/transfer.ts";
import { longPauseError } from "../../../src/model/index.ts";
import { Quiescer } from "../../../src/worker/volumes/transfer/quiescer.ts";
import { contentOf } from "../../simulator/cluster/data/files.ts";
import { blocksOf } from "../../support/manual.ts";
import { startBlog } from "../volumes/blog.ts";
import { type Swarm, startSwarm } from "./swarm.ts";

const on = (node: string) => `deploy: { placement: { constraints: [node.hostname==${node}] } }`;
const shop = `services:
  db: { image: db, volumes: [data:/d], secrets: [password], environment: [TOKEN=variable] }
secrets: { password: { file: password } }
volumes: { data: }
`;
const password = { password: "shop-secret" };
const twoNodes = `services:
  db: { image: db, volumes: [data:/d], ${on("w1")} }
  web: { image: web, volumes: [uploads:/d], ${on("w2")} }
volumes: { data: , uploads: }
`;

describe("an export", () => {
  test("pauses the writers of all nodes at once, also if one node is slow to begin", async () => {
    const swarm = await startSwarm(2);
    await swarm.deploy(twoNodes);
    const { cluster } = swarm;
    const events: string[] = [];
    for (const name of ["w1", "w2"]) {
      const { engine } = cluster.host(name);
      for (const verb of ["pause", "unpause"] as const) {
        const original = engine[verb].bind(engine);
        engine[verb] = async (...call) => {
          if (name === "w2") await new Promise<void>((done) => cluster.clock.after(2_000, done));
          events.push(verb);
          return original(...call);
        };
      }
    }
    const { files } = await swarm.export();
    expect(events).toEqual(["pause", "pause", "unpause", "unpause"]);
    for (const name of ["shop_data", "shop_uploads"])
      expect(contentOf(Buffer.from(files[`data/${name}/0000001`] ?? "")).count).toBeGreaterThan(0);
    expect(swarm.volumes()).toEqual(["shop_data", "shop_uploads"]);
  });

  test.each(["w1", "w2"])(
    "warns if %s pauses its tasks instead of stopping them, because its disk is full",
    async (name) => {
      const swarm = await startSwarm(2);
      await swarm.deploy(twoNodes);
      const run = Reflect.get(Quiescer.prototype, "run");
      using _ = vi.spyOn(Quiescer.prototype, "run").mockImplementation(async function (this: Quiescer, ...call) {
        const [[volume], how] = call;
        if (how === Quiesce.PAUSE) throw longPauseError("the copy needs");
        const isFull = volume?.name === (name === "w1" ? "shop_data" : "shop_uploads");
        return { ...(await run.apply(this, call)), isPausedForSpace: isFull };
      });
      expect((await swarm.export()).text).toContain("the node's disk is too full to restart a task");
    },
  );

  test("fails without a file while a node is down, and while the stack changes", async () => {
    const swarm = await startSwarm(2);
    await swarm.deploy(twoNodes);
    const { cluster } = swarm;
    const exporting = swarm.skep("stack export -o shop.tar shop");
    const { engine } = cluster.host("w1");
    const pause = engine.pause.bind(engine);
    engine.pause = async (...call) => {
      await cluster.user.force("shop_web");
      return pause(...call);
    };
    expect(await exporting).toMatchObject({ exit: 1, text: expect.stringContaining("is being deployed or changed") });
    cluster.host("w2").powerOff();
    const { exit, text } = await swarm.skep("stack export -o shop.tar shop");
    expect([exit, text]).toEqual([1, expect.stringContaining("shop_uploads is on node w2, which does not respond")]);
    expect(fs.readdirSync(swarm.directory)).toEqual(["compose.yaml"]);
  });

  test("holds secrets only if asked, and nothing of another project", async () => {
    const swarm = await startSwarm();
    const blog = `services:
  app: { image: app, volumes: [media:/m, own:/o], secrets: [key], environment: [TOKEN=blog-marker] }
secrets: { key: { file: key } }
volumes: { media: , own: }`;
    await swarm.deploy(blog, "stack deploy blog", { key: "blog-marker" });
    const file = `services:
  db: { image: db, volumes: [data:/d, media:/m:ro, kept:/k, /var/log:/log:ro], secrets: [password, key], environment: [TOKEN=variable] }
secrets: { password: { file: password }, key: { external: true, name: blog_key } }
volumes: { data: , media: { external: true, name: blog_media }, kept: { external: true } }`;
    await swarm.deploy(file, "stack deploy shop", password);
    const plain = await swarm.export();
    expect(plain.bytes.includes("shop-secret")).toBe(false);
    expect(plain.text).toContain(
      "secret shop_password is not in the archive, because the export was made without --secrets",
    );
    const { text, bytes, files, entries, path } = await swarm.export("--secrets ");
    expect(text.match(/(?<=WARNING: ).*/g)?.sort()).toEqual([
      "/var/log is not in the archive, because it is a path of the host",
      "blog_media is not in the archive, because it is shared with another project",
      "secret blog_key is not in the archive, because it is external",
    ]);
    expect(bytes.toString()).not.toMatch(/blog-marker|blog_own|blog_app|SWMTKN/);
    expect(Object.keys(files).filter((name) => /^(data|secrets|env)\//.test(name))).toEqual([
      "env/db.env",
      "secrets/shop_password",
      "data/kept/0000001",
      "data/shop_data/0000001",
    ]);
    expect([files["secrets/shop_password"], files["env/db.env"]]).toEqual(["shop-secret", 'TOKEN="variable"\n']);
    const modes = [
      fs.statSync(path).mode,
      ...["", "secrets", "env/db.env"].map((name) => entries.get(name)?.mode ?? 0),
    ];
    expect(modes.map((mode) => (mode & 0o777).toString(8))).toEqual(["600", "700", "700", "600"]);
  });

  test("holds no directory of the node's own state, of a user, or behind a link into another project", async () => {
    const swarm = await startSwarm();
    const [host = expect.unreachable()] = swarm.cluster.hosts;
    const links: Record<string, string> = { "/srv/link": "/srv/blog/uploads" };
    const look = async (path: string) => ({ isEmpty: false, isShared: false, realPath: links[path] });
    Object.assign(host.disk?.files ?? {}, { dataDirectory: "/var/lib/skep", look });
    // The simulator's checks take a service's first mount for a named volume.
    const mounting = (paths: string[]) =>
      `services: { app: { image: app, deploy: { labels: [skep.data.writers=many] }, volumes: [{ type: tmpfs, target: /t }, ${paths.map((path) => `${path}:${path}`).join()}] } }`;
    await swarm.deploy(mounting(["/srv/blog"]), "stack deploy blog");
    await swarm.deploy(mounting(["/var/lib", "/root", "/srv/link"]));
    const { text, entries } = await swarm.export();
    expect(text.match(/(?<=WARNING: ).*/g)?.sort()).toEqual([
      "/root is not in the archive, because it is a path of the host",
      "/srv/link is not in the archive, because it is shared with another project",
      "/var/lib is not in the archive, because it is a path of the host",
    ]);
    expect(entries.has("data")).toBe(false);
  });

  test("holds an anonymous volume whose first write has just happened, and names those of replicas", async () => {
    const blog = await startBlog();
    await blog.deploy();
    await blog.cluster.advance(120_000);
    await blog.write("upload", { waitMs: 0 });
    expect(blog.rows()).toEqual([]);
    expect((await blog.skep("stack export -q blog")).out).toMatch(/"Target": "blog_app\.www\./);
    const replicated = await startBlog();
    await replicated.deploy({ replicas: 2 });
    await replicated.write("upload");
    const { out } = await replicated.skep("stack export -q blog");
    expect(out).toContain("WARNING: blog_app:/www is not in the archive, because it is an anonymous volume");
  });

  test("needs the role deployer for the stack and the grants of its services, and is audited", async () => {
    const swarm = await startSwarm();
    await swarm.deploy(shop, "stack deploy shop", password);
    const refusalFor = async (name: string, flags: string) =>
      (await swarm.skep("stack export -o shop.tar shop", await swarm.credential(name, flags))).text;
    expect(await refusalFor("guest", "--role viewer")).toContain("needs the role deployer");
    expect(await refusalFor("other", "--role deployer --stack blog")).toContain("permission denied");
    const own = await swarm.credential("own", "--role deployer --stack shop");
    expect((await swarm.export("--secrets ", own)).files["secrets/shop_password"]).toBe("shop-secret");
    expect(await swarm.ok("audit")).toMatch(/own .* export-secrets +stack +shop +ok/);
    await swarm.ok("service update -d --mount-add type=bind,src=/etc,dst=/host,ro shop_db");
    expect((await swarm.skep("stack export -o shop.tar shop", own)).text).toContain("needs the grant bind=/etc");
  });
});

describe("a deploy of an archive", () => {
  async function start() {
    const from = await startSwarm();
    await from.deploy(shop, "stack deploy shop", password);
    const exported = await from.export("--secrets ");
    const to = await startSwarm();
    const path = join(to.directory, "shop.tar");
    fs.writeFileSync(path, exported.bytes);
    /** Writes an archive with valid checksums. */
    const repack = async (changed: Record<string, string | undefined>, ...more: Entry[]) => {
      const entries = Object.entries({ ...exported.files, ...changed, SHA256SUMS: undefined }).flatMap(
        ([name, content]) => (content === undefined ? [] : { header: { name }, content }),
      );
      await fs.promises.writeFile(path, packEntries("shop", Readable.from([...entries, ...more]), new Date()));
    };
    return { from, to, path, repack, ...exported };
  }

  async function refusalOf({ skep, cluster, volumes, directory }: Swarm, flags = ""): Promise<string> {
    const before = volumes();
    const { exit, text } = await skep(`stack deploy ${flags}--archive shop.tar`);
    expect([exit, volumes(), cluster.store.table("service").size, fs.readdirSync(directory)], text).toEqual([
      1,
      before,
      0,
      ["shop.tar"],
    ]);
    return text;
  }

  test("changes nothing if the archive is cut at any block, or has a changed byte", async () => {
    const { to, bytes, entries } = await start();
    const path = join(to.directory, "shop.tar");
    const { offset = 0, size = 0 } = entries.get("SHA256SUMS") ?? {};
    for (let length = 0; length < offset + size; length += 512) {
      fs.writeFileSync(path, bytes.subarray(0, length));
      expect(await refusalOf(to)).toContain("is truncated or damaged");
    }
    fs.writeFileSync(path, bytes.toString("latin1").replace("shop-secret", "shop-sacret"), "latin1");
    expect(await refusalOf(to)).toContain("a checksum is wrong");
  });

  test("replaces neither a stack nor data, unless it is asked to replace the data", async () => {
    const { from, to, files } = await start();
    expect((await from.skep("stack deploy --archive shop.tar")).text).toContain("the stack shop exists already");
    to.cluster.hosts[0]?.engine.namedVolumes.add("shop_data", 0, {});
    const present = to.cluster.hosts[0]?.disk?.directoryOf("shop_data") ?? expect.unreachable();
    present.content = { count: 7, lastWriter: "earlier", lastWriteMs: 1 };
    expect(await refusalOf(to)).toContain("the swarm has data in shop_data, so nothing was changed");
    expect(await refusalOf(to, "other ")).toContain("the archive holds the stack shop, not other");
    expect(await to.ok("stack deploy --replace-data --archive shop.tar")).toContain("shop_data.skep-aside-");
    const { count } = contentOf(Buffer.from(files["data/shop_data/0000001"] ?? ""));
    expect(to.cluster.hosts[0]?.disk?.directoryOf("shop_data")?.content.count).toBeGreaterThanOrEqual(count);
  });

  test("needs the secrets that the archive lacks to exist", async () => {
    const { to, repack } = await start();
    await repack({ "secrets/shop_password": undefined });
    expect(await refusalOf(to)).toContain("shop_password");
    const elsewhere = join((await startSwarm()).directory, "new");
    fs.writeFileSync(elsewhere, "new-secret");
    await to.ok(`secret create shop_password ${elsewhere}`);
    await to.ok("stack deploy --archive shop.tar");
  });

  test("reads and writes nothing outside its own directory", async () => {
    const { from, to, repack, files } = await start();
    const outside = join(from.directory, "password");
    const withKeys = (keys: string) => ({ "stack.yaml": files["stack.yaml"]?.replace("  db:\n", `$&    ${keys}\n`) });
    const withTarget = (target: string) => ({
      "export.json": files["export.json"]?.replace('"shop_data"', `"${target}"`),
    });
    const link = (name: string, linkname: string): Entry => ({ header: { name, type: "symlink", linkname } });
    const service = (volume: string) => ({
      "stack.yaml": `services: { db: { image: db, volumes: ["${volume}:/x:ro"] } }`,
    });
    const cases: readonly [string, Record<string, string | undefined>, ...Entry[]][] = [
      ["unexpected entry", { "files/../../planted": "x" }],
      ["unexpected entry", {}, link("files/out", from.directory), { header: { name: "files/out/planted" } }],
      ["invalid Name", { "export.json": files["export.json"]?.replace('"shop"', '"../shop"') }],
      ["invalid Data", withTarget("./files/../../planted")],
      ["invalid Data", withTarget("/srv/other")],
      ["which none of its services mounts", withTarget("blog_data")],
      ["later release", { "export.json": '{"Format": 2}' }],
      ["outside the archive", withKeys(`label_file: ${outside}`)],
      ["outside the archive", { "secrets/shop_password": undefined }, link("secrets/shop_password", outside)],
      ["outside the archive", service("../..")],
      ["outside the archive", service("./files/out"), link("files/out", from.directory)],
      ["has a build", { "stack.yaml": "services: { db: { build: . } }" }],
      ["LAPTOP_TOKEN", withKeys("working_dir: ${LAPTOP_TOKEN:?}")],
    ];
    for (const [refusal, changed, ...more] of cases) {
      await repack(changed, ...more);
      expect(await refusalOf(to)).toContain(refusal);
    }
    expect(fs.readdirSync(from.directory).sort()).toEqual(["compose.yaml", "password", "shop.tar"]);
  });
});

test("the guide's commands for logins, usage and erasing work, and the erased stack returns from its archive", async () => {
  const swarm = await startSwarm(0, true);
  await swarm.deploy(shop, "stack deploy shop", password);
  await swarm.export("--secrets ");
  await swarm.cluster.advance(180_000);
  const blocks = blocksOf(fs.readFileSync("docs/guides/projects.md", "utf8"), "sh");
  const printed: string[] = [];
  for (const [, line = ""] of blocks.join("").matchAll(/^skep (.+?)( +#.*)?$/gm)) printed.push(await swarm.ok(line));
  expect(printed.join("")).toMatch(/client.*freelancer.*\nshop +2026-01.*"shop".*Stack shop erased/s);
  expect(swarm.volumes()).toEqual([]);
  expect(await swarm.ok("stack deploy --archive shop.tar")).toContain("Restored shop_data");
});
