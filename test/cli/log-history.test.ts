// Random procedures and faults on a whole cluster, against a record of every line and request. Each is returned once,
// or the command exits with 1 and names its node and its time. Without a cause of loss, the command exits with 0.

import { expect, test } from "vitest";
import { SimCluster } from "../simulator/cluster/index.ts";
import { SimDisk } from "../simulator/disk.ts";
import { SeededRandom } from "../simulator/random.ts";
import { freshSeed } from "../support/seeds.ts";
import { commandLineOf } from "./support/cluster.ts";

type Host = SimCluster["hosts"][number];

interface Written {
  readonly host: Host;
  readonly atMs: number;
  readonly text: string;
  readonly service: string;
}

class Story {
  readonly lines: Written[] = [];
  readonly requests: Written[] = [];
  readonly steps: string[] = [];
  /** Whether something happened that may cost lines. */
  mayLose = false;
  readonly skep: ReturnType<typeof commandLineOf>;
  readonly cluster: SimCluster;
  readonly #random: SeededRandom;
  #key = "web";
  #version = 0;

  constructor(cluster: SimCluster, seed: number) {
    this.cluster = cluster;
    this.skep = commandLineOf(cluster);
    this.#random = new SeededRandom(seed);
    for (const host of cluster.hosts) {
      host.diskUsedPercent = 50;
      host.logDisk = new SimDisk({ clock: cluster.clock });
      this.#recordStarts(host);
      host.killDaemon();
      host.startDaemon();
    }
  }

