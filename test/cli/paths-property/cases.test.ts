// Cases that the generated projects lack. Those with a name in brackets are public reports on other tools.
import * as fs from "node:fs";
import { expect, test, vi } from "vitest";
import { blocksOf, exampleOf, missingLines } from "../../support/manual.ts";
import { writeTree } from "../../support/project-files.ts";
import { filesIn, service, start } from "./start.ts";

vi.setConfig({ testTimeout: 120_000 });

test("the example of the guide prints what it shows", async () => {
  const { text, steps } = exampleOf("project-files");
  const { must, save } = await start("laptop", {}, { "conf/prometheus.yml": "global: {}" });
  save({ "compose.yaml": blocksOf(text, "yaml")[0] ?? "" });
  expect(steps).toHaveLength(2);
  for (const { command, shown } of steps) {
    const out = await must(command.replace("skep ", ""));
    expect(missingLines(shown, out), out).toEqual([]);
  }
});

test("a new server gets the configuration and the data [orca#185, claude-gateway#306], and the rest is listed [orca#83, restic-compose-backup#27]", async () => {
  const volumes = ["./app.yaml:/app.yaml", "./data/photos:/photos", "/etc/ssl:/etc/ssl:ro", "./big:/big:ro"];
  const services = { web: service(volumes, { deploy: { labels: { "skep.backup.unsaved": "/big" } } }) };
  const { must, textsAt, ...swarm } = await start("server", { services }, { "big/model": "1" }, { "app.yaml": "key" });
  await must("compose up -d");
  await must("backup init /mnt/backups");
  await must("backup update --checkouts on");
  expect(await must("backup run")).not.toContain("WARNING");
  const [saved, unsaved] = (await must("backup ls")).split("NOT BACKED UP");
  expect(saved).toMatch(/@files:shop +w1 +ok/);
  expect(unsaved).toMatch(/\/etc\/ssl +shop_web +it is a host path\n\$PWD\/big +shop_web +the label/);
  expect(unsaved).not.toContain("app.yaml");
  await swarm.loseHosts();
  await swarm.join("w2");
  writeTree(swarm.realOn("w2")(swarm.checkout), { "big/model": "1" });
  await must("backup restore --all --yes");
  await swarm.cluster.advance(30_000);
  expect([textsAt("web /app.yaml"), textsAt("web /photos")]).toEqual([{ "": "key" }, { "/by-web": "rows" }]);
});

test.each(["laptop", "server"] as const)(
  "a single file from a %s never moves without its writes, and is restored",
  async (from) => {
    const services = { web: service(["./app.db:/app.db", "./up:/up"]) };
    const { must, skep, textsAt, onHost, ...swarm } = await start(from, { services }, {}, { "app.db": "empty" });
    await must("compose up -d");
    expect(await must("compose --dry-run up -d")).toContain("[project file: it is a single file]");
    writeTree(onHost, { "app.db": "rows" });
    await must("backup init /mnt/backups");
    await must("backup update --checkouts on");
    await swarm.cluster.advance(100_000);
    expect(await skep("backup run")).toMatchObject({ exit: 1, out: expect.stringContaining("app.db: not saved") });
    const remedy = "keep the file in a directory of its own";
    expect((await skep("service explain shop_web")).out).toContain(`Possible fix: ${remedy}`);
    await swarm.join("w2");
    for (const line of ["volume move $PWD/up w2", "volume convert $PWD/app.db"])
      expect(await skep(line)).toMatchObject({ exit: 1, out: expect.stringContaining(remedy) });
    await swarm.loseHosts();
    await swarm.join("w3");
    await must("backup restore --all --yes");
    await swarm.cluster.advance(30_000);
    expect(textsAt("web /app.db")).toEqual({ "": "rows" });
    expect(swarm.problems()).not.toContain("did not get");
  },
);

