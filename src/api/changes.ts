// Logs every change by a user on the leader: the kind of object, its name, the changed fields, and who asked. Values
// that may be secret are never logged.

import { differences, encodeNode, encodeSwarm, splitVersion, toJson } from "../docker/index.js";
import {
  findNetwork,
  findNode,
  findPayload,
  findService,
  specChanges,
  specOf,
  type View,
} from "../manager/control/index.js";
import { payloadName } from "../model/index.js";
import type { Answer, LeaderCall } from "./call.js";
import type { ApiRequest } from "./http.js";

/** Who sent a change, according to the node that got it. A client's own header of this name is dropped. */
export const askedByHeader = "skep-asked-by";
/** The id of that node. */
export const askedAtHeader = "skep-asked-at";

const nouns: Readonly<Record<string, string>> = {
  services: "service",
  nodes: "node",
  secrets: "secret",
  configs: "config",
  networks: "network",
  stacks: "volumes of a stack",
  swarm: "swarm",
};
const verbs: Readonly<Record<string, string>> = {
  create: "created",
  update: "changed",
  rollback: "rolled back",
  rotate: "rotated",
  prune: "pruned",
};

interface Change {
  readonly noun: string;
  readonly verb: string;
}

/** Undefined: the request changes nothing. */
function changeOf({ method, path }: Pick<ApiRequest, "method" | "path">): Change | undefined {
  if (method !== "POST" && method !== "DELETE") return undefined;
  const segments = splitVersion(path)
    .rest.replace(/^\/skep\/v1/, "")
    .split("/");
  const noun = nouns[segments[1] ?? ""];
  const verb = method === "DELETE" ? "removed" : verbs[segments.at(-1) ?? ""];
  return noun === undefined || verb === undefined ? undefined : { noun, verb };
}

/** Call it before the change, because a removed object still has its name then. Call the result with the answer. */
export function noteChange(call: LeaderCall): (answer: Answer) => void {
  const change = changeOf(call.request);
  if (change === undefined) return () => undefined;
  const { control, shared } = call;
  const { view } = control;
  const before = thingOf(view, change.noun, call.id);
  return (answer) => {
    if ("passOn" in answer || answer.status >= 400) return;
    if (change.verb === "rotated" && call.query.flag("dryRun")) return;
    const now = thingOf(view, change.noun, before?.id ?? (call.id || createdId(answer)));
    const changes = before && now && changesBetween(before, now).join(", ");
    const { id, name } = now ?? before ?? { id: call.id || createdId(answer), name: undefined };
    const { from, at } = askerOf(call);
    const fields = { id: id || undefined, name: name || undefined, changes: changes || undefined, from, at };
    shared.modules.log.info(`${change.noun} ${change.verb}`, fields);
  };
}

/** For the log: the client, and the manager that got its request. */
export function askerOf({ request, control, shared }: LeaderCall): { readonly from: string; readonly at: string } {
  const state = shared.modules.node.state();
  const askedAt = request.headers[askedAtHeader] ?? ("nodeId" in state ? state.nodeId : "");
  return {
    from: request.headers[askedByHeader] ?? "unknown",
    at: control.view.table("node").get(askedAt)?.description?.hostname || askedAt,
  };
}

interface Thing {
  readonly id: string;
  readonly name: string | undefined;
  readonly spec?: ReturnType<typeof specOf>;
  /** The settings of another object, as `inspect` shows them. */
  readonly settings?: unknown;
}

/** The fields whose values are fixed words, and so no secrets. */
const shownValues = ["Role", "Availability"];
const changesMax = 20;

/** `image`, `Availability active → drain`, `Labels.zone` */
function changesBetween(before: Thing, now: Thing): readonly string[] {
  if (before.spec && now.spec) return specChanges(before.spec, now.spec);
  const json = ({ settings = {} }: Thing): unknown => JSON.parse(toJson(settings));
  const all = differences(json(before), json(now)).map(({ Field, Old, New }) =>
    shownValues.includes(Field) ? `${Field} ${String(Old)} → ${String(New)}` : Field,
  );
  return all.length > changesMax ? [...all.slice(0, changesMax), "…"] : all;
}

/** Undefined if there is no such object, or the handler will refuse the name. */
function thingOf(view: View, noun: string, input: string): Thing | undefined {
  if (noun === "swarm" && view.cluster) {
    const { Spec, JoinTokens } = encodeSwarm(view.cluster, view.table("node").size);
    return {
      id: "",
      name: undefined,
      settings: { ...Spec, JoinTokens, UnlockKey: view.cluster.unlockKey?.key.join() },
    };
  }
  if (input === "") return undefined;
  try {
    if (noun === "service") {
      const service = findService(view, input);
      return { id: service.id, name: service.name, spec: specOf(view, service) };
    }
    if (noun === "network") {
      const { id, name } = findNetwork(view, input);
      return { id, name };
    }
    if (noun === "secret" || noun === "config") {
      const payload = findPayload(view, noun, input);
      return { id: payload.id, name: payloadName(payload), settings: { Labels: payload.spec?.annotations?.labels } };
    }
    if (noun !== "node") return undefined;
    const node = findNode(view, input);
    return { id: node.id, name: node.description?.hostname, settings: encodeNode(node).Spec };
  } catch {
    return undefined;
  }
}

/** `{"ID": …}`, or `{"Id": …}` for a network. */
function createdId({ body }: Exclude<Answer, { readonly passOn: true }>): string {
  if (body.kind !== "bytes" || body.bytes.length === 0) return "";
  const answer: unknown = JSON.parse(new TextDecoder().decode(body.bytes));
  const { ID, Id: id = ID } = (answer ?? {}) as { readonly ID?: unknown; readonly Id?: unknown };
  return typeof id === "string" ? id : "";
}
