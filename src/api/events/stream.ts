// GET /events: merges the swarm's events with the engine's, one JSON object per line.

import { type Clock, errorMessageIn, messageOf, within } from "../../base/index.ts";
import { isBelow, toJson } from "../../docker/index.ts";
import type { Control } from "../../manager/control/index.ts";
import { openEngine } from "../ask-engine.ts";
import type { Call, HandlerResult } from "../call.ts";
import { printable } from "../decode/body.ts";
import { Filters } from "../filters.ts";
import { type ApiResponse, bytesOf, errorResponse } from "../http.ts";
import type { EngineResponse, SwarmNode } from "../modules.ts";
import { publicEngineEvents, publicEventQuery, publicSwarmEvents } from "../redact/events.ts";
import { seesHost } from "../redact/sight.ts";
import { isRelayed, relayFor } from "../relay/worker.ts";
import { byLine } from "./lines.ts";
import { eventResponse } from "./media-type.ts";
import { merge } from "./merge.ts";
import { withoutNetworkFilter, withSwarmNetworkEvents } from "./networks.ts";
import { mergeByTime } from "./order.ts";
import { isWithin, type Period, readPeriod } from "./period.ts";
import type { SwarmEvent } from "./swarm.ts";

/** The engine must refuse or begin within this time, because the headers of a stream are sent at once. */
const engineLimitMs = 1_000;
/** When the swarm's events have ended, the stream stays open this long to send the events that it has read. */
const tailMs = 200;

const filterKeys = [
  "config",
  "container",
  "daemon",
  "event",
  "image",
  "label",
  "network",
  "node",
  "plugin",
  "scope",
  "secret",
  "service",
  "type",
  "volume",
];

export async function swarmEventStream(call: Call): Promise<HandlerResult> {
  const { query, shared, request } = call;
  const { clock, node } = shared.modules;
  const filters = Filters.parse(query.get("filters"), filterKeys);
  const period = readPeriod(query);
  // `over` ends the sources at `until`; `end` ends the rest of the stream.
  const over = new AbortController();
  const end = new AbortController();
  const signal = AbortSignal.any([request.closed(), end.signal]);
  const engine = await engineEvents(call, filters, signal);
  if (engine !== undefined && engine.status !== 200) return engineError(engine);
  const relayed = await relayedEvents(call, filters, signal);
  if (relayed && (relayed.status !== 200 || relayed.body.kind !== "stream")) return relayed;
  // A manager's own store has every change, whichever manager leads. So clients need not connect again when the leader
  // changes.
  const control = relayed ? undefined : (node.localControl() ?? node.control());
  // Only a manager has a quorum status, so this is a manager whose store has not caught up yet.
  if (!relayed && !control && node.quorum()) endOnceCaughtUp(node, end, signal);
  const reading = AbortSignal.any([signal, over.signal]);
  // The swarm's events, as lines. `lines` below are the engine's.
  const ours = control && swarmLines(shownEvents(call, control, reading), filters, period, nanoseconds(clock.now()));
  endAt(clock, period.until, over, end, signal);
  const lines = engine && withSwarmNetworkEvents(byLine(engine.body), filters, shared.aliases);
  const sources = [
    // A caller without the right to see the host's details gets the engine's events redacted.
    ...(lines ? [seesHost(call.rights) ? lines : publicEngineEvents(lines)] : []),
    ...(ours ? [abortOnEnd(ours, clock, over.signal, end)] : []),
    ...(relayed?.body.kind === "stream" ? [abortOnEnd(byLine(relayed.body.stream), clock, over.signal, end)] : []),
  ];
  const isHistory = period.since !== undefined || period.until !== undefined;
  const stream = isHistory ? mergeByTime(sources, clock, signal) : merge(sources, signal);
  return eventResponse(stream, isBelow(call.version, "1.52") ? "" : request.headers["accept"]);
}

/** A new manager has no swarm events yet. Its client gets them when it connects again. */
function endOnceCaughtUp(node: SwarmNode, end: AbortController, signal: AbortSignal): void {
  const unlisten = node.onLeaderChange(() => {
    if (node.localControl()) end.abort();
  });
  signal.addEventListener("abort", unlisten, { once: true });
}

/** Hides texts before the filters see them. */
function shownEvents({ rights, shared }: Call, control: Control, signal: AbortSignal): AsyncIterable<SwarmEvent> {
  const events = shared.eventsOf(control).read(signal);
  return seesHost(rights) ? events : publicSwarmEvents(events, rights, control.view);
}

