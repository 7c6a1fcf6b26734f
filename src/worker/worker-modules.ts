// The dependencies that the daemon passes to its worker.

import type { Environment } from "../base/index.ts";
import type { Engine } from "../engine/index.ts";
import type { SessionState } from "../gen/skep/v1/dispatcher.ts";
import type { LocalUsageCopy } from "../model/index.ts";
import type { AgentOptions } from "./agent/agent.ts";
import type { DaemonFacts } from "./agent/description.ts";
import type { Connection } from "./agent/session.ts";
import type { ApiSocket } from "./container/api-socket.ts";
import type { WorkerHost } from "./host-modules.ts";
import type { DataPath } from "./network/index.ts";
import type { LocalState } from "./state.ts";
import type { TasksOptions } from "./tasks/tasks.ts";
import type { StartBlocker } from "./volumes/write-gate.ts";

export interface WorkerOptions extends Omit<TasksOptions, "name">, AgentOptions {
  /** The boot in which the node last had a session, if that is known. */
  readonly sessionBootId?: string | undefined;
  /** The maximum number of creates and starts at once. Absent: it depends on the engine's processors. */
  readonly startsMax?: number;
}

export interface WorkerModules extends Environment, Partial<WorkerHost> {
  /** Returns the copy of the manager on this host, if there is one. */
  readonly usageCopy?: () => LocalUsageCopy | undefined;
  readonly engine: Engine;
  readonly dataPath?: () => DataPath;
  /** The addresses at which this node has reached a manager. */
  readonly managerHosts?: (nodeId: string) => readonly string[];
  /** Why the manager on this host lets no task that writes data start. */
  readonly dataHold?: () => StartBlocker | undefined;
  readonly state: LocalState;
  readonly apiSocket?: ApiSocket | undefined;
  /**
   * Opens a stream to the manager that most likely leads; rejects with a clear error. Ends when the signal is aborted.
   */
  readonly connect: (signal: AbortSignal, timeoutFactor: number) => Promise<Connection>;
  /** The daemon's part of the node's description, read for every session. */
  readonly daemonFacts: () => DaemonFacts;
  /** The cluster's state from the leader: this node's row, the managers, the root certificate. */
  readonly stateChanged: (state: SessionState) => void;
  /** A manager that does not lead names the leader; empty: it knows none. */
  readonly leaderIs: (addr: string) => void;
  /** The node was removed from the cluster and its containers are gone. */
  readonly removed: (message: string) => void;
  /** The leader refused this host as a duplicate. Later workers must get the message as `duplicateError`. */
  readonly duplicated?: (message: string) => void;
}
