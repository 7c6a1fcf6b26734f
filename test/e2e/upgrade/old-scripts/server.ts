// A swarm on real hosts. Scripts run on its manager, each in its own directory. It has one node until `addWorker`.

import { chmodSync, mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { programPath } from "../../../support/programs.js";
import { hostEnv } from "../../support/daemon.js";
import { layBusybox } from "../../support/images.js";
import { eventually, type Host, type Image, type Result } from "../../support/index.js";
import { join as joinSwarm } from "../../support/swarm.js";
import { registry } from "./project.js";
import type { Step } from "./script.js";
import { viewProgram } from "./view.js";

const serve = `#!/bin/sh
trap 'exit 0' TERM
mkdir -p /www/api /www/admin
for path in . api admin; do hostname > /www/$path/index.html; done
[ ! -d /data ] || hostname >> /data/starts
httpd -f -p 80 -h /www &
wait
`;

export const images: readonly Image[] = ["app:1", "app:2", "blog:1", "blog:2", "nonroot:1", "nonroot:2", "wiki:1"].map(
  (name) => ({
    name,
    changes: [
      'CMD ["/bin/serve"]',
      `ENV IMAGE=${name}`,
      ...(/blog|wiki/.test(name) ? ["VOLUME /uploads"] : []),
      ...(/nonroot|wiki/.test(name) ? ["USER 1000:1000"] : []),
    ],
    recipe: "old-scripts-2",
    async fill(root) {
      await layBusybox(root);
      writeFileSync(join(root, "bin/serve"), serve, { mode: 0o755 });
      writeFileSync(join(root, "bin/task-view"), viewProgram, { mode: 0o755 });
      for (const path of ["www", "uploads"]) {
        mkdirSync(join(root, path), { recursive: true });
        chmodSync(join(root, path), 0o777);
      }
    },
  }),
);

const stepMsMax = 600_000;
/** A task that waits forever must not hold the script up. */
const settleMsMax = 60_000;

export class Server {
  readonly #host: Host;
  #worker: Host | undefined;

  private constructor(host: Host) {
    this.#host = host;
  }

  /** `program` is the daemon and `skep`. `oldProgram` is `old-skep`. */
  static async start(host: Host, program: readonly string[], oldProgram: readonly string[]): Promise<Server> {
    const commands = {
      "old-skep": `exec ${oldProgram.join(" ")} "$@"`,
      docker: `exec ${programPath("docker-29")} "$@"`,
      // Only this command sees the checkout in the folder `remote`. The node does not.
      "on-laptop": `exec unshare --mount sh -ec 'mount --bind . ../remote; cd ../remote; exec "$@"' - "$@"`,
      // `retag IMAGE FROM TO` moves a tag in the registry, as a build on another machine does.
      retag: `at=http://${registry}/v2/$1/manifests; type=$(curl -fsS -o manifest -w '%{content_type}' $at/$2) && curl -fsS -X PUT -H "Content-Type: $type" --data-binary @manifest $at/$3`,
      get: 'url=$1; shift; curl -fsS -m 5 -o /dev/null --connect-to ::127.0.0.1: "http://$url" "$@" || exit 1',
    };
    mkdirSync(join(host.folder, "bin"));
    const server = new Server(host);
    for (const [name, line] of Object.entries(commands)) server.#addCommand(name, line);
    server.installCli(program);
    writeFileSync(join(host.folder, "home/.gitconfig"), "[user]\nname = Ann\nemail = ann@example.com\n");
    host.daemon.program = program;
    await Promise.all([startRegistry(host, host).then(() => pushImages(host)), host.startDaemon()]);
    await host.skep(["swarm", "init", "--advertise-addr", host.address, "--dispatcher-heartbeat", "20s"]);
    return server;
  }

  /** The worker runs the manager's version, and has the same registry but none of the projects. */
  async addWorker(worker: Host): Promise<void> {
    const scripts = join(this.#host.folder, "scripts");
    mkdirSync(scripts, { recursive: true });
    await worker.exec(["mount", "-t", "tmpfs", "-o", "mode=755", "none", scripts]);
    worker.daemon.program = this.#host.daemon.program;
    await Promise.all([startRegistry(worker, this.#host), worker.startDaemon()]);
    await joinSwarm(worker, this.#host, "worker");
    this.#worker = worker;
  }

  async removeWorker(): Promise<void> {
    if (this.#worker === undefined) return;
    await this.#worker.skep(["swarm", "leave", "--force"]);
    await this.#host.skep(["node", "rm", "--force", this.#worker.name]);
    await this.#host.skep(["node", "update", "--availability", "active", this.#host.name]);
    this.#worker = undefined;
  }

  installCli(program: readonly string[]): void {
    this.#addCommand("skep", `exec ${program.join(" ")} "$@"`);
  }

  /** The ids of the stack's running containers. */
  async containers(stack: string): Promise<readonly string[]> {
    return (await this.#containersOf(stack)).map(({ id }) => id).sort();
  }

  /** Runs a step in the script's folder. After a change it waits until the stack is at rest. */
  async run(script: string, { kind, setUp, line, stack, reads }: Step): Promise<Result> {
    if (reads === "view") return this.#inEachTask(stack, line);
    if (kind === "daemon restart") await this.#restartDaemon();
    const root = join(this.#host.folder, "scripts", script);
    for (const name of ["certs", "remote"]) mkdirSync(join(root, name), { recursive: true });
    writeFileSync(join(root, "certs/ca.pem"), "a certificate\n");
    const socket = `unix://${this.#host.daemon.socketPath}`;
    const PATH = `${this.#host.folder}/bin:${hostEnv["PATH"] ?? process.env["PATH"]}`;
    const nodes = { MANAGER: this.#host.name, WORKER: this.#worker?.name ?? "" };
    const env = { ...nodes, PATH, ROOT: root, STACK: stack, SKEP_HOST: socket, DOCKER_HOST: socket };
    const shell = (lines: string) => ["sh", "-ec", `cd "$ROOT"\n${lines}`];
    if (setUp) await this.#host.exec(shell(setUp), { env });
    const result = await this.#host.exec(shell(line), { env, mayFail: true, timeoutMs: stepMsMax });
    if (!reads) await this.#settle(stack);
    return result;
  }

  async removeServices(stack: string): Promise<void> {
    for (const { ID } of await this.#list<Listed>("services", stack))
      await this.#host.daemon.http.ok("DELETE", `/services/${ID}`);
  }

  get #nodes(): readonly Host[] {
    return this.#worker ? [this.#host, this.#worker] : [this.#host];
  }

  async #containersOf(stack: string) {
    const on = async (host: Host) =>
      (await host.containers([`com.docker.stack.namespace=${stack}`])).map((each) => ({ ...each, host }));
    return (await Promise.all(this.#nodes.map(on))).flat();
  }

  /** Merges the output of a program in all running containers. A container that has just exited adds nothing. */
  async #inEachTask(stack: string, program: string): Promise<Result> {
    const outputs = (await this.#containersOf(stack)).map(async ({ host, id, labels }) => {
      const { code, stdout } = await host.docker(["exec", id, program], { to: "engine", mayFail: true });
      const service = labels["com.docker.swarm.service.name"]?.slice(stack.length + 1);
      return code === 0
        ? stdout
            .trim()
            .split("\n")
            .map((line) => `${service} ${line}`)
        : [];
    });
    return { code: 0, stdout: [...new Set((await Promise.all(outputs)).flat())].sort().join("\n"), stderr: "" };
  }

  async #restartDaemon(): Promise<void> {
    await this.#host.killDaemon("SIGTERM");
    await this.#host.startDaemon();
    for (const { name, daemon } of this.#nodes) {
      const hasSession = async () => !(await daemon.http.ok("GET", "/skep/v1/status")).text.includes("no session");
      await eventually(hasSession, { what: `${name} has a session`, withinMs: 90_000, everyMs: 300 });
    }
  }

  #addCommand(name: string, line: string): void {
    writeFileSync(join(this.#host.folder, "bin", name), `#!/bin/sh\n${line}\n`, { mode: 0o755 });
  }

  async #settle(stack: string): Promise<void> {
    const end = performance.now() + settleMsMax;
    for (let calm = 0; calm < 2; await sleep(200)) {
      calm = (await this.#isAtRest(stack)) ? calm + 1 : 0;
      if (performance.now() > end) return console.log(`${this.#host.name}: ${stack} does not come to rest`);
    }
  }

  /** No update goes on, each service runs or has failed, and no other container runs. */
  async #isAtRest(stack: string): Promise<boolean> {
    const [services, tasks, containers] = await Promise.all([
      this.#list<Listed>("services", stack),
      this.#list<Task>("tasks", stack),
      this.containers(stack),
    ]);
    const runs = ({ DesiredState, Status }: Task) => DesiredState === "running" && Status.State === "running";
    const isAtRest = ({ ID, Spec, UpdateStatus }: Listed): boolean => {
      const own = tasks.filter(({ ServiceID }) => ServiceID === ID);
      const current = own.filter((task) => isOf(task, Spec));
      const hasFault = current.some(({ Status }) => ["failed", "rejected"].includes(Status.State));
      if (["updating", "rollback_started"].includes(UpdateStatus?.State ?? "")) return false;
      if (UpdateStatus?.State.endsWith("paused") || (hasFault && !current.some(runs))) return true;
      return current.filter(runs).length === Spec.Mode.Replicated?.Replicas || !Spec.Mode.Replicated;
    };
    return services.every(isAtRest) && containers.length === tasks.filter(runs).length;
  }

  async #list<T>(what: string, stack: string): Promise<readonly T[]> {
    const filters = encodeURIComponent(JSON.stringify({ label: [`com.docker.stack.namespace=${stack}`] }));
    return (await this.#host.daemon.http.ok("GET", `/${what}?filters=${filters}`)).json as readonly T[];
  }
}

interface TaskSpec {
  readonly ContainerSpec: { readonly Image: string; readonly Args?: readonly string[] };
}

interface Listed {
  readonly ID: string;
  readonly Spec: {
    readonly Mode: { readonly Replicated?: { readonly Replicas: number } };
    readonly TaskTemplate: TaskSpec;
  };
  readonly UpdateStatus?: { readonly State: string };
}

interface Task {
  readonly ServiceID: string;
  readonly Spec: TaskSpec;
  readonly DesiredState: string;
  readonly Status: { readonly State: string };
}

/** Whether the task has the service's image and command, which are what a script breaks. */
function isOf(task: Task, { TaskTemplate }: Listed["Spec"]): boolean {
  const key = ({ ContainerSpec: { Image: image, Args } }: TaskSpec) => [image, Args].join();
  return key(task.Spec) === key(TaskTemplate);
}

async function startRegistry(host: Host, storage: Host): Promise<void> {
  const server = resolve("test/e2e/support/registry-server.mjs");
  const command = [process.execPath, server, "5000", join(storage.folder, "registry"), ""];
  await host.start(command, join(host.folder, "registry.log"));
  await eventually(() => host.exec(["curl", "-f", `http://${registry}/v2/`]), {
    what: "the registry answers",
    withinMs: 60_000,
  });
}

async function pushImages(host: Host): Promise<void> {
  for (const image of images) {
    const { name } = image;
    await host.importImage(image);
    await host.docker(["tag", name, `${registry}/${name}`], { to: "engine" });
    await host.docker(["push", `${registry}/${name}`], { to: "engine" });
  }
}
