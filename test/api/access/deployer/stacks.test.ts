// A deployer touches only its own stacks, and no service that has more rights than the deployer.

import { describe, expect, test } from "vitest";
import { requireRule } from "../../../../src/api/access/confine.ts";
import { atLeader } from "../../../../src/api/route.ts";
import { routes } from "../../../../src/api/routes/index.ts";
import { systemClock, systemRandom } from "../../../../src/base/host/index.ts";
import { silentLog, silentMetrics } from "../../../../src/base/index.ts";
import { AccessRole } from "../../../../src/gen/skep/v1/access.ts";
import { Node } from "../../../../src/gen/skep/v1/objects.ts";
import { Volume } from "../../../../src/gen/skep/v1/volume.ts";
import { ExecBroker } from "../../../../src/manager/exec/index.ts";
import { hiddenValue } from "../../../../src/model/index.ts";
import { revisionOf } from "../../../../src/store/index.ts";
import { aServiceSpec, aTask } from "../../../support/memory.ts";
import { workerId } from "../../fixture.ts";
import { accepted, inStack, missing, privileged, refused, service, twoStacks, volume } from "./swarm.ts";

type Swarm = Awaited<ReturnType<typeof twoStacks>>;

const shopRights = { role: AccessRole.DEPLOYER, stacks: ["shop"], grants: [] };
const confined = routes.filter(({ permission }) => permission !== "view" && permission !== "admin");
const command = { Cmd: ["sh"] };
const joins = (Target: string, ...Aliases: readonly string[]) => ({ Networks: [{ Target, Aliases }] });

async function runTask({ writer }: Swarm, serviceId: string, revision = 1): Promise<string> {
  const task = aTask({ serviceId, revision, nodeId: workerId, state: "RUNNING" });
  const container = { containerId: "c".repeat(64), pid: 1, exitCode: 0 };
  await writer.update((tx) => tx.put("task", { ...task, status: task.status && { ...task.status, container } }));
  return task.id;
}

async function serveExecs({ node, store, writer }: Swarm): Promise<void> {
  const row = store.table("node").get(workerId);
  await writer.update((tx) => tx.put("node", Node.fromPartial({ ...row, description: { level: 3 } })));
  const environment = { clock: systemClock, random: systemRandom, log: silentLog, metrics: silentMetrics };
  const broker = new ExecBroker({ ...environment, store, offer: () => false });
  node.parts.execs = broker;
}

