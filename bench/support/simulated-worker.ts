// A node with the real agent and session, but without containers. It reports each task as running at once.
// A million tasks of real workers do not fit into one machine's memory.

import { wallTime } from "../../src/base/index.ts";
import type { Assignments } from "../../src/gen/skep/v1/dispatcher.ts";
import { type NodeDescription, OverlayAbility, TaskState } from "../../src/gen/skep/v1/objects.ts";
import { Agent } from "../../src/worker/agent/agent.ts";
import { describeNode } from "../../src/worker/agent/description.ts";
import { Reporter } from "../../src/worker/agent/reporter.ts";
import { LogReaders } from "../../src/worker/logs/index.ts";
import type { WorkerModules, WorkerOptions } from "../../src/worker/worker-modules.ts";

const containerId = "c".repeat(64);

export class SimulatedWorker {
  readonly #modules: WorkerModules;
  readonly #reporter: Reporter;
  readonly #agent: Agent;
  /** The version of each running task's assignment. */
  readonly #versions = new Map<string, number>();
  #description: NodeDescription | undefined;

  constructor(options: WorkerOptions, modules: WorkerModules) {
    this.#modules = modules;
    this.#reporter = new Reporter(modules.clock);
    this.#agent = new Agent(options, {
      ...modules,
      reporter: this.#reporter,
      logs: new LogReaders(options, modules),
      known: () => [...this.#versions].map(([id, version]) => ({ id, version })),
      describe: () => this.#description,
      engineHealth: () => ({ silentFor: undefined, error: "" }),
      networks: { known: [], apply: (_change, done) => done() },
      attachments: { report: undefined, refused: () => {} },
      assigned: (assignments) => this.#apply(assignments),
      exec: () => {},
      handlers: {
        listCopies: ({ number }, { answer }) =>
          answer({ number, copies: [], error: "", removedMarks: [], keepsData: false, copyObstacle: "" }),
        pruneVolumes: () => {},
        copyUsage: () => undefined,
        listContainers: ({ number }, { answer }) => answer({ number, serviceIds: [] }),
        eraseStack: () => undefined,
        lease: () => undefined,
        listDiskUsers: ({ number }, { answer }) => answer({ number, disks: [] }),
        listLayers: () => undefined,
        signalTasks: () => undefined,
        listPaths: () => undefined,
        measureLatency: ({ number }, { answer }) => answer({ number, latency: { atLeastMs: 0, atMostMs: 0 } }),
        countTraffic: () => undefined,
        findImage: ({ number }, { answer }) => answer({ number, hasImage: true }),
        readAccessLog: () => {},
        transfer: () => {},
      },
    });
  }

  get isConnected(): boolean {
    return this.#agent.isConnected;
  }

  get running(): number {
    return this.#versions.size;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { engine, daemonFacts } = this.#modules;
    this.#description = describeNode(await engine.info(signal), daemonFacts(), OverlayAbility.create());
    await this.#agent.run(signal);
  }

  #apply({ update, remove }: Assignments): void {
    const timestamp = wallTime(this.#modules.clock.now());
    const container = { containerId, pid: 1, exitCode: 0 };
    const status = { timestamp, message: "started", err: "", container, ports: [], appliedAt: undefined };
    for (const { id, version, desiredState } of update) {
      if (desiredState < TaskState.RUNNING) continue;
      const runs = desiredState === TaskState.RUNNING;
      if (runs) this.#versions.set(id, version);
      else this.#versions.delete(id);
      this.#reporter.report(id, { state: runs ? TaskState.RUNNING : TaskState.SHUTDOWN, ...status });
    }
    for (const id of remove) {
      this.#versions.delete(id);
      this.#reporter.forget(id);
    }
  }
}
