// What a project's own people can do: the examples of access.md and recovery.md, and the limits of a deployer's removal.

import { expect, test } from "vitest";
import { blocksOf, exampleOf, missingLines } from "../../../support/manual.ts";
import { type Agency, startAgency } from "./agency.ts";

const shellLinesOf = (section: string): readonly string[] =>
  blocksOf(exampleOf(section).text, "sh").flatMap((block) =>
    block
      .trim()
      .split("\n")
      .map((line) => line.replace(/^skep /, "")),
  );

/** Both projects run, and have a backup of the word `orders` or `posts`. */
async function backedUp(): Promise<Agency> {
  const agency = await startAgency();
  await agency.ok("freelancer", "shop up -d");
  await agency.ok("admin", "blog up -d");
  agency.write("shop_data", "orders");
  agency.write("blog_data", "posts");
  await agency.ok("admin", "backup run");
  return agency;
}

const problemsOf = ({ get }: Agency) => get("admin", "/skep/v1/problems");

test("the credentials of the guide deploy a site and watch it", async () => {
  const { ok, skep } = await startAgency();
  await ok("admin", "access revoke freelancer");
  for (const line of shellLinesOf("access#limit-a-credential-to-a-project")) await ok("admin", `${line} --env`);
  await ok("admin", "blog up -d");
  await ok("freelancer", "shop up -d");
  expect((await ok("client", "site ls")).out).toMatch(/^URL.*\n.*shop\.example\.com.*\n$/);
  expect((await ok("client", "stack ls --format {{.Name}}")).out).toBe("shop\n");
  await ok("client", "service logs shop_web");
  expect((await skep("client", "service logs blog_web")).err).toContain("no such task or service");
  expect((await ok("client", "service inspect shop_web")).out).toContain("OWNER=[hidden by role]");
  expect((await skep("client", "shop down")).err).toContain("needs the role deployer");
  expect((await skep("freelancer", "blog down")).err).toContain("you may not deploy or change the stack blog");
  expect((await skep("freelancer", "blog cp db:/etc/passwd .")).err).toContain("blog is not one of your stacks");
  for (const user of ["client", "freelancer"])
    expect((await ok(user, "__complete service ps ")).out.match(/\w+_\w+/g)?.sort()).toEqual(["shop_db", "shop_web"]);
  await ok("admin", "access update --grant-rm logs client");
  expect((await skep("client", "service logs shop_web")).err).toContain("the grant logs");
});

test("a taken port or domain is refused without its owner's name", async () => {
  const { ok, skep } = await backedUp();
  const port = await skep("freelancer", "shop up -d", { port: 8002 });
  expect(port).toMatchObject({ exit: 1, err: expect.stringMatching(/8002.* in use/) });
  const more = 'copy: {image: a, deploy: {labels: {skep.http: "http://news.example.com:80"}}}';
  await ok("admin", "blog up -d", { more });
  const site = await skep("freelancer", "shop up -d", { more });
  expect(site).toMatchObject({ exit: 1, err: expect.stringContaining("news.example.com") });
  expect(port.out + port.err + site.out + site.err).not.toContain("blog");
});

test("a viewer with stacks or logs is refused while a manager of 0.10 could honour it as unlimited", async () => {
  const { ok, skep } = await startAgency({ level: 10 });
  await ok("admin", "access create --env --role viewer guest");
  for (const line of [
    "create --env --role viewer --stack shop a",
    "update --stack-add shop guest",
    "update --grant-add logs guest",
  ])
    expect((await skep("admin", `access ${line}`)).err).toContain("needs a newer Skep version on every manager");
});

test("an expired credential works again once it is extended", async () => {
  const { cluster, ok, skep } = await startAgency();
  await ok("admin", "access update --expires 1s freelancer");
  await cluster.advance(2_000);
  expect((await skep("freelancer", "service ls")).err).toContain("has expired");
  expect((await skep("admin", "access update --expires 4000d freelancer")).err).toContain("between 1s and 3650d");
  expect((await ok("admin", "access update --expires 90d freelancer")).err).toContain("valid until 2026-04-01");
  expect((await skep("freelancer", "access update --expires 99d freelancer")).err).toContain("needs the role admin");
});

