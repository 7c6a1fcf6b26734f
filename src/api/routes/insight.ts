// Explains a service's state, and a change of a service or a node before it is made. Docker has no such calls.

import {
  decodeNodeSpec,
  decodeService,
  differences,
  encodeServiceSpec,
  type Plan,
  type Planned,
  preserveServiceFields,
  Reader,
  type SiteRoute,
  type StackPlan,
  stackLabel,
  toJson,
  withoutCleared,
  withoutIgnoredFields,
} from "../../docker/index.ts";
import type { Service } from "../../gen/skep/v1/objects.ts";
import { NodeAvailability, NodeSpec, type ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  droppedHotfixes,
  findNode,
  findService,
  mapInSteps,
  pinned,
  previousSpecOf,
  type ServiceRequest,
  Stack,
  type StackRequest,
  servicesBy,
  specOf,
  staysOnRollback,
} from "../../manager/control/index.ts";
import { acceptFindings, findingText, readsLogsOf, stackOf, withDefaults } from "../../model/index.ts";
import { plansService, plansStack } from "../access/deployer-rules.ts";
import { userOf } from "../audit/record.ts";
import type { LeaderCall } from "../call.ts";
import { readBody } from "../decode/body.ts";
import { type ApiResponse, jsonText } from "../http.ts";
import { leftFilesOf } from "../left-files.ts";
import { viewWithPublicErrors } from "../redact/sight.ts";
import { atLeader, type Route } from "../route.ts";
import { leaderPart } from "../to-leader.ts";
import { validateServiceData } from "../volumes/validation.ts";

export const insightRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/convergence", ["read", "service", "view"], convergence),
  atLeader("GET", "/skep/v1/services/{id}/explain", ["read", "service", "view"], explain),
  atLeader("POST", "/skep/v1/services/plan", ["plan", "service", "deploy", plansService], plan),
  atLeader("POST", "/skep/v1/stacks/plan", ["plan", "stack", "deploy", plansStack], planStack),
  atLeader("GET", "/skep/v1/nodes/{id}/drain-plan", ["plan", "node", "view"], planDrain),
  atLeader("GET", "/skep/v1/nodes/{id}/drain", ["read", "node", "view"], drainStatus),
  atLeader("POST", "/skep/v1/nodes/{id}/plan", ["plan", "node", "view"], (call) =>
    planNode(call, decodeNodeSpec(readBody(call.request, "NodeSpec"))),
  ),
];

/** The convergence statuses for `?service=`, the services of `?stack=`, or all services. */
async function convergence(call: LeaderCall): Promise<ApiResponse> {
  const { query, shared } = call;
  const insight = await shared.modules.insight();
  // The work pauses between services, so it reads a frozen state.
  using view = pinned(viewWithPublicErrors(call));
  const input = query.get("service");
  const stack = query.get("stack");
  const listed = () => (stack === "" ? [...view.table("service").all()] : servicesBy(view, "stack", stack));
  const services = (input === "" ? listed() : [findService(view, input)]).filter(
    (service) => stack === "" || (!service.oneOffOf && specOf(view, service).annotations?.labels[stackLabel] === stack),
  );
  const nowMs = shared.modules.clock.now();
  const sites = insight.sites(call.control, nowMs, view);
  const convergenceOf = (service: Service) => ({
    ...insight.convergence(view, service, nowMs),
    ...unlessEmpty(sites.routesOf(service)),
  });
  return jsonText(toJson(await call.control.turns.finish(mapInSteps(services, convergenceOf))));
}

const unlessEmpty = (Sites: readonly SiteRoute[]) => Sites.length > 0 && { Sites };

/** Only a caller that may read the logs gets the output of its tasks. */
async function explain(call: LeaderCall): Promise<ApiResponse> {
  const { control, id, shared, query, request, rights } = call;
  const { clock, node } = shared.modules;
  const insight = await shared.modules.insight();
  const visible = viewWithPublicErrors(call);
  const nowMs = clock.now();
  await insight.prepareProblems(control, visible, nowMs);
  const all = insight.problems(control, visible, {}, nowMs);
  const { Problems } = insight.problems(control, visible, { service: id }, nowMs);
  const OtherProblems = all.Problems.length + all.LeftOut - Problems.length;
  const routes = insight.sites(control, nowMs).routesOf(findService(control.view, id));
  const explanation = { ...insight.explain(visible, id, nowMs), ...unlessEmpty(routes), Problems, OtherProblems };
  const mayReadLogs = readsLogsOf(rights, stackOf(specOf(control.view, findService(control.view, id))));
  const logs = query.flag("output") && mayReadLogs ? node.leading()?.logs : undefined;
  if (logs === undefined) return jsonText(toJson(explanation));
  const Outputs = await insight.outputs(control.view, explanation, (taskId, options) =>
    logs.subscribe({ kind: "task", id: taskId }, options, request.closed()),
  );
  return jsonText(toJson({ ...explanation, Outputs }));
}

async function plan(call: LeaderCall): Promise<ApiResponse> {
  const { clock } = call.shared.modules;
  const insight = await call.shared.modules.insight();
  const nowMs = clock.now();
  const request = await validated(call, decodeServiceChange(call, readBody(call.request, "PlanRequest"), nowMs));
  const planned = await insight.plan(call.control, request, nowMs, call.shared.modules.node.leading()?.volumes);
  return jsonText(toJson(answerOf(planned, acceptFindings(request.options.data?.findings ?? []))));
}

