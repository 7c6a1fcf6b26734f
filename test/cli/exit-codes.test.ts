// A command exits with 0 if, and only if, it did what was asked. Every command, and every flag that removes something,
// needs a row here, or a reason why it has none.
import { beforeAll, describe, expect, test } from "vitest";
import { nouns, topVerbs } from "../../src/cli/commands/index.ts";
import { startSwarm, succeeded } from "../scenarios/previews/support.ts";

const commands = [
  ...topVerbs.map((verb) => ({ name: verb.name, verb })),
  ...nouns.flatMap(({ name, verbs }) => verbs.map((verb) => ({ name: `${name} ${verb.name}`, verb }))),
];
const listed = (table: Readonly<Record<string, string>>) => Object.values(table).flatMap((list) => list.split(", "));
const file = "name: shop\nservices: {web: {image: web, volumes: [data:/data]}}\nvolumes: {data: {}}";

let swarm: Awaited<ReturnType<typeof startSwarm>>;
const run = (line: string | readonly string[]) =>
  swarm.skep(line, {
    stdin: "text",
    ...(/^(compose|stack)/.test(String(line)) && { files: { "compose.yaml": file } }),
  });

beforeAll(async () => {
  swarm = await startSwarm({ hosts: 1, hasData: true });
  await swarm.deployed("shop", file);
  await swarm.ok("backup init /mnt/backups");
});

describe("commands", () => {
  const each = (noun: string, verbs: string, rest = "") => verbs.split(", ").map((verb) => `${noun} ${verb}${rest}`);
  /** They name something that does not exist, or ask for the impossible. */
  const failing = [
    ...each("access", "revoke, update --resume, create --role nosuch", " nosuch"),
    ...each("backup", "files, forget -y, restore -y, run, snapshots, update --verify", " nosuch"),
    ...each("backup", "init nosuch, forget -y --generation 9 shop_data"),
    ...each("compose", "build, config, create, down, images, kill, logs, pause, ps, pull, push, restart", " nosuch"),
    ...each("compose", "rm -f, run, start, stats --no-stream, stop, top, unpause, up -d, volumes, wait", " nosuch"),
    ...each("compose", "cp nosuch:/a -, exec nosuch true, export nosuch, port web 1, scale nosuch=1"),
    ...["config", "secret"].flatMap((noun) => [
      ...each(noun, "history, inspect, prune, rm, rollback", " nosuch"),
      ...each(noun, "create a/b -, rotate nosuch -"),
    ]),
    ...each("job", "history, logs, pause, resume, run", " nosuch"),
    ...each("network", "inspect, rm, create --subnet nosuch", " nosuch"),
    ...each("node", "demote, inspect, promote, ps, rm, stats, update", " nosuch"),
    "notify test",
    ...each("registry", "login nosuch.test, logout nosuch.test"),
    ...each("service", "explain, history, inspect, logs, pause, plan, promote, ps, rebalance, restart", " nosuch"),
    ...each("service", "resume, rm, rollback, run, stats, update", " nosuch"),
    ...each("service", "exec nosuch true, port-forward nosuch 80, scale nosuch=1"),
    "service create -d --no-resolve-image --secret nosuch web",
    ...each("site", "logs, maintenance on, retry", " nosuch.test"),
    ...each("stack", "cancel, export, history, logs, ps, restart, rollback -y, start, stop", " nosuch"),
    ...each("stack", "config -c nosuch, deploy -c nosuch shop, plan -c nosuch shop"),
    ...each("swarm", "join-token nosuch, update --notify-secret nosuch"),
    "system end-drill",
    ...each("volume", "dismiss, forget -y, inspect, rm", " nosuch"),
    ...each("volume", "backup -o - nosuch, move nosuch w1, move shop_data nosuch, restore nosuch, convert nosuch a"),
    ...each("volume", "rm --node nosuch shop_data, prune -f --node nosuch"),
  ];
  /** They list or remove whatever there is. */
  const succeeding = [
    ...["access", "backup", "compose", "config", "image", "job", "network", "node"].map((noun) => `${noun} ls`),
    ...["registry", "secret", "service", "site", "stack", "volume"].map((noun) => `${noun} ls`),
    ...["access whoami", "audit", "backup kept", "compose events --until 0s", "compose version", "system history"],
    ...each("completion", "bash, fish, zsh"),
    "image prune -f",
    // As in Docker, these only print a message.
    ...["stack rm nosuch", "stack erase nosuch", "stack services nosuch"],
  ];
  const withoutRow = {
    "needs a host or its engine":
      "daemon, doctor, info, version, image push, network prune, node add, swarm ca, swarm init, swarm join, swarm leave, swarm unlock, " +
      "swarm unlock-key, swarm upgrade, system backup, system info, system restore, move back, move check, move copy, " +
      "move finish, move reopen, move start, move status",
    "runs until it is interrupted": "top, ui",
    "reports the swarm's problems, and ./problems has a row for each": "system status",
    "would end the backups that other rows need": "backup off",
  };

  test("each has a row, or a reason why it has none", () => {
    const lines = [...failing, ...succeeding, ...listed(withoutRow)];
    const names = [...commands.map(({ name }) => name), "service new"];
    expect(names.filter((name) => !lines.some((line) => `${line} `.startsWith(`${name} `)))).toEqual(["service new"]);
  });

  test("fail with a reason if they cannot do what was asked, and otherwise succeed", async () => {
    const wrong: unknown[] = [];
    for (const line of [...failing, ...succeeding]) {
      const { exit, err } = await run(line);
      const hasFailed = exit !== 0 && err !== "" && !/unknown (command|flag)|Usage:/.test(err);
      if (failing.includes(line) ? !hasFailed : exit !== 0) wrong.push({ line, exit, err });
    }
    expect(wrong).toEqual([]);
  });
});

