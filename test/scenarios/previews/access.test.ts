// A credential with a pattern reaches previews, and nothing else.
import { expect, test } from "vitest";
import { AccessRole } from "../../../src/gen/skep/v1/access.ts";
import { createInsight } from "../../../src/manager/insight/index.ts";
import { hasLostRights, stackLabel } from "../../../src/model/index.ts";
import { app, dayMs, small, startSwarm } from "./support.ts";

const refused = (text: string) => ({ exit: 1, err: expect.stringContaining(text) });

async function start(grants = ["site=*.test"]) {
  const swarm = await startSwarm();
  return { ...swarm, ci: await swarm.deployer("previews", ["shop-pr-*"], grants) };
}

test("the holder of a pattern opens, changes, rolls back and closes a preview", async () => {
  const { cluster, ci, traces } = await start();
  await ci.deployed("--auto 1 --expires 1h shop-pr-1");
  await ci.deployed("--auto 2 --expires 1h shop-pr-1", app, { TAG: "2" });
  await ci.ok("stack rollback --yes shop-pr-1");
  await ci.ok("service scale shop-pr-1_web=1");
  await ci.ok("stack rm --auto 3 shop-pr-1");
  await cluster.advance(5_000);
  expect(traces("shop-pr-1")).toEqual(["stack shop-pr-1"]);
  expect((await ci.ok("stack rm --auto 5 shop-pr-2")).out).toBe("Skipped: there is no preview shop-pr-2.\n");
  expect((await ci.deployed("--auto 4 --expires 1h shop-pr-2")).out).toContain("Skipped");
});

test.each([false, true])(
  "a pattern covers no ordinary stack, whatever its name (with a preview: %s)",
  async (hasPreview) => {
    const { cluster, ci, deployed, ok } = await start();
    const file =
      "services: {web: {image: web, environment: [PASSWORD=hidden], volumes: [data:/data]}}\nvolumes: {data: {}}";
    for (const stack of ["shop", "shop-pr-ices"]) await deployed(stack, file);
    if (hasPreview) await ci.deployed("--expires 1h shop-pr-1", small);
    const rows = () =>
      (["service", "volume", "network", "stack"] as const).map((table) => [...cluster.store.table(table).all()]);
    const before = rows();
    for (const stack of ["shop", "shop-pr-ices"]) {
      for (const flags of ["", "--expires 1h "])
        expect(await ci.deploy(`${flags}${stack}`, file)).toMatchObject(refused("permission denied"));
      for (const line of [`stack rm --auto 9 ${stack}`, `stack rm ${stack}`])
        expect(await ci.skep(line), line).toMatchObject(refused("permission denied"));
      expect(await ci.skep(`stack stop ${stack}`)).toMatchObject(
        refused(stack === "shop" ? "permission denied" : "nothing found"),
      );
      for (const verb of ["logs", "rm", "inspect"])
        expect(await ci.skep(`service ${verb} ${stack}_web`), verb).toMatchObject(refused(`${stack}_web`));
    }
    for (const line of ["shop-pr-2", "--expires 1h blog", "--expires 1h shop-pr-", "--expires 1h shop-pr-1_x"])
      expect(await ci.deploy(line, small), line).toMatchObject(refused("permission denied"));
    for (const labels of ["", ` --label ${stackLabel}=shop-pr-*`])
      expect(await ci.skep(`network create -d overlay${labels} shop-pr-*_a`)).toMatchObject({ exit: 1 });
    expect(rows()).toEqual(before);
    await ok("stack rm shop-pr-ices");
    expect(await ci.deploy("--expires 1h shop-pr-ices", file)).toMatchObject(refused("which is not a preview"));
  },
);