async function planStack(call: LeaderCall): Promise<ApiResponse> {
  const insight = await call.shared.modules.insight();
  const nowMs = call.shared.modules.clock.now();
  const body = readBody(call.request, "StackPlanRequest");
  const { turns } = call.control;
  const asked = await turns.finish(
    mapInSteps(body.objects("Services"), (each) => ({
      ...decodeServiceChange(call, each, nowMs),
      after: each.texts("After"),
    })),
  );
  // The validations wait for the nodes side by side. They are settled, so that an early refusal is not left unhandled.
  const settled = await turns.finish(mapInSteps(asked, (each) => Promise.allSettled([validated(call, each)])));
  const changes = (await Promise.all(settled)).map(([each]) => {
    if (each.status === "rejected") throw each.reason;
    return each.value;
  });
  const planned = await insight.planStack(
    call.control,
    { removals: body.texts("Remove"), changes },
    nowMs,
    call.shared.modules.node.leading()?.volumes,
  );
  const Dropped = await droppedBy(call, { removals: body.texts("Remove"), changes }, body.texts("Rotate"));
  const answer: StackPlan = {
    ...(Dropped.length > 0 && { Dropped }),
    Plans: await turns.finish(mapInSteps(planned.entries(), ([at, each]) => answerOf(each, warningsOf(changes[at])))),
  };
  return jsonText(toJson(answer));
}

/** Describes the manual changes to the stack's services that this deploy would undo. */
async function droppedBy({ control }: LeaderCall, request: StackRequest, rotated: readonly string[]) {
  using view = pinned(control.view);
  const stack = new Stack(view, stackOf(request.changes[0]?.spec) ?? "");
  if (!stack.hasHotfixes) return [];
  const { draft } = await control.turns.finish(control.services.dryRunAll(request, view));
  return droppedHotfixes(stack, new Stack(draft, stack.name), rotated);
}

/** Adds the findings about the service's volumes and directories, for the spec that the request would end with. */
async function validated<T extends ServiceRequest>(call: LeaderCall, request: T): Promise<T> {
  const { view } = call.control;
  const { rollback } = request.options;
  const service = request.service === undefined ? undefined : findService(view, request.service);
  const author = userOf(call.request.caller);
  // The user's deploy has just failed before it changed this service, so a rollback leaves it on its current spec.
  const stays = service && staysOnRollback(view, service, author, call.shared.modules.clock.now());
  const targetOf = stays ? specOf : previousSpecOf;
  const spec = (rollback && service && targetOf(view, service)) || request.spec;
  const data = await validateServiceData(call, spec, service && specOf(view, service), rollback);
  return { ...request, author, options: { ...request.options, data } };
}

/** Leaves out the findings with remedies. Those are refusals, which the plan of each single service reports. */
function warningsOf(request: ServiceRequest | undefined): readonly string[] {
  return request?.options.data?.findings.filter(({ remedies }) => !remedies).map(findingText) ?? [];
}

function answerOf({ plan, before, after }: Planned, found: readonly string[]): Plan {
  return { ...plan, Warnings: [...found, ...plan.Warnings], Changes: changes(before, after) };
}

async function drainStatus(call: LeaderCall): Promise<ApiResponse> {
  const { control, id, shared } = call;
  const insight = await shared.modules.insight();
  const view = viewWithPublicErrors(call);
  const facts = { view, node: findNode(view, id), moves: leaderPart(call, "mover"), nowMs: shared.modules.clock.now() };
  return jsonText(toJson(insight.drainStatus(control, facts)));
}

function planDrain(call: LeaderCall): Promise<ApiResponse> {
  const { spec } = findNode(call.control.view, call.id);
  return planNode(call, NodeSpec.fromPartial({ ...spec, availability: NodeAvailability.DRAIN }));
}

async function planNode(call: LeaderCall, spec: NodeSpec): Promise<ApiResponse> {
  const { control, id, shared } = call;
  const { clock } = shared.modules;
  const insight = await shared.modules.insight();
  // The plan of a drain must know which directories of a checkout only this node has.
  if (spec.availability === NodeAvailability.DRAIN) await shared.modules.node.leading()?.provisionalHomes?.update();
  const plan = await insight.planNode(control, { node: id, spec }, clock.now(), shared.modules.node.leading()?.volumes);
  const LeftFiles = await leftFilesOf(call, plan);
  return jsonText(JSON.stringify({ ...plan, ...(LeftFiles.length > 0 && { LeftFiles }) }));
}

function decodeServiceChange({ control, version }: LeaderCall, body: Reader, nowMs: number): ServiceRequest {
  const service = body.text("Service");
  const rollback = body.flag("Rollback");
  const stored = service === "" ? undefined : specOf(control.view, findService(control.view, service));
  const requested = (): ServiceSpec =>
    withoutIgnoredFields(decodeService(body.object("Spec") ?? Reader.of(undefined, "Spec")), version);
  return {
    service: service === "" ? undefined : service,
    version: body.optionalCount("Version"),
    spec:
      stored === undefined
        ? withoutCleared(requested())
        : rollback
          ? stored
          : preserveServiceFields(requested(), stored, version),
    options: { rollback, registryAuthFrom: "spec", nowMs },
    skipsPlacement: body.flag("SkipPlacement"),
    finalLabels: body.object("FinalSpec")?.textMap("Labels"),
  };
}

/** Compares the specs as `service inspect` shows them, with defaults written out. So naming a default is no change. */
function changes(before: ServiceSpec | undefined, after: ServiceSpec): Plan["Changes"] {
  if (before === undefined) return [];
  const shown = (spec: ServiceSpec): unknown => JSON.parse(toJson(encodeServiceSpec(withDefaults(spec))));
  return differences(shown(before), shown(after));
}
