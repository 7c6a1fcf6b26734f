// /skep/v1/services/{id}/run and /skep/v1/runs/{id}/…: a command in a fresh task. Its streams are those of an exec.

import { SwarmError } from "../../base/index.ts";
import { toJson, withoutCleared } from "../../docker/index.ts";
import { ExecCommand } from "../../gen/skep/v1/exec.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  findService,
  readOnlyAnonymousPathsOf,
  readOnlyPathsOf,
  runSpecOf,
  specOf,
  validateRunData,
} from "../../manager/control/index.ts";
import {
  acceptFindings,
  containerNameLabel,
  isTerminal,
  permissionDenied,
  stateOf,
  validateService,
} from "../../model/index.ts";
import { changesService, type DeployerRule, runsCommand, startsTasks } from "../access/deployer-rules.ts";
import type { LeaderCall } from "../call.ts";
import { readBody } from "../decode/body.ts";
import { decodeRun, decodeRunContainer, decodeSize } from "../decode/exec.ts";
import { type ApiResponse, done, jsonText } from "../http.ts";
import { atLeader, type Route } from "../route.ts";
import { invalid } from "../texts.ts";
import { leaderPart } from "../to-leader.ts";
import { learnRecentWrites, withNodeFacts } from "../volumes/validation.ts";
import { createExec, ownerOf } from "./exec.ts";
import { specOfRequest } from "./services.ts";

/** Checks a deployer's rights against both the stored spec and the one in the request. */
const runsSpec: DeployerRule = {
  ...changesService,
  specs: (call) => ({ stored: startsTasks.specs?.(call).stored ?? [], asked: specIn(call) }),
};

/** Each list has the action and the object for the audit trail, the permission, and the check for a deployer. */
export const oneOffRoutes: readonly Route[] = [
  atLeader("POST", "/skep/v1/services/{id}/run-spec", ["run", "service", "deploy", runsSpec], (call) =>
    create(call, specIn(call)),
  ),
  atLeader("POST", "/skep/v1/services/{id}/run", ["run", "service", "exec", startsTasks], create),
  atLeader("POST", "/skep/v1/runs/{id}/renew", ["stream", "service", "exec", changesService], renew),
  atLeader("POST", "/skep/v1/runs/{id}/attach", ["stream", "service", "exec", runsCommand], attach),
  atLeader("DELETE", "/skep/v1/runs/{id}", ["stream", "service", "exec", changesService], remove),
];

function specIn({ request, version }: LeaderCall): ServiceSpec {
  const body = readBody(request, "ExecConfig").object("Spec");
  if (!body) throw invalid("Spec is required");
  const spec = withoutCleared(specOfRequest(request, version, body));
  validateService(spec);
  return spec;
}

/** Creates the run as a job of its own. `given`: a spec from the client, which it uses instead of the service's. */
async function create(call: LeaderCall, given?: ServiceSpec): Promise<ApiResponse> {
  const { control, request, id } = call;
  // Ports, names and aliases need the right to deploy.
  const command = { ...decodeRun(request), container: given && decodeRunContainer(request) };
  const service = findService(control.view, id);
  // The run's mounts depend on which of the service's volumes have data, so the nodes are asked for recent writes.
  // A run that shares the data needs no answer: it gets the volumes even while they count as empty.
  if (!command.sharesData) await learnRecentWrites(call, [specOf(control.view, service)]);
  const spec = given ?? runSpecOf(control.view, service);
  // A run of the service's own program on its data is refused, because two instances could corrupt it. The exception
  // is a tool that only ever runs on demand, and so has no task.
  const isAlone =
    given && ![...control.view.table("task").by("service", service.id)].some((task) => !isTerminal(stateOf(task)));
  if (!isAlone) acceptFindings(await withNodeFacts(call, (facts) => validateRunData(spec, command, facts)));
  const ID = await control.services.run(request.id, id, command, ownerOf(request.caller), given);
  const Name = specOf(control.view, findService(control.view, ID)).task?.container?.labels[containerNameLabel];
  const ReadOnlyAnonymous = readOnlyAnonymousPathsOf(control.view, ID);
  return jsonText(toJson({ ID, Name, ReadOnly: readOnlyPathsOf(control.view, ID), ReadOnlyAnonymous }), 201);
}

/** The client shows that it is still there, and gets the run's status. */
async function renew(call: LeaderCall): Promise<ApiResponse> {
  const { insight, clock } = call.shared.modules;
  const reports = await insight();
  const job = ownJob(call);
  leaderPart(call, "execs").renew(job.id);
  return jsonText(toJson(reports.runStatus(call.control.view, job, clock.now())));
}

function attach(call: LeaderCall): ApiResponse {
  const { tty, openStdin, command = [], args = [] } = specOf(call.control.view, ownJob(call)).task?.container ?? {};
  const streams = {
    hasInput: openStdin === true && call.query.flag("stdin"),
    terminal: tty ? decodeSize(call.query) : undefined,
  };
  return createExec(call, {
    ...ExecCommand.fromPartial(streams),
    attaches: true,
    argv: [...command, ...args].slice(0, 1),
  });
}

async function remove(call: LeaderCall): Promise<ApiResponse> {
  await call.control.services.remove(call.request.id, ownJob(call).id);
  return done();
}

function ownJob({ control, id, request }: LeaderCall): Service {
  const job = control.view.table("service").get(id);
  // `oneOffOf` is the service that the run was made from. An ordinary service has none.
  if (!job?.oneOffOf) throw new SwarmError("NotFound", "No such run: it has ended, or was removed");
  if (job.oneOffOwner === ownerOf(request.caller)) return job;
  throw permissionDenied("only the caller that created a run may use it");
}