describe("routes", () => {
  test("each route that a deployer may call has a rule", () => {
    expect(routes.filter(({ deployerRule }) => deployerRule)).toEqual(confined);
  });

  test("a route without a rule needs an admin", () => {
    // @ts-expect-error The permission deploy needs a rule.
    const route = atLeader("POST", "/new", ["update", "service", "deploy"], () => expect.unreachable());
    expect(() => requireRule(route, shopRights)).toThrow("POST /new needs the role admin");
  });

  // An image in a registry belongs to no stack. digests.test.ts covers its route.
  const ofOneObject = confined.filter(
    ({ path, action }) => path.includes("{id}") && action !== "stream" && !path.startsWith("/distribution/"),
  );

  test.each(ofOneObject)("$method $path refuses an object of another stack", async ({ method, path, object }) => {
    const swarm = await twoStacks();
    const { blog, ci, store } = swarm;
    const forms = (name: string, id: string) => [name, id, id.slice(0, 12)];
    const task = await runTask(swarm, blog.service);
    if (object === "site")
      await swarm.create("service", {
        ...service("blog_site"),
        Labels: { ...inStack("blog"), "skep.http": "blog.test:80" },
      });
    const inputs: Readonly<Record<string, readonly string[]>> = {
      service: forms("blog_web", blog.service),
      task: [`blog_web.1.${task}`, task],
      secret: forms("blog_key", blog.secret),
      config: forms("blog_conf", blog.config),
      // Without an engine, only the leader finds a network by a prefix.
      network: forms("blog_net", blog.network).slice(0, path.startsWith("/skep") ? 3 : 2),
      volume: ["blog_data", "blog_data.skep-aside-1"],
      stack: ["blog"],
      site: ["blog.test"],
    };
    const { version } = store;
    // A name alone shows whose a stack or a volume is. Any other object is as missing as one that does not exist.
    const byName: Readonly<Record<string, object>> = {
      stack: refused("stack blog"),
      volume: refused("outside your stacks"),
    };
    const expected = path === "/networks/{id}" ? refused("needs the role admin") : (byName[object] ?? missing);
    for (const input of inputs[object] ?? expect.unreachable())
      expect(await ci(`${method} ${path.replace("{id}", input)}?stdout=1`, {})).toMatchObject(expected);
    expect(store.version).toBe(version);
  });

  test("a plan and a rebalance refuse a service of another stack", async () => {
    const { ci } = await twoStacks();
    const refusal = { status: 404, message: "service blog_web not found" };
    expect(await ci("POST /skep/v1/services/plan", { Service: "blog_web", Rollback: true })).toMatchObject(refusal);
    const own = { Service: "shop_web", Spec: service("shop_web") };
    const planStack = (body: object) => ci("POST /skep/v1/stacks/plan", body);
    expect(await planStack({ Services: [own] })).toMatchObject(accepted);
    expect(await planStack({ Services: [own], Remove: ["blog_web"] })).toMatchObject(refusal);
    expect(await planStack({ Services: [own, { Service: "blog_web", Rollback: true }] })).toMatchObject(refusal);
    expect(await planStack({ Services: [own, { Spec: service("blog_new") }] })).toMatchObject({ status: 403 });
    expect(await ci("POST /skep/v1/rebalance", { Services: ["shop_web", "blog_web"] })).toMatchObject(refusal);
    expect(await ci("POST /skep/v1/rebalance", {})).toMatchObject(accepted);
  });

  test("a prune leaves out the objects of others, and the engine", async () => {
    const { ci, addCopy, engineChanges } = await twoStacks();
    expect((await ci("POST /networks/prune")).json).toEqual({ NetworksDeleted: ["shop_net"] });
    expect(engineChanges).toEqual([]);
    for (const name of ["shop_data", "blog_data", "other"]) addCopy({ name });
    addCopy({ name: "shop_x_data", labels: inStack("shop_x") });
    expect((await ci("POST /skep/v1/volumes/prune?all=1")).json["Removed"]).toMatchObject([{ Name: "shop_data" }]);
    expect(await ci("DELETE /skep/v1/volumes/shop_x_data")).toMatchObject(refused("belongs to the stack shop_x"));
  });

  test("a deployer manages the objects of its stack", async () => {
    const { ci, shop, update } = await twoStacks();
    const spec = service("shop_web", { ...shop.uses.secret, ...shop.uses.config }, joins("shop_net", "web", "a.test"));
    expect(await update(ci, spec)).toMatchObject(accepted);
    for (const [line, body] of [
      ["POST /skep/v1/secrets/shop_key/rotate", { Data: btoa("new") }],
      ["POST /skep/v1/secrets/shop_key/rollback"],
      ["POST /skep/v1/services/shop_web/rollback?to=1"],
      ["GET /skep/v1/services/shop_web/explain"],
      ["DELETE /services/shop_web"],
      ["DELETE /secrets/shop_key"],
      ["DELETE /configs/shop_conf"],
      ["DELETE /networks/shop_net"],
      ["POST /skep/v1/stacks/shop/volumes/prune"],
    ] as const)
      expect(await ci(line, body), line).toMatchObject(accepted);
  });

  test("a deployer's change has its author", async () => {
    const { ci, shop, store, update } = await twoStacks();
    await update(ci, service("shop_web", { Args: ["a"] }));
    expect(revisionOf(store, shop.service, 2).author).toContain("carol");
  });
});

