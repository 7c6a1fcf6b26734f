// The change log. It has a line for each change by a user and each read of keys, with the route's object and action,
// the changed fields, and the caller. Values that may be secret are never logged.

import { SwarmError } from "../base/index.ts";
import { differences, encodeNode, encodeSwarm, toJson } from "../docker/index.ts";
import type { Rights } from "../gen/skep/v1/access.ts";
import {
  findCredential,
  findNetwork,
  findNode,
  findPayload,
  findService,
  specChanges,
  specOf,
  type View,
} from "../manager/control/index.ts";
import { payloadName } from "../model/index.ts";
import type { Call, HandlerResult, SharedState } from "./call.ts";
import { type Caller, callerText } from "./caller.ts";
import type { ApiResponse } from "./http.ts";
import { actions, type Declaration, logTextOf, type ObjectKind } from "./route.ts";

/** Runs a handler, and logs its success as the route declares. `view` shows the object before and after. */
export async function withChangeLog(
  { action, object }: Declaration,
  { id: input, request, shared }: Call,
  view: View | undefined,
  handle: () => HandlerResult | Promise<HandlerResult>,
): Promise<HandlerResult> {
  // An action without a log text, such as a plain read, is not logged.
  if (actions[action] === undefined) return handle();
  const before = view && objectState(view, object, input);
  const answer = await handle();
  if ("passToEngine" in answer || answer.status >= 400) return answer;
  const describe = (): object => {
    const known = before?.id ?? (action === "create" ? createdId(answer) : input);
    const after = view && objectState(view, object, known);
    const changes = before && after && changesBetween(before, after).join(", ");
    const { id = known, name } = after ?? before ?? {};
    return { id: id || undefined, name: name || undefined, changes: changes || undefined };
  };
  for (const fields of answer.logFields ?? [describe()]) logAction({ action, object }, fields, request.caller, shared);
  return answer;
}

export function logAction(
  { action, object }: Omit<Declaration, "permission">,
  fields: object,
  caller: Caller,
  shared: SharedState,
): void {
  const text = logTextOf({ action, object });
  if (text) shared.modules.log.info(text, { ...fields, ...callerFields(caller, shared) });
}

/** The client, and the node that got its request. */
export function callerFields(caller: Caller, { modules, options }: SharedState): { from: string; at: string } {
  const state = modules.node.state();
  const nodeId = caller.via ?? ("nodeId" in state ? state.nodeId : options.nodeName) ?? "";
  const view = (modules.node.control() ?? modules.node.localControl())?.view;
  return { from: callerText(caller), at: view?.table("node").get(nodeId)?.description?.hostname || nodeId };
}

interface ObjectState {
  readonly id?: string;
  readonly name?: string | undefined;
  readonly spec?: ReturnType<typeof specOf>;
  readonly rights?: Rights | undefined;
  /** The settings of another object, as `inspect` shows them. */
  readonly settings?: unknown;
}

/** The fields whose values are fixed words, and so no secrets. */
const loggableFields = ["Role", "Availability"];
const changesMax = 20;

/** `image`, `Availability active → drain`, `Labels.zone` */
export function changesBetween(before: ObjectState, after: ObjectState): readonly string[] {
  if (before.spec && after.spec) return specChanges(before.spec, after.spec);
  if (before.rights && after.rights) return rightsChanges(before.rights, after.rights);
  const json = ({ settings = {} }: ObjectState): unknown => JSON.parse(toJson(settings));
  const all = differences(json(before), json(after)).map(({ Field, Old, New }) =>
    loggableFields.includes(Field) ? `${Field} ${String(Old)} → ${String(New)}` : Field,
  );
  return all.length > changesMax ? [...all.slice(0, changesMax), "…"] : all;
}

/** `added grant gpus`, `removed stack shop` */
function rightsChanges(before: Rights, after: Rights): readonly string[] {
  const only = (verb: string, one: Rights, other: Rights): readonly string[] => [
    ...one.grants.filter((each) => !other.grants.includes(each)).map((each) => `${verb} grant ${each}`),
    ...one.stacks.filter((each) => !other.stacks.includes(each)).map((each) => `${verb} stack ${each}`),
  ];
  return [...only("added", after, before), ...only("removed", before, after)];
}

/** Undefined if there is no such object, or the handler will refuse the name. */
export function objectState(view: View, object: ObjectKind, input: string): ObjectState | undefined {
  if (object === "swarm" && view.cluster) {
    const { Spec, JoinTokens } = encodeSwarm(view.cluster, view.table("node").size);
    return { settings: { ...Spec, JoinTokens, UnlockKey: view.cluster.unlockKey?.key.join() } };
  }
  if (input === "") return undefined;
  try {
    if (object === "service") {
      const service = findService(view, input);
      return { id: service.id, name: service.name, spec: specOf(view, service) };
    }
    if (object === "network") {
      const { id, name } = findNetwork(view, input);
      return { id, name };
    }
    if (object === "credential") {
      const { id, name, rights } = findCredential(view, input);
      return { id, name, rights };
    }
    if (object === "secret" || object === "config") {
      const payload = findPayload(view, object, input);
      return { id: payload.id, name: payloadName(payload), settings: { Labels: payload.spec?.annotations?.labels } };
    }
    if (object !== "node") return undefined;
    const node = findNode(view, input);
    return { id: node.id, name: node.description?.hostname, settings: encodeNode(node).Spec };
  } catch (error) {
    if (error instanceof SwarmError) return undefined;
    throw error;
  }
}

/** `{"ID": …}`, or `{"Id": …}` for a network. */
function createdId({ body }: ApiResponse): string {
  if (body.kind !== "bytes") return "";
  const { ID = "", Id = ID } = JSON.parse(new TextDecoder().decode(body.bytes)) as { ID?: string; Id?: string };
  return Id;
}
