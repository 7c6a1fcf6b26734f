// Ends commands that run beside a container's program. The engine has no call for that, and a command outlives its
// connection.

import { readdir, rm, writeFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { makeDirectories } from "../../base/host/index.ts";
import type { MarkedExecs } from "../backups/steps.ts";
import type { ExecKiller } from "../exec.ts";
import { killCommand } from "./kill-command.ts";
import { familyOf, type HostProcess, processes, processOf, read, send } from "./processes.ts";

/** Time for a failed dump to exit after SIGTERM. */
const graceMs = 5_000;
const roundMs = 100;

/**
 * A command is recognised by an environment variable that it was started with. Each tracked command also has an empty
 * file named `VARIABLE CONTAINER PID START`, which a restarted daemon finds too.
 */
export class HostExecs implements MarkedExecs, ExecKiller {
  readonly #directory: string;

  constructor(directory: string) {
    this.#directory = directory;
  }

  async track(variable: string, containerId: string, pid: number): Promise<void> {
    const found = await processOf(pid);
    if (found === undefined) return;
    await makeDirectories(this.#directory, 0o700);
    await writeFile(`${this.#directory}/${variable} ${containerId} ${pid} ${found.startTicks}`, "");
    // Called only to delete the files of commands that have ended.
    await this.#tracked(variable);
  }

  async end(variable: string): Promise<void> {
    const commands = await this.#tracked(variable);
    for (const each of await processes()) if (await isExec(each, variable)) commands.push(each);
    await endFamilies(commands);
  }

  async kill(pid: number, container: { readonly id: string; readonly pid: number }): Promise<void> {
    const command = await processOf(pid);
    // The PID may have been reused. An exec leads its own session, and is in its container's cgroup.
    if (command?.session !== pid || !(await read(pid, "cgroup")).includes(container.id)) return;
    await killCommand(command, container.pid);
  }

  /** Returns the variable's commands that still run, and forgets all that have ended. */
  async #tracked(variable: string): Promise<HostProcess[]> {
    const running: HostProcess[] = [];
    for (const name of await readdir(this.#directory).catch(() => [])) {
      const [, containerId, pid, startTicks] = name.split(" ");
      const found = await processOf(Number(pid));
      const isSame = found && found.startTicks === startTicks && found.session === found.pid;
      // After a reboot, or outside the engine's PID namespace, the ID belongs to another process.
      if (!isSame || !containerId || !(await read(found.pid, "cgroup")).includes(containerId))
        await rm(`${this.#directory}/${name}`).catch(() => undefined);
      else if (name.startsWith(variable)) running.push(found);
    }
    return running;
  }
}

/**
 * Ends children before their parents. An orphan goes to the container's first process, and PostgreSQL takes a killed
 * child for a crash of its own. Only a command that keeps starting children is killed as a whole.
 */
async function endFamilies(commands: readonly HostProcess[]): Promise<void> {
  let left = commands;
  const asked = new Set<number>();
  for (let ms = 0; left.length > 0 && ms <= 2 * graceMs; ms += roundMs) {
    left = familyOf(left, await processes());
    for (const { pid } of left) {
      // For 5 s, each process without children gets one SIGTERM, and then SIGKILL. After 10 s, parents are killed too.
      if (ms < 2 * graceMs && left.some(({ parent }) => parent === pid)) continue;
      if (ms >= graceMs || !asked.has(pid)) send(pid, ms < graceMs ? "SIGTERM" : "SIGKILL");
      asked.add(pid);
    }
    await sleep(roundMs);
  }
}

/** The engine starts a command in a new session, from outside the container. A server that a command left is not one. */
async function isExec({ pid, parent, session }: HostProcess, variable: string): Promise<boolean> {
  if (session !== pid || !`\0${await read(pid, "environ")}`.includes(`\0${variable}`)) return false;
  return (await read(pid, "cgroup")) !== (await read(parent, "cgroup"));
}
