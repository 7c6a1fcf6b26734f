// Records what only the node that got a request knows: refusals, failures, reads of keys, and the requests that it
// answers itself or passes to its engine. with-record.ts records the changes of the swarm.
//
// Each record belongs to a *ring*: a kind of records with its own limit, so that refusals cannot evict changes.

import { isRecord, tryParseJson } from "../../base/index.ts";
import { splitVersion } from "../../docker/index.ts";
import type { AuditRecord } from "../../gen/skep/v1/audit.ts";
import type { Call, HandlerResult, SharedState } from "../call.ts";
import type { Caller } from "../caller.ts";
import { callerFields } from "../changes.ts";
import type { ApiRequest, ApiResponse } from "../http.ts";
import { isReadOnly } from "../reads.ts";
import { actions, type Route } from "../route.ts";
import type { Destination } from "../router.ts";
import { Merger } from "./merge.ts";
import { Outbox } from "./outbox.ts";
import { outcomeOf } from "./outcome.ts";
import { type Happening, type Outcome, recordOf } from "./record.ts";

const mergeWindowMs = 60_000;
/** Docker's CLI reads the join tokens in many commands, and monitors do so all day. */
const tokensWindowMs = 10 * 60_000;
/** A larger body is not searched for the name of the object that it failed to create. */
const namedBodyBytesMax = 64 * 1024;

/** These requests to the engine only continue a request that has a record. */
const continuing = /^\/(exec\/[^/]+\/(start|resize)|containers\/[^/]+\/(wait|resize)|session)$/;
/** These reads give a terminal, or the files of a container. */
const revealing = /^\/containers\/[^/]+\/(attach\/ws|archive|export)$/;

export type Asked = Pick<ApiRequest, "caller" | "method" | "path"> & Partial<Pick<ApiRequest, "body">>;

export class Recorder {
  readonly #shared: SharedState;
  readonly #outbox: Outbox;
  readonly #mergers: Readonly<Record<string, Merger>>;

  constructor(shared: SharedState) {
    const { modules } = shared;
    this.#shared = shared;
    this.#outbox = new Outbox(modules, () => callerFields({ kind: "local" }, shared).at);
    const merger = (windowMs: number) => new Merger(windowMs, modules.clock, (record) => void this.#keep(record));
    this.#mergers = { refusal: merger(mergeWindowMs), failure: merger(mergeWindowMs), tokens: merger(tokensWindowMs) };
  }

  /** Records a client that got no further than the handshake. `reason` must be fixed words. */
  refusedConnection(address: string, reason: string, name?: string): void {
    const caller: Caller = { kind: "remote", address, ...(name && { name }) };
    const happening = {
      ring: "refusal",
      caller,
      action: "connect",
      object: "swarm",
      result: "refused",
      reason,
    } as const;
    void this.#add({ ...recordOf(happening, this.#shared), auth: name ? "credential" : "none" });
  }

  /** Records an error response, if it is a refusal or if the request was a change. */
  failed(asked: Asked, destination: Destination, { status, headers }: ApiResponse): void {
    const outcome = outcomeOf(status, headers["Skep-Error"]);
    const { action } = destination.route;
    // `actions` has a text for each action that is logged. Of those, only `reveal`, a read of keys, changes nothing.
    const isChange = actions[action] !== undefined && action !== "reveal";
    if (outcome.result !== "refused" && !isChange) return;
    const ring = outcome.result === "refused" ? "refusal" : "failure";
    void this.#record({ ring, ...describe(asked, destination), ...outcome });
  }

  /** Runs a handler, and records its success unless the leader does. */
  around(call: Call, route: Route, handle: () => Promise<HandlerResult>): Promise<HandlerResult> {
    const isRecordedByLeader = route.where === "leader" && !isReadOnly(call.request);
    return actions[route.action] === undefined || isRecordedByLeader ? handle() : this.#around(call, route, handle);
  }

  async #around({ request, rights, id, query }: Call, route: Route, handle: () => Promise<HandlerResult>) {
    const isDelegated = route.where === "here" && route.delegates;
    const usualRing = isDelegated ? "engine" : "change";
    const ring = route.object === "join tokens" ? "tokens" : usualRing;
    const record = (result: Outcome["result"]) =>
      this.#record({ ring, rights, ...describe(request, { route, id }), result });
    // A manager that has left cannot reach the trail any more.
    if (route.action === "leave" && query.looseFlag("force")) await record("unknown");
    const answer = await handle();
    if ("passToEngine" in answer || answer.status >= 400) return answer;
    // An empty list means that the leader has recorded the change, or that there was none.
    if (answer.logFields?.length !== 0) await record("ok");
    return answer;
  }

  /** Records a request that was passed to the engine. `status` is undefined if the engine's response is not seen. */
  passed(asked: Asked, destination: Destination, status: number | undefined): void {
    const { rest } = splitVersion(asked.path);
    const isRead = asked.method === "GET" || asked.method === "HEAD" || asked.method === "OPTIONS";
    if (isRead ? !revealing.test(rest) : continuing.test(rest)) return;
    const outcome: Outcome = status === undefined ? { result: "unknown" } : outcomeOf(status);
    // An exec is kept with the swarm's changes, so that routine requests to the engine cannot evict it.
    const done = destination.route.action === "exec" ? "change" : "engine";
    const ring = { ok: done, unknown: done, failed: "failure", refused: "refusal" } as const;
    void this.#record({ ring: ring[outcome.result], ...describe(asked, destination), ...outcome });
  }

  /** Writes the counts of repeats, and stops all timers. */
  close(): Promise<void> {
    for (const merger of Object.values(this.#mergers)) merger.endWindow();
    return this.#outbox.close();
  }

  #record(happening: Happening): Promise<void> {
    return this.#add(recordOf(happening, this.#shared));
  }

  async #add(whole: AuditRecord): Promise<void> {
    const merger = this.#mergers[whole.ring];
    const record = merger ? merger.add(whole) : whole;
    if (record) await this.#keep(record);
  }

  /** Logs the record first. A worker writes no trail, and a manager may crash before it reaches a leader. */
  #keep(record: AuditRecord): Promise<void> {
    const { user, address, action, object, name, result, reason, count } = record;
    const fields = Object.entries({ user, address, action, object, name, result, reason, count });
    if (record.ring !== "tokens")
      this.#shared.modules.log.info("audit record", Object.fromEntries(fields.filter(([, value]) => value)));
    return this.#outbox.add(record);
  }
}

/** Leaves out the query, because it may hold the arguments of a build. */
function describe({ caller, method, path, body }: Asked, { route, id }: Destination) {
  const { action, object } = route;
  const name = action === "pass" ? `${method} ${splitVersion(path).rest}` : id;
  return { caller, action, object, name: name || (action === "create" ? nameIn(body) : "") };
}

function nameIn(body: Uint8Array | undefined): string {
  if (body === undefined || body.length > namedBodyBytesMax) return "";
  const json = tryParseJson(new TextDecoder().decode(body));
  const name = isRecord(json) ? json["Name"] : undefined;
  return typeof name === "string" && /^[\w.-]+$/.test(name) ? name : "";
}
