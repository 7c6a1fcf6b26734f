// Loads a dump into a staging copy, with a second container of the service. The service's own task runs on meanwhile.

import { childController, millis, SwarmError, sleep } from "../../base/index.ts";
import type { EngineMount } from "../../engine/index.ts";
import { PayloadDelivery, TaskAssignment } from "../../gen/skep/v1/dispatcher.ts";
import type { LoadCommand } from "../../gen/skep/v1/transfer.ts";
import { containerConfig } from "../container/config.ts";
import type { NodeFacts } from "../container/facts.ts";
import type { EngineModules } from "../engine-modules.ts";
import { listensOnTcp, type ReadSockets } from "../listeners/sockets.ts";
import type { NodePayloads } from "../payloads/node-payloads.ts";
import type { ProjectFiles } from "../project-files/project-files.ts";
import type { HostFiles } from "../volumes/copies.ts";
import type { Bytes } from "../volumes/transfer/files.ts";
import { loadContainer } from "./load-container.ts";

/** How long a load waits for its empty database to listen. */
const listenMs = 300_000;
/** The time that a loaded database has to stop. */
const stopSeconds = 300;
const pollMs = 250;
const complaintLengthMax = 400;
/** Its value is the node's id. */
const loaderLabel = "skep.backup.loader";

export interface DumpLoaderModules extends EngineModules {
  readonly nodeId: string;
  readonly node: () => NodeFacts;
  readonly payloads: Pick<NodePayloads, "of">;
  readonly projectFiles?: ProjectFiles | undefined;
  readonly files?: HostFiles | undefined;
  readonly readSockets?: ReadSockets | undefined;
}

type ReadDump = (signal: AbortSignal) => Bytes;

export class DumpLoader {
  readonly #modules: DumpLoaderModules;
  /** The names of the containers whose load is under way. */
  readonly #loading = new Set<string>();

  constructor(modules: DumpLoaderModules) {
    this.#modules = modules;
  }

  /**
   * Resolves when `copy` has the loaded database, which has stopped cleanly. Returns the paths of the service's other
   * named volumes in which it has left files. Those files are not in the copy.
   */
  async load(
    command: LoadCommand & { readonly readOnly: readonly string[] },
    copy: Omit<EngineMount, "Target">,
    read: ReadDump,
    signal: AbortSignal,
  ): Promise<readonly string[]> {
    const { engine, nodeId, node } = this.#modules;
    const task = TaskAssignment.decode(command.task);
    const name = `${task.serviceName}.load.${task.id}`;
    const payloads = this.#modules.payloads.of(task);
    payloads?.take(new Map(PayloadDelivery.decode(command.payloads).payloads.map((each) => [each.id, each])));
    const releaseFiles = this.#modules.projectFiles?.lease({ assignment: task });
    const files = releaseFiles && this.#modules.projectFiles;
    this.#loading.add(name);
    try {
      const plain = containerConfig(task, node());
      const own = (await payloads?.mountedIn(plain, signal)) ?? plain;
      const config = loadContainer(own, { ...copy, Target: command.path }, { [loaderLabel]: nodeId }, command.readOnly);
      const withFiles = await files?.mountedIn(
        config,
        { task, owner: await files.ownerOf(task, signal), signal },
        true,
      );
      const id = await engine.create(name, withFiles ?? config, signal);
      await engine.start(id, signal);
      await this.#untilListening(id, signal);
      await this.#feed(id, command.argv, read, signal);
      await this.#stop(id, signal);
      return await this.#writtenPaths(id, own.HostConfig.Mounts ?? [], signal);
    } finally {
      this.#loading.delete(name);
      // The step may have been aborted. If the engine fails, the removal of the staging copy tries again.
      await engine.remove(name, new AbortController().signal).catch(() => undefined);
      await payloads?.release();
      await releaseFiles?.();
    }
  }

  /** Removes the containers of interrupted loads. */
  async removeLeftOver(signal: AbortSignal): Promise<void> {
    const { engine, nodeId } = this.#modules;
    for (const { id, name } of await engine.list({ [loaderLabel]: nodeId }, signal))
      if (!this.#loading.has(name)) await engine.remove(id, signal);
  }

  async #writtenPaths(id: string, mounts: readonly EngineMount[], signal: AbortSignal): Promise<readonly string[]> {
    const { engine, files } = this.#modules;
    const { mounts: anonymous = [], createdMs = 0 } = (await engine.inspect(id, signal))?.anonymous ?? {};
    const written: string[] = [];
    for (const { path, directory } of anonymous) {
      if (!mounts.some(({ Source, Target }) => Source && Target === path)) continue;
      const usage = await files?.measure(directory, signal);
      // The image's own files keep their older times.
      if (usage === undefined || usage.isPartial || millis(usage.lastWrite) >= createdMs) written.push(path);
    }
    return written;
  }

