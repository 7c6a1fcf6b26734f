// `--rollback-on-failure` undoes its own deploy, and nothing else.
import { expect, test } from "vitest";
import { releasesOf, specOf } from "../../../src/store/index.ts";
import { changeForms } from "../support/changes.ts";
import { startShop as startProject } from "../support/project-swarm.ts";
import { crash, site, startShop } from "./support.ts";

const undo = "--rollback-on-failure";
const slow = "healthcheck: {test: 'true', interval: 30s}";
const cron = 'report: {image: a, deploy: {mode: replicated-job, labels: {skep.cron: "0 0 5 5 *"}}}';

test.each([
  ["an automatic rollback", `--prune ${undo}`, "pre_start: [{command: 'false'}]"],
  ["deploy || rollback", "--prune", "pre_start: [{command: 'false'}]"],
  ["a refused deploy || rollback", "--prune", "secrets: [shared]"],
])("%s keeps a site and a job that have worked since their deploy failed", async (_, flags, fault) => {
  const { release, deploy, skep, pass, image, history } = await startShop();
  await release(["web: {image: a}"]);
  const added = [`blog: {image: a, ${slow}, ${site}}`, cron];
  expect((await deploy(["web: {image: a}", ...added], "--timeout=5s")).exit).toBe(1);
  await pass(60_000);
  expect((await deploy([`web: {image: b, ${fault}}`, ...added], flags)).exit).toBe(1);
  if (!flags.includes(undo)) await skep("stack rollback shop");
  expect(["web", "blog", "report"].map(image)).toEqual(["a", "a", "a"]);
  expect(await history()).toContainEqual(expect.stringMatching(/^2.*\|converged\|blog, report$/));
});

test("it works in a stack that is broken otherwise, and never was whole", async () => {
  const { deploy, ok, image } = await startShop();
  const broken = `broken: {image: a, ${crash}}`;
  await deploy(["web: {image: a}", broken]);
  await ok("service update --no-resolve-image --image fix shop_web");
  await deploy(["web: {image: b}", "added: {image: b}", broken], undo);
  expect(["web", "added", "broken"].map(image)).toEqual(["fix", undefined, "a"]);
});

test("after down, it returns to the release that ran before", async () => {
  const { release, deploy, ok, image } = await startShop();
  await release(["web: {image: a}", "db: {image: a}"]);
  await ok("compose -p shop down");
  expect((await deploy([`web: {image: b, ${crash}}`, "db: {image: a}"], undo)).exit).toBe(1);
  expect(["web", "db"].map(image)).toEqual(["a", "a"]);
});

test("a deploy that changes nothing undoes nothing", async () => {
  const { release, deploy, image } = await startShop();
  await release(["web: {image: a}"]);
  const second = ["web: {image: b}", `broken: {image: a, ${crash}}`];
  await deploy(second);
  expect((await deploy(second, undo)).exit).toBe(1);
  expect(["web", "broken"].map(image)).toEqual(["b", "a"]);
});

test("what users change during the deploy stays", async () => {
  const { release, beginDeploy, ok, pass, image } = await startShop();
  const services = (tag: string) => [`web: {image: ${tag}}`, `api: {image: ${tag}}`, "db: {image: a}"];
  await release([...services("a"), "old: {image: a}"]);
  const deploy = await beginDeploy([...services("b"), `late: {image: b, ${slow}}`], `--timeout=20s ${undo}`);
  await pass(2_000);
  for (const key of ["api", "db"]) await ok(`service update -d --no-resolve-image --image fix shop_${key}`);
  await ok("service create -d --no-resolve-image --name shop_new --label com.docker.stack.namespace=shop fix");
  await ok("service rm shop_old");
  expect((await deploy.end()).err).toContain("shop_api is not rolled back, because it was changed during the deploy");
  expect(["web", "api", "db", "new", "old", "late"].map(image)).toEqual([
    "a",
    "fix",
    "fix",
    "fix",
    undefined,
    undefined,
  ]);
});

// https://github.com/helm/helm/issues/1193, https://github.com/openshift/origin/issues/8256,
// https://github.com/openshift/origin/issues/2854
test("it brings back a pruned service and keeps a scale, and the good file then changes nothing else", async () => {
  const { cluster, release, beginDeploy, ok, pass, image } = await startShop();
  const good = ["web: {image: a}", "old: {image: a}"];
  await release(good);
  await ok("service scale shop_old=2");
  const deploy = await beginDeploy(["web: {image: b}", `new: {image: b, ${slow}}`], `--prune --timeout=20s ${undo}`);
  await pass(10_000);
  await ok("service scale -d shop_web=3");
  expect((await deploy.end()).exit).toBe(1);
  expect([...["web", "old", "new"].map(image), cluster.running("shop_web").length]).toEqual(["a", "a", undefined, 3]);
  expect((await release(good, "--prune")).out).not.toMatch(/Creating|Removing/);
});

