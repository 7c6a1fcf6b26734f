// /services/{id}/logs and /tasks/{id}/logs

import { type Clock, millis } from "../../base/index.ts";
import { isBelow, type RemovedService, stackLabel, toJson } from "../../docker/index.ts";
import type { LogReadOptions } from "../../gen/skep/v1/logs.ts";
import type { Tombstone } from "../../gen/skep/v1/tombstone.ts";
import { findService, findTask, nameKey, revisionId, specOf } from "../../manager/control/index.ts";
import {
  composeServiceLabel,
  type LogPart,
  type LogSelector,
  logFiltersHeader,
  logTimestamp,
  managesStack,
  type SwarmLine,
  settingOf,
} from "../../model/index.ts";
import { filteredByHandler, readsService, readsTask } from "../access/deployer-rules.ts";
import type { LeaderCall } from "../call.ts";
import { decodeLogQuery } from "../decode/log-query.ts";
import { encodeErrorFrame, encodeLogLine, type LogFormat } from "../encode/log-lines.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { atLeader, type Route } from "../route.ts";
import { leaderPart } from "../to-leader.ts";

export const logRoutes: readonly Route[] = [
  logRoute("service", serviceLogs),
  logRoute("task", (call) => {
    const { view } = call.control;
    const task = findTask(view, call.id);
    const revisionSpec = view.table("revision").get(revisionId(task.serviceId, task.revision))?.spec;
    return logs(call, { kind: "task", id: task.id }, readOf(call), revisionSpec?.task?.container?.tty ?? false);
  }),
  atLeader("GET", "/skep/v1/services/removed", ["read", "service", "logs", filteredByHandler], listRemoved),
];

/** A request for the past includes the earlier services of the name, and needs no present one. */
function serviceLogs(call: LeaderCall): ApiResponse {
  const { view } = call.control;
  const read = readOf(call);
  const removed = read.retained || read.filter?.failed ? removedServices(call) : [];
  const isPresent = [...view.table("service").by("name", nameKey(call.id))].some(({ name }) => name === call.id);
  const gone = isPresent ? undefined : removed.findLast(({ id, name }) => [id, name].includes(call.id));
  const service = gone ? undefined : findService(view, call.id);
  const { id = "", name } = service ?? gone ?? {};
  const namesakeIds = removed.filter((each) => each.name === name && each.id !== id).map((each) => each.id);
  const isTty = Boolean(service && specOf(view, service).task?.container?.tty);
  return logs(call, { kind: "service", id, namesakeIds }, { ...read, follow: read.follow && !gone }, isTty);
}

/** Those whose logs the caller may read. */
export function removedServices({ control, rights }: LeaderCall): readonly Tombstone[] {
  return [...control.view.table("tombstone").all()].filter((each) => !each.isNode && managesStack(rights, each.stack));
}

function listRemoved(call: LeaderCall): ApiResponse {
  const removed = settingOf("log-retention", call.control.view.cluster) === "off" ? [] : removedServices(call);
  const listed = removed.map(({ id, name, stack, composeKey, meta }): RemovedService => {
    const ContainerSpec = { Labels: composeKey ? { [composeServiceLabel]: composeKey } : {} };
    const Spec = {
      Name: name,
      Labels: stack ? { [stackLabel]: stack } : {},
      Mode: {},
      TaskTemplate: { ContainerSpec, ForceUpdate: 0 },
    };
    return { ID: id, Spec, RemovedAt: new Date(millis(meta?.createdAt)).toISOString() };
  });
  return jsonText(toJson(listed));
}

function readOf({ query, control }: LeaderCall): LogReadOptions {
  const { read } = decodeLogQuery(query);
  const isWanted = read.since && !read.filter?.failed && (query.get("retained") === "" || query.flag("retained"));
  return isWanted && settingOf("log-retention", control.view.cluster) !== "off" ? { ...read, retained: true } : read;
}

/**
 * Says whether the stream has frames, which its content type does not always show. Code that adds lines must know it.
 */
const framedHeader = "Skep-Log-Framed";
const interruptedText = "the connection to the leader was lost: request the logs again to get newer lines";

function logRoute(object: "service" | "task", handle: (call: LeaderCall) => ApiResponse): Route {
  const rule = object === "service" ? readsService : readsTask;
  return {
    ...atLeader("GET", `/${object}s/{id}/logs`, ["read", object, "logs", rule], handle),
    finish: endingWithError,
  };
}

/** If another manager serves the stream and disconnects, the stream still ends with an error for the client. */
function endingWithError(answer: ApiResponse): ApiResponse {
  const { body, headers } = answer;
  if (body.kind !== "stream") return answer;
  const { stream } = body;
  const isFramed = Object.entries(headers).some(
    ([name, value]) => name.toLowerCase() === framedHeader.toLowerCase() && value === "true",
  );
  const format = { framed: isFramed, timestamps: false, details: false };
  async function* wholeFrames(): AsyncGenerator<Uint8Array, void, void> {
    try {
      yield* stream;
    } catch {
      yield encodeErrorFrame(`rpc error: code = Unavailable desc = ${interruptedText}`, format);
    }
  }
  return { ...answer, body: { kind: "stream", stream: wholeFrames() } };
}

/** Up to 1.41, streams with frames had the raw content type, too. */
const framesSince = "1.42";

function logs(call: LeaderCall, selector: LogSelector, read: LogReadOptions, isTty: boolean): ApiResponse {
  const { request, query, shared, version } = call;
  const { timestamps, details } = decodeLogQuery(query);
  const logBroker = leaderPart({ shared }, "logs");
  const format = { framed: !isTty, timestamps, details };
  const parts = logBroker.subscribe(selector, read, request.closed());
  const kind = format.framed && !isBelow(version, framesSince) ? "multiplexed" : "raw";
  return {
    status: 200,
    headers: {
      "Content-Type": `application/vnd.docker.${kind}-stream`,
      [framedHeader]: String(format.framed),
      ...(read.filter && { [logFiltersHeader]: "true" }),
    },
    body: { kind: "stream", stream: encoded(parts, format, read.stderr, shared.modules.clock) },
  };
}

async function* encoded(parts: AsyncIterable<LogPart>, format: LogFormat, hasStderr: boolean, clock: Clock) {
  const encode = (line: SwarmLine): Uint8Array | [] => {
    if (line.content.$case === "line") return encodeLogLine(line.content.line, line, format);
    // The client would end at an error of the daemon's own stream. So the text is sent as an error line of the task.
    const warning = { timestamp: logTimestamp(clock.now()), data: Buffer.from(line.content.text), details: "" };
    return hasStderr ? encodeLogLine({ ...warning, isStderr: true }, line, format) : [];
  };
  for await (const part of parts) {
    if (part.kind === "lines") yield Buffer.concat(part.lines.flatMap(encode));
    else yield encodeErrorFrame(`rpc error: code = Unknown desc = ${part.text}`, format);
  }
}
