// A real host with a swarm of one and a registry, on which scripts run. Each script has a folder of its own.

import { mkdirSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { programPath } from "../../../support/programs.js";
import { hostEnv } from "../../support/daemon.js";
import { layBusybox } from "../../support/images.js";
import { eventually, type Host, type Image, type Result } from "../../support/index.js";
import { registry } from "./project.js";
import type { Step } from "./script.js";

const serve = `#!/bin/sh
trap 'exit 0' TERM
mkdir -p /www/api /www/admin
for path in . api admin; do hostname > /www/$path/index.html; done
[ ! -d /data ] || hostname >> /data/starts
httpd -f -p 80 -h /www &
wait
`;

export const images: readonly Image[] = ["app:1", "app:2", "blog:1", "blog:2"].map((name) => ({
  name,
  changes: ['CMD ["/bin/serve"]', `ENV IMAGE=${name}`, ...(name.startsWith("blog") ? ["VOLUME /uploads"] : [])],
  recipe: "old-scripts-1",
  async fill(root) {
    await layBusybox(root);
    writeFileSync(join(root, "bin/serve"), serve, { mode: 0o755 });
  },
}));

const stepMsMax = 600_000;
/** A task that waits forever must not hold the script up. */
const settleMsMax = 60_000;

export class Server {
  readonly #host: Host;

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
      get: 'url=$1; shift; curl -fsS -m 5 -o /dev/null --connect-to ::127.0.0.1: "http://$url" "$@" || exit 1',
    };
    mkdirSync(join(host.folder, "bin"));
    const server = new Server(host);
    for (const [name, line] of Object.entries(commands)) server.#addCommand(name, line);
    server.installCli(program);
    writeFileSync(join(host.folder, "home/.gitconfig"), "[user]\nname = Ann\nemail = ann@example.com\n");
    host.daemon.program = program;
    await Promise.all([startRegistry(host), host.startDaemon()]);
    await host.skep(["swarm", "init", "--advertise-addr", host.address, "--dispatcher-heartbeat", "20s"]);
    return server;
  }

  installCli(program: readonly string[]): void {
    this.#addCommand("skep", `exec ${program.join(" ")} "$@"`);
  }

  /** The ids of the stack's running containers. */
  async containers(stack: string): Promise<readonly string[]> {
    return (await this.#host.containers([`com.docker.stack.namespace=${stack}`])).map(({ id }) => id).sort();
  }

  /** Runs a step in the script's folder. After a change it waits until the stack is at rest. */
  async run(script: string, { setUp, line, stack, reads }: Step): Promise<Result> {
    const root = join(this.#host.folder, "scripts", script);
    for (const name of ["certs", "remote"]) mkdirSync(join(root, name), { recursive: true });
    writeFileSync(join(root, "certs/ca.pem"), "a certificate\n");
    const socket = `unix://${this.#host.daemon.socketPath}`;
    const PATH = `${this.#host.folder}/bin:${hostEnv["PATH"] ?? process.env["PATH"]}`;
    const env = { PATH, ROOT: root, STACK: stack, SKEP_HOST: socket, DOCKER_HOST: socket };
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

async function startRegistry(host: Host): Promise<void> {
  const server = resolve("test/e2e/support/registry-server.mjs");
  const command = [process.execPath, server, "5000", join(host.folder, "registry"), ""];
  await host.start(command, join(host.folder, "registry.log"));
  await eventually(() => host.exec(["curl", "-f", `http://${registry}/v2/`]), {
    what: "the registry answers",
    withinMs: 60_000,
  });
  for (const { name } of images) {
    await host.docker(["tag", name, `${registry}/${name}`], { to: "engine" });
    await host.docker(["push", `${registry}/${name}`], { to: "engine" });
  }
}