describe("names and labels", () => {
  describe.each([
    ["service", service("a")],
    ["network", { Driver: "overlay" }],
    ["secret", { Data: btoa("a") }],
    ["config", { Data: btoa("a") }],
  ])("a new %s", (kind, body) => {
    test.each([
      ["shop_a", {}, "needs the label com.docker.stack.namespace=shop"],
      ["blog_a", inStack("blog"), "belongs to the stack blog"],
      ["blog_a", inStack("shop"), "must start with shop_"],
      ["shopping", inStack("shop"), "must start with shop_"],
      ["shop_x_a", inStack("shop"), "the name shop_x_a belongs to the stack [hidden by role]"],
      ["shop_X_a", inStack("shop"), "belongs to the stack [hidden by role]"],
    ])("may not be %s with %j", async (Name, Labels, text) => {
      const { ci, deployer } = await twoStacks();
      await deployer(["shop_x"]);
      expect(await ci(`POST /${kind}s/create`, { ...body, Name, Labels })).toMatchObject(refused(text));
    });
  });

  test("no label moves an object out of its stack", async () => {
    const { ci, update, store, shop } = await twoStacks();
    const refusal = refused("changing the stack of");
    const version = store.table("secret").get(shop.secret)?.meta?.version;
    for (const Labels of [{}, inStack("blog")]) {
      expect(await update(ci, service("shop_web", {}, {}, { Labels }))).toMatchObject(refusal);
      const secret = { Name: "shop_key", Labels, Data: btoa("key") };
      expect(await ci(`POST /secrets/shop_key/update?version=${version}`, secret)).toMatchObject(refusal);
      expect(await ci("POST /skep/v1/secrets/shop_key/rotate?dryRun=1", secret)).toMatchObject(refusal);
      expect(await ci("POST /skep/v1/secrets/shop_key/rotate", { ...secret, Data: btoa("b") })).toMatchObject(refusal);
    }
  });

  test.each<[string, (swarm: Swarm) => object]>([
    ["secret=blog_key", ({ blog }) => service("shop_a", blog.uses.secret)],
    ["config=blog_conf", ({ blog }) => service("shop_a", blog.uses.config)],
    ["network=blog_net", () => service("shop_a", {}, joins("blog_net", "a"))],
    ["network=blog_net", ({ blog }) => service("shop_a", {}, joins(blog.network.slice(0, 8)))],
    ["volume=blog_data", () => service("shop_a", volume("blog_data", { Labels: inStack("shop") }))],
    [
      "volume=blog_data",
      () =>
        service(
          "shop_a",
          volume('{{index .Service.Labels "v"}}'),
          {},
          { Labels: { ...inStack("shop"), v: "blog_data" } },
        ),
    ],
    ["volume=data", () => service("shop_a", volume("data"))],
  ])("an object of others needs the grant %s, case %#", async (grant, specIn) => {
    const swarm = await twoStacks();
    const [kind, name = ""] = grant.split("=");
    // The refusal tells no name that the request does not have.
    const shown = kind === "network" && !JSON.stringify(specIn(swarm)).includes(name) ? hiddenValue : name;
    const refusal = refused(`needs the grant ${kind}=${shown}`);
    expect(await swarm.ci("POST /services/create", specIn(swarm))).toMatchObject(refusal);
    const granted = await swarm.deployer(["shop"], grant);
    expect(await granted("POST /services/create", specIn(swarm))).toMatchObject(accepted);
    const path = kind === "volume" ? "/skep/v1/volumes" : `/${kind}s`;
    expect(await granted(`DELETE ${path}/${name}`)).toMatchObject({ status: 403 });
  });

  test("a volume that two stacks claim stays with the stack that used it first", async () => {
    const { ci, create, deployer, update } = await twoStacks();
    await create("service", service("shop_old", volume("shop_x_old")), ci);
    await create("service", service("shop_slots", volume("shop_{{.Task.Slot}}")), ci);
    const other = await deployer(["shop_x"]);
    expect(await update(ci, service("shop_old", { ...volume("shop_x_old"), Args: ["a"] }))).toMatchObject(accepted);
    const createWith = (client: typeof ci, name: string, source: string) =>
      client("POST /services/create", service(name, volume(source)));
    expect(await createWith(other, "shop_x_a", "shop_x_old")).toMatchObject(
      refused("of the stack [hidden by role] needs"),
    );
    expect(await createWith(ci, "shop_a", "shop_x_new")).toMatchObject(refused("of the stack [hidden by role] needs"));
  });

  test.each<[object, object, string | undefined]>([
    [{}, joins("shop_net", "blog_web"), "refers to the service blog_web"],
    [{}, joins("shop_net", "Tasks.BLOG_web.proxy"), "refers to the service [hidden by role]"],
    [{}, joins("shop_net", "blog_later"), "belongs to the stack [hidden by role]"],
    [{ Hostname: "blog_web" }, joins("shop_net"), "refers to the service blog_web"],
    [{ Hostname: '{{if .Task.ID}}{{"b"}}{{end}}' }, joins("shop_net"), "the template in the hostname"],
    [{}, joins("proxy", "cache"), "which [hidden by role] already uses in the shared network proxy"],
    [{}, joins("proxy", "example.com"), "could shadow a domain"],
    [{}, joins("proxy", "redis", "mine"), undefined],
    [{ Hostname: "{{.Node.Hostname}}" }, joins("proxy"), undefined],
    [{}, joins("shop_net", "cache", "example.com"), undefined],
  ])("an alias or hostname hides no service of others, case %#", async (container, task, text) => {
    const { create, deployer } = await twoStacks();
    await create("network", { Name: "proxy", Driver: "overlay" });
    await create("service", service("blog_redis", {}, joins("proxy", "redis", "cache")));
    const client = await deployer(["shop"], "network=proxy");
    const answer = await client("POST /services/create", service("shop_redis", container, task));
    expect(answer).toMatchObject(text === undefined ? accepted : refused(text));
  });

  test("an anti-affinity keeps no service of others away", async () => {
    const { ci, update } = await twoStacks();
    const avoid = (name: string) =>
      update(ci, service("shop_web", {}, {}, { Labels: { ...inStack("shop"), "skep.anti-affinity": name } }));
    expect(await avoid("/blog_web")).toMatchObject(refused("an anti-affinity to the service blog_web"));
    expect(await avoid("db")).toMatchObject(accepted);
  });
});

