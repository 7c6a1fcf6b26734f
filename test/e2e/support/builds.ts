// Projects with Dockerfiles, and the CLI in their folders.

import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { programPath } from "../../support/programs.js";
import { hostEnv, skepProgram } from "./daemon.js";
import type { Host } from "./host.js";
import type { Result, RunOptions } from "./process.js";

/** The three kinds of engines, for `startHosts`. */
export const engineKinds = ["", "28", "28-classic"];

export class Project {
  readonly folder: string;
  readonly #host: Host;
  readonly #env: Readonly<Record<string, string>>;

  /** `host` builds. `env` tells the CLI where the swarm is. */
  constructor(
    host: Host,
    name: string,
    env: Readonly<Record<string, string>> = { SKEP_HOST: `unix://${host.daemon.socketPath}` },
  ) {
    this.folder = join(host.folder, name);
    this.#host = host;
    this.#env = { PATH: `${dirname(programPath("docker-buildx"))}:${hostEnv["PATH"] ?? process.env["PATH"]}`, ...env };
  }

  write(files: Readonly<Record<string, string | Uint8Array>>): this {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(this.folder, name)), { recursive: true });
      writeFileSync(join(this.folder, name), content);
    }
    return this;
  }

  skep(args: readonly string[], options: RunOptions = {}): Promise<Result> {
    return this.exec([...skepProgram, ...args], options);
  }

  exec(command: readonly string[], options: RunOptions = {}): Promise<Result> {
    return this.#host.exec(this.command(command), { timeoutMs: 600_000, ...options });
  }

  /** The command in the project's folder and environment. */
  command(command: readonly string[]): readonly string[] {
    return ["env", "-C", this.folder, ...Object.entries(this.#env).map((pair) => pair.join("=")), ...command];
  }
}

/** The file's text in each running container of the service, sorted. */
export async function filesInTasks(hosts: readonly Host[], service: string, path: string): Promise<readonly string[]> {
  const texts = hosts.map(async (host) => {
    const containers = await host.containers([`com.docker.swarm.service.name=${service}`]);
    return Promise.all(
      containers.map(async ({ id }) => (await host.docker(["exec", id, "cat", path], { to: "engine" })).stdout),
    );
  });
  return (await Promise.all(texts)).flat().sort();
}

/** The bytes that the host has received from the other hosts. */
export async function receivedBytes(host: Host): Promise<number> {
  const { stdout } = await host.exec(["ip", "-json", "-stats", "link", "show", "eth0"]);
  return JSON.parse(stdout)[0].stats64.rx.bytes;
}
