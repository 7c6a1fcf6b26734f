// Follows the commands that a message suggests, in the state in which it appears, and checks that nothing else is lost.
// test/architecture/advice.test.ts lists the messages that suggest such commands.
import { expect, test } from "vitest";
import { startProject } from "./compose/support.ts";
import { suggestedIn } from "./support/advice.ts";
import { startShop } from "./support/project-swarm.ts";
import { startBlog } from "./volumes/blog.ts";
import { startServer } from "./volumes/server.ts";

const suggested = ({ out, err }: { out: string; err: string }) => suggestedIn(`${out}${err}`);

const db = "db: {image: db:1, volumes: [data:/data]}";
const volumes = "volumes: {data: {}}";

test.each([
  ["a changed network", `${volumes}\nnetworks: {default: {internal: true}}`, "up -d", ""],
  ["a removal of some volumes", volumes, "down -v db", " --volumes"],
])("the advice for %s in a second project leaves the checkout's own project alone", async (_, rest, verb, more) => {
  const shop = await startShop([db, "web: {image: web:1}"], volumes);
  const staging = "compose -p staging -f shop/compose.yaml";
  await shop.ok("compose up -d", `${staging} up -d`);
  shop.edit([db, "web: {image: web:1}"], rest);
  const lines = suggested(await shop.skep(`${staging} ${verb}`)).filter((line) => line.includes(" down"));
  expect(lines).toHaveLength(1);
  await shop.ok(`${lines[0]}${more}`);
  expect(
    shop
      .running()
      .map(({ service }) => service)
      .sort(),
  ).toEqual(["shop_db", "shop_web"]);
  expect(shop.volumes()).toEqual(more ? ["shop_data"] : ["shop_data", "staging_data"]);
});

test("the advice to create a second project does not deploy the checkout's own", async () => {
  const shop = await startShop(["web: {image: web:1}"]);
  const [line = ""] = suggested(await shop.skep("compose -p staging -f shop/compose.yaml start"));
  await shop.ok(line.replace("up -d", "-f shop/compose.yaml up --wait"));
  expect(shop.running().map(({ service }) => service)).toEqual(["staging_web"]);
});

test("no advice deletes a volume to apply a setting, or to free its name", async () => {
  const shop = await startShop([db], volumes);
  await shop.ok("compose up -d", "backup init /mnt/backups", "backup run", "backup restore shop_data --as kept");
  shop.edit([db], "volumes: {data: {driver: other}}");
  const changed = await shop.skep("compose up -d");
  await shop.ok("compose down");
  const taken = await shop.skep("backup restore shop_data --as kept");
  expect([changed.err, taken.err]).toEqual(Array(2).fill(expect.stringContaining(" already exists")));
  for (const line of [changed, taken].flatMap(suggested)) await shop.skep(line);
  expect(shop.volumes()).toEqual(["kept", "shop_data"]);
});

test("the advice after a restore deletes only the copy that this restore has set aside", async () => {
  const shop = await startShop([db, "blog: {image: db:1, volumes: [posts:/data]}"], "volumes: {data: {}, posts: {}}");
  await shop.ok("compose up -d", "backup init /mnt/backups", "backup run", "backup restore --yes shop_posts");
  const before = shop.volumes();
  const [line = ""] = suggested(await shop.ok("backup restore --yes shop_data"));
  await shop.ok(line);
  expect(before).toContainEqual(expect.stringContaining("shop_posts.skep-aside"));
  expect(shop.volumes()).toEqual(before);
});

test("the advice for a host port that is taken leaves the service that has it", async () => {
  const shop = await startShop([db], volumes);
  const create = (name: string) => `service create -d --name ${name} -p mode=host,target=80,published=80 web:1`;
  await shop.ok(create("site"), create("trial"));
  const explained = await shop.skep("service explain trial");
  expect(explained.out).toContain("is held by site.1");
  for (const line of suggested(explained)) await shop.skep(line);
  expect(shop.cluster.running("site")).toHaveLength(1);
});

