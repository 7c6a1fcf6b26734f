// Formats a log line for people: `web.1.7y8u00yp4fld@h1    | text`. Each name is looked up only once.
import type { Service, Task } from "../../../docker/index.ts";
import { slotDetail } from "../../../model/index.ts";
import { type Client, segment, unlessNotFound } from "../../client.ts";
import { CliError } from "../../errors.ts";
import { shortId } from "../../words.ts";
import { nodeName, serviceName } from "../tasks.ts";

export type LogSource = Pick<Service, "ID" | "Spec">;

type LineFlags = Partial<
  Record<"timestamps" | "details" | "no-resolve" | "no-task-ids" | "no-trunc", boolean | undefined>
>;

export interface LineOptions {
  /** The number of digits in the highest slot. */
  readonly slotDigits?: number;
  /** A removed service cannot be looked up. */
  readonly services: readonly LogSource[];
  /** Replaces the usual prefix, and comes before the timestamp. */
  readonly prefixOf?: ((serviceId: string, slot: string) => string) | undefined;
}

const labels = {
  node: "com.docker.swarm.node.id",
  service: "com.docker.swarm.service.id",
  task: "com.docker.swarm.task.id",
  slot: slotDetail,
};

export class LogLines {
  private readonly flags: LineFlags;
  private readonly options: LineOptions;
  private readonly client: Client;
  private readonly prefixes = new Map<string, Promise<string>>();

  constructor(flags: LineFlags, options: LineOptions, client: Client) {
    this.flags = flags;
    this.options = options;
    this.client = client;
  }

  /** `text` is `[timestamp ]details line`. */
  async format(text: string): Promise<string> {
    const { timestamps, details } = this.flags;
    const parts = text.split(" ");
    const timestamp = timestamps ? `${parts.shift() ?? ""} ` : "";
    const context = new Map(new URLSearchParams(parts.shift()?.replaceAll(",", "&")));
    const line = parts.join(" ");
    if (this.options.prefixOf) return `${await this.prefix(context)}${timestamp}${line}`;
    const shown = details ? `${otherDetails(context)} ` : "";
    return `${timestamp}${await this.prefix(context)}    | ${shown}${line}`;
  }

  private prefix(context: ReadonlyMap<string, string>): Promise<string> {
    const ids = [labels.node, labels.service, labels.task].map((label) => context.get(label));
    const [node = "", service = "", task = ""] = ids;
    if (ids.includes(undefined)) throw new CliError("missing context in log line: node, service and task ids");
    const slot = context.get(labels.slot);
    return this.prefixes.getOrInsertComputed(ids.join(" "), () => this.makePrefix(node, service, task, slot));
  }

  private async makePrefix(nodeId: string, serviceId: string, taskId: string, keptSlot?: string): Promise<string> {
    const { slotDigits = 1, services, prefixOf } = this.options;
    const slot = keptSlot ?? (await this.slotOf(taskId));
    if (prefixOf) return prefixOf(serviceId, slot);
    const resolves = !this.flags["no-resolve"];
    const node = resolves ? await nodeName(this.client, nodeId) : nodeId;
    const name = services.find(({ ID }) => ID === serviceId)?.Spec.Name;
    const service = resolves ? (name ?? (await serviceName(this.client, serviceId))) : serviceId;
    const id = this.flags["no-task-ids"] ? "" : `.${this.flags["no-trunc"] ? taskId : shortId(taskId)}`;
    const padding = " ".repeat(Math.max(0, slotDigits - slot.length));
    return `${service}.${slot}${id}@${node}${padding}`;
  }

  /** A task may be deleted before its line is formatted. That is no reason to stop. */
  private async slotOf(taskId: string): Promise<string> {
    const task = await unlessNotFound(this.client.get<Task>(`/tasks/${segment(taskId)}`));
    return task ? String(task.Slot ?? 0) : "?";
  }
}

/** The logger's details, without those that name the task. */
function otherDetails(context: ReadonlyMap<string, string>): string {
  const ours: readonly string[] = Object.values(labels);
  const rest = [...context].filter(([key]) => !ours.includes(key)).sort(([a], [b]) => (a < b ? -1 : 1));
  return rest.map(([key, value]) => `${key}=${value}`).join(",");
}
