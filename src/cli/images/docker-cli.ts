// Runs Docker's CLI and buildx against the engine that builds. The CLI knows every kind of address, context and login.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { type ProgramEnd, runProgram } from "../../base/host/index.js";
import { isDigest, isRecord, readAll, truncate, tryParseJson } from "../../base/index.js";
import { CliError } from "../errors.js";
import { withoutLogins } from "../words.js";
import type { World } from "../world.js";

type Env = Readonly<Record<string, string | undefined>>;

const outputBytesMax = 16 * 1024 * 1024;
/** @limit Images: wait for an answer of the engine that builds, except during a build or an export */
const answerMs = 120_000;

export interface LocalImage {
  readonly id: string;
  /** The digests of its unpacked layers. */
  readonly layers: readonly string[];
}

export class DockerCli {
  readonly #world: World;
  readonly #env: Env;

  /** `swarmHost`: the address at which this command reaches the swarm. */
  constructor({ buildHost, swarmHost }: { buildHost: string | undefined; swarmHost: string }, world: World) {
    this.#world = world;
    const { env } = world;
    const withoutHost = { ...env, DOCKER_HOST: undefined, DOCKER_TLS: undefined, DOCKER_TLS_VERIFY: undefined };
    // A build must not load a manager unless the user has asked for that.
    const local = env["DOCKER_HOST"] === swarmHost ? withoutHost : env;
    this.#env = buildHost
      ? { ...env, DOCKER_HOST: buildHost, DOCKER_CONTEXT: undefined, BUILDX_BUILDER: "default" }
      : local;
  }

  /** The command that starts buildx. @throws CliError that says what to install or start */
  async findBuildx(): Promise<readonly string[]> {
    const [engine, plugin] = await Promise.all([
      this.#output(["docker", "version", "--format", "{{.Server.Version}}"]),
      this.#output(["docker", "buildx", "version"]),
    ]);
    if (engine.code !== 0)
      throw new CliError(
        `the build needs a Docker Engine: ${engine.stderr}\nStart one, or name one with --build-host.`,
      );
    if (plugin.code === 0) return ["docker", "buildx"];
    const alone = await this.#output(["docker-buildx", "version"]).catch(() => undefined);
    if (alone?.code === 0) return ["docker-buildx"];
    throw new CliError(
      "the build needs Docker's buildx plugin. Install the package docker-buildx-plugin (Docker's repository) or docker-buildx (Debian, Ubuntu, Homebrew).",
    );
  }

  /** Shows the program's output on stderr. False: it failed, and has said why. */
  async show(command: readonly string[], env: Env): Promise<boolean> {
    const { stderr } = this.#world;
    const output = stderr.isTerminal ? 2 : "pipe";
    const child = this.#spawn(command, { env: { ...this.#env, ...env }, stdio: ["ignore", output, output] });
    // Outside a terminal the lines go to a log, and buildx prints a repository's address with its password.
    for (const input of [child.stdout, child.stderr])
      if (input) createInterface({ input }).on("line", (line) => stderr.write(`${withoutLogins(line)}\n`));
    return (await exitCodeOf(child, command)) === 0;
  }

  /** The first of these names that the engine has. */
  async inspect(names: readonly string[]): Promise<LocalImage> {
    let reason = "";
    for (const name of names) {
      const { code, stdout, stderr } = await this.#output([
        "docker",
        "image",
        "inspect",
        "--format",
        "{{json .}}",
        "--",
        name,
      ]);
      const image = code === 0 ? parseInspection(stdout) : undefined;
      if (image) return image;
      reason = stderr || `cannot read the engine's answer about the image ${name}`;
    }
    throw new CliError(reason);
  }

  /** Calls `read` with the image's tar archive. */
  async save<T>(id: string, read: (archive: Readable) => Promise<T>): Promise<T> {
    const command = ["docker", "image", "save", id];
    const child = this.#spawn(command, { env: this.#env, stdio: ["ignore", "pipe", "pipe"] });
    const ended = Promise.all([exitCodeOf(child, command), textOf(child.stderr)]);
    ended.catch(() => child.stdout?.destroy());
    const [result] = await Promise.allSettled([read(child.stdout as Readable)]);
    if (result.status === "rejected") child.kill();
    const [code, stderr] = await ended;
    if (code !== 0 && (stderr !== "" || result.status === "fulfilled") && !/broken pipe/.test(stderr))
      throw new CliError(`docker image save failed: ${stderr}`);
    if (result.status === "rejected") throw result.reason;
    return result.value;
  }

  async #output(command: readonly string[]): Promise<ProgramEnd> {
    const { code, stdout, stderr, fault } = await runProgram(command, { env: this.#env, timeoutMs: answerMs });
    if (fault?.kind === "missing") throw notInstalled(command[0]);
    return { code, stdout: stdout.trim(), stderr: fault ? `it ${fault.text}` : truncate(stderr.trim(), 1_000) };
  }

  #spawn([program = "", ...args]: readonly string[], options: Parameters<typeof spawn>[2]): ChildProcess {
    return spawn(program, args, options);
  }
}

async function exitCodeOf(child: ChildProcess, [program]: readonly string[]): Promise<number> {
  try {
    const [code] = (await once(child, "close")) as [number | null];
    return code ?? 128;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    throw notInstalled(program);
  }
}

function notInstalled(program = ""): CliError {
  return new CliError(`${program} is not installed on this machine. Install Docker's CLI and its buildx plugin.`);
}

async function textOf(stream: Readable | null): Promise<string> {
  const tooLong = (): CliError => new CliError(`docker printed more than ${outputBytesMax} bytes`);
  return stream ? (await readAll(stream, outputBytesMax, tooLong)).toString().trim() : "";
}

function parseInspection(text: string): LocalImage | undefined {
  const json = tryParseJson(text);
  const { Id: id, RootFS: root } = isRecord(json) ? json : ({} as Record<string, unknown>);
  const layers = isRecord(root) ? (root["Layers"] ?? []) : undefined;
  return isDigest(id) && Array.isArray(layers) && layers.every(isDigest) ? { id, layers } : undefined;
}
