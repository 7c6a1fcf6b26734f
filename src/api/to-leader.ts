// Handles requests that only the leader can answer: here if this node leads, otherwise by forwarding them. If the
// leader goes away meanwhile, the next one gets the request with the same id. So a write happens once and has one
// answer.
//
// A request is forwarded only one hop. The follower buffers answers of up to 1 MiB. If a longer response breaks off, so
// does the client's connection, so a list never looks shorter. Without `Skep-Consistency`, a deposed leader may serve a
// state that is one election timeout old.
//
// A call waits 3 s for a leader, and again 3 s from its first failed attempt. A leader's refusal is final, and only a
// lost connection or lost leadership is retried. If no leader responds in that time:
//
// - A read is answered from this manager's own store, with its age in `Skep-Stale`, unless it must be linearizable.
// - A write fails as `outcome-unknown` if any of its attempts may have had an effect. Otherwise it fails as
//   `no-leader`, or with the last attempt's error if a leader is known.
//
// For example, a follower forwards `service create` to A, which commits it and dies before it responds:
//
// 1. The connection breaks, which counts as a failed attempt.
// 2. B is elected within the 3 s, and gets the request with the same ID.
// 3. B finds that ID in the store, and returns the original response. The client sees one successful create.

import { childController, exponentialMs, rpcError, SwarmError, within } from "../base/index.ts";
import { lostLeadership } from "../manager/control/index.ts";
import { rightsOf } from "./access/authorize.ts";
import { handleConfined } from "./access/confine.ts";
import { withRecord } from "./audit/with-record.ts";
import type { Call, HandlerResult, LeaderCall } from "./call.ts";
import { encodeCaller } from "./caller.ts";
import { withChangeLog } from "./changes.ts";
import { collect } from "./collect.ts";
import { type ApiRequest, type ApiResponse, type ForwardedRequest, refusal } from "./http.ts";
import { currentLeader, isSameLeader, type LeaderTarget } from "./leader-watch.ts";
import { needsAllStacks } from "./limited/modules.ts";
import type { LeaderParts, NotLeading, SwarmNode } from "./modules.ts";
import { noLeaderText } from "./no-leader.ts";
import { awaitReadIndex, isLinearizable, isReadOnly, StaleLeaderError } from "./reads.ts";
import type { LeaderRoute } from "./route.ts";
import { lockedText, managerStarting, notInSwarm, unavailable, workerOnly } from "./texts.ts";

/**
 * A call without a leader waits this long for one: elections take less.
 * @limit Requests: time that a request waits for a leader
 */
const leaderWaitMs = 3_000;
/** The longest time for a call. It covers the longest write (Docker's 20 s) and one search for a leader. */
const callTimeoutMs = 25_000;
/** The wait before the same leader is asked again, if no other leads by then. It doubles up to the maximum. */
const retryFirstMs = 5;
const retryMaxMs = 320;

/** A newly elected leader may need this long to begin. Forwarded requests wait meanwhile. */
const leaderStartupMs = 250;

/** A leader that gave no response. */
interface FailedAttempt {
  readonly reached: LeaderTarget;
  readonly error: SwarmError;
  /** When the same leader may be asked again. */
  readonly retryAtMs: number;
  readonly count: number;
  /** What became of a write that this attempt or an earlier one may have made. Undefined: none had an effect. */
  readonly doubt: string | undefined;
}

