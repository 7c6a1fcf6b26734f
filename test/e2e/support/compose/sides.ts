// Two hosts: Docker Compose runs a project on the first, and Skep runs it on the second.

import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { programPath } from "../../../support/programs.js";
import { skepProgram } from "../daemon.js";
import type { Host } from "../host.js";
import type { Hosts } from "../hosts.js";
import { type Result, run } from "../process.js";
import { startRegistry } from "./images.js";
import type { Project } from "./project.js";

export interface Side {
  /** The host of the containers. */
  readonly host: Host;
  /** Where this process finds the project's files. */
  readonly folder: string;
  up(project: Project): Promise<Result>;
  down(project: Project): Promise<Result>;
  /** The running containers, each with the name of its service in the file. */
  containers(project: Project): Promise<readonly (readonly [string, string])[]>;
}

/** A name server that knows no name. Without it, an engine lets each unknown name wait for seconds. */
const nameServer = `const socket = require("node:dgram").createSocket("udp4").on("message", (query, { port, address }) => {
  query.writeUInt16BE(0x8183, 2);
  socket.send(query, port, address);
}).bind(53, "127.0.0.1")`;

/** Only the first host sees files in this folder, so that host is the laptop. */
const laptopFolder = (hosts: Hosts): string => join(hosts.run.path, "laptop");

export async function prepareSides(hosts: Hosts): Promise<void> {
  const first = hosts.host(1);
  const second = hosts.host(2);
  for (const host of hosts.all) await host.start([process.execPath, "-e", nameServer], join(host.folder, "names.log"));
  for (const folder of [laptopFolder(hosts), join(first.folder, "laptop")]) mkdirSync(folder);
  await first.exec(["mount", "--bind", join(first.folder, "laptop"), laptopFolder(hosts)]);
  // In a session of its own, the daemon does not share its processor time with the commands of all seeds.
  await Promise.all([startRegistry(hosts), second.startDaemon({ before: ["setsid"] })]);
  await second.skep(["swarm", "init", "--advertise-addr", second.address]);
}

function runIn(host: Host, folder: string, command: readonly string[], env: Record<string, string>): Promise<Result> {
  return host.exec(["env", "-C", folder, ...command], { env, mayFail: true, timeoutMs: 300_000 });
}

export function composeSide(hosts: Hosts, { name }: Project): Side {
  const host = hosts.host(1);
  const folder = join(host.folder, "projects", name);
  const compose = ({ shell }: Project, ...words: string[]) =>
    runIn(host, folder, [programPath("docker-compose-2"), "--progress", "plain", ...words], {
      ...shell,
      DOCKER_HOST: `unix://${host.engine.socketPath}`,
    });
  return {
    host,
    folder,
    up: (project) => compose(project, "up", "--detach", "--remove-orphans"),
    async down(project) {
      const result = await compose(project, "down", "--volumes", "--remove-orphans");
      // Compose leaves the networks that the file no longer has, and an engine has only 30 of them.
      for (const network of ["default", "back"]) await host.engine.http.delete(`/networks/${name}_${network}`);
      return result;
    },
    containers: async () =>
      (await host.containers([`com.docker.compose.project=${name}`])).map(({ id, labels }) => [
        labels["com.docker.compose.service"] ?? "",
        id,
      ]),
  };
}

export function skepSide(hosts: Hosts, { name, isFromLaptop }: Project): Side {
  const host = hosts.host(2);
  const folder = isFromLaptop ? join(hosts.host(1).folder, "laptop", name) : join(host.folder, "projects", name);
  const [machine, seenAs] = isFromLaptop ? [hosts.host(1), join(laptopFolder(hosts), name)] : [host, folder];
  const skep = ({ shell }: Project, ...words: string[]) =>
    runIn(machine, seenAs, [...skepProgram, "stack", ...words, name], {
      ...shell,
      SKEP_HOST: `unix://${host.daemon.socketPath}`,
    });
  return {
    host,
    folder,
    async up(project) {
      if (isFromLaptop) await run(["sh", "-ec", 'cd "$0"; git init -q --template=; git add -A', folder]);
      return await skep(project, "deploy", "--prune");
    },
    down: (project) => skep(project, "rm", "--volumes"),
    containers: async ({ services }) =>
      (await host.containers([`com.docker.stack.namespace=${name}`])).map(({ id, labels }) => {
        const inSwarm = labels["com.docker.swarm.service.name"] ?? "";
        const service = services.find((each) => `${name}_${each.name.replace(".", "-")}` === inSwarm);
        return [service?.name ?? inSwarm, id];
      }),
  };
}

type Files = Readonly<Record<string, string>>;

/** Writes the files that have changed, in place, as an editor does. */
export function editFiles({ folder }: Side, before: Files, after: Files): void {
  for (const path of Object.keys(before)) if (!(path in after)) rmSync(join(folder, path));
  for (const [name, text] of Object.entries(after)) {
    const path = join(folder, name);
    if (existsSync(path) && readFileSync(path, "utf8") === text) continue;
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text, { mode: name.endsWith(".sh") ? 0o755 : 0o644 });
  }
}