test("a deleted checkout does not replace its backup, and a restore overwrites nothing [komodo#68]", async () => {
  const services = { web: service(["./site:/www:ro", "./conf:/conf:ro"]) };
  const { must, skep, checkout, save, problems } = await start(
    "server",
    { services },
    { "site/index": "1", "conf/site": "1" },
  );
  await must("compose up -d");
  await must("backup init /mnt/backups");
  await must("backup update --checkouts on");
  await must("backup run");
  fs.rmSync(`${checkout}/site`, { recursive: true });
  save({ "conf/site": "2" });
  expect(await must("backup run")).toContain("WARNING: @files:shop: $PWD/site no longer has files on w1");
  expect(problems()).toContain("The project files at $PWD/site have disappeared from their node");
  expect((await skep("backup run @files:shop")).exit).toBe(1);
  expect(await must("backup restore --all")).toContain("w1 already has files in $PWD/conf, which stay as they are");
  expect(["site/index", "conf/site"].map((name) => fs.readFileSync(`${checkout}/${name}`, "utf8"))).toEqual(["1", "2"]);
  expect(problems()).not.toContain("@files");
  expect(await must("backup run")).not.toContain("WARNING");
  fs.rmSync(`${checkout}/site`, { recursive: true });
  await must("backup run --accept @files:shop");
});

test("a source tree puts no placeholder into a database's directory [janeway#2775]", async () => {
  const services = { web: service([".:/app"]), db: service(["./db/data:/pg"]) };
  const { must, textsAt } = await start("laptop", { services }, { "app.py": "1", "db/data/.gitignore": "*" });
  await must("compose up -d");
  expect(textsAt("db /pg")).toEqual({ "/by-db": "rows" });
});

test("the flag for a parent adds nothing to live data without project files, also after down", async () => {
  const services = { web: service([".:/app"]), db: service(["./data:/pg"]) };
  const { must, textsAt, save } = await start("laptop", { services }, { "app.py": "1" }, { key: "1" });
  await must("compose up -d --send-untracked .");
  save({ key: "2", "data/laptop": "1" }, false);
  expect(await must("compose up -d --send-untracked .", 1)).toContain("--send-untracked does not cover ./data");
  const running = await must("compose up -d --send-untracked . --skip-unsent");
  await must("compose down");
  const afterDown = await must("compose up -d");
  expect(textsAt("db /pg")).toEqual({ "/by-db": "rows" });
  expect([running, afterDown]).toEqual(Array(2).fill(expect.stringContaining("does not send ./data")));
  expect(textsAt("web /app")["/key"]).toBe("2");
});

test("the first plugin reaches a directory with a task's cache, or the deploy fails", async () => {
  const { must, textsAt, save } = await start("laptop", { services: { db: service(["./plugins:/pg"]) } }, {});
  await must("compose up -d --send-untracked .");
  save({ "plugins/first": "1" }, false);
  expect(await must("compose up -d --send-untracked .", 1)).toContain("--send-untracked ./plugins");
  await must("compose up -d --send-untracked . --send-untracked ./plugins");
  expect(textsAt("db /pg")).toEqual({ "/by-db": "rows", "/first": "1" });
});

test("the flag for a parent keeps updating a mount that tasks also write, also when it is remembered", async () => {
  const services = { db: service(["./code:/pg"]) };
  const { must, textsAt, save } = await start("laptop", { services }, {}, { "code/a": "1" });
  await must("compose up -d --send-untracked .");
  save({ "code/a": "2", "code/b": "2" }, false);
  await must("compose up -d --send-untracked .");
  expect(textsAt("db /pg")).toEqual({ "/by-db": "rows", "/a": "2", "/b": "2" });
  await must("compose down");
  save({ "code/c": "3" }, false);
  await must("compose up -d --send-untracked .");
  expect(textsAt("db /pg")["/c"]).toBe("3");
  await must("compose down");
  save({ "code/d": "4" }, false);
  await must("compose up -d");
  expect(textsAt("db /pg")["/d"]).toBe("4");
});

