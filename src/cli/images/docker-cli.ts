// Runs Docker's CLI and buildx against the engine that builds. The CLI knows every kind of address, context and login.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import type { Readable } from "node:stream";
import { type ProgramEnd, runProgram } from "../../base/host/index.ts";
import { isDigest, isRecord, readAll, truncate, tryParseJson } from "../../base/index.ts";
import { CliError, ignoreCliError } from "../errors.ts";
import type { Io } from "../io.ts";
import { withoutLogins } from "../words.ts";
import { type EngineWish, engineVariables } from "./engine-choice.ts";
import { SourceLost } from "./source.ts";

type Env = Readonly<Record<string, string | undefined>>;

const outputBytesMax = 16 * 1024 * 1024;
/** The response timeout of the build engine, except during a build or an export. */
const answerMs = 120_000;
/** The time that `compose up` gives the build engine to list its builds. */
const tagsTimeoutMs = 10_000;

export interface LocalImage {
  readonly id: string;
  /** The digests of its unpacked layers. */
  readonly layers: readonly string[];
  /** `linux/arm64` */
  readonly platform: string;
  /** Whether it has a tag, or was pulled by its digest. */
  readonly isNamed: boolean;
}

export class DockerCli {
  readonly #io: Io;
  readonly #env: Env;

  private constructor(env: Env, io: Io) {
    this.#io = io;
    this.#env = env;
  }

  static async open(wish: EngineWish, io: Io): Promise<DockerCli> {
    return new DockerCli(await engineVariables(wish, io), io);
  }

  /** The settings that choose the builder. */
  get builderName(): string {
    return ["DOCKER_HOST", "DOCKER_CONTEXT", "BUILDX_BUILDER"].map((name) => this.#env[name] ?? "").join(" ");
  }

  /** Shows the program's output on stderr. False: it failed, and has said why. */
  async show(command: readonly string[], env: Env, cwd?: string): Promise<boolean> {
    const { stderr } = this.#io;
    const output = stderr.isTerminal ? 2 : "pipe";
    const child = this.#spawn(command, {
      cwd,
      env: { ...withAbsolutePaths(this.#env), ...env },
      stdio: ["ignore", output, output],
    });
    // Outside a terminal the lines go to a log, and buildx prints a repository's address with its password.
    for (const input of [child.stdout, child.stderr])
      if (input) createInterface({ input }).on("line", (line) => stderr.write(`${withoutLogins(line)}\n`));
    return (await exitCodeOf(child, command)) === 0;
  }

  /** The first of these names that the engine has. */
  async inspect(names: readonly string[]): Promise<LocalImage> {
    const { images, stderr } = await this.#inspect(names);
    if (images[0]) return images[0];
    throw new SourceLost(stderr || `cannot parse the Docker Engine's response for image ${names[0]}`);
  }

  /** Those of the images that the engine has. Never rejects. */
  async find(names: readonly string[]): Promise<readonly LocalImage[]> {
    return names.length === 0 ? [] : ((await this.#inspect(names).catch(ignoreCliError))?.images ?? []);
  }

  /** The tags of each of the images that the engine has. Empty if the engine is missing or slow. */
  async tagsOf(names: readonly string[]): Promise<readonly (readonly string[])[]> {
    const command = ["docker", "image", "inspect", "--", ...names];
    const { stdout } = await runProgram(command, { env: this.#env, timeoutMs: tagsTimeoutMs });
    const images = [tryParseJson(stdout)].flat().filter(isRecord);
    return images.map((json) => [json["RepoTags"]].flat().filter((tag) => typeof tag === "string"));
  }

  /** Removes those of the images that have lost their last name. The engine keeps an image that a container uses. */
  async removeUntagged(images: readonly LocalImage[]): Promise<void> {
    const present = await this.find([...new Set(images.map(({ id }) => id))]);
    const ids = present.flatMap(({ id, isNamed }) => (isNamed ? [] : id));
    if (ids.length > 0) await this.output(["docker", "image", "rm", "--no-prune", ...ids]).catch(ignoreCliError);
  }

  async #inspect(names: readonly string[]): Promise<{ images: readonly LocalImage[]; stderr: string }> {
    const { stdout, stderr } = await this.output(["docker", "image", "inspect", "--", ...names]);
    return { images: [tryParseJson(stdout)].flat().flatMap((json) => parseInspection(json) ?? []), stderr };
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
      throw new (/no such image|does not exist/i.test(stderr) ? SourceLost : CliError)(
        `docker image save failed: ${stderr}`,
      );
    if (result.status === "rejected") throw result.reason;
    return result.value;
  }

  async output(command: readonly string[]): Promise<ProgramEnd> {
    const { code, stdout, stderr, fault } = await runProgram(command, { env: this.#env, timeoutMs: answerMs });
    if (fault?.kind === "missing") throw notInstalled(command[0]);
    return { code, stdout: stdout.trim(), stderr: fault ? `it ${fault.text}` : truncate(stderr.trim(), 1_000) };
  }

  #spawn([program = "", ...args]: readonly string[], options: Parameters<typeof spawn>[2]): ChildProcess {
    return spawn(program, args, options);
  }
}

/** Makes Docker's settings hold in any working directory. */
function withAbsolutePaths(env: Env): Env {
  const names = ["DOCKER_CONFIG", "DOCKER_CERT_PATH", "BUILDX_CONFIG", "SSH_AUTH_SOCK", "TMPDIR"];
  return { ...env, ...Object.fromEntries(names.map((name) => [name, env[name] && resolve(env[name])])) };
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

function parseInspection(json: unknown): LocalImage | undefined {
  if (!isRecord(json)) return undefined;
  const { Id, RootFS, Os, Architecture, RepoTags, RepoDigests } = json;
  // Podman's ids have no prefix.
  const id = String(Id).replace(/^(sha256:)?/, "sha256:");
  const layers = isRecord(RootFS) ? (RootFS["Layers"] ?? []) : undefined;
  if (!isDigest(id) || !Array.isArray(layers) || !layers.every(isDigest)) return undefined;
  const isNamed = [RepoTags, RepoDigests]
    .flat()
    .some((name) => typeof name === "string" && !name.startsWith("moby-dangling@"));
  return { id, layers, platform: `${String(Os)}/${String(Architecture)}`, isNamed };
}