  readonly procedures: Readonly<Record<string, (host: Host) => Promise<unknown>>> = {
    deploy: () => this.deploy(),
    "quick deploys": async () => {
      for (const _ of [1, 2, 3]) await this.deploy();
    },
    down: () => this.skep("compose -p shop down"),
    removal: () => this.skep("stack rm -d shop"),
    rename: () => {
      this.#key = this.#key === "web" ? "api" : "web";
      return this.deploy();
    },
    restart: () => this.skep("stack restart shop"),
    drain: (host) => this.#during(`--availability drain ${host.name}`, `--availability active ${host.name}`),
    "no proxy": (host) => this.#during(`--label-add skep.http=off ${host.name}`, `--label-rm skep.http ${host.name}`),
    demotion: async () => {
      await this.skep("node promote w1");
      await this.cluster.advance(10_000);
      await this.skep("node demote w1");
    },
    "nearly full disk": (host) => this.#fill(host, 96),
    "full disk": (host) => {
      this.mayLose = true;
      return this.#fill(host, 99.9);
    },
    kill: async (host) => {
      await this.deploy("-d ");
      await this.cluster.advance(this.#random.int(4_000));
      host.killDaemon();
      await this.cluster.advance(this.#random.int(40_000));
      host.startDaemon();
    },
    "power cut": async (host) => {
      this.mayLose = true;
      host.powerOff();
      host.logDisk?.crash("torn", this.#random);
      await this.cluster.advance(this.#random.int(40_000));
      host.powerOn();
    },
    crash: async (host) => {
      for (const { id, phase } of host.engine.containers) if (phase.kind === "running") host.engine.killProcess(id);
    },
    prune: async (host) => {
      this.mayLose = true;
      host.engine.prune("containers");
    },
    "node rm": async () => {
      this.mayLose = true;
      await this.skep("node rm --force w3");
    },
  };

  async step(): Promise<void> {
    const all = Object.entries(this.procedures);
    const [name, procedure] = all[this.#random.int(all.length)] ?? expect.unreachable();
    const host = this.cluster.host(`w${1 + this.#random.int(2)}`);
    this.steps.push(`${name} (${host.name})`);
    await procedure(host);
    await this.cluster.advance(this.#random.int(15_000));
    this.#failRequests();
  }

  deploy(flags = ""): Promise<unknown> {
    const service = {
      image: "a",
      command: ["sh", "-c", `echo ${this.#key}-v${++this.#version}; sleep 9999999`],
      stop_grace_period: "1s",
      deploy: { replicas: 1 + this.#random.int(3), labels: { "skep.http": "http://a.test:80" } },
    };
    const files = { "compose.yaml": JSON.stringify({ services: { [this.#key]: service } }) };
    return this.skep(`stack deploy ${flags}--prune --resolve-image=never shop`, { files });
  }

  async #during(change: string, undo: string): Promise<void> {
    await this.skep(`node update ${change}`);
    await this.cluster.advance(15_000);
    await this.skep(`node update ${undo}`);
  }

  async #fill(host: Host, percent: number): Promise<void> {
    const disk = host.logDisk ?? expect.unreachable();
    host.diskUsedPercent = percent;
    if (percent > 99) disk.capacityBytes = 0;
    await this.cluster.advance(this.#random.int(15_000));
    this.#failRequests();
    for (const _ of [1, 2]) await this.deploy();
    host.diskUsedPercent = 50;
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    await this.cluster.advance(11_000);
  }

  #failRequests(): void {
    const atMs = Math.floor(this.cluster.clock.now());
    for (const { id, name: service } of this.cluster.store.table("service").all())
      for (const host of this.cluster.hosts.filter(({ isConnected }) => isConnected)) {
        const text = `/r${this.requests.length}`;
        host.proxy.accessLog.add([`${id} a.test ${atMs} 0 a.test 192.0.2.1 500 9 R0VU ${btoa(text)} -`]);
        this.requests.push({ host, atMs, text, service });
      }
  }

  #recordStarts(host: Host): void {
    const { engine } = host;
    const start = engine.start.bind(engine);
    engine.start = async (id, signal) => {
      const find = () => engine.containers.find((each) => each.id === id || each.name === id);
      const before = find()?.phase.kind;
      await start(id, signal);
      const [text, key] = /(web|api)-v\d+/.exec(JSON.stringify(find()?.config)) ?? [];
      if (text && before !== "running")
        this.lines.push({ host, atMs: this.cluster.clock.now(), text, service: `shop_${key}` });
    };
  }
}

/** The texts give whole seconds. One time alone is the end of a gap. */
function isNamed({ host, atMs }: Written, report: string): boolean {
  return report.split(/(?=node \w+)/).some((reason) => {
    const times = (reason.match(/\d{4}-\S+Z/g) ?? []).map(Date.parse);
    const isCovered = atMs < (times.at(-1) ?? Infinity) + 1_000 && (times.length < 2 || atMs >= (times[0] ?? 0));
    return isCovered && [host.name, host.nodeId].some((name) => reason.startsWith(`node ${name}`));
  });
}

/** The seeds 1 and 7 together find a lost name, a missing gap, a lost note of a node and a hasty deletion. */
const seeds = Array.from({ length: Number(process.env["SIM_SEEDS"] ?? 3) }, (_, at) => freshSeed(6 * at + 1));

test.each(seeds)("each line and request is returned once, or its gap is named, with seed %i", async (seed) => {
  const cluster = await SimCluster.start({ seed, hosts: 3, areManagersHosts: true, isSilent: true });
  const story = new Story(cluster, seed);
  await cluster.advance(10_000);
  await story.skep(`swarm update --task-history-limit ${1 + (seed % 3)}`);
  await story.deploy();
  let found = 0;
  const check = async (command: string, expected: readonly Written[], pattern: RegExp) => {
    const { exit, out, err } = await story.skep(command);
    const why = `${command} after ${story.steps.join(", ")}: ${err}`;
    const missing = [...expected];
    for (const [, node, text] of out.matchAll(pattern)) {
      // Of equal lines, one that no gap covers must have been returned.
      const equal = missing.filter((each) => each.host.name === node && each.text === text);
      const own = equal.find((each) => !isNamed(each, err)) ?? equal[0] ?? expect.fail(`${text} is surplus in ${why}`);
      missing.splice(missing.indexOf(own), 1);
      found += 1;
    }
    const unnamed = missing.filter((each) => exit !== 1 || !isNamed(each, err));
    expect(
      unnamed.map(({ host, text }) => `${text} on ${host.name}`),
      why,
    ).toEqual([]);
    if (!story.mayLose) expect([exit, err], why).toEqual([0, ""]);
  };
  for (let round = 0; round < 4; round++) {
    for (const _ of [1, 2, 3]) await story.step();
    await cluster.advance(30_000);
    const { lines, requests } = story;
    const web = lines.filter(({ service }) => service === "shop_web");
    await check("service logs --since 24h shop_web", web, /@(\w+) +\| (\S+)/g);
    await check("stack logs --since 24h shop", lines, /@(\w+) +\| (\S+)/g);
    await check("site logs --since 24h --status 5xx --format {{.Node}}{{.Path}} a.test", requests, /(\w+)(\/r\d+)/g);
  }
  expect(found).toBeGreaterThan(10);
});