test("the flag for a parent fills a new mount while an unrelated node is down", async () => {
  const services = { db: service(["./init:/pg"]) };
  const { must, textsAt, cluster, join } = await start("laptop", { services }, {}, { "init/01.sql": "1" });
  await join("w2");
  cluster.host("w2").powerOff();
  await cluster.advance(60_000);
  await must("compose up -d --send-untracked .");
  expect(textsAt("db /pg")["/01.sql"]).toBe("1");
});

test("a conflict is a problem until a flag or the node resolves it [converse.js#2146, Gitify#139]", async () => {
  const services = { web: service([".:/app"]) };
  const { must, textsAt, save, onHost, cluster, checkout, problems } = await start(
    "laptop",
    { services },
    { "a.lock": "1", "b.lock": "1" },
  );
  await must("compose up -d");
  writeTree(onHost, { "a.lock": "task", "b.lock": "task" });
  save({ "a.lock": "2", "b.lock": "2" });
  expect(await must("compose up -d", 1)).toContain("deploy again with --replace-changed $PWD/a.lock --replace");
  expect(problems()).toContain("did not get the project's version of $PWD/a.lock, $PWD/b.lock");
  await must("compose up -d --wait --replace-changed $PWD/a.lock", 1);
  expect(textsAt("web /app")).toMatchObject({ "/a.lock": "2", "/b.lock": "task" });
  expect(filesIn(`${checkout}/../w1/replaced-files`)).toEqual([[expect.stringMatching(/shop\/a.lock$/), "task"]]);
  const { revision } = [...cluster.store.table("service").all()][0] ?? {};
  expect(await must("compose up -d --wait", 1)).not.toContain("up to date");
  await must("compose up -d --wait --skip-unsent");
  expect([...cluster.store.table("service").all()]).toMatchObject([{ revision }]);
  writeTree(onHost, { "b.lock": "2" });
  await cluster.advance(90_000);
  expect(problems()).not.toContain("did not get");
});

test("a directory with an upload becomes a symlink only if the flag names it", async () => {
  const services = { web: service(["./www:/www"]) };
  const { must, save, onHost, checkout } = await start(
    "laptop",
    { services },
    { "www/img/logo": "1", "www/index": "1" },
  );
  await must("compose up -d");
  writeTree(onHost, { "www/img/upload": "photo" });
  fs.rmSync(`${checkout}/www/img`, { recursive: true });
  save({ "www/img": "" });
  fs.rmSync(`${checkout}/www/img`);
  fs.symlinkSync("index", `${checkout}/www/img`);
  expect(await must("compose up -d --wait --replace-changed $PWD/www", 1)).toContain("--replace-changed $PWD/www/img");
  await must("compose up -d --wait --replace-changed $PWD/www/img");
  expect(fs.readlinkSync(`${onHost}/www/img`)).toBe("index");
  expect(filesIn(onHost)).toContainEqual([expect.stringMatching(/img.skep-aside-\w+\/upload$/), "photo"]);
});

test("restart and start name a renewed certificate [docker-lnmp#9, docker/docs#10105]", async () => {
  const file = {
    services: { web: service([], { secrets: ["cert"] }), db: service([]) },
    secrets: { cert: { file: "./cert" } },
  };
  const { must, save } = await start("server", file, { cert: "old" });
  await must("compose up -d");
  expect(await must("compose restart")).not.toContain("WARNING");
  save({ cert: "new" });
  expect(await must("compose restart db")).not.toContain("WARNING");
  const warning =
    "keep the old content of secret shop_cert. To apply the new content, run 'skep compose -p shop up -d web'";
  for (const verb of ["restart", "start"]) expect(await must(`compose ${verb} web`)).toContain(warning);
});

