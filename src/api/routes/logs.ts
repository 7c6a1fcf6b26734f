// /services/{id}/logs and /tasks/{id}/logs

import type { Clock } from "../../base/index.ts";
import { isBelow, type RemovedService, stackLabel, toJson } from "../../docker/index.ts";
import type { LogReadOptions } from "../../gen/skep/v1/logs.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  agentCan,
  findService,
  findTask,
  mayHaveRunOn,
  nameKey,
  serviceTombstone,
  specOf,
  taskSpecOf,
} from "../../manager/control/index.ts";
import {
  composeServiceLabel,
  type LogPart,
  type LogSelector,
  logFiltersHeader,
  logPeriodOf,
  logTimestamp,
  nodeName,
  permissionDenied,
  type SwarmLine,
  settingOf,
} from "../../model/index.ts";
import { filteredByHandler, readsService, readsTask } from "../access/deployer-rules.ts";
import type { LeaderCall } from "../call.ts";
import { decodeLogQuery } from "../decode/log-query.ts";
import { encodeErrorFrame, encodeLogLine, type LogFormat } from "../encode/log-lines.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { type Removed, removalGaps, removals, removedMs, withheldText } from "../journal/removals.ts";
import { atLeader, type Route } from "../route.ts";
import { leaderPart } from "../to-leader.ts";

export const logRoutes: readonly Route[] = [
  { ...atLeader("GET", "/services/{id}/logs", ["read", "service", "logs", readsService], serviceLogs), finish },
  { ...atLeader("GET", "/tasks/{id}/logs", ["read", "task", "logs", readsTask], taskLogs), finish },
  atLeader("GET", "/skep/v1/services/removed", ["read", "service", "logs", filteredByHandler], listRemoved),
];

function taskLogs(call: LeaderCall): ApiResponse {
  const task = findTask(call.control.view, call.id);
  return logs(call, { kind: "task", id: task.id }, readOf(call), taskSpecOf(call.control.view, task));
}

/** A request for the past includes the earlier services of the name, and needs no present one. */
function serviceLogs(call: LeaderCall): ApiResponse {
  const { view } = call.control;
  const read = readOf(call);
  // `retained` asks for the lines of removed containers too, and `failed` for those of failed tasks.
  const removed = read.retained || read.filter?.failed ? removals(call) : undefined;
  const isPresent = [...view.table("service").by("name", nameKey(call.id))].some(({ name }) => name === call.id);
  const gone = isPresent ? undefined : removed?.services.findLast(({ id, name }) => [id, name].includes(call.id));
  if (gone?.isWithheld) throw permissionDenied(withheldText(gone), "outside-stacks");
  if (removed && gone) return logs(call, pastSelector(call, gone, removed, read), { ...read, follow: false });
  const service = findService(view, call.id);
  const past = removed && pastSelector(call, serviceTombstone(view, service), removed, read);
  return logs(call, past ?? { kind: "service", id: service.id }, read, specOf(view, service));
}

/** Selects `last` and the removed services that had its name before, and lists the gaps in their logs. */
function pastSelector(call: LeaderCall, last: Removed, removed: ReturnType<typeof removals>, read: LogReadOptions) {
  const { view } = call.control;
  const period = logPeriodOf(read);
  const earlier = removed.services.filter(({ id, name }) => name === last.name && id !== last.id);
  const readable = earlier.filter(({ isWithheld }) => !isWithheld);
  const namesakeIds = readable.map(({ id }) => id);
  const createdMs = Math.min(last.createdMs, ...readable.map((each) => each.createdMs));
  const fromMs = Math.max(period.sinceMs, createdMs);
  const hasRun = ({ id }: { id: string }) => mayHaveRunOn(view, [last.id, ...namesakeIds], id, fromMs);
  const gaps = read.since ? removalGaps(view, [...removed.nodes.filter(hasRun), ...earlier], period, createdMs) : [];
  // @compat 0.10: its agents read only the present service.
  const text = "its version of Skep cannot read the logs of removed services";
  const nodes = readable.some((each) => removedMs(each) >= period.sinceMs) ? [...view.table("node").all()] : [];
  for (const node of nodes.filter((each) => !agentCan(each, "readsNamesakes") && hasRun(each)))
    gaps.push({ node: { id: node.id, name: nodeName(node) }, text });
  return { kind: "service", id: last.id, namesakeIds, createdMs, gaps } as const;
}

