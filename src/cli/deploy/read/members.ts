// Finds the objects of a stack by their label.
import {
  type Identity,
  type Network,
  type Payload,
  type Service,
  stackLabel,
  type Task,
} from "../../../docker/index.ts";
import { patternsFor } from "../../../model/index.ts";
import { type Client, filtersParam } from "../../client.ts";
import { CliError, ignoreCliError } from "../../errors.ts";
import type { FilterSet } from "../../flags/filter.ts";
import { compareNatural } from "../../words.ts";

interface StackObjects {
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

export function listStackObjects<Kind extends keyof StackObjects>(
  stack: string,
  kind: Kind,
  client: Client,
  { filters, status, signal }: ListOptions = {},
): Promise<readonly StackObjects[Kind][]> {
  if (stack.trim() === "") throw new CliError(`invalid stack name: "${stack}"`);
  const label = [...(filters?.["label"] ?? []), `${stackLabel}=${stack}`];
  return client.get(`/${kind}`, {
    query: { filters: filtersParam({ ...filters, label }), status },
    ...(signal && { signal }),
  });
}

export const objectName = ({ Spec }: Service | Payload): string => Spec.Name ?? "";

export function byName<T extends Service | Payload>(objects: readonly T[]): readonly T[] {
  return objects.toSorted((a, b) => compareNatural(objectName(a), objectName(b)));
}

/** The services of a stack, without those of one-off tasks. */
export async function listMembers(stack: string, client: Client): Promise<readonly Service[]> {
  const all = await listStackObjects(stack, "services", client, { status: true });
  return byName(all).filter(({ OneOffOf }) => !OneOffOf);
}

/** As `listMembers`, for a command that acts on what already runs. */
export async function findMembers(stack: string, client: Client): Promise<readonly Service[]> {
  const members = await listMembers(stack, client);
  if (members.length === 0) await refuseUnseenStack(stack, client);
  return members;
}

/**
 * Call it when a stack looks empty. Every other stack looks so to a credential with `--stack`, and `compose restart`
 * would then report success without having done anything.
 */
export async function refuseUnseenStack(stack: string, client: Client): Promise<void> {
  const { Stacks = [] } = (await client.get<Identity>("/skep/v1/access/whoami").catch(ignoreCliError)) ?? {};
  if (Stacks.length === 0 || Stacks.includes(stack) || patternsFor(Stacks, stack).length > 0) return;
  throw new CliError(`permission denied: the stack ${stack} is not one of your stacks: ${Stacks.join(", ")}`);
}
