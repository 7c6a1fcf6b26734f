// A transcript of a run, with virtual times. It shows which part wrote which field in which transaction, the messages
// on each line, and the calls of each engine.

import { TaskState } from "../../../src/gen/skep/v1/objects.ts";
import { TransferStep } from "../../../src/gen/skep/v1/transfer.ts";
import type { RowChange, View } from "../../../src/store/index.ts";
import { describe, rowName, statusText } from "./describe.ts";
import type { AgentMessageBody, ManagerMessageBody } from "./link.ts";
import { Names } from "./names.ts";
import type { Written } from "./recorder.ts";

/** The maximum number of lines kept; a long run keeps its last ones. */
const linesMax = 20_000;

export class Trace {
  readonly names = new Names();
  readonly #nowMs: () => number;
  readonly #isSilent: boolean;
  readonly #lines: string[] = [];
  /** Transactions by version, until they are seen committed. */
  readonly #written = new Map<number, Written>();
  #startMs = 0;

  /** With `isSilent` it keeps nothing. */
  constructor(nowMs: () => number, isSilent = false) {
    this.#nowMs = nowMs;
    this.#isSilent = isSilent;
  }

  get lines(): readonly string[] {
    return this.#lines;
  }

  /** Drops all lines; times now count from here. */
  begin(): void {
    this.#lines.length = 0;
    this.#startMs = this.#nowMs();
  }

