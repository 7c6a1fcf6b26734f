// No push silently undoes a person's repair. Every command of the CLI needs a row here, or a reason why it has none.
import { expect, test } from "vitest";
import { nouns, topVerbs } from "../../../src/cli/commands/index.ts";
import { replicasOf } from "../../../src/model/index.ts";
import { specOf } from "../../../src/store/index.ts";
import { startSwarm, succeeded } from "../../scenarios/previews/support.ts";

const user = (name: string) => `${name}:$2y$05$c4WoMPo3SXsafkva.HHa6uXQZWr7oboPiC2bT/r7q1BB8I2s0BRqC`;
/** Only the proxy reads `staff` and `page`, so no spec shows their content. */
const file = `name: shop
services:
  web:
    image: web:\${TAG:-1}
    command: \${COMMAND:-serve}
    secrets: [key, shared]
    deploy:
      replicas: \${REPLICAS:-2}
      update_config: &fast {monitor: 100ms, parallelism: 0}
      labels: {skep.http: "http://shop.test:80", skep.http.password: staff, skep.http.maintenance-page: page}
  api: {image: "api:\${API:-1}", deploy: {replicas: 2, update_config: *fast, labels: {skep.canary: "1"}}}
  db: {image: "db:\${TAG:-1}", volumes: [data:/data], deploy: {update_config: *fast}}
  mail: {image: "mail:\${TAG:-1}", command: "true", deploy: {mode: replicated-job, labels: {skep.cron: "@yearly"}}}
volumes: {data: {}}
secrets: {staff: {environment: STAFF}, key: {environment: KEY}, shared: {external: true}}
configs: {page: {content: "\${PAGE:-sorry}"}}`;

async function start() {
  const swarm = await startSwarm();
  const ci = await swarm.deployer("ci", ["shop"], ["site=*.test", "secret=shared"]);
  const env: Record<string, string> = { STAFF: user("anna"), KEY: "one" };
  const run = async (line: string) =>
    succeeded(
      await swarm.skep(line, {
        stdin: user("bob"),
        env,
        ...(/^(compose|stack deploy)/.test(line) && { files: { "compose.yaml": file } }),
      }),
    );
  let number = 0;
  /** The variables stay, as the commits of a branch do. */
  const push = (commit: Record<string, string> = {}, flags = "") =>
    ci.deploy(`--auto ${++number} --prune ${flags}shop`, file, Object.assign(env, commit));
  const replicas = () => {
    const [web = expect.unreachable()] = swarm.cluster.store.table("service").by("name", "shop_web");
    return replicasOf(specOf(swarm.cluster.store, web));
  };
  succeeded(await swarm.skep("secret create shared -", { stdin: "one" }));
  succeeded(await push());
  return { ...swarm, ci, env, run, push, replicas };
}

interface Repair {
  /** Starts with the command that the row covers. */
  readonly line: string;
  /** A commit that is pushed first. */
  readonly after?: Record<string, string>;
  readonly before?: readonly string[];
  /** The push must fail with this reason. Without it, the push must succeed. */
  readonly held?: string;
  /** A command whose output the repair changes, and the push does not. Absent: the repair leaves no setting. */
  readonly kept?: string;
}

const inspect = (field: string, service = "web") => `service inspect -f {{.${field}}} shop_${service}`;
const scale = inspect("Spec.Mode.Replicated.Replicas");
const canary = { API: "2" };
const backups = "backup init /mnt/backups";
const manualDeploy = "stack deploy -d --prune --resolve-image=never shop";

