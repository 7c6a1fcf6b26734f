// Tries the undocumented behaviours that the configuration relies on, once for each `haproxy` program. Each trial has a
// process of its own on a Unix socket, and a task on loopback.

import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { readFile, rm, writeFile } from "node:fs/promises";
import { type AddressInfo, connect, type Socket } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { killGroup, makeDirectories } from "../../../base/host/index.ts";
import { messageOf, orAborted } from "../../../base/index.ts";
import { type Build, type Feature, hasFilter, stallsDuplexStreams } from "../build.ts";
import { jailDirectory, proxyFiles } from "../config.ts";
import { type Program, startInForeground, writeFiles } from "./program.ts";
import { type Trial, trials } from "./trial-cases.ts";

/** Has the program's stamp with the features that were tried, and a line for each feature that has failed. `skep doctor` reads it. */
const resultFile = "trial";
/** A trial takes less than a second on an idle host. */
const trialMs = 20_000;
const startPollMs = 10;
const socketFile = "sites.sock";
const loopback = "127.0.0.1";
const everything = { recursive: true, force: true } as const;

/** Returns why each feature has failed. Only a success is remembered, so a restarted daemon tries the others again. */
export async function tryProgram(program: Program, root: string, signal: AbortSignal): Promise<Map<Feature, string>> {
  const file = join(root, resultFile);
  const faults = new Map<Feature, string>();
  // An upgrade of Skep may add a feature.
  const head = [program.stamp, ...Object.keys(trials)].join(" ");
  if ((await readFile(file, "utf8").catch(() => "")) === `${head}\n`) return faults;
  // Tries a feature if the configuration for this HAProxy would use it. The features in `without` are off in the trial.
  const run = async (feature: Feature, isUsed: (build: Build) => boolean, without: readonly Feature[]) => {
    const failed = [...faults.keys()];
    if (!isUsed({ ...program, failed })) return;
    const tried = { ...program, failed: [...failed, ...without] };
    await runTrial(trials[feature](), tried, join(root, `trial-${feature}`), signal).catch((error: unknown) => {
      signal.throwIfAborted();
      faults.set(feature, messageOf(error));
    });
  };
  await run("filter", hasFilter, []);
  await Promise.all([
    run("reuse", hasFilter, ["grpc"]),
    run("retry", hasFilter, []),
    run("grpc", stallsDuplexStreams, ["reuse"]),
  ]);
  await writeFile(file, [head, ...faults.keys(), ""].join("\n"));
  return faults;
}

async function runTrial(trial: Trial, program: Program, root: string, signal: AbortSignal): Promise<void> {
  const { task, check } = trial;
  const directory = join(root, "1");
  const sockets: Socket[] = [];
  const open = (): Socket => {
    const socket = connect(join(directory, socketFile)).on("error", () => undefined);
    sockets.push(socket);
    return socket;
  };
  task.on("connection", (socket: Socket) => sockets.push(socket));
  let child: ChildProcess | undefined;
  try {
    await once(task.listen(0, loopback), "listening");
    await rm(root, everything);
    await makeDirectories(join(root, jailDirectory), 0o700);
    await writeFiles(directory, filesOf(trial, program));
    const exit = new AbortController();
    const onExit = (): void => exit.abort(new Error("haproxy has exited"));
    child = startInForeground(program, directory).on("error", onExit).on("exit", onExit);
    const ended = AbortSignal.any([exit.signal, signal, AbortSignal.timeout(trialMs)]);
    while (!(await listens(open()))) await orAborted(sleep(startPollMs), ended);
    await orAborted(check(open), ended);
  } finally {
    if (child) killGroup(child);
    for (const socket of sockets) socket.destroy();
    task.close();
    await rm(root, everything);
  }
}

function filesOf({ task, route: more }: Trial, program: Program): ReadonlyMap<string, string> {
  const route = {
    path: "",
    serviceId: "trial",
    port: (task.address() as AddressInfo).port,
    isH2c: false,
    isPlain: true,
  };
  const sites = [{ name: "localhost", routes: [{ ...route, ...more }], redirectTo: "", certificateId: "" }];
  const addresses = { listen: [`unix@${socketFile}`], httpPort: 0, httpsPort: 0, balancer: loopback, source: loopback };
  const facts = { ...program, ...addresses, threads: 1, connectionsMax: 16, reuseRate: 0, placeholder: "" };
  return proxyFiles({ sites, certificates: [] }, facts);
}

const listens = (socket: Socket): Promise<boolean> =>
  once(socket, "connect").then(
    () => true,
    () => false,
  );
