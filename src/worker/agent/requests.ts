// The handler for each request of the leader. model/nodes/requests.ts lists the requests.

import type { Latency, LatencyRequest, NodePath } from "../../gen/skep/v1/dispatcher.ts";
import { LeaseReport } from "../../gen/skep/v1/lease.ts";
import {
  type AnswerOf,
  type LocalUsageCopy,
  type NodeAnswer,
  type NodeRequest,
  nodeRequests,
  type RequestKind,
  type RequestOf,
} from "../../model/index.ts";
import { listDiskUsers } from "../disk-users.ts";
import { eraseStack } from "../erasure/node.ts";
import { findImage } from "../images/find.ts";
import type { RetainedLogs } from "../logs/index.ts";
import { AccessLog } from "../sites/access-log.ts";
import { type SitesModules } from "../sites/sites.ts";
import { listContainers, listLayers, signalTasks, type TaskRequestModules } from "../tasks/requests.ts";
import { type CountModules, countTraffic } from "../traffic/count.ts";
import { listCopies } from "../volumes/copies.ts";
import type { Leases } from "../volumes/lease/leases.ts";
import { pruneVolumes } from "../volumes/remove.ts";
import type { OpenPipe } from "../volumes/transfer/files.ts";
import type { TransferJobs } from "../volumes/transfer/jobs.ts";

/** The session in which a request came. */
interface Asker<Answer> {
  readonly answer: (answer: Answer) => void;
  readonly pipe: OpenPipe | undefined;
}

type Handler<Request, Answer> = (request: Request, asker: Asker<Answer>) => void;
export type RequestHandlers = { readonly [K in RequestKind]: Handler<RequestOf<K>, AnswerOf<K>> };

type Modules = Parameters<typeof listCopies>[1] &
  Parameters<typeof pruneVolumes>[1] &
  Parameters<typeof findImage>[1] &
  Parameters<typeof listDiskUsers>[1] &
  Parameters<typeof eraseStack>[1] &
  CountModules &
  TaskRequestModules &
  Pick<SitesModules, "proxy"> & {
    readonly usageCopy?: () => LocalUsageCopy | undefined;
    readonly leases?: Leases | undefined;
    readonly retainedLogs?: RetainedLogs | undefined;
    readonly paths?: () => readonly NodePath[];
    readonly latency?: (request: LatencyRequest, signal: AbortSignal) => Promise<Latency | undefined>;
  };

/** `signalOf` returns the signal of the worker's run. Before the run, requests get no answer. */
export function requestHandlers(
  modules: Modules,
  transfers: Pick<TransferJobs, "ordered">,
  signalOf: () => AbortSignal | undefined,
): RequestHandlers {
  /** `handle` never rejects: a failure is part of its answer. */
  const once =
    <R, A>(handle: (request: R, modules: Modules, signal: AbortSignal) => Promise<A>): Handler<R, A> =>
    (request, { answer }) => {
      const signal = signalOf();
      if (signal) void handle(request, modules, signal).then(answer);
    };
  return {
    copyUsage: once(async (request, { usageCopy }) => ({
      ...((await usageCopy?.()?.answer(request)) ?? { blocks: [], digests: [], names: [], isIncomplete: true }),
      number: request.number,
    })),
    countTraffic: once(countTraffic),
    eraseStack: once(eraseStack),
    findImage: once(findImage),
    lease: once(async (order, { leases }) => {
      return leases?.answer(order) ?? LeaseReport.fromPartial({ number: order.number, error: "its node has no pools" });
    }),
    listContainers: once(listContainers),
    listCopies: once(listCopies),
    listDiskUsers: once(listDiskUsers),
    listLayers: once(listLayers),
    listPaths: ({ number }, { answer }) => answer({ number, paths: modules.paths?.() ?? [] }),
    measureLatency: once(async (request, { latency }, signal) => ({
      number: request.number,
      latency: await latency?.(request, signal),
    })),
    pruneVolumes: once(pruneVolumes),
    readAccessLog: (request, { answer }) => {
      const log = modules.proxy?.accessLog ?? new AccessLog();
      if (modules.retainedLogs && request.filter) void modules.retainedLogs.requests.read(log, request).then(answer);
      else answer(log.read(request));
    },
    signalTasks: once(signalTasks),
    transfer: (order, { answer, pipe }) => transfers.ordered(order, { report: answer, pipe }),
  };
}

export function handleRequest(
  handlers: RequestHandlers,
  { $case, value }: NodeRequest,
  asker: Asker<NodeAnswer>,
): void {
  // The types of the table tie each handler to its request and its answer.
  const handle = handlers[$case] as Handler<NodeRequest["value"], NodeAnswer["value"]>;
  handle(value, {
    answer: (answer) => asker.answer({ $case: nodeRequests[$case].answer, value: answer } as NodeAnswer),
    pipe: asker.pipe,
  });
}
