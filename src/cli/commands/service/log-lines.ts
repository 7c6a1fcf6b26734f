// Formats a log line for people: `web.1.7y8u00yp4fld@h1    | text`. Each name is looked up only once.
import type { Service, Task } from "../../../docker/index.ts";
import { slotDetail } from "../../../model/index.ts";
import { type Client, segment, unlessNotFound } from "../../client.ts";
import { CliError } from "../../errors.ts";
import { shortId } from "../../words.ts";
import { nodeName, serviceName } from "../tasks.ts";

export type LogSource = Pick<Service, "ID" | "Spec">;

type LineFlag = "timestamps" | "details" | "no-resolve" | "no-task-ids" | "no-trunc";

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

/** The returned function takes `[timestamp ]details line`. */
export function lineFormatter(flags: { [flag in LineFlag]?: boolean }, options: LineOptions, client: Client) {
  const { slotDigits = 1, services, prefixOf } = options;
  const prefixes = new Map<string, Promise<string>>();

  async function makePrefix(nodeId: string, serviceId: string, taskId: string, keptSlot?: string): Promise<string> {
    const slot = keptSlot ?? (await slotOf(taskId, client));
    if (prefixOf) return prefixOf(serviceId, slot);
    const node = flags["no-resolve"] ? nodeId : await nodeName(client, nodeId);
    const name = services.find(({ ID }) => ID === serviceId)?.Spec.Name;
    const service = flags["no-resolve"] ? serviceId : (name ?? (await serviceName(client, serviceId)));
    const id = flags["no-task-ids"] ? "" : `.${flags["no-trunc"] ? taskId : shortId(taskId)}`;
    const padding = " ".repeat(Math.max(0, slotDigits - slot.length));
    return `${service}.${slot}${id}@${node}${padding}`;
  }

  return async (text: string): Promise<string> => {
    const parts = text.split(" ");
    const timestamp = flags.timestamps ? `${parts.shift() ?? ""} ` : "";
    const context = new Map(new URLSearchParams(parts.shift()?.replaceAll(",", "&")));
    const [node, service, task, slot] = Object.values(labels).map((label) => context.get(label));
    if (!node || !service || !task) throw new CliError("missing context in log line: node, service and task ids");
    const prefix = await prefixes.getOrInsertComputed(node + task, () => makePrefix(node, service, task, slot));
    if (prefixOf) return `${prefix}${timestamp}${parts.join(" ")}`;
    return `${timestamp}${prefix}    | ${flags.details ? `${otherDetails(context)} ` : ""}${parts.join(" ")}`;
  };
}

/** A task may be deleted before its line is formatted. That is no reason to stop. */
async function slotOf(taskId: string, client: Client): Promise<string> {
  const task = await unlessNotFound(client.get<Task>(`/tasks/${segment(taskId)}`));
  return task ? String(task.Slot ?? 0) : "?";
}

/** The logger's details, without those that name the task. */
function otherDetails(context: ReadonlyMap<string, string>): string {
  const ours: readonly string[] = Object.values(labels);
  const rest = [...context].filter(([key]) => !ours.includes(key)).sort(([a], [b]) => (a < b ? -1 : 1));
  return rest.map(([key, value]) => `${key}=${value}`).join(",");
}