describe.each([[["shop"]], [[]]])("a service with more rights than a deployer of %j", (stacks) => {
  const moreRights = refused("has more permissions than you: privileged mode needs the grant privileged");
  const ofService = confined.filter(
    ({ path, object, permission }) => path.includes("{id}") && object === "service" && permission !== "logs",
  );

  test("refuses each change and exec, and can be explained", async () => {
    const { create, deployer } = await twoStacks();
    await create("service", service("shop_agent", privileged));
    const client = await deployer(stacks);
    for (const { method, path } of ofService)
      expect(await client(`${method} ${path.replace("{id}", "shop_agent")}`, {}), path).toMatchObject(moreRights);
    expect(await client("GET /skep/v1/services/shop_agent/explain")).toMatchObject(accepted);
  });

  test("does not return through a rollback, and its remaining task runs no command", async () => {
    const swarm = await twoStacks();
    const { admin, create, update } = swarm;
    await runTask(swarm, await create("service", service("shop_agent", privileged)));
    await update(admin, service("shop_agent"));
    const client = await swarm.deployer(stacks);
    const refusal = refused("privileged mode needs the grant privileged");
    expect(await client("POST /skep/v1/services/shop_agent/rollback?to=1")).toMatchObject(refusal);
    expect(await update(client, service("shop_agent"), "&rollback=previous")).toMatchObject(refusal);
    expect(await client("POST /skep/v1/services/shop_agent/exec", command)).toMatchObject(moreRights);
  });

  test("keeps its secrets, configs, volumes and networks", async () => {
    const { create, deployer, shop } = await twoStacks();
    const uses = { ...shop.uses.secret, ...shop.uses.config, ...volume("shop_bin") };
    await create("service", service("shop_slots", volume("shop_{{.Task.Slot}}")));
    await create("service", service("shop_agent", { ...privileged, ...uses }, joins("shop_net")));
    const client = await deployer(stacks);
    const { message } = await client("POST /services/create", service("shop_a", uses, joins("shop_net")));
    for (const grant of ["secret=shop_key", "config=shop_conf", "volume=shop_bin", "network=shop_net"])
      expect(message).toContain(
        `of the service shop_agent, which has more permissions than you, needs the grant ${grant}`,
      );
    const rotation = await client("POST /skep/v1/configs/shop_conf/rotate?except=shop_agent", { Data: btoa("b") });
    expect(rotation).toMatchObject(moreRights);
    expect(await client("POST /skep/v1/volumes/shop_bin/forget")).toMatchObject(moreRights);
  });

  test("takes no shared object from the deployer's service, but stops its rotation", async () => {
    const { create, deployer, shop, update } = await twoStacks();
    const client = await deployer(stacks);
    const uses = { ...shop.uses.config, ...volume("shop_data") };
    await update(client, service("shop_web", uses));
    await create("service", service("backup", { ...privileged, ...uses }));
    expect(await update(client, service("shop_web", { ...uses, Args: ["a"] }))).toMatchObject(accepted);
    const rotate = (text: string) =>
      client("POST /skep/v1/configs/shop_conf/rotate?except=backup", { Data: btoa(text) });
    expect(await rotate("conf")).toMatchObject(accepted);
    expect(await rotate("other")).toMatchObject(refused("config shop_conf is in use by service backup"));
  });
});

test("a move takes no volume of others along", async () => {
  const { create, deployer, writer } = await twoStacks();
  const client = await deployer(["shop"], "volume=blog_data");
  const Mounts = ["shop_data", "blog_data"].map((Source) => ({ Type: "volume", Source, Target: `/${Source}` }));
  await create("service", service("shop_a", { Mounts }), client);
  await writer.update((tx) => tx.put("volume", Volume.fromPartial({ id: "blog_data", home: workerId })));
  expect(await client("POST /skep/v1/volumes/shop_data/move?node=h1")).toMatchObject(refused("volume blog_data"));
});

