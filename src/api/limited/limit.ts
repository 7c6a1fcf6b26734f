// The one rule for a limited credential, which is one that lists its stacks: it learns nothing about other stacks.
//
// - A route with the permission `view` or `logs` gets a call whose store, leader, engine and events have only the
//   credential's objects. Its handler needs no filter. What modules.ts does not list is refused.
// - Any other route changes something or plans a change, so it needs the whole swarm to find conflicts. It must declare
//   a `DeployerRule`, and the names of other stacks' objects are hidden in its answer.
//
// The socket of a task is not limited, because the grant for one includes that of a viewer.

import { SwarmError } from "../../base/index.ts";
import type { Credential } from "../../gen/skep/v1/access.ts";
import { type Permission } from "../../model/index.ts";
import type { Call, HandlerResult, LeaderCall, SharedState } from "../call.ts";
import type { Caller } from "../caller.ts";
import { textBody } from "../http.ts";
import { LimitedSwarm } from "./modules.ts";

/** A changed credential is a new row. */
const swarms = new WeakMap<SharedState, WeakMap<Credential, LimitedSwarm>>();

/** Runs a route's handler under the rule above. */
export function underLimit<C extends Call>(
  { permission }: { readonly permission: Permission },
  call: C,
  handle: (call: C) => HandlerResult | Promise<HandlerResult>,
): HandlerResult | Promise<HandlerResult> {
  const swarm = limitedSwarmOf(call.request.caller, call.shared);
  if (swarm === undefined) return handle(call);
  return permission === "view" || permission === "logs" ? handle(limited(call)) : withoutOthers(swarm, call, handle);
}

/** The call as a read of its caller gets it. */
export function limited<C extends Call | LeaderCall>(call: C): C {
  const swarm = limitedSwarmOf(call.request.caller, call.shared);
  if (swarm === undefined) return call;
  return { ...call, shared: swarm.shared, ...("control" in call && { control: swarm.controlFor(call.control) }) };
}

/** Undefined: the caller is not limited, or `shared` is limited already. */
export function limitedSwarmOf(caller: Caller, shared: SharedState): LimitedSwarm | undefined {
  if (caller.kind !== "remote" || caller.credentialId === undefined || shared.isLimited) return undefined;
  const { node } = shared.modules;
  const view = (node.control() ?? node.localControl())?.view;
  const credential = view?.table("credential").get(caller.credentialId);
  if (view === undefined || credential === undefined)
    throw new SwarmError("Unauthenticated", "this credential was revoked: ask an admin for a new one", {
      code: "credential-revoked",
    });
  if (credential.rights?.stacks.length === 0) return undefined;
  return swarms
    .getOrInsertComputed(shared, () => new WeakMap())
    .getOrInsertComputed(credential, () => new LimitedSwarm(shared, view, credential));
}

async function withoutOthers<C extends Call>(
  swarm: LimitedSwarm,
  call: C,
  handle: (call: C) => HandlerResult | Promise<HandlerResult>,
): Promise<HandlerResult> {
  const { id, request } = call;
  const sent = () =>
    [id, ...new URLSearchParams(request.query).values(), Buffer.from(request.body).toString()].join(" ");
  try {
    const answer = await handle(call);
    if ("passToEngine" in answer || answer.body.kind === "stream") return answer;
    const bytes = answer.body.kind === "bytes" ? [answer.body.bytes] : [...answer.body.pieces];
    return { ...answer, body: textBody(swarm.hideOthers(Buffer.concat(bytes).toString(), sent)) };
  } catch (error) {
    // The class and the cause of an error decide whether the request is repeated.
    if (error instanceof SwarmError) error.message = swarm.hideOthers(error.message, sent);
    throw error;
  }
}
