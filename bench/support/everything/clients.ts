// The swarms of `bench everything`, and the clients that time an operation on them. Docker Swarm has the first host.

import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Browser } from "playwright-core";
import { newPage, startBrowser, startUi } from "../../../test/e2e/support/browser.ts";
import { StorageServer } from "../../../test/e2e/support/bucket.ts";
import { eventually, type Host, type Hosts } from "../../../test/e2e/support/index.ts";
import { type Laptop, startSsh } from "../../../test/e2e/support/sshd.ts";
import { programPath } from "../../../test/support/programs.ts";
import { launcherOf } from "../one-host.ts";
import type { Version } from "../side.ts";
import type { Kind } from "./sequences.ts";
import { blog, type Stack, shop, tokenFile } from "./stacks.ts";

export type Place = "local" | "ssh";

export interface Client {
  readonly side: string;
  readonly isPeer: boolean;
  readonly kind: Kind;
  /** In milliseconds. */
  readonly time: (line: string, place: Place) => Promise<number>;
}

const oneWayMs = 25;
const withinMs = 600_000;
/** Resolves with the time from the start of the navigation until a frame that names a stack is painted. */
const noteShop = `window.shown = new Promise(function look(resolve, reject) {
  requestAnimationFrame(() => {
    const text = document.querySelector("main")?.textContent;
    if (text?.includes("shop")) setTimeout(() => resolve(performance.now()));
    else if (performance.now() > 60000) reject(new Error(location.hash + " names no stack: " + text));
    else look(resolve, reject);
  });
})`;

export async function startSides(hosts: Hosts, versions: readonly Version[]) {
  await using stack = new AsyncDisposableStack();
  const laptop = await startSsh(hosts, { delayMs: oneWayMs });
  const target = await (await StorageServer.start(hosts)).startRest();
  const browser = stack.use(await startBrowser());
  const peer = new Swarm(hosts.host(1), laptop);
  const own = versions.map((version, at) => new Swarm(hosts.host(at + 2), laptop, version));
  const deploy = async (stacks: readonly Stack[]): Promise<void> => {
    await Promise.all([peer, ...own].map((swarm) => swarm.deploy(stacks)));
  };
  await Promise.all([peer, ...own].map((swarm) => swarm.start()));
  await deploy([shop]);
  const clients = peer.clients();
  for (const swarm of own) {
    const keys = `--env-file ${target.envFile} --recovery-key-file recovery.key`;
    await swarm.shell(`${swarm.launcher} backup init ${target.url}-${swarm.name} ${keys}`);
    await swarm.shell(`${swarm.launcher} backup run`);
    clients.push(...swarm.clients(), await swarm.openDashboard(browser, stack));
  }
  return Object.assign(stack.move(), { clients, deploy });
}

class Swarm {
  readonly name: string;
  /** The `skep` command. */
  readonly launcher: string;
  readonly #host: Host;
  readonly #laptop: Laptop;
  readonly #version: Version | undefined;
  readonly #directory: string;
  /** The API's socket, and the laptop's end of a forward to it that stays open. */
  readonly #sockets: Readonly<Record<Place, string>>;

  /** Without a version, it is Docker Swarm. */
  constructor(host: Host, laptop: Laptop, version?: Version) {
    this.name = version?.name ?? "peer";
    this.launcher = (version && launcherOf(version).at(-1)) ?? "";
    this.#host = host;
    this.#laptop = laptop;
    this.#version = version;
    this.#directory = join(host.directory, "project");
    const local = version ? host.daemon.socketPath : host.engine.socketPath;
    this.#sockets = { local, ssh: join(laptop.directory, `${host.name}.sock`) };
  }