const repairs: readonly Repair[] = [
  { line: "backup restore --yes shop_data", before: [backups, "backup run"] },
  { line: "compose create -y", held: "it is stopped" },
  { line: "compose kill db", held: "someone stopped shop_db" },
  { line: "compose rm -fs db", held: "someone changed shop_db (removed)" },
  { line: "compose down", held: "local removed it" },
  { line: "compose down db", held: "someone changed shop_db (removed)" },
  { line: "compose restart web", kept: inspect("Spec.TaskTemplate.ForceUpdate") },
  { line: "compose scale web=3", kept: scale },
  { line: "compose start db", before: ["compose stop db"] },
  { line: "compose stop db", held: "someone stopped shop_db" },
  { line: "compose up -d -y --scale web=3 web", kept: scale },
  {
    line: "compose up -d -y db",
    before: ["service update --env-add A=1 shop_web"],
    held: "someone changed shop_web (env)",
  },
  { line: "config create fix -", kept: "config ls -q" },
  { line: "config prune shop_page", after: { PAGE: "later" } },
  { line: "config rm fix", before: ["config create fix -"], kept: "config ls -q" },
  { line: "config rollback shop_page", after: { PAGE: "later" }, held: "local changed the config shop_page" },
  { line: "config rotate shop_page -", held: "local changed the config shop_page" },
  { line: "job pause shop_mail", kept: "job ls --format {{.NextRun}}" },
  { line: "job resume shop_mail", before: ["job pause shop_mail"], kept: "job ls --format {{.NextRun}}" },
  { line: "job run -d shop_mail" },
  { line: "network create -d overlay fix", kept: "network inspect -f {{.Id}} fix" },
  { line: "node update --availability drain w1", kept: "node inspect -f {{.Spec.Availability}} w1" },
  { line: "registry login --no-verify -u a --password-stdin docker.io", kept: "registry ls -q" },
  {
    line: "registry logout docker.io",
    before: ["registry login --no-verify -u a --password-stdin docker.io"],
    kept: "registry ls -q",
  },
  { line: "secret create fix -", kept: "secret ls -q" },
  { line: "secret prune shop_key", after: { KEY: "two" } },
  { line: "secret rm fix", before: ["secret create fix -"], kept: "secret ls -q" },
  { line: "secret rollback shop_staff", after: { STAFF: user("eve") }, held: "local changed the secret shop_staff" },
  { line: "secret rotate shop_staff -", held: "local changed the secret shop_staff" },
  { line: "secret rotate shop_key -", held: "someone changed shop_web (secrets)" },
  { line: "secret rotate shared -", kept: "secret inspect -f {{.ID}} shared" },
  {
    line: "service create -d --no-resolve-image --name shop_fix --label com.docker.stack.namespace=shop fix",
    held: "someone changed shop_fix (added)",
  },
  { line: "service pause shop_api", after: canary, held: "someone paused the update of shop_api" },
  { line: "service promote shop_api", after: canary, kept: inspect("UpdateStatus.State", "api") },
  { line: "service rebalance shop_web" },
  { line: "service restart shop_web", kept: inspect("Spec.TaskTemplate.ForceUpdate") },
  { line: "service resume -d shop_api", after: canary, before: ["service pause shop_api"] },
  { line: "service rm shop_db", held: "someone changed shop_db (removed)" },
  { line: "service rm shop_web shop_api shop_db shop_mail", held: "local removed it" },
  { line: "service rollback shop_web", after: { TAG: "2" }, held: "someone changed shop_web (image)" },
  { line: "service rollback shop_api", after: canary, held: "local rolled back shop_api" },
  // https://github.com/mortise-org/mortise/issues/490
  { line: "service scale shop_web=0", kept: scale },
  { line: "service scale shop_web=4", kept: scale },
  { line: "service update --replicas 1 shop_web", kept: scale },
  { line: "service update --label-add skep.http.sticky=true shop_web", held: "someone changed shop_web (labels)" },
  { line: "site maintenance on shop.test", kept: "site ls --format {{.State}}" },
  // Deploys of other commits and of uncommitted changes are in ../project-files/deploys.test.ts and auto.test.ts.
  { line: manualDeploy },
  { line: "stack restart shop", kept: inspect("Spec.TaskTemplate.ForceUpdate") },
  { line: "stack rm shop", held: "local removed it" },
  { line: "stack rollback --yes shop", after: { KEY: "two" }, held: "local rolled it back to release 1" },
  { line: "stack start shop", before: ["stack stop shop"] },
  { line: "stack stop shop", held: "it is stopped" },
  { line: "swarm update --task-history-limit 2", kept: "info -f {{.Swarm.Cluster.Spec.Orchestration}}" },
  { line: "volume move shop_data w1", before: ["volume move shop_data m1"], kept: "volume ls --format {{.Node}}" },
];

/** Matches a whole command, or the last word of one. */
const withoutRow: Readonly<Record<string, string>> = {
  "changes nothing":
    "ls, ps, inspect, history, logs, stats, plan, explain, info, status, version, audit, doctor, whoami, bash, fish, zsh, " +
    "compose events, compose export, stack export, compose images, compose port, compose volumes, " +
    "port-forward, config, stack services, backup files, backup kept, backup snapshots, system backup, volume backup, notify test",
  "sends the requests of other commands": "top, ui, compose run, compose wait",
  "changes the swarm, its nodes or its backups, which no deploy writes":
    "daemon, access create, access revoke, access update, backup forget, backup init, backup off, backup run, " +
    "backup update, node add, node demote, node promote, node rm, swarm ca, swarm init, swarm join, swarm join-token, " +
    "swarm leave, swarm unlock, swarm unlock-key, swarm upgrade, system end-drill, system restore, site retry, " +
    "move back, move check, move copy, move finish, move reopen, move start",
  "deletes the stack with its credentials and all that could hold a deploy": "stack erase",
  "removes only what no service uses": "image prune, network prune, network rm, volume prune, volume rm",
  "changes data or images, which no deploy restores":
    "exec, cp, service run, compose build, compose pull, compose push, image push, volume dismiss, volume forget, volume restore",
  "acts on running processes, and sets nothing": "compose pause, compose unpause",
  "ends one deploy, and sets nothing": "stack cancel",
  "needs real directories, and updates the mounts as `service update` does": "volume convert",
};

