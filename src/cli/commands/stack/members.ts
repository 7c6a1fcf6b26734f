// Finds the objects of a stack by their label.
import { type Network, type Payload, type Service, stackLabel, type Task } from "../../../docker/index.js";
import { type Client, filtersParam } from "../../client.js";
import { CliError } from "../../errors.js";
import type { FilterSet } from "../../flags/filter.js";
import { compareNatural } from "../../words.js";
import type { World } from "../../world.js";

export interface Parts {
  readonly client: Client;
  readonly world: World;
}

interface Members {
  readonly services: Service;
  readonly tasks: Task;
  readonly networks: Network;
  readonly secrets: Payload;
  readonly configs: Payload;
}

interface ListOptions {
  readonly filters?: FilterSet | undefined;
  readonly status?: boolean;
  readonly signal?: AbortSignal;
}

export function membersOf<Kind extends keyof Members>(
  stack: string,
  kind: Kind,
  client: Client,
  { filters, status, signal }: ListOptions = {},
): Promise<readonly Members[Kind][]> {
  if (stack.trim() === "") throw new CliError(`invalid stack name: "${stack}"`);
  const label = [...(filters?.["label"] ?? []), `${stackLabel}=${stack}`];
  return client.get(`/${kind}`, {
    query: { filters: filtersParam({ ...filters, label }), status },
    ...(signal && { signal }),
  });
}

/** The tasks that were made from the present spec of their service, by the id of the service. */
export async function currentTasksOf(
  stack: string,
  client: Client,
  options: ListOptions = {},
): Promise<ReadonlyMap<string | undefined, readonly Task[]>> {
  const groups = new Map<string | undefined, Task[]>();
  for (const task of await membersOf(stack, "tasks", client, { ...options, filters: { "_up-to-date": ["true"] } })) {
    if (!groups.has(task.ServiceID)) groups.set(task.ServiceID, []);
    if (task.DesiredState !== "remove") groups.get(task.ServiceID)?.push(task);
  }
  return groups;
}

export const nameOf = ({ Spec }: Service | Payload): string => Spec.Name ?? "";

export function byName<T extends Service | Payload>(objects: readonly T[]): readonly T[] {
  return objects.toSorted((a, b) => compareNatural(nameOf(a), nameOf(b)));
}