interface Removal {
  /** The flags that give the service two such entries, of which the rows name the first. */
  readonly has: readonly string[];
  /** A text that is in the spec as long as the first entry is, and one for the second. */
  readonly traces: readonly [string, string];
  readonly removes: readonly string[];
  /** Each value is refused with advice that removes the entry. */
  readonly misnames?: readonly string[];
  /** A value that names nothing, and its exit code. */
  readonly absent: readonly [string, 0 | 1];
}

const twice = (flag: string, ...values: readonly string[]) => values.flatMap((value) => [`--${flag}`, value]);
const pairs = (flag: string, key = "gone"): Removal => ({
  has: twice(flag, `${key}=a=b`, "net.kept=1"),
  traces: [key, "net.kept"],
  removes: [key, `${key}=a=b`],
  misnames: [key.toUpperCase(), `${key}=other`],
  absent: ["nosuch", 0],
});
const files = (kind: string): Removal => ({
  has: twice(kind, "src=shop_gone,target=/etc/token", "kept"),
  traces: ["shop_gone", "kept"],
  removes: ["shop_gone", "SHOP_GONE", `id:${kind}:shop_gone`],
  misnames: ["gone", "token", "/etc/token", "src=shop_gone,target=/etc/token"],
  absent: ["nosuch", 1],
});
const port = (text: string, removes: readonly string[], misnames: readonly string[]): Removal => ({
  has: twice("publish", text, "9090:90"),
  traces: ["8080", "9090"],
  removes,
  misnames,
  absent: ["70", 1],
});

