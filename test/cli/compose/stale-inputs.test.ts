// Whatever command came before it, `compose up` exits with 0 only if the tasks have the project's present files and secret.
// The commands that need a special setup also run after a rotation, which none of them may undo.
import { expect, test } from "vitest";
import { changeForms } from "../support/changes.ts";
import { startShop } from "../support/project-swarm.ts";
import {
  allowTransfers,
  archive,
  deployFor,
  runSpecial,
  type SpecialForm,
  specialForms,
  withWriter,
} from "../support/special-changes.ts";

const rest = "secrets: {key: {file: key.txt}}\nconfigs: {conf: {content: a}}\nvolumes: {data: {}}";

async function start(needs?: SpecialForm["needs"]) {
  const app = (N: number, source = needs === "directory" ? "./data" : "data") => {
    const data = needs === undefined || needs === "job" ? [] : [`${source}:/d`];
    const service = { image: "a", environment: { N }, secrets: ["key"], configs: ["conf"], deploy: deployFor(needs) };
    return [
      `app: ${JSON.stringify({ ...service, volumes: [{ type: "tmpfs", target: "/t" }, "./conf:/files:ro", ...data] })}`,
    ];
  };
  const shop = await startShop(app(1), rest);
  const { cluster, host, root, save, sent } = shop;
  if (needs === "volume" || needs === "hosts")
    (await cluster.do(cluster.join(cluster.newHostName()))).projectFiles = sent.modulesFor(cluster);
  allowTransfers(cluster);
  /** The secret of each container that has started. */
  const given: string[] = [];
  for (const each of cluster.hosts) {
    const { engine, payloads } = each;
    const startContainer = engine.start.bind(engine);
    engine.start = (id, signal) => {
      const taskId = engine.containers.find((one) => one.id === id)?.config.Labels["com.docker.swarm.task.id"];
      given.push(String(payloads.files.get(taskId ?? "")?.[0]?.data));
      return startContainer(id, signal);
    };
    each.killDaemon();
    each.startDaemon();
  }
  await cluster.advance(5_000);
  save({
    "shop/conf/a": "version 1",
    "shop/data/a": "version 1",
    "shop/key.txt": "old",
    "shop/new": "new",
    "shop/data.tar": archive["data.tar"],
  });
  // The manager must outlive the task's node.
  const away = needs === "hosts" ? [`node update --availability pause ${host.nodeId}`] : [];
  await shop.ok("node ls", ...away, "compose up -d");
  shop.edit(app(2));
  await shop.ok("compose up -d", `node update --availability active ${host.nodeId}`);
  const skep = (line: string) =>
    shop.skep(line.replace(/ -$/, ` ${root}/shop/new`).replace("data.tar", `${root}/shop/$&`));
  /** The file and the secret of each running task. */
  const inputs = () =>
    cluster.hosts.flatMap(({ engine, payloads }) =>
      engine.containers.flatMap(({ phase, config: { Labels, HostConfig } }) => {
        const copy = HostConfig.Mounts?.find(({ Target }) => Target === "/files")?.Source ?? "";
        const taskId = Labels["com.docker.swarm.task.id"] ?? "";
        const isOurs = phase.kind === "running" && cluster.running("shop_app").some((each) => each.taskId === taskId);
        return isOurs ? `${sent.versionIn(copy)} ${String(payloads.files.get(taskId)?.[0]?.data)}` : [];
      }),
    );
  const expectCurrent = async (wanted: string, story: string): Promise<void> => {
    const { exit, out, err } = await skep("compose up -d");
    await cluster.advance(7_000);
    if (needs === "job") await skep("job run -d --replace shop_app").then(() => cluster.advance(3_000));
    expect([exit, [...new Set(inputs())]], `${story}\n${out}${err}`).toEqual([0, [wanted]]);
  };
  return { ...shop, skep, given, expectCurrent, mountVolume: () => shop.edit(app(2, "data")) };
}

test("up deploys the inputs that changed before or after each command", { timeout: 300_000 }, async () => {
  const { cluster, host, save, skep, expectCurrent } = await start();
  for (const [at, lines] of changeForms().entries()) {
    const edit = () => save({ "shop/conf/a": `version ${at + 2}`, "shop/key.txt": `key ${at}` });
    if (at % 2 === 0) edit();
    for (const line of lines) {
      await skep(line.replace(/NODE|OTHER/, host.nodeId).replace("drain --wait", "drain"));
      await cluster.advance(7_000);
    }
    // `up` refuses to take over a service that has left the project.
    if (lines[0]?.includes("--label-rm")) await skep("service rm shop_app");
    edit();
    await expectCurrent(`${at + 2} key ${at}`, lines.join(" && "));
  }
});

test.each(specialForms)("$form keeps a rotation, and the next up deploys a changed file", async (special) => {
  const shop = await withWriter(() => start(special.needs));
  await shop.skep("secret rotate -d shop_key -");
  shop.given.length = 0;
  await shop.cluster.advance(15_000);
  shop.save({ "shop/conf/a": "version 2", "shop/key.txt": "new" });
  await runSpecial(special, shop);
  if (special.needs === "directory") shop.mountVolume();
  // A task waits for the data of a lost node until its user gives that up.
  if (special.needs === "hosts") await shop.skep("volume forget --yes shop_data");
  await shop.expectCurrent("2 new", special.form);
  expect(new Set(shop.given)).toEqual(new Set(["new"]));
});
