// /skep/v1/stacks/{id}: the releases of a stack, the lock of a deploy, and rollbacks. Docker has no such calls.

import { millis } from "../../base/index.ts";
import {
  type DeployStartResponse,
  encodeStackState,
  type NamedStackState,
  type Reader,
  type RestorePointPlan,
  type StackLockResponse,
  type StackRollback,
  toJson,
} from "../../docker/index.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  dataToSave,
  hasRecovered,
  mayWrite,
  pointsAfter,
  previewOf,
  requireStackOrNewName,
  Stack,
  serviceOfClient,
  shownHoldOf,
  stackStates,
  takesPoints,
  undoOf,
} from "../../manager/control/index.ts";
import { acceptFindings, managesStack, withAllowed } from "../../model/index.ts";
import type { DeployerRule } from "../access/deployer-rules.ts";
import { isDeployer } from "../access/permits.ts";
import { userOf } from "../audit/record.ts";
import type { LeaderCall } from "../call.ts";
import { readBody } from "../decode/body.ts";
import { decodeDeclaration } from "../decode/projects.ts";
import {
  decodeDeployedServices,
  decodeName,
  decodeOrigin,
  decodeResult,
  decodeRollback,
  decodeSent,
  decodeText,
} from "../decode/releases.ts";
import { encodeRollback, encodeStackHistory, encodeStacks } from "../encode/releases.ts";
import { type ApiResponse, done, jsonText } from "../http.ts";
import { validateCapacity } from "../rollback-room.ts";
import { atLeader, type Route } from "../route.ts";
import { leaderPart } from "../to-leader.ts";
import { requireNodeVolumes } from "../volumes/nodes.ts";
import { withNodeFacts } from "../volumes/validation.ts";

const ownStack: DeployerRule = { check: (deployer, call) => deployer.requireOwnStack(nameOf(call)) };

/**
 * A preview is a stack that expires. A deployer whose rights have a pattern of names may also lock a matching name
 * that no stack has yet, to create or remove a preview.
 */
const locksStack: DeployerRule = {
  check(deployer, call) {
    const body = readBody(call.request, "StackLockRequest");
    if (body.has("ExpiresIn") || body.flag("Removal")) requireStackOrNewName(deployer, nameOf(call));
    else ownStack.check?.(deployer, call);
  },
};

/** Timeout for a node to list its volumes for a new preview. */
const listMs = 5_000;

/** The plan of a restore point names volumes, so the specs must be ones that the deployer may send. */
const savesData: DeployerRule = {
  check(deployer, call) {
    ownStack.check?.(deployer, call);
    if (!takesPoints(call.control.view)) return;
    for (const { spec } of decodeSent(readBody(call.request, "RestorePointRequest")))
      deployer.requireAsked(spec, presentSpecOf(call, spec));
  },
};

function presentSpecOf({ control, id }: LeaderCall, spec: ServiceSpec): ServiceSpec | undefined {
  const stack = new Stack(control.view, id);
  const service = stack.services.get(spec.annotations?.name ?? "");
  return service && stack.specOf(service);
}

/** The services get the volumes of the old release again. */
const rollsStackBack: DeployerRule = {
  check(deployer, call) {
    ownStack.check?.(deployer, call);
    const { to, restoresData } = optionsOf(call);
    const stack = new Stack(call.control.view, call.id);
    const target = to === undefined ? stack.rollbackTarget : stack.release(to);
    if (restoresData && target) for (const { volume } of pointsAfter(stack, target)) deployer.requireVolume(volume);
  },
  specs(call) {
    const stack = new Stack(call.control.view, call.id);
    const { to, isAutomatic } = optionsOf(call);
    const target = isAutomatic ? undoOf(stack)?.target : to === undefined ? stack.rollbackTarget : stack.release(to);
    const returning = target?.services.filter(({ name }) => stack.changesSince(target, name).length > 0) ?? [];
    const present = returning.flatMap(({ name }) => stack.services.get(name) ?? []);
    return { stored: present.map((each) => stack.specOf(each)), asked: returning.map((each) => stack.specOf(each)) };
  },
};

