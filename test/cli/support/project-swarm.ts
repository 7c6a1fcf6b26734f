// A swarm of one host in memory, with a registry, project files and one-off tasks, and a laptop that deploys to it.

import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { expect } from "vitest";
import { sleep } from "../../../src/base/index.ts";
import type { Engine } from "../../../src/engine/index.ts";
import type { SimCluster } from "../../simulator/cluster/index.ts";
import { newDirectory, writeTree } from "../../support/project-files.ts";
import { startServer } from "../volumes/server.ts";
import { commandLineOf, transportOf } from "./cluster.ts";
import { answer } from "./io.ts";

export type Swarm = Awaited<ReturnType<typeof startSwarm>>;

export interface Container {
  readonly id: string;
  /** It changes with each task of the container. */
  readonly name: string;
  readonly service: string;
  /** With its digest. */
  readonly image: string;
  readonly env: readonly string[];
  readonly isHealthy: boolean;
  readonly isPaused: boolean;
  readonly volumes: readonly string[];
  /** The host's paths that it mounts. */
  readonly paths: readonly string[];
  /** The N of the text `version N` in each mounted directory of the project, by the mount's target. */
  readonly files: Readonly<Record<string, string | undefined>>;
}

export const digestOf = (build: number): string => `sha256:${String(build).padStart(64, "0")}`;

export async function startSwarm() {
  const { cluster, host, sent, write } = await startServer({ isManager: true });
  const root = newDirectory();
  /** `build`: the one that the registry has under every tag. It lacks the repository `missing`. */
  const registry = { build: 1 };
  const lookUp = (image: string) =>
    image.includes("missing")
      ? answer(404, { message: "manifest unknown" })
      : answer(200, { Descriptor: { digest: image.split("@")[1] ?? digestOf(registry.build) } });
  // Polling for convergence takes most of a deploy's processor time.
  const onRequest = async (path: string) => (path.includes("/convergence") ? sleep(cluster.clock, 800) : undefined);
  const commandLine = commandLineOf(cluster, { registry: lookUp, onRequest });
  const transport = transportOf(cluster, false);
  const texts = new Map<string, string>();

  const describe = ({ id, name, config, phase }: (typeof host.engine.containers)[number]): Container => {
    const mounts = config.HostConfig.Mounts ?? [];
    const binds = mounts.filter(({ Type }) => Type === "bind");
    return {
      id,
      name,
      service: config.Labels["com.docker.swarm.service.name"] ?? "",
      image: config.Image,
      env: config.Env ?? [],
      isHealthy: phase.kind === "running" && phase.health?.status === "healthy",
      isPaused: phase.kind === "running" && phase.isPaused === true,
      paths: binds.map(({ Source = "" }) => Source),
      volumes: mounts.flatMap(({ Type, Source = "" }) => (Type === "volume" ? Source : [])),
      files: Object.fromEntries(binds.map(({ Source = "", Target }) => [Target, sent.versionIn(Source)])),
    };
  };
  const running = (): readonly Container[] =>
    host.engine.containers.filter(({ phase }) => phase.kind === "running").map(describe);
  const byId = (id: string) => describe(host.engine.containers.find((each) => each.id === id) ?? expect.unreachable());

  /** What each one-off task saw. */
  const runs: Container[] = [];
  /** Each container that has started, with those that ran at that moment. */
  const starts: { readonly started: Container; readonly beside: readonly Container[] }[] = [];
  /** The repositories whose containers crash half a second after their start, as if their data were broken. */
  const crashing = new Set<string>();
  const crash = (id: string) => host.engine.kill(id, "KILL", new AbortController().signal).catch(() => undefined);
  const start = host.engine.start.bind(host.engine);
  host.engine.start = async (id, signal) => {
    await start(id, signal);
    starts.push({ started: byId(id), beside: running().filter((each) => each.id !== id) });
    if (crashing.has(byId(id).image.replace(/:.*/, ""))) cluster.clock.after(500, () => void crash(id));
  };
  await allowRuns(cluster, (id) => runs.push(byId(id)));

  /** Runs a command in the directory that has the checkouts, where `-f` and `-c` name their files. */
  async function skep(line: string) {
    const words = line.split(" ").map((word) => (word.endsWith(".yaml") ? join(root, word) : word));
    const { exit, out, err } = await commandLine(words, { files: Object.fromEntries(texts), runProgram: sent.git });
    return { exit, out: out.replaceAll(`${root}/`, ""), err: err.replaceAll(`${root}/`, "") };
  }

  return {
    cluster,
    host,
    registry,
    sent,
    root,
    runs,
    starts,
    crashing,
    /** Ends a container as if its program had failed. */
    crash,
    running,
    skep,
    /** Reads a route of the API, which is cheaper than a command. */
    get: async (path: string): Promise<unknown> => {
      const { body } = await cluster.do(transport({ kind: "unix", path: "" }, { method: "GET", path, headers: {} }));
      return json(body);
    },
    /** Lets a task write a file on the host. */
    write,
    /** Writes files on the laptop, where each top directory is a Git checkout. Undefined deletes a file. */
    save: (files: Readonly<Record<string, string | undefined>>): void => {
      for (const [name, text] of Object.entries(files)) {
        const path = join(root, name);
        if (text === undefined) {
          texts.delete(path);
          rmSync(path, { force: true });
        } else {
          texts.set(path, text);
          writeTree(root, { [name]: text, [`${name.split("/")[0]}/.git/HEAD`]: "" });
        }
      }
    },
    /** Renames a directory on the laptop. */
    rename: (from: string, to: string): void => {
      renameSync(join(root, from), join(root, to));
      for (const [path, text] of [...texts]) {
        texts.delete(path);
        texts.set(path.replace(`${root}/${from}/`, `${root}/${to}/`), text);
      }
    },
    /** Runs a command that must succeed. */
    ok: async (line: string) => {
      const result = await skep(line);
      expect(result.exit, `${line}\n${result.out}${result.err}`).toBe(0);
      return result;
    },
    volumes: () =>
      host.engine.namedVolumes
        .describe([])
        .map(({ name }) => name)
        .sort(),
  };
}