test("every command has a row, or a reason why no push can undo it", () => {
  const exempt = Object.values(withoutRow).flatMap((list) => list.split(", "));
  const commands = [
    ...topVerbs.map(({ name }) => name),
    ...nouns.flatMap(({ name, verbs }) => verbs.map((verb) => `${name} ${verb.name}`)),
  ];
  const isCovered = (command: string) =>
    repairs.some(({ line }) => `${line} `.startsWith(`${command} `)) ||
    exempt.some((each) => ` ${command}`.endsWith(` ${each}`));
  expect([...commands, "service repair"].filter((command) => !isCovered(command))).toEqual(["service repair"]);
});

test.each(repairs.map((each) => [each.line, each] as const))(
  "%s, and then a push",
  async (line, { after, before = [], held, kept }) => {
    const { cluster, env, skep, run, push } = await start();
    if (after) succeeded(await push(after, after === canary ? "-d " : ""));
    await cluster.advance(1_000);
    for (const each of before) await run(each);
    const original = kept && (await skep(kept)).out;
    await run(line);
    await cluster.advance(2_000);
    const repaired = kept && (await run(kept)).out;
    const state = () => [
      [...cluster.store.table("service").all()].map(({ specVersion }) => specVersion),
      (["secret", "config"] as const).map((kind) => [...cluster.store.table(kind).all()].map(({ number }) => number)),
    ];
    if (held) {
      const unchanged = state();
      expect(await push({ TAG: "3" })).toMatchObject({ exit: 1, err: expect.stringContaining(`is held: ${held}`) });
      expect(state()).toEqual(unchanged);
      const isShown = async () => (await skep("stack history shop", { isMerged: true })).out.includes(held);
      if (!held.endsWith("removed it")) expect(await isShown()).toBe(true);
      if (after === canary) await push({ API: "3" });
      // No deploy brings back the value that a secret's own command has replaced.
      if (line.startsWith("secret ")) Object.assign(env, { STAFF: user("carl"), KEY: "three" });
      await run(manualDeploy);
      expect(await isShown()).toBe(false);
    }
    for (const TAG of ["4", "5"].slice(0, kept === scale ? 2 : 1))
      succeeded(await push({ TAG }, after === canary ? "-d " : ""));
    if (kept) expect([repaired === original, (await run(kept)).out]).toEqual([false, repaired]);
  },
);

test("manual replicas survive a failed push, until the file or a manual deploy sets a number", async () => {
  const { run, push, replicas } = await start();
  await run("service scale shop_web=4");
  expect((await push({ COMMAND: "false", TAG: "2" }, "--rollback-on-failure ")).exit).toBe(1);
  expect(succeeded(await push({ COMMAND: "serve", TAG: "1" })).err).toContain(
    "scaled manually to 4 replicas. This deploy keeps",
  );
  expect([succeeded(await push()).out.includes("Updating"), replicas()]).toEqual([false, 4]);
  expect(succeeded(await push({ REPLICAS: "4" })).err).not.toContain("manually");
  await push({ REPLICAS: "2" });
  expect(replicas()).toBe(2);
  await run("service scale shop_web=3");
  expect([(await run(manualDeploy)).err, replicas()]).toEqual([expect.stringContaining("scales it to 2"), 2]);
});

test("a rotation holds nothing once the CI has the same content", async () => {
  const { run, push } = await start();
  await run("secret rotate shop_staff -");
  for (const name of ["bob", "eve"]) expect(await push({ STAFF: user(name) })).toMatchObject({ exit: 0 });
});

test("a job's own rollback or removal holds nothing, and a person's removal still holds days later", async () => {
  const { ci, run, push, jump } = await start();
  await push(canary, "-d ");
  await ci.ok("service rollback shop_api");
  await ci.ok("stack rm --auto 2 shop");
  succeeded(await push());
  await run("stack rm shop");
  jump(3 * 86_400_000);
  await run("stack rm --auto 1 other");
  expect((await push()).err).toContain("is held: local removed it");
});
