// Only `secret rotate` and `secret rollback` return to a value that one of them has replaced. The commands that need
// a special setup are in ../compose/stale-inputs.test.ts.
import { join } from "node:path";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { Client } from "../../../src/cli/client.ts";
import type { Service } from "../../../src/docker/index.ts";
import { findPayload } from "../../../src/manager/control/index.ts";
import { secretFindings } from "../../../src/migration/cli/back-secrets.ts";
import { taskSpecOf } from "../../../src/store/index.ts";
import { changeForms } from "../support/changes.ts";
import { transportOf } from "../support/cluster.ts";
import { fakeIo } from "../support/io.ts";
import { startShop } from "../support/project-swarm.ts";
import { withWriter } from "../support/special-changes.ts";

const rest = "secrets: {key: {file: key.txt}}\nconfigs: {conf: {content: a}}";
const app = (image: string, more = "") => [`app: {image: ${image}, secrets: [key], configs: [conf], ${more}}`];

/** Two releases, with the images a and b, and the value `leaked`. */
async function start() {
  const shop = await withWriter(() => startShop(app("a"), rest));
  const { cluster, host } = shop;
  shop.save({ "shop/key.txt": "leaked", "shop/leaked": "leaked", "shop/new": "new", "shop/newer": "newer" });
  const valueOf = (taskId: string): string => String(host.payloads.files.get(taskId)?.[0]?.data);
  /** The value of each container that has started since the rotation. */
  const given: string[] = [];
  const startContainer = host.engine.start.bind(host.engine);
  host.engine.start = (id, signal) => {
    const labels = host.engine.containers.find((each) => each.id === id)?.config.Labels;
    given.push(valueOf(labels?.["com.docker.swarm.task.id"] ?? ""));
    return startContainer(id, signal);
  };
  await shop.ok("compose up -d");
  shop.edit(app("b"));
  await shop.ok("compose up -d");
  const file = (name: string) => join(shop.root, "shop", name);
  return {
    ...shop,
    given,
    file,
    rotate: async (flags = "") => {
      await shop.ok(`secret rotate ${flags}shop_key ${file("new")}`);
      given.length = 0;
    },
    /** Such as `a new`, for each running task. */
    state: () =>
      cluster.running("shop_app").map(({ taskId }) => {
        const task = cluster.store.table("task").get(taskId) ?? expect.unreachable();
        return `${taskSpecOf(cluster.store, task).task?.container?.image.replace(/:.*/, "")} ${valueOf(taskId)}`;
      }),
    /** Leaves the rows as format 10 has them. */
    forget: () => cluster.do(shop.writer.update((tx) => tx.delete("revocation", "shop_key"))),
  };
}

type Shop = Awaited<ReturnType<typeof start>>;

/** A command may be refused. */
async function attempt({ skep, cluster, file }: Shop, lines: readonly string[]): Promise<void> {
  const [node] = cluster.store.table("node").all();
  for (const line of lines) {
    const ready = line.replace(/ -$/, ` ${file("newer")}`).replace(/NODE|OTHER/, node?.id ?? "");
    await skep(ready.replace("drain --wait", "drain"));
    await cluster.advance(7_000);
  }
}

const forms = [
  ...changeForms(),
  ["secret prune shop_key", "compose up -d"],
  ["compose down -v", "compose up -d"],
  ["compose down", "stack rollback --to 1 shop"],
  ["service run -d shop_app true"],
];

test("no command starts a task with the replaced value", async () => {
  for (const lines of forms) {
    const shop = await start();
    await shop.rotate("-d ");
    await attempt(shop, lines);
    expect.soft(shop.given, lines.join(" && ")).not.toContain("leaked");
  }
});

test("nor does a series of commands, with a stale or a current file, and with the rows of format 10", async () => {
  const series = fc.array(fc.constantFrom(...forms), { minLength: 3, maxLength: 3 });
  const holds = async (commands: readonly (readonly string[])[], isCurrent: boolean, isOld: boolean) => {
    const shop = await start();
    await shop.rotate("-d ");
    if (isCurrent) shop.save({ "shop/key.txt": "new" });
    if (isOld) await shop.forget();
    await attempt(shop, commands.flat());
    expect(shop.given).not.toContain("leaked");
  };
  await fc.assert(fc.asyncProperty(series, fc.boolean(), fc.boolean(), holds), {
    numRuns: 10,
    endOnFailure: true,
  });
});

test.each(["compose down", "service rm shop_app", "service update -d --secret-rm shop_key shop_app"])(
  "a rotation in the rows of format 10 is remembered after %s",
  async (line) => {
    const { ok, skep, rotate, forget } = await start();
    await rotate();
    await forget();
    await ok(line);
    expect(await skep("compose up -d")).toMatchObject({
      exit: 1,
      err: expect.stringContaining("a rotation has replaced"),
    });
  },
);