/** Resolves with the leader's response, or with this manager's own to a read that no leader has answered. */
export async function callLeader(call: Call, route: LeaderRoute): Promise<HandlerResult> {
  const { node, clock } = call.shared.modules;
  const startedAtMs = clock.monotonic();
  const endMs = startedAtMs + callTimeoutMs;
  // Usually there is a leader, and it answers.
  let known = currentLeader(node);
  let deadlineMs = startedAtMs + (known === undefined ? searchLimitMs(call) : leaderWaitMs);
  let failure: FailedAttempt | undefined;
  for (;;) {
    const reached = known ?? (await nextLeader(call, failure, deadlineMs));
    // `rightsOf` throws if the credential was revoked or expired during the wait. A remote leader checks that itself.
    if (known === undefined && reached?.at === "here") rightsOf(call.request.caller, reached.control.view, clock.now());
    known = undefined;
    if (reached === undefined) return answerWithoutLeader(call, route, failure);
    try {
      return reached.at === "here" ? await handleLocally(call, route, reached) : await forward(call, reached, endMs);
    } catch (error) {
      if (!isTransportError(error, reached)) throw error;
      // Time spent on the first leader does not count as waiting for one.
      if (failure === undefined) deadlineMs = clock.monotonic() + leaderWaitMs;
      failure = failedAttempt(call, reached, error, failure);
    }
  }
}

/** Answers a forwarded request if this node leads; it is not forwarded again. */
export async function answerAsLeader(call: Call, route: LeaderRoute): Promise<HandlerResult | NotLeading> {
  const { node, clock } = call.shared.modules;
  const check = (): LeaderTarget | undefined => currentLeader(node);
  const reached =
    check() ?? (await call.shared.search.until(check, clock.monotonic() + leaderStartupMs, call.request.closed()));
  if (reached?.at !== "here") return { notLeading: true };
  try {
    return await handleLocally(call, route, reached);
  } catch (error) {
    if (isTransportError(error, reached)) return { notLeading: true };
    throw error;
  }
}

/**
 * How long a call waits without a leader. A read that this manager can answer does not wait if there has been no leader
 * for that long.
 */
function searchLimitMs({ request, shared }: Call): number {
  const { node } = shared.modules;
  if (!isReadOnly(request) || isLinearizable(request)) return leaderWaitMs;
  if (node.localControl() === undefined) return leaderWaitMs;
  return Math.max(0, leaderWaitMs - (node.quorum()?.noLeaderForMs ?? 0));
}

/** The current leader, unless it has just been silent. Undefined if there is none until the deadline. */
async function nextLeader(
  call: Call,
  failure: FailedAttempt | undefined,
  deadlineMs: number,
): Promise<LeaderTarget | undefined> {
  const { node, clock } = call.shared.modules;
  const check = (): LeaderTarget | undefined => {
    const reached = currentLeader(node);
    if (reached === undefined && !isStarting(node)) refuseNonManager(node, failure);
    // The leader of the last failed attempt is asked again only after a backoff. Any other one is asked at once.
    const isSilent =
      reached && failure && isSameLeader(reached, failure.reached) && clock.monotonic() < failure.retryAtMs;
    return isSilent ? undefined : reached;
  };
  const isLate = clock.monotonic() >= deadlineMs;
  // Leaders that come and go must not make the call continue forever.
  if (isLate && failure !== undefined) return undefined;
  return check() ?? (isLate ? undefined : await call.shared.search.until(check, deadlineMs, call.request.closed()));
}

/** Whether the node was started or joined a moment ago. A call waits for it as for an election. */
function isStarting(node: SwarmNode): boolean {
  const state = node.state();
  return state.local === "pending" || (state.local === "active" && state.manager === "starting" && !("error" in state));
}

/** `failure`: an earlier failure of the same call. */
export function refuseNonManager(node: SwarmNode, failure?: FailedAttempt): void {
  const text = nonManagerError(node);
  if (text === undefined) return;
  // If the manager stopped during a write, the error names the cause, such as a full disk.
  if (failure !== undefined && lostLeadership(failure.error) === "unknown") throw failure.error;
  if (failure?.doubt !== undefined)
    throw new SwarmError("Unavailable", `${failure.doubt}\n${text}`, { code: "outcome-unknown" });
  throw new SwarmError("Unavailable", text, node.quorum()?.hasLeader === false ? { code: "no-leader" } : {});
}

function nonManagerError(node: SwarmNode): string | undefined {
  const state = node.state();
  switch (state.local) {
    case "inactive":
      return notInSwarm;
    case "error":
      return `This node cannot participate in its swarm: ${state.error}`;
    case "locked":
      return lockedText;
    case "pending":
      return managerStarting;
    case "active":
      return { no: workerOnly, starting: state.error ?? managerStarting, ready: undefined }[state.manager];
    default:
      return state satisfies never;
  }
}