  say(who: string, what: string): void {
    if (this.#isSilent) return;
    const ms = (this.#nowMs() - this.#startMs).toFixed(1).padStart(8);
    this.#lines.push(`${ms} ms  ${who.padEnd(14)}${this.names.in(what)}`.trimEnd());
    if (this.#lines.length > linesMax) this.#lines.shift();
  }

  wrote(written: Written): void {
    if (!this.#isSilent) this.#written.set(written.version, written);
  }

  /** Traces changes. Everything up to `version` is committed. */
  committed(changes: readonly RowChange[], version: number, view: View): void {
    if (this.#isSilent) return;
    this.names.learn(changes, view);
    const due = [...this.#written.keys()].filter((each) => each <= version).sort((a, b) => a - b);
    for (const each of due) {
      const written = this.#written.get(each);
      this.#written.delete(each);
      if (written) this.#recordWritten(written);
    }
  }

  onAgentMessage(host: string, message: AgentMessageBody): void {
    if (this.#isSilent) return;
    const text = agentText(message);
    if (text !== undefined) this.say(`${host} says`, text);
  }

  onManagerMessage(host: string, message: ManagerMessageBody): void {
    if (this.#isSilent) return;
    const text = managerText(message);
    if (text !== undefined) this.say(`${host} hears`, text);
  }

  #recordWritten({ part, version, changes }: Written): void {
    changes.forEach((change, at) => {
      this.say(at === 0 ? part : "", `${at === 0 ? `v${version}` : ""}`.padEnd(5) + describe(change));
    });
  }
}

/** Leaves out heartbeats and their answers, because they always come. */
function agentText(message: AgentMessageBody): string | undefined {
  switch (message.$case) {
    case "heartbeat":
      return undefined;
    case "open":
      return `session opened, holding ${message.value.tasks.length} tasks`;
    case "statuses": {
      const tasks = message.value.tasks.map(({ taskId, status }) => `${taskId} ${statusText(status)}`);
      return `report ${message.value.number}: ${tasks.join("; ")}`;
    }
    case "description":
      return "its description";
    case "attachments":
      return `attachments: ${Object.keys(message.value.attachments).length}`;
    case "usage":
      return `usage of ${message.value.tasks.length} tasks`;
    case "imageFound":
      return `has the image: ${message.value.hasImage}`;
    case "latency":
      return `latency of at most ${message.value.latency?.atMostMs ?? "unknown"} ms`;
    case "signalled":
      return `signalled, with ${message.value.errors.length} errors`;
    case "usageCopied":
      return undefined;
    case "stackErased":
      return `${message.value.data.length} volumes and directories of an erased stack`;
    case "lease":
      return `holds ${message.value.holds.length} leases, witnesses ${message.value.witnessed.length}`;
    case "containers":
      return `containers of ${message.value.serviceIds.length} services`;
    case "diskUsers":
      return `the users of ${message.value.disks.length} disks`;
    case "layers":
      return `${message.value.layers.length} written layers`;
    case "paths":
      return `${message.value.paths.length} paths`;
    case "accessLog":
      return `${message.value.lines.length} lines of the access log`;
    case "traffic":
      return `traffic of ${message.value.tasks.length} tasks`;
    case "copies":
      return `${message.value.copies.length} copies of volumes`;
    case "volumesPruned":
      return "volumes pruned";
    case "askImages":
      return `asks about images: ${message.value.keys.length}`;
    case "askVisitors":
      return `task ${message.value.taskId} does not reach ${message.value.balancers.map(({ ip }) => ip).join(", ")}`;
    case "askNodes":
      return `asks about the nodes ${message.value.nodeIds.join(", ")}`;
    case "transfer":
      return message.value.outcome && `a step of a transfer ended with a ${message.value.outcome.$case}`;
    case "goodbye":
      return "goodbye";
    case "engine":
      return message.value.silentFor ? `its engine is silent: ${message.value.error}` : "its engine answers";
    case "networksDone":
      return `networks ${message.value.number} are programmed`;
    case "sites":
      return message.value.periodMs > 0
        ? undefined
        : `sites ${message.value.applied}: ${message.value.fault || "served"}`;
    case "disks":
      return `disks: ${message.value.fault || "usable"}`;
    default:
      return message satisfies never;
  }
}

function managerText(message: ManagerMessageBody): string | undefined {
  switch (message.$case) {
    case "heartbeat":
      return undefined;
    case "welcome":
      return "welcome";
    case "assignments": {
      const { number, update, remove, firstSetComplete } = message.value;
      const updates = update.map(({ id, desiredState }) => `${id} desired ${rowName(TaskState, desiredState)}`);
      const parts = [...updates, ...remove.map((id) => `${id} removed`), ...(firstSetComplete ? ["that is all"] : [])];
      return `assignments ${number}: ${parts.join("; ")}`;
    }
    case "statuses":
      return `report ${message.value.number} is committed`;
    case "state":
      return "the cluster's state";
    case "findImage":
      return `find the image ${message.value.image}`;
    case "measureLatency":
      return `measure the latency to ${message.value.host}`;
    case "signalTasks":
      return `${message.value.action} ${message.value.taskIds.length} tasks`;
    case "copyUsage":
      return undefined;
    case "eraseStack":
      return `erase ${message.value.stack}`;
    case "lease":
      return `hold ${message.value.holds.length} leases, witness ${message.value.witnessed.length}`;
    case "listContainers":
      return `list the containers of ${message.value.stack}`;
    case "listDiskUsers":
      return "list what fills the disks";
    case "listLayers":
      return "list layers";
    case "listPaths":
      return "list paths";
    case "readAccessLog":
      return "read the access log";
    case "countTraffic":
      return "count traffic";
    case "listCopies":
      return "list volumes";
    case "nodes":
      return `removed nodes: ${message.value.removed.join(", ")}`;
    case "pruneVolumes":
      return "prune volumes";
    case "transfer":
      return `${rowName(TransferStep, message.value.step)} ${message.value.volume}`;
    case "exec":
      return "exec offered";
    case "logs":
      return `logs wanted: ${message.value.subscriptions.map(({ id }) => id).join(", ")}`;
    case "networks": {
      const parts = message.value.parts.map(({ networkId, rows, removed, gone }) =>
        gone ? `${networkId} gone` : `${networkId} +${rows.length} -${removed.length}`,
      );
      return `networks ${message.value.number}: ${parts.join("; ")}`;
    }
    case "attachments":
      return `refused attachments: ${Object.keys(message.value.refusals).length}`;
    case "sites":
      return `sites ${message.value.number}`;
    case "neededImages":
      return `needed images: ${message.value.keys.length}`;
    case "lostVisitors":
      return `task ${message.value.taskId} would lose: ${message.value.names.join(", ") || "no visitor"}`;
    case "prePulls":
      return `images to pull: ${message.value.pulls.map(({ image }) => image).join(", ") || "none"}`;
    case "refusal":
      return `refused: ${message.value.message}`;
    default:
      return message satisfies never;
  }
}