test.each([false, true])("a stale file is refused before any change (rows of format 10: %s)", async (isOld) => {
  const { skep, ok, edit, save, rotate, forget, state, file } = await start();
  await rotate();
  if (isOld) await forget();
  await ok("secret prune shop_key");
  edit(app("c"));
  for (const line of ["compose up -d", "compose --dry-run up -d"]) {
    const { exit, err } = await skep(line);
    expect([exit, state()]).toEqual([1, ["b new"]]);
    expect(err).toContain("Put the current value in its file or variable, or return to the old value with");
  }
  save({ "shop/key.txt": "new" });
  await ok("compose up -d");
  expect(state()).toEqual(["c new"]);
  save({ "shop/key.txt": "leaked" });
  expect((await skep("compose up -d")).exit).toBe(1);
  await ok(`secret rotate shop_key ${file("leaked")}`, "compose up -d");
  expect(state()).toEqual(["c leaked"]);
});

test.each(["stack rollback --yes shop", "service rollback --to 1 shop_app"])(
  "%s returns to the image, and keeps the secret",
  async (line) => {
    const { ok, rotate, state } = await start();
    await rotate();
    expect((await ok(line)).err).toContain("The secret shop_key keeps its newer content.");
    expect(state()).toEqual(["a new"]);
    await ok("secret rollback shop_key");
    expect(state()).toEqual(["a leaked"]);
  },
);

test("stack rollbacks skip the release that differs only by the rotation", async () => {
  const { ok, edit, save, rotate, state } = await start();
  await rotate();
  save({ "shop/key.txt": "new" });
  edit(app("c"));
  await ok("compose up -d");
  for (const expected of ["b new", "a new"]) {
    await ok("stack rollback --yes shop");
    expect(state()).toEqual([expected]);
  }
});

test("a rollback that would undo only the rotation, and the ID of the old version, are refused", async () => {
  const { cluster, skep, rotate, state } = await start();
  const { id } = findPayload(cluster.store, "secret", "shop_key");
  await rotate();
  expect(await skep("service rollback shop_app")).toMatchObject({
    exit: 1,
    err: expect.stringContaining("would only undo a rotation: use 'skep secret rollback shop_key'"),
  });
  const reference = { id, name: "shop_key", file: { name: "key", uid: "0", gid: "0", mode: 0o444 } };
  const update = cluster.user.update("shop_app", ({ task, ...spec }) => ({
    ...spec,
    task: task?.container && { ...task, container: { ...task.container, secrets: [reference] } },
  }));
  await expect(cluster.do(update)).rejects.toThrow(`a rotation has replaced version ${id} of secret shop_key`);
  expect(state()).toEqual(["b new"]);
});

test.each([
  [
    "while the service is stopped",
    ["compose stop"],
    ["service update -d --image bad shop_app", "service rollback -d shop_app"],
  ],
  [
    "beside canaries",
    ["service update -d --label-add skep.canary=1 --image c shop_app"],
    ["service update -d --image bad shop_app"],
  ],
  [
    "during an update that drops the secret",
    ["service update -d --update-monitor 5m --secret-rm shop_key --image c shop_app"],
    [],
  ],
])("after a rotation %s, a failed update returns to the new value", async (_, before, after) => {
  const { cluster, ok, skep, crashing, crash, running, rotate, state, given } = await start();
  crashing.add("bad");
  await ok("service update -d --update-failure-action rollback shop_app", ...before);
  await rotate("-d ");
  for (const line of after) await skep(line);
  if (after.length === 0) await cluster.do(crash(running()[0]?.id ?? ""));
  await cluster.advance(60_000);
  expect(state()).toEqual(["b new"]);
  expect(given).not.toContain("leaked");
});

test("a failed deploy takes its own value back, but not the rotation", async () => {
  const { ok, skep, edit, save, crashing, rotate, state, cluster } = await start();
  await rotate();
  crashing.add("bad");
  save({ "shop/key.txt": "newer" });
  edit(app("bad"));
  expect((await skep("stack deploy --rollback-on-failure shop")).exit).toBe(1);
  await cluster.advance(7_000);
  expect(state()).toEqual(["b new"]);
  edit(app("c"));
  await ok("compose up -d");
  expect(state()).toEqual(["c newer"]);
});

test("move back is blocked until the secret has the value that Docker has", async () => {
  const { cluster, get, ok, rotate, file } = await start();
  const services = async () => (await get("/services")) as readonly Service[];
  const migrated = (await services()).map(({ Spec }) => ({ name: "shop_app", skepSpec: Spec }));
  const io = fakeIo({ transport: transportOf(cluster, false) });
  const client = new Client({ address: { kind: "unix", path: "" }, host: "" }, io);
  const findings = async () => cluster.do(secretFindings(migrated, await services(), client));
  await rotate();
  expect(await findings()).toEqual([{ level: "blocks", text: expect.stringContaining("rotate shop_key FILE") }]);
  await ok(`secret rotate shop_key ${file("leaked")}`);
  expect(await findings()).toEqual([]);
});
