// Finds, starts and kills a helper process that outlives the daemon, and listens on a control socket.

import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { connect, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { deletedCodeOf } from "../../base/host/index.ts";
import { firstLine } from "../network/host/programs.ts";

const startMs = 25_000;
const pollMs = 10;

export interface ProcessPlaces {
  /** Its name in `ps`. */
  readonly title: string;
  readonly controlPath: string;
  readonly pidPath: string;
}

export class LastingProcess {
  readonly #places: ProcessPlaces;
  #release: string | undefined;

  constructor(places: ProcessPlaces) {
    this.#places = places;
  }

  /** The digest of its program, and the version of Node. An upgrade of the file counts only for the next daemon. */
  async releaseOf(program: string): Promise<string> {
    const digestOf = (bytes: Buffer) => createHash("sha256").update(bytes).digest("hex").slice(0, 16);
    return (this.#release ??= `${digestOf(await readFile(program))}-${process.version}`);
  }

  /** Whether an update has replaced the process's Node, or a library such as the C library. */
  async isOutdated(): Promise<boolean> {
    const pid = Number(await readFile(this.#places.pidPath, "utf8").catch(() => ""));
    return (await deletedCodeOf(pid)).length > 0;
  }

  /** Undefined: no process listens. */
  async dial(): Promise<Socket | undefined> {
    const socket = connect(this.#places.controlPath).on("error", () => undefined);
    return await once(socket, "connect").then(
      () => socket,
      () => undefined,
    );
  }

  /** Starts the process in a session of its own, so the signals of the daemon's terminal do not reach it. */
  async start([program = "", ...words]: readonly string[], signal?: AbortSignal): Promise<Socket> {
    const child = spawn(program, words, { cwd: "/", detached: true, stdio: ["ignore", "ignore", "pipe"] });
    let stderr = "";
    let hasEnded = false;
    child.stderr.on("data", (chunk) => (stderr += String(chunk)));
    child.on("error", (error) => (stderr += error.message)).on("close", () => (hasEnded = true));
    try {
      for (let polls = 0; !hasEnded && polls * pollMs < startMs; polls += 1) {
        await sleep(pollMs, undefined, { signal });
        const socket = await this.dial();
        if (socket) return socket;
      }
      throw new Error(`the process ${this.#places.title} did not start: ${firstLine(stderr) || "it gave no reason"}`);
    } catch (error) {
      child.kill("SIGKILL");
      throw error;
    } finally {
      child.stderr.destroy();
      child.unref();
    }
  }

  /** Checks the process's name, because its id may have been given again. */
  async kill(): Promise<void> {
    const { title, pidPath } = this.#places;
    try {
      const pid = Number(await readFile(pidPath, "utf8"));
      if ((await readFile(`/proc/${pid}/comm`, "utf8")).trim() === title) process.kill(pid, "SIGKILL");
    } catch {
      // The process has ended already.
    }
  }
}