const removals: readonly (readonly [flag: string, Removal])[] = [
  ["config-rm", files("config")],
  ["secret-rm", files("secret")],
  ["env-rm", pairs("env")],
  ["label-rm", pairs("label")],
  ["container-label-rm", pairs("container-label")],
  ["sysctl-rm", pairs("sysctl", "net.gone")],
  ["label-rm", { ...pairs("container-label"), removes: [], misnames: ["gone"] }],
  ["container-label-rm", { ...pairs("label"), removes: [], misnames: ["gone"] }],
  ["publish-rm", port("8080:80", ["80", "80/TCP", "8080:80", "target=80", "79-81"], ["8080", "80/udp", "8080:8080"])],
  ["publish-rm", port("8080:80/udp", ["80/udp", "8080:80/udp"], ["80", "8080:80", "8080/udp"])],
  // https://github.com/moby/moby/issues/46921
  ["publish-rm", port("mode=host,published=8080,target=80", ["80", "8080:80"], ["8080", "mode=ingress,target=80"])],
  ["publish-rm", port("127.0.0.1:8080:80", ["80", "127.0.0.1:8080:80"], ["8080"])],
  [
    "constraint-rm",
    {
      has: twice("constraint", "node.labels.a == gone", "node.labels.b==kept"),
      traces: ["gone", "kept"],
      removes: ["node.labels.a == gone", "node.labels.a==gone"],
      misnames: ["node.labels.a", "node.labels.a=gone", "node.labels.a==GONE"],
      absent: ["node.labels.a==other", 0],
    },
  ],
  [
    "device-rm",
    {
      has: twice("device", "/dev/gone:/dev/inner:r", "a.test/x=kept"),
      traces: ["gone", "kept"],
      removes: ["/dev/gone", "/dev/inner", "/dev/gone/", "/dev/gone:/dev/inner", "/dev/gone:/dev/inner:r"],
      absent: ["gone", 1],
    },
  ],
  [
    "device-cgroup-rule-rm",
    {
      has: twice("device-cgroup-rule", "c 189:* rw", "b 8:0 r"),
      traces: ["189:", "8:0 r"],
      removes: ["c 189:* rw", "c  189:* rw "],
      absent: ["c 189:*", 1],
    },
  ],
  [
    "dns-rm",
    {
      has: twice("dns", "fd00::53", "10.9.9.9"),
      traces: ["fd00::53", "10.9.9.9"],
      removes: ["fd00::53", "FD00:0::0053"],
      absent: ["10.9.9.1", 0],
    },
  ],
  [
    "dns-option-rm",
    {
      has: twice("dns-option", "ndots:2", "rotate"),
      traces: ["ndots", "rotate"],
      removes: ["ndots:2", "ndots"],
      absent: ["ndots:3", 0],
    },
  ],
  [
    "dns-search-rm",
    {
      has: twice("dns-search", "gone.test", "kept.test"),
      traces: ["gone", "kept"],
      removes: ["gone.test", "Gone.test."],
      absent: ["a.test", 0],
    },
  ],
  [
    "generic-resource-rm",
    {
      has: twice("generic-resource", "gone=1", "kept=1"),
      traces: ["gone", "kept"],
      removes: ["gone"],
      absent: ["gone=1", 1],
    },
  ],
  [
    "group-rm",
    { has: twice("group", "docker", "kept"), traces: ['"docker"', "kept"], removes: ["docker"], absent: ["999", 1] },
  ],
  [
    "host-rm",
    {
      has: twice("host", "gone:fd00::1", "kept:10.9.9.9"),
      traces: ["gone", "kept"],
      removes: ["gone", "GONE", "gone:fd00::1", "gone=[fd00:0::1]", "fd00::1 gone"],
      misnames: ["fd00::1"],
      absent: ["gone:10.9.9.1", 0],
    },
  ],
  [
    "mount-rm",
    {
      has: twice("mount", "src=shop_gone,dst=/srv/a/", "type=tmpfs,dst=/kept"),
      traces: ["gone", "kept"],
      removes: ["/srv/a", "/srv/a/", "//srv/./a", "src=shop_gone,dst=/srv/a", "gone:/srv/a:ro"],
      misnames: ["shop_gone", "gone", "srv/a", "src=shop_gone", "other:/srv/a"],
      absent: ["/srv", 1],
    },
  ],
  [
    "network-rm",
    {
      has: twice("network", "name=gone,alias=gone", "name=kept,alias=kept"),
      traces: ["gone", "kept"],
      removes: ["gone", "id:network:gone", "name=gone,alias=gone"],
      absent: ["shop_default", 1],
    },
  ],
  [
    "placement-pref-rm",
    {
      has: twice("placement-pref", "spread=node.labels.gone", "spread=node.labels.kept"),
      traces: ["gone", "kept"],
      removes: ["spread=node.labels.gone", "spread= node.labels.gone"],
      absent: ["spread=node.labels.a", 0],
    },
  ],
  [
    "security-opt-rm",
    {
      has: twice("security-opt", "apparmor:unconfined", "label=type:kept"),
      traces: ["apparmor", "kept"],
      removes: ["apparmor", "apparmor=unconfined", "apparmor:unconfined"],
      misnames: ["apparmor=other"],
      absent: ["seccomp", 1],
    },
  ],
  [
    "ulimit-rm",
    {
      has: twice("ulimit", "nofile=10:20", "nproc=5"),
      traces: ["nofile", "nproc"],
      removes: ["nofile", "nofile=10:20"],
      misnames: ["NOFILE", "nofile=1"],
      absent: ["core", 0],
    },
  ],
];