async function handleLocally(
  call: Call,
  route: LeaderRoute,
  { control }: LeaderTarget & { readonly at: "here" },
): Promise<HandlerResult> {
  if (isLinearizable(call.request)) await awaitReadIndex(call, leaderWaitMs);
  const leaderCall = { ...call, control };
  const handle = (): HandlerResult | Promise<HandlerResult> => handleConfined(route, leaderCall);
  const change = () => withRecord(route, leaderCall, () => control.change(handle));
  return withChangeLog(route, call, control.view, isReadOnly(call.request) ? handle : change);
}

/**
 * Ends when another manager leads, or when there has been no leader for a while. A response of the old one would be
 * missing or unreliable.
 */
async function forward(
  { request, shared }: Call,
  target: LeaderTarget & { readonly at: "elsewhere" },
  endMs: number,
): Promise<ApiResponse> {
  const { clock, node } = shared.modules;
  const tooOld = node.tooOldManagers?.();
  if (tooOld !== undefined) throw new SwarmError("FailedPrecondition", tooOld);
  const cancel = childController(request.closed());
  const superseded = watchLeadership(shared.modules, target);
  const stopWatching = shared.forwarded.subscribe(() => {
    const reason = superseded() ?? (clock.monotonic() >= endMs ? deadlineError() : undefined);
    if (reason !== undefined) cancel.abort(reason);
  });
  try {
    return await target.leader.forward(requestForLeader(request, cancel.signal, node));
  } finally {
    stopWatching();
  }
}

function requestForLeader(request: ApiRequest, signal: AbortSignal, node: SwarmNode): ForwardedRequest {
  const state = node.state();
  const caller = { ...request.caller, ...("nodeId" in state && { via: state.nodeId }) };
  const headers = { ...request.headers, ...encodeCaller(caller) };
  return { ...request, headers, closed: () => signal };
}

/** Reads JSON from another manager that leads. Undefined if there is none, or it gives no response in time. */
export async function readFromLeader<T>(
  { request, shared }: Call,
  path: string,
  limitMs: number,
): Promise<T | undefined> {
  const { node, clock } = shared.modules;
  const get = { ...request, method: "GET", path, query: "", body: new Uint8Array(0) };
  const read = async (signal: AbortSignal): Promise<T | undefined> => {
    const answer = await node.leader()?.forward(requestForLeader(get, signal, node));
    return answer?.status === 200 ? (JSON.parse(await collect(answer.body)) as T) : undefined;
  };
  return within(clock, limitMs, read, request.closed()).catch(() => undefined);
}

/** Gives a part that exists only while this node leads, or refuses the request. */
export function leaderPart<Name extends keyof LeaderParts>({ shared }: Pick<Call, "shared">, name: Name) {
  const { node } = shared.modules;
  const parts = node.leading();
  // A leader that has stalled since the request began confirms its term first. The request is then handled again.
  if (parts === undefined)
    throw new StaleLeaderError(unavailable(`this request must be handled by the swarm leader${leaderAdvice(node)}`));
  const part = parts[name];
  // The part exists, but is withheld from a credential that is limited to some stacks.
  if (part === undefined && shared.isLimited && name in parts) throw needsAllStacks();
  if (part === undefined)
    throw unavailable("this request must be handled by the swarm leader, but none is elected: try again");
  return part;
}

function leaderAdvice(node: SwarmNode): string {
  const quorum = node.quorum();
  const state = node.state();
  return quorum?.hasLeader === false
    ? `. ${noLeaderText(quorum, "nodeId" in state ? state.nodeId : "")}`
    : ": try again";
}

function deadlineError(): SwarmError {
  return rpcError("DeadlineExceeded", "context deadline exceeded", "outcome-unknown");
}