/** When the swarm's events end, the whole stream ends. So a client asks again, and does not miss events unknowingly. */
async function* abortOnEnd<T>(
  ours: AsyncIterable<T>,
  clock: Clock,
  over: AbortSignal,
  end: AbortController,
): AsyncGenerator<T, void, void> {
  try {
    yield* ours;
  } finally {
    // Events from before the end are still sent.
    if (!over.aborted) clock.after(tailMs, () => end.abort());
  }
}

/** Stops reading the engine's events after `until`, in case the engine does not end them by itself. */
function endAt(
  clock: Clock,
  until: bigint | undefined,
  over: AbortController,
  end: AbortController,
  signal: AbortSignal,
): void {
  if (until === undefined) return;
  // Waits at least one turn, so that the kept events are still sent.
  const leftMs = Math.max(1, Number(until / 1_000_000n) - clock.now());
  const timers = [clock.after(leftMs, () => over.abort()), clock.after(leftMs + engineLimitMs, () => end.abort())];
  signal.addEventListener("abort", () => timers.forEach((timer) => timer.cancel()), { once: true });
}

function nanoseconds(ms: number): bigint {
  return BigInt(Math.floor(ms)) * 1_000_000n;
}

/** On a worker, the socket of a task gets the swarm's events from a manager, as plain lines. */
function relayedEvents(
  { request, shared }: Call,
  filters: Filters,
  signal: AbortSignal,
): Promise<ApiResponse> | undefined {
  if (!filters.some("scope", (scope) => scope === "swarm")) return undefined;
  return relayFor(request, shared.modules.node)?.({ ...request, headers: {}, closed: () => signal });
}

async function engineEvents(call: Call, filters: Filters, signal: AbortSignal): Promise<EngineResponse | undefined> {
  const { modules } = call.shared;
  // A worker that has relayed its task's request adds the events of its own engine.
  if (isRelayed(call.request) || !filters.some("scope", (scope) => scope === "local")) return undefined;
  const query = seesHost(call.rights) ? call.request.query : publicEventQuery(call.query);
  try {
    return await within(modules.clock, engineLimitMs, () =>
      openEngine(call, {
        method: "GET",
        path: "/events",
        query: withoutNetworkFilter(query, filters),
        signal,
      }),
    );
  } catch (error) {
    modules.log.debug("engine events unavailable", { error: messageOf(error) });
    return undefined;
  }
}

async function engineError(engine: EngineResponse): Promise<HandlerResult> {
  let text = "";
  for await (const chunk of engine.body) text += Buffer.from(chunk).toString();
  return errorResponse(engine.status, printable(errorMessageIn(text) ?? text));
}

async function* swarmLines(
  events: AsyncIterable<SwarmEvent>,
  filters: Filters,
  period: Period,
  now: bigint,
): AsyncIterable<Uint8Array> {
  for await (const event of events) {
    if (isWithin(eventTime(event), period, now) && matches(event, filters))
      yield bytesOf(`${toJson(eventJson(event))}\n`);
  }
}

function eventTime({ time }: Pick<SwarmEvent, "time">): bigint {
  return BigInt(time.seconds) * 1_000_000_000n + BigInt(time.nanos);
}

function eventJson({ type, action, id, attributes, time }: SwarmEvent): object {
  return {
    Type: type,
    Action: action,
    Actor: { ID: id, Attributes: attributes },
    scope: "swarm",
    time: time.seconds,
    timeNano: eventTime({ time }),
  };
}

function matches(event: SwarmEvent, filters: Filters): boolean {
  const name = event.attributes["name"] ?? "";
  const isNamed = (value: string): boolean => event.id.startsWith(value) || name.startsWith(value);
  return (
    filters.some("scope", (value) => value === "swarm") &&
    filters.some("type", (value) => value === event.type) &&
    filters.some("event", (value) => value === event.action) &&
    filters.labels("label", event.attributes) &&
    swarmKinds.every((kind) => filters.some(kind, (value) => event.type === kind && isNamed(value))) &&
    engineOnlyKinds.every((kind) => filters.get(kind) === undefined)
  );
}

const swarmKinds = ["node", "service", "network", "secret", "config", "volume"];
const engineOnlyKinds = ["container", "image", "plugin", "daemon"];