test.each([
  ["a deploy that has failed", false, "pre_start: [{command: 'false'}]", "shop_web-pre-start-1"],
  ["the release in effect", true, "", "shop_once"],
])("the failed job of %s is to be run again: %s", async (_, isAdvised, step, job) => {
  const once =
    "once: {image: web:1, deploy: {mode: replicated-job, restart_policy: {condition: none}}, command: sleep 3}";
  const shop = await startShop(["web: {image: web:1, pre_start: [{command: 'true'}]}", once]);
  await shop.ok("compose up --wait");
  if (step) shop.edit([`web: {image: web:2, ${step}}`, once]);
  else shop.crashing.add("web");
  await shop.skep(step ? "compose up --wait" : "service update -d --force shop_once");
  await shop.cluster.advance(60_000);
  const explained = await shop.skep(`service explain ${job}`);
  const body = JSON.stringify(await shop.get("/skep/v1/problems"));
  expect(body).toContain(`The job ${job} has failed`);
  expect([explained.out, body].map((text) => text.includes(`--force ${job}`))).toEqual([isAdvised, isAdvised]);
});

test("the removal of a second writer leaves the volume, and the other services", async () => {
  const database = (key: string) => `${key}: {image: pg, volumes: ['data:/d']}`;
  const { cluster, state, skep, ok, services } = await startProject(database("db"), "web: {image: a}");
  await ok("up --wait");
  const volume = () => cluster.hosts.flatMap(({ engine }) => engine.namedVolumes.get("shop_data") ?? []);
  const [before] = volume();
  state.lines = [database("postgres")];
  const up = () => skep("compose up --wait", { env: { COMPOSE_IGNORE_ORPHANS: "1" } });
  const [line = ""] = suggested(await up());
  expect([(await skep(line)).exit, (await up()).exit, services()]).toEqual([0, 0, ["postgres", "web"]]);
  expect(volume().map((each) => each === before)).toEqual([true]);
});

test("the removal of a service that is to start empty leaves the files of its directory", async () => {
  const { deploy, taskWrites, skep, files } = await startServer();
  await deploy("/1", ["db: {image: a, volumes: [./rows:/d]}"]);
  await taskWrites("shop_db", "/d");
  const next = () => deploy("/1", ["db: {image: a, volumes: [data:/d]}"]);
  const [line = ""] = suggested(await next()).filter((each) => each.startsWith("service rm"));
  expect([(await skep(line)).exit, (await next()).exit]).toEqual([0, 0]);
  expect([...files.keys()]).toContain("/1/rows/rows");
});

test("the removal of a service that is to start empty leaves the files of its anonymous volume", async () => {
  const { cluster, deploy, write, skep, seen } = await startBlog();
  await deploy();
  await cluster.advance(120_000);
  await write("upload");
  await deploy();
  const { out } = await deploy({ name: "web" });
  const [line = ""] = suggestedIn(out).filter((each) => each.startsWith("service rm"));
  const [, name] = /mount the volume (\S+) at/.exec(out) ?? [];
  expect([(await skep(line)).exit, (await deploy({ name: "web" })).exit, seen("blog_web")]).toEqual([0, 0, []]);
  await deploy({ name: "old", volumes: ["old:/www"], declared: { old: { external: true, name } }, command: "deploy" });
  expect(seen("blog_old")).toEqual(["upload"]);
});

test("the advice for a stack's changed network leaves its volumes, and other stacks", async () => {
  const shop = await startShop([db], volumes);
  const staging = "stack deploy staging";
  await shop.ok("stack deploy shop", staging);
  shop.edit([db], `${volumes}\nnetworks: {default: {internal: true}}`);
  await shop.ok(suggested(await shop.ok(staging))[0] ?? "");
  expect(shop.running().map(({ service }) => service)).toEqual(["shop_db"]);
  expect(shop.volumes()).toEqual(["shop_data", "staging_data"]);
});

test("the removal of a preview deletes only its own volumes", async () => {
  const shop = await startShop([db], volumes);
  await shop.ok("stack deploy shop", "stack stop shop", "stack deploy --expires 1h shop-pr-1");
  expect(shop.volumes()).toEqual(["shop-pr-1_data", "shop_data"]);
  await shop.ok("stack rm shop-pr-1");
  expect(shop.volumes()).toEqual(["shop_data"]);
});