/** Returns a check that gives an error once the asked leader is replaced or lost. */
function watchLeadership(
  { node, clock }: Pick<Call["shared"]["modules"], "node" | "clock">,
  asked: LeaderTarget,
): () => SwarmError | undefined {
  let leaderlessAtMs: number | undefined;
  return () => {
    const now = currentLeader(node);
    if (now !== undefined) {
      leaderlessAtMs = undefined;
      return isSameLeader(now, asked) ? undefined : unavailable("the leader was replaced before it responded");
    }
    leaderlessAtMs ??= clock.monotonic();
    const isGone = clock.monotonic() - leaderlessAtMs >= leaderWaitMs;
    return isGone ? unavailable("the leader was lost before it responded") : undefined;
  };
}

/** Whether the leader was gone, or no longer leads. Every error but a refusal means that. */
function isTransportError(error: unknown, { at }: LeaderTarget): error is SwarmError {
  if (!(error instanceof SwarmError)) return false;
  if (at === "elsewhere") return error.kind === "Unavailable";
  return error instanceof StaleLeaderError || lostLeadership(error) !== undefined;
}

function failedAttempt(
  { request, shared }: Call,
  reached: LeaderTarget,
  error: SwarmError,
  before: FailedAttempt | undefined,
): FailedAttempt {
  const nowMs = shared.modules.clock.monotonic();
  const count = (before?.count ?? 0) + 1;
  const retryAtMs = nowMs + exponentialMs({ firstMs: retryFirstMs, maxMs: retryMaxMs }, count);
  const doubt = isReadOnly(request) ? undefined : (outcomeText(reached, error) ?? before?.doubt);
  return { reached, error, retryAtMs, count, doubt };
}

/** Answers a read from this manager's own store, and says how old that may be. Refuses a write, and says what to do. */
async function answerWithoutLeader(
  call: Call,
  route: LeaderRoute,
  failure: FailedAttempt | undefined,
): Promise<HandlerResult> {
  const { node } = call.shared.modules;
  const quorum = node.quorum();
  const control = isReadOnly(call.request) && !isLinearizable(call.request) ? node.localControl() : undefined;
  // The first manager of a new swarm has no rows until it leads.
  if (control?.view.cluster !== undefined) return answerFromOwnStore({ ...call, control }, route);
  if (failure === undefined) refuseNonManager(node);
  const outcome = failure?.doubt;
  // A leader that is known and does not respond is a different problem from having none.
  if (failure !== undefined && currentLeader(node) !== undefined) {
    throw outcome === undefined ? failure.error : new SwarmError("Unavailable", outcome, { code: "outcome-unknown" });
  }
  const state = node.state();
  const text = noLeaderText(quorum, "nodeId" in state ? state.nodeId : "");
  if (outcome === undefined) throw rpcError("Unknown", text, "no-leader");
  throw rpcError("Unknown", `${outcome}\n${text}`, "outcome-unknown");
}

/** A refusal has an age too: an object that is not found may have been created since. */
async function answerFromOwnStore(call: LeaderCall, route: LeaderRoute): Promise<HandlerResult> {
  const { node } = call.shared.modules;
  const ageMs = Math.max(node.stateAgeMs() ?? 0, node.quorum()?.noLeaderForMs ?? leaderWaitMs);
  let answer: HandlerResult;
  try {
    answer = await withChangeLog(route, call, call.control.view, () => handleConfined(route, call));
  } catch (error) {
    if (!(error instanceof SwarmError)) throw error;
    answer = refusal(error);
  }
  if ("passToEngine" in answer) return answer;
  return { ...answer, headers: { ...answer.headers, "Skep-Stale": String(Math.ceil(ageMs / 1000)) } };
}

/** For a write that may have reached a leader; undefined if it certainly had no effect. */
function outcomeText(reached: LeaderTarget, error: SwarmError): string | undefined {
  if (reached.at === "elsewhere") return `${error.message}: the change may or may not have happened.`;
  return lostLeadership(error) === "unknown" ? `${error.message}.` : undefined;
}