test("a deployer undoes its `down -v` as the guide says, and has left the ways back for an admin", async () => {
  const agency = await backedUp();
  const { cluster, ok, skep, read, write, volumes } = agency;
  await ok("freelancer", "backup restore -y shop_data");
  write("shop_data", "later orders");
  await ok("freelancer", "shop up -d", { dbImage: 2 });
  await cluster.advance(30_000);
  const [aside = ""] = volumes().filter((name) => name.includes("aside"));

  expect((await ok("freelancer", "shop down -v")).err).toContain(`the set-aside copy ${aside} was kept`);
  expect((await skep("freelancer", `volume rm ${aside}`)).err).toContain("only an admin can delete it");
  await ok("freelancer", "volume prune -f --all");
  expect((await skep("freelancer", "backup forget -y shop_data")).err).toContain("needs the role admin");
  await cluster.advance(120_000);
  expect(volumes()).toEqual(["blog_data", aside]);
  expect((await ok("freelancer", "backup snapshots shop")).out).toMatch(/RELEASE/);

  for (const { command, shown } of exampleOf("recovery#after-an-accidental-down--v").steps) {
    const { out, err } = await ok(
      "freelancer",
      command.replace(/^skep (compose)?/, (_, isCompose) => (isCompose ? "shop" : "")),
    );
    expect(missingLines(shown, out + err), out + err).toEqual([]);
  }
  expect([read("shop_data"), cluster.running("shop_db").length]).toEqual(["later orders", 1]);

  await ok("freelancer", "shop down -v");
  await ok("admin", "shop down -v");
  await cluster.advance(120_000);
  expect([volumes(), [...cluster.store.table("release").by("stack", "shop")]]).toEqual([["blog_data"], []]);
});

test("a deployer reads and restores no other backups, and restores into no other stack", async () => {
  const { ok, skep, read } = await backedUp();
  await ok("freelancer", "backup restore --as shop_old shop_data");
  for (const line of [
    "snapshots blog_data",
    "snapshots @state",
    "files blog_data",
    "restore -y blog_data",
    "restore --as shop_stolen blog_data",
    "restore -y --into blog_data shop_data",
    "restore --as blog_new shop_data",
    "restore --as /etc/cron.d shop_data",
    "restore -y @files:shop",
    "restore --all -y",
  ])
    expect((await skep("freelancer", `backup ${line}`)).err, line).toContain("permission denied");
  expect([read("shop_old"), read("blog_data")]).toEqual(["orders", "posts"]);
});

test("the backups of a removed stack keep its names from a stack with a shorter name", async () => {
  const { ok, skep, write } = await startAgency();
  await ok("admin", "shop_eu up -d");
  write("shop_eu_data", "theirs");
  await ok("admin", "backup run");
  await ok("admin", "shop_eu down -v");
  const mount = "--label com.docker.stack.namespace=shop --name shop_spy --mount src=shop_eu_data,dst=/data";
  for (const line of ["backup restore --as shop_copy shop_eu_data", `service create -d --no-resolve-image ${mount} a`])
    expect((await skep("freelancer", line)).err, line).toContain("permission denied");
  expect((await ok("freelancer", "backup ls")).out).not.toContain("shop_eu");
});

test.each([
  ["freelancer", "off", true],
  ["freelancer", "0 0 * 1 *", true],
  ["freelancer", "@weekly", false],
  ["admin", "off", false],
])("the label of %s with skep.backup=%s is a problem: %s", async (user, value, isProblem) => {
  const agency = await backedUp();
  const db = `deploy: {labels: {skep.backup: "${value}"}}`;
  const isReported = async () => {
    await agency.cluster.advance(5_000);
    return (await problemsOf(agency)).includes("backup-turned-off");
  };
  await agency.ok(user, "shop up -d", { db });
  await agency.ok("freelancer", "shop up -d", { db, port: 8003 });
  await agency.ok("freelancer", "volume dismiss shop_data");
  expect(await isReported()).toBe(isProblem);
  await agency.ok("admin", "volume dismiss shop_data");
  expect(await isReported()).toBe(false);
});

test("only an admin erases a project, also what a deployer's `down -v` has left", async () => {
  const { ok, skep } = await backedUp();
  await ok("freelancer", "shop down -v");
  expect((await skep("freelancer", "stack erase -y shop")).err).toContain("needs the role admin");
  expect((await ok("admin", "stack erase -y shop")).out).toMatch(/credential freelancer\n.*the backups of shop_data/s);
  expect((await skep("admin", "stack erase shop")).err).toBe("Nothing found in stack: shop\n");
  expect((await ok("admin", "backup snapshots -q blog_data")).out).not.toBe("");
});