  /** Waits for a TCP port. Images set a database up with a temporary server, which has only a Unix socket. */
  async #untilListening(id: string, signal: AbortSignal): Promise<void> {
    const { clock, readSockets } = this.#modules;
    for (const endMs = clock.monotonic() + listenMs; clock.monotonic() < endMs; await sleep(clock, pollMs, signal)) {
      const lists = await readSockets?.(await this.#pidOf(id, signal));
      if (lists && listensOnTcp(lists)) return;
    }
    throw await this.#failure(id, `did not listen on any TCP port within ${listenMs / 1_000} s`, signal);
  }

  async #feed(containerId: string, argv: readonly string[], read: ReadDump, signal: AbortSignal): Promise<void> {
    const { engine } = this.#modules;
    if (engine.exec === undefined) throw new SwarmError("Unimplemented", "its engine cannot load a dump");
    const life = childController(signal);
    try {
      const config = { containerId, argv, env: [], user: "", dir: "", hasInput: true, terminal: undefined };
      const command = await engine.exec(config, life.signal);
      let complaint = "";
      let hasEnded = false;
      let isUnread = false;
      const send = async (): Promise<void> => {
        for await (const chunk of read(life.signal)) {
          isUnread = hasEnded;
          if (isUnread) return;
          await command.write(chunk);
        }
        command.endInput();
      };
      const listen = async (): Promise<void> => {
        for await (const { stream, payload } of command.output)
          if (stream === "stderr") complaint = (complaint + Buffer.from(payload).toString()).slice(-complaintLengthMax);
        hasEnded = true;
        const code = await command.exitCode();
        if (code !== 0)
          throw new SwarmError("Unknown", `the load command exited with code ${code}${quoted(complaint)}`, {
            code: "bad-backup",
          });
      };
      await Promise.all([send(), listen()]);
      if (isUnread)
        throw new SwarmError("Unknown", "the load command exited before reading the whole dump", {
          code: "bad-backup",
        });
    } finally {
      life.abort();
    }
  }

  async #stop(id: string, signal: AbortSignal): Promise<void> {
    const { engine } = this.#modules;
    await this.#pidOf(id, signal);
    await engine.stop(id, stopSeconds, signal);
    const state = (await engine.inspect(id, signal))?.state;
    // A program may pass the stop signal on as its code: 130 for SIGINT, and 143 for SIGTERM.
    if (state?.kind !== "exited" || ![0, 130, 143].includes(state.exitCode))
      throw await this.#failure(id, "did not shut down cleanly, so it may not have written everything", signal);
  }

  /** Throws unless the container runs, with its data in the copy. */
  async #pidOf(id: string, signal: AbortSignal): Promise<number> {
    const { state, anonymous } = (await this.#modules.engine.inspect(id, signal)) ?? {};
    const nested = anonymous?.mounts.find(({ isNested }) => isNested);
    if (nested)
      throw new SwarmError(
        "FailedPrecondition",
        `the image declares a separate VOLUME at ${nested.path}: mount the volume there`,
        { code: "bad-backup" },
      );
    if (state?.kind === "running") return state.pid;
    throw await this.#failure(
      id,
      state?.kind === "exited" ? `exited with code ${state.exitCode}` : "has ended",
      signal,
    );
  }

  /** Makes an error with the last lines of the container's log. */
  async #failure(id: string, what: string, signal: AbortSignal): Promise<SwarmError> {
    let text = "";
    try {
      for await (const { line } of this.#modules.engine.logs(id, { follow: false, tail: 5 }, signal))
        text += `${Buffer.from(line).toString()}\n`;
    } catch {
      // The engine may keep no logs.
    }
    return new SwarmError("FailedPrecondition", `the container that loads the dump ${what}${quoted(text)}`, {
      code: "bad-backup",
    });
  }
}

function quoted(output: string): string {
  const words = output
    .slice(-complaintLengthMax)
    .replace(/\p{Cc}+/gu, " ")
    .trim();
  return words && `: ${words}`;
}