/** A swarm with a checkout of the project `shop`. */
export async function startShop(services: readonly string[], rest = "") {
  const swarm = await startSwarm();
  /** Replaces the Compose file. */
  const edit = (lines: readonly string[], others = rest) =>
    swarm.save({ "shop/compose.yaml": `name: shop\nservices:\n  ${lines.join("\n  ")}\n${others}` });
  edit(services);
  const withFile = (line: string) =>
    line.replace(/^compose (?!-p|-f)/, "$&-f shop/compose.yaml ").replace(/^stack deploy/, "$& -c shop/compose.yaml");
  const containerOf = (key: string) => swarm.running().find(({ service }) => service === `shop_${key}`);
  return {
    ...swarm,
    edit,
    containerOf,
    skep: (line: string) => swarm.skep(withFile(line)),
    /** Runs commands that must succeed, and returns the result of the last. Each release has time to converge. */
    ok: async (first: string, ...others: readonly string[]) => {
      let result = await swarm.ok(withFile(first));
      for (const line of others) result = await swarm.cluster.advance(7_000).then(() => swarm.ok(withFile(line)));
      await swarm.cluster.advance(7_000);
      return result;
    },
    /** Such as `web:1 build 2`. */
    imageOf: (key: string) => containerOf(key)?.image.replace(/@sha256:0*/, " build "),
  };
}

/** Lets clients attach to one-off tasks, whose commands print nothing and exit with 0 after a second. */
async function allowRuns(cluster: SimCluster, onRun: (containerId: string) => void): Promise<void> {
  for (const host of cluster.hosts) {
    const attach: Engine["attach"] = async ({ containerId }, start) => {
      await start();
      onRun(containerId);
      const exitCode = () => sleep(cluster.clock, 1_000).then(() => 0);
      return { output: nothing(), write: async () => {}, endInput: () => {}, resize: async () => {}, exitCode };
    };
    Object.assign(host.engine, { attach });
    const connect = host.link.connect.bind(host.link);
    host.link.connect = async (...call) => ({
      ...(await connect(...call)),
      attach: (reports) => (cluster.leading ?? expect.unreachable()).execs.attach(host.nodeId, reports),
    });
    host.killDaemon();
    host.startDaemon();
  }
  await cluster.advance(5_000);
}

async function* nothing(): AsyncGenerator<never> {}