export const releaseRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/stacks", ["read", "stack", "view"], list),
  atLeader("GET", "/skep/v1/releases", ["read", "stack", "view"], histories),
  atLeader("POST", "/skep/v1/stacks/{id}/remove", ["remove", "stack", "deploy", ownStack], removePreview),
  atLeader("GET", "/skep/v1/stacks/{id}/history", ["read", "stack", "view"], history),
  atLeader("POST", "/skep/v1/stacks/{id}/leftovers", ["plan", "stack", "deploy", ownStack], leftovers),
  atLeader("POST", "/skep/v1/stacks/{id}/lock", ["lock", "stack", "deploy", locksStack], lock),
  atLeader("POST", "/skep/v1/stacks/{id}/renew", ["lock", "stack", "deploy", ownStack], renew),
  atLeader("POST", "/skep/v1/stacks/{id}/deploy", ["deploy", "stack", "deploy", ownStack], start),
  atLeader("POST", "/skep/v1/stacks/{id}/restore-point-plan", ["plan", "stack", "deploy", savesData], planPoint),
  atLeader("POST", "/skep/v1/stacks/{id}/unlock", ["lock", "stack", "deploy", ownStack], unlock),
  atLeader("POST", "/skep/v1/stacks/{id}/cancel", ["cancel-deploy", "stack", "deploy", ownStack], cancel),
  atLeader("POST", "/skep/v1/stacks/{id}/rollback-plan", ["plan", "stack", "deploy", rollsStackBack], planRollback),
  atLeader("POST", "/skep/v1/stacks/{id}/rollback", ["rollback", "stack", "deploy", rollsStackBack], rollBack),
];

const nameOf = ({ id }: LeaderCall): string => decodeName("stack", id);
const tokenOf = ({ query }: LeaderCall): string => query.get("lock");
/** A rollback that carries the lock's token is the automatic one of a failed deploy. */
const optionsOf = (call: LeaderCall) =>
  decodeRollback(readBody(call.request, "StackRollbackRequest"), tokenOf(call) !== "");

function history({ control, id, rights }: LeaderCall): ApiResponse {
  return jsonText(toJson(encodeStackHistory(new Stack(control.view, id), managesStack(rights, id))));
}

function histories({ control, query, rights }: LeaderCall): ApiResponse {
  return jsonText(toJson(encodeStacks(control.view, rights, new Set(query.all("stack")))));
}

async function lock(call: LeaderCall): Promise<ApiResponse> {
  const { control, request } = call;
  const body = readBody(request, "StackLockRequest");
  const origin = decodeOrigin(body, userOf(request.caller));
  const isRemoval = body.flag("Removal");
  const asked = {
    origin,
    isRemoval,
    isPartial: body.flag("Partial"),
    isRun: body.flag("Run"),
    declared: isRemoval ? undefined : decodeDeclaration(body.object("Declared")),
    preview: isRemoval ? undefined : await previewRequest(call, body),
    recovered: isRemoval || body.flag("Run") ? undefined : await recoveredRelease(call),
  };
  // There is no token if the command has nothing to do (`skipped`), or the stack rejects automatic deploys (`held`).
  const { token, skipped, held, needsRelease, manual } = await control.releases.lock(request.id, nameOf(call), asked);
  const ClientService = serviceOfClient(new Stack(control.view, call.id), body.text("Hostname"));
  const answer: StackLockResponse = {
    ...(token && { Token: token }),
    ...(skipped && { Skipped: skipped }),
    ...(held && { Held: held }),
    ...(origin.auto !== undefined && { Auto: origin.auto }),
    ...(previewOf(control.view, call.id) && { Preview: true }),
    ...(needsRelease && { NeedsRelease: true }),
    ...(ClientService && { ClientService }),
    ...(manual && { ManualRelease: { Author: manual.author, Commit: manual.commit } }),
  };
  return jsonText(toJson(answer));
}

async function previewRequest(call: LeaderCall, body: Reader) {
  const expiresIn = body.optionalDuration("ExpiresIn");
  if (expiresIn === undefined) return undefined;
  const isNew = previewOf(call.control.view, nameOf(call)) === undefined;
  return {
    validMs: Math.floor(millis(expiresIn)),
    volumes: isNew ? await requireNodeVolumes(call).list({ withinMs: listMs }) : undefined,
  };
}

async function removePreview(call: LeaderCall): Promise<ApiResponse> {
  await call.control.releases.removePreview(call.request.id, nameOf(call), tokenOf(call));
  return done();
}

function list({ control }: LeaderCall): ApiResponse {
  const states = stackStates(control.view).map(
    (each): NamedStackState => ({ Name: each.name, ...encodeStackState(each) }),
  );
  return jsonText(toJson(states));
}

async function renew(call: LeaderCall): Promise<ApiResponse> {
  await call.control.releases.renew(nameOf(call), tokenOf(call));
  return done();
}

async function start(call: LeaderCall): Promise<ApiResponse> {
  const body = readBody(call.request, "DeployStartRequest");
  const { control, request } = call;
  const deploy = {
    services: decodeDeployedServices(body),
    wasConverged: await isWorking(call),
    replaced: [],
    ...(body.flag("NoRestorePoint") && { skipsPoints: true }),
  };
  await control.releases.start(request.id, nameOf(call), tokenOf(call), deploy);
  const answer = takesPoints(control.view) ? { TakesPoints: mayWrite(control.view, "release.points") } : {};
  return jsonText(toJson(answer satisfies DeployStartResponse));
}