function listRemoved(call: LeaderCall): ApiResponse {
  const removed = settingOf("log-retention", call.control.view.cluster) === "off" ? [] : removals(call).services;
  const listed = removed.map((each): RemovedService => {
    const { id, name, stack, composeKey } = each;
    const ContainerSpec = { Labels: composeKey ? { [composeServiceLabel]: composeKey } : {} };
    const Labels = stack ? { [stackLabel]: stack } : {};
    const Spec = { Name: name, Labels, Mode: {}, TaskTemplate: { ContainerSpec, ForceUpdate: 0 } };
    return { ID: id, Spec, RemovedAt: new Date(removedMs(each)).toISOString() };
  });
  return jsonText(toJson(listed));
}

/** A request with `since` also reads the lines that nodes retain from removed containers, unless it opts out. */
function readOf({ query, control }: LeaderCall): LogReadOptions {
  const read = decodeLogQuery(query);
  const isOff = settingOf("log-retention", control.view.cluster) === "off";
  const wantsRetained = read.since && !read.filter?.failed && (query.get("retained") === "" || query.flag("retained"));
  return wantsRetained && !isOff ? { ...read, retained: true } : read;
}

/** Says whether the stream has frames, for code that adds lines. The content type does not always show it. */
const framedHeader = "Skep-Log-Framed";
const interruptedText = "the connection to the leader was lost: request the logs again to get newer lines";

/** If another manager serves the stream and disconnects, the stream still ends with an error for the client. */
function finish(answer: ApiResponse): ApiResponse {
  if (answer.body.kind !== "stream") return answer;
  const { stream } = answer.body;
  const framed = new Headers(answer.headers).get(framedHeader) === "true";
  async function* wholeFrames(): AsyncGenerator<Uint8Array, void, void> {
    try {
      yield* stream;
    } catch {
      yield encodeErrorFrame("Unavailable", interruptedText, framed);
    }
  }
  return { ...answer, body: { kind: "stream", stream: wholeFrames() } };
}

/** Up to 1.41, streams with frames had the raw content type, too. */
const framesSince = "1.42";

function logs(call: LeaderCall, selector: LogSelector, read: LogReadOptions, spec?: ServiceSpec): ApiResponse {
  const { request, query, shared, version } = call;
  const framed = !spec?.task?.container?.tty;
  const format = { framed, timestamps: query.looseFlag("timestamps"), details: query.looseFlag("details") };
  const parts = leaderPart(call, "logs").subscribe(selector, read, request.closed());
  const kind = framed && !isBelow(version, framesSince) ? "multiplexed" : "raw";
  return {
    status: 200,
    headers: {
      "Content-Type": `application/vnd.docker.${kind}-stream`,
      [framedHeader]: String(framed),
      ...(read.filter && { [logFiltersHeader]: "true" }),
    },
    body: { kind: "stream", stream: encoded(parts, format, shared.modules.clock) },
  };
}

async function* encoded(parts: AsyncIterable<LogPart>, format: LogFormat, clock: Clock) {
  const encode = (line: SwarmLine) =>
    encodeLogLine(line.timestamp ? line : { ...line, timestamp: logTimestamp(clock.now()) }, format);
  for await (const part of parts) {
    if (part.kind === "lines") yield Buffer.concat(part.lines.map(encode));
    else yield encodeErrorFrame("Unknown", part.text, format.framed);
  }
}