test("a tool's directory gets a home, and a parent moves the homes inside it", async () => {
  const services = { db: service(["./data/pg:/pg"]), tool: service(["./data/exports:/out"], { profiles: ["tools"] }) };
  const { must, join, realOn, checkout } = await start("laptop", { services }, {});
  await must("compose up -d");
  await must("compose run --rm --interactive=false tool");
  await must("backup init /mnt/backups");
  await must("backup update --checkouts on");
  expect(await must("backup run")).toContain("$PWD/data/exports: saved");
  await join("w2");
  await must("volume move $PWD/data w2");
  expect(filesIn(realOn("w2")(`${checkout}/data`)).map(([name]) => name)).toEqual(["/exports/by-tool", "/pg/by-db"]);
});

test("uploads beside tracked files in a checkout on the server get a home, and return after its loss", async () => {
  const services = { web: service(["./uploads:/up", "./conf.d:/nginx/conf.d"]) };
  const tracked = { "uploads/logo": "1", "conf.d/site": "1" };
  const { must, textsAt, homes, problems, ...swarm } = await start("server", { services }, tracked);
  await must("compose up -d");
  expect(homes()).toEqual([]);
  await must("backup init /mnt/backups");
  await must("backup update --checkouts on");
  await swarm.cluster.advance(10_000);
  expect([homes(), problems()]).toEqual([["/uploads"], expect.not.stringContaining("uploads")]);
  expect(await must("backup run")).toContain("$PWD/uploads: saved");
  await swarm.loseHosts();
  await swarm.join("w2");
  writeTree(swarm.realOn("w2")(swarm.checkout), tracked);
  await swarm.cluster.advance(70_000);
  expect(textsAt("web /up")).toEqual({});
  expect((await swarm.skep("backup restore --all --yes")).out).toContain("skep backup restore $PWD/uploads");
  await must("backup restore --yes $PWD/uploads");
  await swarm.cluster.advance(30_000);
  expect(textsAt("web /up")).toEqual({ "/by-web": "rows", "/logo": "1" });
});

test("read-only mounts get the new files after stack rm, although tasks have written there", async () => {
  const fileWith = (volumes: readonly string[]) => ({ name: "shop", services: { web: service(volumes) } });
  const { must, save, textsAt } = await start("laptop", fileWith([".:/app"]), { "app.py": "1" });
  await must("stack deploy -c $PWD/compose.yaml shop");
  await must("stack rm shop");
  save({ "app.py": "2", "compose.yaml": JSON.stringify(fileWith([".:/app:ro"])) });
  await must("stack deploy -c $PWD/compose.yaml shop");
  expect(textsAt("web /app")).toMatchObject({ "/app.py": "2", "/by-web": "rows" });
});

test("new data is never reported as unsaved before its first task exists, but that of a service without replicas is", async () => {
  const services = { web: service(["./up:/up"]) };
  const { must, cluster, problems } = await start("laptop", { services }, { "up/seed": "1" });
  await must("backup init /mnt/backups");
  const seen = new Set<string>();
  const apply = cluster.store.apply.bind(cluster.store);
  const spy = vi.spyOn(cluster.store, "apply").mockImplementation((entry) => {
    apply(entry);
    seen.add(problems());
  });
  await must("compose up -d");
  spy.mockRestore();
  expect([...seen]).toEqual([""]);
  await must("service create -d --name idle --replicas 0 --mount type=bind,src=/srv/db,dst=/db web");
  expect(problems()).toContain("No backup covers everything that idle writes to /srv/db");
});

test("a one-off task that only read a directory does not keep it from a service", async () => {
  const services = {
    web: service(["./www/up:/up", "./www:/www:ro"], { user: "33" }),
    check: service(["./www:/www:ro"], { user: "999", profiles: ["tools"] }),
  };
  const swarm = await start("laptop", { services }, { "www/index": "1" });
  const { must } = swarm;
  await must("compose run --rm --interactive=false check");
  await must("compose up -d");
  await must("compose run --rm --interactive=false check");
  // Without root, every task has the test's user.
  expect(swarm.seen()["web /www"]?.tree["/index"]?.uid).toBe(process.getuid?.() || 33);
});