function planPoint(call: LeaderCall): ApiResponse {
  const sent = decodeSent(readBody(call.request, "RestorePointRequest"));
  const Volumes = dataToSave(new Stack(call.control.view, nameOf(call)), sent);
  return jsonText(toJson({ Volumes } satisfies RestorePointPlan));
}

async function unlock(call: LeaderCall): Promise<ApiResponse> {
  const body = readBody(call.request, "DeployEndRequest");
  const end = {
    result: decodeResult(body),
    isAborted: body.flag("Aborted"),
    holdReason: decodeText(body, "Held"),
    files: new Map(Object.entries(body.textMap("KeptFiles"))),
  };
  await call.control.releases.unlock(call.request.id, nameOf(call), tokenOf(call), end);
  return done();
}

async function cancel(call: LeaderCall): Promise<ApiResponse> {
  return jsonText(toJson({ Cancelled: await call.control.releases.cancel(call.request.id, nameOf(call)) }));
}

async function leftovers(call: LeaderCall): Promise<ApiResponse> {
  const among = readBody(call.request, "LeftoversRequest").texts("Nodes");
  const nodes = await leaderPart(call, "containers").nodesWithLeftovers(nameOf(call), among);
  return jsonText(
    toJson({ Nodes: nodes.map(({ id, description }) => ({ ID: id, Hostname: description?.hostname ?? id })) }),
  );
}

async function planRollback(call: LeaderCall): Promise<ApiResponse> {
  return jsonText(toJson(encodeRollback((await checkedPlan(call)).plan)));
}

/** The plan's warnings include its findings. @throws all findings, if the user has not allowed a refusal */
async function checkedPlan(call: LeaderCall) {
  const options = optionsOf(call);
  const { plan, facts } = await withNodeFacts(call, (facts) => ({
    facts,
    plan: call.control.releases.planRollback(nameOf(call), options, facts),
  }));
  const notes = plan.warnings.map((text) => ({ service: "", text: text.replace(/\.$/, "") }));
  const findings = [...notes, ...plan.findings, ...(await validateCapacity(call, plan))];
  return { facts, plan: { ...plan, warnings: acceptFindings(withAllowed(findings, options.allowed)) } };
}

async function rollBack(call: LeaderCall): Promise<ApiResponse> {
  const { control, request, rights } = call;
  const credentialId = (request.caller.kind === "remote" && request.caller.credentialId) || "";
  const body = readBody(request, "StackRollbackRequest");
  const options = optionsOf(call);
  const { plan, facts } = await checkedPlan(call);
  const started = await control.releases.rollBack(
    request.id,
    nameOf(call),
    {
      ...options,
      isConfirmed: options.to !== undefined && !body.flag("Unconfirmed"),
      author: userOf(request.caller),
      message: decodeText(body, "Message"),
      token: tokenOf(call),
      caller: { rights: isDeployer(rights) ? rights : undefined, credentialId },
      wasConverged: await isWorking(call),
    },
    facts,
  );
  const answer = encodeRollback({ ...started, warnings: plan.warnings }, started.release);
  // After a user's rollback, the stack may reject automatic deploys, which would undo it.
  const holds = started.release > 0 && !tokenOf(call) && shownHoldOf(new Stack(control.view, call.id));
  return jsonText(toJson({ ...answer, ...(holds && { Holds: true }) } satisfies StackRollback));
}

/** The number of the newest release, if it has failed but works by now, as after a late DNS record. */
async function recoveredRelease({ control, id, shared }: LeaderCall): Promise<number | undefined> {
  const insight = await shared.modules.insight();
  const stack = new Stack(control.view, id);
  const [newest] = stack.releases;
  if (newest?.result !== "failed") return undefined;
  const evaluate = insight.releaseEvaluator(control, shared.modules.clock.now());
  return hasRecovered(stack, newest, evaluate) ? newest.number : undefined;
}

/** Whether the stack is in a state that is worth returning to. */
async function isWorking({ control, id, shared }: LeaderCall): Promise<boolean> {
  const insight = await shared.modules.insight();
  const evaluate = insight.releaseEvaluator(control, shared.modules.clock.now(), { isBeforeDeploy: true });
  const stack = new Stack(control.view, id);
  if (stack.isStopped) return false;
  return [...stack.services.values()].every((service) => stack.runsOnce(service) || evaluate(service) === "converged");
}