describe("flags that remove something", () => {
  let count = 0;
  async function create(flags: readonly string[]) {
    const name = `s${++count}`;
    succeeded(
      await run([..."service create -d --no-resolve-image --replicas 0 --name".split(" "), name, ...flags, "a"]),
    );
    const spec = async () => succeeded(await run(["service", "inspect", "-f", "{{json .Spec}}", name])).out;
    return { name, spec, update: (...more: readonly string[]) => run(["service", "update", "-d", ...more, name]) };
  }
  async function resolved(value: string): Promise<string> {
    const [prefix, kind, name] = value.split(":");
    return prefix === "id"
      ? (await swarm.ok(`${kind} inspect -f {{.${kind === "network" ? "Id" : "ID"}}} ${name}`)).out.trim()
      : value;
  }

  beforeAll(async () => {
    for (const kind of ["secret", "config"])
      for (const name of ["shop_gone", "kept"]) succeeded(await run(`${kind} create ${name} -`));
    for (const name of ["gone", "kept"]) await swarm.ok(`network create -d overlay ${name}`);
  });

  const elsewhere = {
    "have tests below":
      "access update --grant-rm, access update --stack-rm, node update --disallow, node update --label-rm, " +
      "service update --cap-drop",
    "is refused for a generation that does not exist, as a row of the commands shows": "backup forget --generation",
    "describe something new, and remove nothing that exists": "compose run --cap-drop, service create --cap-drop",
    "give a consent, so a wrong name leaves the migration refused":
      "move check --drop-anonymous, move start --drop-anonymous",
  };

  test("each has a row, or a reason why it has none", () => {
    const removes = /(^|-)(rm|remove|drop|disallow|revoke|unset|clear)(-|$)|^(Also )?(remove|revoke|drop|delete)\b/i;
    const all = commands.flatMap(({ name, verb }) =>
      Object.entries(verb.flags)
        .filter(([flag, { type, usage }]) => type.label !== "" && (removes.test(flag) || removes.test(usage)))
        .map(([flag]) => `${name.replace("service plan", "service update")} --${flag}`),
    );
    const covered = [...removals.map(([flag]) => `service update --${flag}`), ...listed(elsewhere)];
    expect(new Set(all)).toEqual(new Set(covered));
  });

  test.each(removals)("--%s (%#)", async (flag, { has, traces, removes, misnames = [], absent }) => {
    const { name, spec, update } = await create(has);
    const left = async () => (await spec().then((text) => traces.map((trace) => text.includes(trace)))).join();
    const undo = () => swarm.ok(`service rollback -d ${name}`);
    const missed = await update(`--${flag}`, absent[0]);
    expect([missed.exit, missed.err, await left()]).toEqual([
      absent[1],
      expect.stringMatching(/has no|could not find/),
      "true,true",
    ]);
    for (const value of removes) {
      const { exit, err } = await update(`--${flag}`, await resolved(value));
      expect([exit, err, await left()], value).toEqual([0, "", "false,true"]);
      await undo();
    }
    for (const value of misnames) {
      const { exit, err } = await update(`--${flag}`, value);
      expect([exit, await left()], value).toEqual([1, "true,true"]);
      const advice = /: use (--\S+) "?(.*?)"?\. Nothing was changed/.exec(err)?.slice(1) ?? [];
      expect([(await update(...advice)).exit, await left()], err).toEqual([0, "false,true"]);
      await undo();
    }
    await swarm.ok(`service rm ${name}`);
  });

  test("a script can remove the last entry twice, and replace one that is absent", async () => {
    const { update } = await create(["--secret", "kept", "--publish", "7070:70"]);
    const replace = "--secret-rm shop_gone --secret-add shop_gone --publish-rm 71 --publish-add 7171:71".split(" ");
    for (const _ of [1, 2]) expect(await update(...replace)).toMatchObject({ exit: 0, err: "" });
    const remove = "--secret-rm kept --secret-rm shop_gone --publish-rm 70-71".split(" ");
    expect(await update(...remove)).toMatchObject({ exit: 0, err: "" });
    expect(await update(...remove)).toMatchObject({ exit: 0, err: expect.stringContaining('has no secret "kept"') });
  });

  test("a refusal applies no other flag, and shows no variable's value", async () => {
    const { spec, update } = await create(["--env", "KEY=hidden"]);
    const before = await spec();
    const { exit, err } = await update("--label-add", "a=b", "--env-rm", "KEY=hidden2");
    expect([exit, err.includes("hidden"), await spec()]).toEqual([1, false, before]);
  });

  test.each([
    // https://github.com/moby/swarmkit/issues/1396
    ["-p 81:80 -p 82:80", "--publish-rm 81:80", 0, "so it removes 82:80"],
    // https://github.com/moby/moby/issues/25338
    ["-p 81:80", "--publish-rm 81", 1, "use --publish-rm 80/tcp"],
    // https://github.com/moby/moby/pull/28943
    ["-p mode=host,published=81,target=80", "--publish-rm 80 --publish-add 81:80", 0, /^$/],
    ["-p 53:53 -p 53:53/udp", "--publish-rm 53", 0, "use --publish-rm 53/udp"],
    [
      "--label com.docker.stack.namespace=shop --container-label skep.sidecar=shop_web",
      "--publish-rm 80",
      1,
      "shop_web may publish that port",
    ],
    ["-e HTTP_PROXY=a", "--env-rm http_proxy", 1, "use --env-rm HTTP_PROXY"],
    ["-e HTTP_PROXY=a", "--env-rm HTTP_PROXY --env-rm http_proxy", 0, "changes nothing"],
    ["--label tier=front", "--container-label-rm tier --label-add tier=front", 0, "changes nothing"],
    ["--gpus all", "--device-rm /dev/nvidia0", 1, "--gpus 0"],
    ["--privileged --device /dev/a", "--device-rm /dev/a", 0, "--privileged=false"],
    ["--privileged", "--cap-drop SYS_ADMIN", 0, "--privileged=false"],
    ["--cap-add NET_RAW", "--cap-drop net_raw", 0, "keeps CAP_NET_RAW"],
    ["--cap-add SYS_ADMIN", "--cap-drop ALL", 0, "keeps CAP_SYS_ADMIN"],
    ["--cap-add SYS_ADMIN", "--cap-drop SYS_ADMIN", 0, /^$/],
    ["--cap-add SYS_ADMIN", "--cap-drop ALL --cap-add SYS_ADMIN", 0, /^$/],
  ])("says what stays, and what else goes: %s, then %s", async (has, flags, exit, text) => {
    const { name, update } = await create(has.split(" "));
    expect(await update(...flags.split(" "))).toMatchObject({ exit, err: expect.stringMatching(text) });
    await swarm.ok(`service rm ${name}`);
  });

  test("of credentials, nodes and logins", async () => {
    const grants = ["site=*.test", "site=a.test", "socket=viewer", "socket=admin", "gpus"];
    await swarm.deployer("ci", ["shop", "shop-pr-1", "shop-pr-*"], grants);
    await swarm.ok("node update --allow all --label-add a=b w1");
    for (const id of ["a.test", "a.test/team", "a.test/teams"])
      succeeded(await run(`registry login --no-verify -u a --password-stdin ${id}`));
    for (const [line, exit, text] of [
      ["access update --grant-rm site ci", 1, "has no grant"],
      ["access update --grant-rm site=a.test ci", 1, 'keep "site=a.test" through "site=\\*.test"'],
      ["access update --grant-rm socket=viewer ci", 1, 'through "socket=admin"'],
      ["access update --grant-rm socket=viewer --grant-rm socket=admin ci", 0, ""],
      ["access update --grant-rm site=a.test --grant-add site=*.test ci", 0, ""],
      ["access update --stack-rm SHOP ci", 1, "has no stack"],
      ["access update --stack-rm shop-pr-1 ci", 0, "can still deploy shop-pr-1 as a preview"],
      ["node update --label-rm a=b w1", 1, "doesn't exist"],
      ["node update --disallow device w1", 125, "is not one of"],
      ["node update --disallow devices w1", 0, "still allows privileged tasks"],
      ["node update --disallow all w1", 0, /^$/],
      ["registry logout https://a.test/team/", 0, /^WARNING: the swarm is still logged in to a.test\n$/],
      ["registry logout a.test", 0, "still logged in to a.test/teams"],
      ["registry logout a.test", 1, "not logged in"],
    ] as const)
      expect(await run(line), line).toMatchObject({ exit, err: expect.stringMatching(text) });
  });
});
