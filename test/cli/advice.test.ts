// Follows the commands that a message suggests, in the state in which it appears, and checks that nothing else is lost.
// test/architecture/advice.test.ts lists the messages that suggest such commands.
import { expect, test } from "vitest";
import { startShop } from "./support/project-swarm.ts";

/** The quoted commands, without `skep`. */
const suggested = ({ out, err }: { out: string; err: string }): readonly string[] =>
  [...`${out}${err}`.matchAll(/'skep ([^']+)'/g)].map(([, line = ""]) => line.replaceAll('"', ""));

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