test("services with the same mount target get no warning if they start one after the other", async () => {
  const services = { cache: service(["./cache:/data"]), files: service(["./files:/data"]) };
  const { must } = await start("server", { services }, {});
  await must("compose up -d cache");
  expect(await must("compose up -d files")).not.toContain("WARNING");
});

test("a service that returns to its data after down gets no warning about a removed service's data", async () => {
  const services = { db: service(["./data/pg:/data"]), dump: service(["./data:/data"], { profiles: ["tools"] }) };
  const { must } = await start("laptop", { services }, { "data/README": "1" });
  await must("compose up -d");
  await must("compose run --rm --interactive=false dump");
  await must("compose down");
  expect(await must("compose up -d")).not.toContain("WARNING");
});

test("read-only files follow their service to a new user, also after a one-off task", async () => {
  const fileFor = (user: string) => ({ services: { web: service(["./www/up:/up", "./www:/www:ro"], { user }) } });
  const swarm = await start("laptop", fileFor("33"), { "www/index": "1" });
  await swarm.must("compose up -d");
  await swarm.must("compose down");
  await swarm.must("compose run --rm --interactive=false web sh");
  swarm.save({ "compose.yaml": JSON.stringify({ name: "shop", ...fileFor("82") }) });
  await swarm.must("compose up -d");
  expect(swarm.seen()["web /www"]?.tree["/index"]?.uid).toBe(process.getuid?.() || 82);
});

test("a read-only copy that becomes a synced directory brings none of its files into a tool's data", async () => {
  const services = { web: service(["./data:/data:ro"]), db: service(["./data/pg:/pg"], { profiles: ["tools"] }) };
  const tracked = { "data/README": "1", "data/pg/.gitkeep": "" };
  const { must, textsAt } = await start("laptop", { services }, tracked, { "data/pg/local": "the laptop's rows" });
  await must("compose up -d");
  await must("compose run --rm --interactive=false --skip-unsent db");
  expect(await must("compose up -d --skip-unsent")).toContain("to synced bind mount");
  expect(textsAt("web /data")).toEqual({ "/README": "1", "/pg/by-db": "rows" });
});

test("a consent to replace a file survives a full disk and kills, and is used once", async () => {
  const services = { web: service([".:/app"]) };
  const { must, skep, textsAt, save, onHost, cluster, checkout } = await start("laptop", { services }, { lock: "1" });
  const consents = () => cluster.store.table("project").get("shop")?.consents.length;
  const w1 = cluster.host("w1");
  await must("compose up -d");
  writeTree(onHost, { lock: "task" });
  save({ lock: "2" });
  // The node cannot write the copy that it keeps of a replaced file.
  const kept = `${checkout}/../w1/replaced-files`;
  fs.rmSync(kept, { recursive: true, force: true });
  fs.writeFileSync(kept, "");
  await skep("compose up -d --replace-changed $PWD/lock");
  await cluster.advance(10_000);
  cluster.manager.disk.capacityBytes = 0;
  await cluster.advance(10_000);
  cluster.manager.repairDisk();
  await cluster.restartManager();
  w1.killDaemon();
  expect([fs.readFileSync(`${onHost}/lock`, "utf8"), consents()]).toEqual(["task", 1]);

  fs.rmSync(kept);
  w1.startDaemon();
  const isReplaced = () => fs.readFileSync(`${onHost}/lock`, "utf8") === "2";
  await cluster.eventually("the file is replaced", isReplaced, 300_000);
  // The leader has not heard of that yet.
  expect(consents()).toBe(1);
  w1.killDaemon();
  writeTree(onHost, { lock: "later" });
  w1.startDaemon();
  await cluster.eventually("the consent has ended", () => consents() === 0, 120_000);
  expect([textsAt("web /app")["/lock"], filesIn(kept).map(([, text]) => text)]).toEqual(["later", ["task"]]);
});