  async start(): Promise<void> {
    const { local, ssh } = this.#sockets;
    mkdirSync(this.#directory);
    this.#write(tokenFile, "token");
    this.#write(`${blog.name}.yaml`, blog.file);
    if (this.#version) {
      this.#host.daemon.program = launcherOf(this.#version);
      await this.#host.startDaemon();
    }
    await this.shell(`docker swarm init --advertise-addr ${this.#host.address}`);
    await this.#laptop.start(["ssh", "-N", "-L", `${ssh}:${local}`, this.#host.name], `${ssh}.log`);
    await eventually(() => existsSync(ssh), { what: "ssh forwards the socket", withinMs });
  }

  /** Returns when all tasks run. */
  async deploy(stacks: readonly Stack[]): Promise<void> {
    for (const { name, file } of stacks) {
      this.#write(`${name}.yaml`, file);
      await this.shell(`${this.launcher || "docker"} stack deploy -d --resolve-image never -c ${name}.yaml ${name}`);
    }
    const allRun = async (): Promise<boolean> => {
      const { stdout } = await this.shell("docker service ls --filter mode=replicated --format {{.Replicas}}");
      return stdout.split(/\n/).every((line) => /^((\d+)\/\2)?$/.test(line));
    };
    await eventually(allRun, { what: `all tasks of ${this.name} run`, withinMs, everyMs: 1_000 });
  }

  clients(): Client[] {
    const docker = (line: string) =>
      line.replace(/^compose|^/, (word) => (word ? programPath("docker-compose-2") : "docker "));
    const skep = this.#version ? (line: string) => `${this.launcher} ${line}` : docker;
    const curl = (path: string, place: Place) =>
      `curl -sSf -o /dev/null -w %{time_total} --unix-socket ${this.#sockets[place]} 'http://localhost${path}'`;
    return [
      this.#client("skep", (line, place) => this.#timeCommand(skep(line), place)),
      this.#client("docker", (line, place) => this.#timeCommand(docker(line), place)),
      this.#client("api", async (path, place) => 1_000 * Number((await this.shell(curl(path, place), place)).stdout)),
    ];
  }

  /** Each measurement reloads its page. Disposing of `stack` stops the dashboards. */
  async openDashboard(browser: Browser, stack: AsyncDisposableStack): Promise<Client> {
    const open = async (place: Place) => {
      const ui = startUi(this.#sockets[place], [], [this.launcher]);
      stack.defer(async () => {
        await ui.stop();
      });
      const { page } = await newPage(browser);
      await page.addInitScript(noteShop);
      await page.goto(await ui.nextAddress());
      await page.evaluate("shown");
      const address = page.url().replace(/#.*/, "");
      await page.goto("about:blank");
      return { page, address };
    };
    const tabs = { local: await open("local"), ssh: await open("ssh") };
    return this.#client("ui", async (hash, place) => {
      const { page, address } = tabs[place];
      await page.goto(address + hash);
      const ms = await page.evaluate<number>("shown");
      await page.goto("about:blank");
      return ms;
    });
  }

  shell(script: string, place: Place = "local") {
    const { name } = this.#host;
    const DOCKER_HOST = place === "local" ? `unix://${this.#sockets.local}` : `ssh://${name}${this.#sockets.local}`;
    const env = { DOCKER_HOST, NODE: name, LC_NUMERIC: "C", TIMEFORMAT: "%3R", NODE_EXTRA_CA_CERTS: "" };
    const command = ["env", "-C", this.#directory, "bash", "--norc", "-c", script];
    return (place === "local" ? this.#host : this.#laptop).exec(command, { env, timeoutMs: withinMs });
  }

  /** The shell takes the time, so that entering the namespaces does not count. */
  async #timeCommand(command: string, place: Place): Promise<number> {
    const { stderr } = await this.shell(`time ${command}`, place);
    return 1_000 * Number(stderr.trimEnd().split("\n").at(-1));
  }

  #client(kind: Kind, time: Client["time"]): Client {
    return { side: this.name, isPeer: this.#version === undefined, kind, time };
  }

  #write(name: string, text: string): void {
    writeFileSync(join(this.#directory, name), text);
  }
}