test("a deployer of all stacks mounts no anonymous volume of another container", async () => {
  const client = await (await twoStacks()).deployer([]);
  for (const name of [`${"a".repeat(63)}1`, `${"a".repeat(63)}{{.Task.Slot}}`])
    expect(await client("POST /services/create", service("a", volume(name)))).toMatchObject(
      refused("another container"),
    );
});

test("the streams of an exec belong to its caller", async () => {
  const swarm = await twoStacks();
  await serveExecs(swarm);
  await runTask(swarm, swarm.shop.service);
  const { json } = await swarm.ci("POST /skep/v1/services/shop_web/exec", command);
  const path = `POST /skep/v1/exec/${String(json["ID"])}`;
  const colleague = await swarm.deployer(["shop"]);
  for (const verb of ["start", "input?offset=0", "close", "resize"])
    expect(await colleague(`${path}/${verb}`)).toMatchObject(refused("only the caller that created an exec"));
  expect(await swarm.ci(`${path}/close`)).toMatchObject(accepted);
});

test("a run belongs to its caller, and a connection needs a recorded port-forward", async () => {
  const swarm = await twoStacks();
  await serveExecs(swarm);
  await runTask(swarm, swarm.shop.service);
  const { json } = await swarm.ci("POST /skep/v1/services/shop_web/run", command);
  const path = `/skep/v1/runs/${String(json["ID"])}`;
  const colleague = await swarm.deployer(["shop"]);
  for (const line of [`POST ${path}/attach`, `DELETE ${path}`])
    expect(await colleague(line)).toMatchObject(refused("only the caller that created a run"));
  expect(await swarm.ci(`DELETE /skep/v1/runs/${swarm.shop.service}`)).toMatchObject({ status: 404 });
  expect(await swarm.ci(`DELETE ${path}`)).toMatchObject(accepted);
  expect((await swarm.ci("POST /skep/v1/services/shop_web/connect?port=1")).message).toContain("No such port-forward");
  expect(await swarm.ci("POST /skep/v1/services/blog_web/connect?port=1")).toMatchObject(missing);
  await swarm.create("service", service("shop_agent", privileged));
  expect(await swarm.ci("POST /skep/v1/services/shop_agent/run", command)).toMatchObject(refused("privileged"));
  expect(await swarm.ci("POST /skep/v1/stacks/shop/stop", { Services: ["shop_web"] })).toMatchObject(
    refused("privileged"),
  );
});

describe("a change between the check and the write", () => {
  test("is seen by the transaction", async () => {
    const { control, store } = await twoStacks();
    const spec = aServiceSpec({ name: "shop_agent" });
    const creation = control.services.create("first", spec);
    const removal = control.forDeployer(shopRights).services.remove("second", "shop_agent");
    await expect(removal).rejects.toThrow("service shop_agent belongs to no stack");
    expect(store.table("service").get(await creation)).toBeDefined();
  });

  test("is seen by an exec that waited for the nodes", async () => {
    const swarm = await twoStacks();
    const { admin, ci, update, worker, shop } = swarm;
    await serveExecs(swarm);
    await update(admin, service("shop_web", volume("shop_data")));
    await runTask(swarm, shop.service, 2);
    worker.onList = async () => {
      // The update asks the nodes too.
      worker.onList = async () => {};
      await update(admin, service("shop_web", privileged));
    };
    expect(await ci("POST /skep/v1/services/shop_web/exec", command)).toMatchObject(refused("privileged"));
  });
});

test("a deployer's control writes no table without a rule", async () => {
  const { control } = await twoStacks();
  await expect(control.forDeployer(shopRights).nodes.remove("request", workerId, true)).rejects.toThrow(
    "needs the role admin",
  );
});

test("a deployer learns nothing about a folder without its grant, and converts no folder", async () => {
  const client = await (await twoStacks()).deployer(["shop"]);
  const { message } = await client("POST /skep/v1/folders/inspect", { Names: ["/srv/data"] });
  expect(message).toContain("needs the grant bind=/srv/data");
  const Mounts = [{ Type: "bind", Source: "/srv/data", Target: "/data" }];
  const planData = (stack: string, name: string) =>
    client(`POST /skep/v1/stacks/${stack}/data-plan`, { Services: [service(name, { Mounts })] });
  expect(await planData("shop", "shop_db")).toMatchObject(refused("needs the grant bind=/srv/data"));
  expect([(await planData("blog", "blog_db")).status, (await planData("shop", "blog_db")).status]).toEqual([403, 400]);
  expect((await client("POST /skep/v1/volumes/%2Fsrv%2Fdata/convert")).message).toContain("admin");
});