test("the name of a preview that has ended gives no right to the ordinary stack that takes it", async () => {
  const { ci, deployed } = await start();
  await ci.deployed("--auto 1 --expires 1h shop-pr-1", small);
  await ci.ok("stack rm --auto 999 shop-pr-1 shop-pr-2");
  for (const stack of ["shop-pr-1", "shop-pr-2"]) {
    expect((await deployed(`--auto 1 ${stack}`, small)).out).toContain("converged");
    expect(await ci.skep(`service rm ${stack}_web`)).toMatchObject(refused("not found"));
  }
});

test("a preview gets no secret and no network of production", async () => {
  const { ci, deployed } = await start();
  await deployed("shop");
  for (const rest of [
    "secrets: [a]}}\nsecrets: {a: {name: shop_staff, external: true}}",
    "networks: [a]}}\nnetworks: {a: {name: shop_default, external: true}}",
  ])
    expect(await ci.deploy("--expires 1h shop-pr-1", `services: {web: {image: web, ${rest}`)).toMatchObject(
      refused("outside your stacks needs the grant"),
    );
});

// https://github.com/Dokploy/dokploy/issues/4074
test.each([
  [10, []],
  [2, ["previews=2"]],
])("the limit of %i refuses only a new preview", async (max, grants) => {
  const { ci } = await start(grants);
  for (let at = 0; at < max; at++) await ci.deployed(`-d --expires 1h shop-pr-${at}`, small);
  expect(await ci.deploy("--expires 1h shop-pr-x", small)).toMatchObject(refused(`limit of ${max} previews`));
  await ci.deployed("-d --expires 1h shop-pr-0", "services: {web: {image: other}}");
  await ci.ok("stack rm -d shop-pr-1");
  await ci.deployed("-d --expires 1h shop-pr-x", small);
});

test("one preview's expiry breaks no other deploy, and changes no credential", async () => {
  const { cluster, ci, previewOf } = await start();
  const before = [...cluster.store.table("credential").all()];
  await ci.deployed("--expires 10s shop-pr-1");
  await ci.deployed(
    "--expires 1h shop-pr-2",
    "services: {web: {image: web, healthcheck: {test: 'true', interval: 1m}}}",
  );
  expect([previewOf("shop-pr-1"), [...cluster.store.table("credential").all()]]).toEqual([undefined, before]);
});

test("only the loss of a pattern ends the connections of its holder", () => {
  const rights = (...stacks: string[]) => ({ role: AccessRole.DEPLOYER, stacks, grants: [] });
  expect([rights("a-*", "b", "c"), rights("b")].map((after) => hasLostRights(rights("a-*", "b"), after))).toEqual([
    false,
    true,
  ]);
});

test.each(["*", "shop*", "-*", "shop-*-pr", "shop-**"])("%s is no pattern", async (pattern) => {
  const { deployer } = await startSwarm({ hosts: 0 });
  await expect(deployer("ci", [pattern])).rejects.toThrow("name nor a preview pattern");
});

test("a problem warns before a credential that deploys expires, until it is revoked or another has deployed", async () => {
  const { cluster, control, deployer, deployed } = await startSwarm({ hosts: 0 });
  const messagesIn = (days: number) =>
    createInsight(async () => undefined)
      .problems(control(), control().view, {}, cluster.clock.now() + days * dayMs)
      .Problems.flatMap(({ Kind, Message }) => (Kind === "credential-expiring" ? Message : []));
  await deployer("idle", ["shop"]);
  await (await deployer("ci", ["shop"])).deployed("shop", small);
  await (await deployer("brief", ["blog"], [], 2 * dayMs)).deployed("blog", small);
  expect(messagesIn(0)).toEqual([]);
  expect(messagesIn(75)).toEqual(["The credential brief, which deploys blog, has expired."]);
  await cluster.do(control().credentials.revoke("revoke", "brief"));
  expect(messagesIn(77)).toEqual(["The credential ci, which deploys shop, expires in 13 days."]);
  await deployed("shop", "services: {web: {image: other}}");
  expect(messagesIn(77)).toEqual([]);
});