test.each([
  ["has failed", crash, ""],
  ["waits for the promotion of its canary", "", 'labels: {skep.canary: "1"}'],
])("it does not roll out an earlier update that %s", async (_, fault, labels) => {
  const { cluster, release, deploy, image } = await startShop();
  const web = (rest: string) => [`web: {deploy: {replicas: 2, rollback_config: {parallelism: 0}, ${labels}}, ${rest}}`];
  await release(web("image: a"));
  await deploy(web(`image: b, ${fault}`));
  await deploy(web(`image: c, ${crash}`), undo);
  expect([image("web"), cluster.running("shop_web").length]).toEqual(["a", 2]);
});

test("after any command, the services are as they were before the failed deploy", async () => {
  const rest = "secrets: {key: {file: key.txt}}\nconfigs: {conf: {content: a}}";
  const quick = "deploy: {update_config: {monitor: 1ms}, rollback_config: {monitor: 1ms}}";
  const app = (image: string) => `app: {image: ${image}, secrets: [key], configs: [conf], ${quick}}`;
  const failing =
    "step: {image: a, command: 'false', deploy: {mode: replicated-job, restart_policy: {condition: none}}}";
  const { cluster, root, save, edit, ok, skep } = await startProject([app("a")], rest);
  save({ "shop/key.txt": "first" });
  await ok("compose up -d");
  const state = () =>
    [...cluster.store.table("service").all()]
      .map((service) => {
        const { mode, task } = specOf(cluster.store, service);
        const { image, env, secrets, configs } = task?.container ?? {};
        return { name: service.name, mode, image, env, secrets, configs };
      })
      .sort((a, b) => a.name.localeCompare(b.name));
  const [node] = cluster.store.table("node").all();
  let undone = 0;
  for (const [at, lines] of changeForms().entries()) {
    // The first command of a form leaves the state that its second one undoes.
    const [line = "", ...undoing] = lines.map((each) =>
      each.replace(/ -$/, ` ${root}/shop/rotated`).replace(/NODE|OTHER/, node?.id ?? ""),
    );
    save({ "shop/key.txt": `value ${at}`, "shop/rotated": `rotated ${at}` });
    edit([app(`v${at}`), "db: {image: a}"]);
    await ok("compose up -d --remove-orphans -y");
    const deployed = state();
    await skep(line);
    await cluster.advance(7_000);
    const before = state();
    save({ "shop/key.txt": `failed ${at}` });
    edit([app("failed"), "db: {image: a}", failing]);
    const { exit, err } = await skep(`compose up -y --wait-timeout 60 ${undo}`);
    expect(exit, line).toBe(1);
    // A project that is down keeps its release, and a canary is not in effect yet. A removed stack has no earlier state.
    const expected = /^compose (down|rm)|canary/.test(line) ? deployed : before;
    if (line.startsWith("stack rm")) expect.soft(err, line).toContain("No release has converged yet");
    else expect.soft(state(), line).toEqual(expected);
    // The next round needs its node, and the name of a service that has left the project.
    if (line.startsWith("node")) await ok(undoing[0] ?? "");
    if (line.includes("--label-rm")) await ok("service rm shop_app");
    if (releasesOf(cluster.store, "shop")[0]?.rollbackTo) undone += 1;
  }
  expect(undone).toBeGreaterThan(35);
});

const user = (name: string) => `${name}:$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC`;

test("a deploy that changes only who may visit a site makes a release", async () => {
  const { env, release, ok, history } = await startShop();
  const web = (rule: string) => [`web: {image: a, deploy: {labels: {skep.http: "http://shop.test:80", ${rule}}}}`];
  await release(web("skep.http.allow: all"));
  await release(web("skep.http.allow: 10.0.0.0/8"));
  await ok("stack rollback --yes shop");
  await release(web("skep.http.allow: all"));
  expect((await history())[0]).toBe("4 *|converged|web");
  for (const name of ["anna", "anna", "bob"]) {
    env["KEY"] = user(name);
    await release(web("skep.http.password: key"));
  }
  expect((await history())[0]).toBe("6 *|converged|web");
});
