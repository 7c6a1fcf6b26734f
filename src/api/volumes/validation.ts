// Checks what a change of a service would do to its volumes, before the change or its plan. The validator itself is
// pure, so this file asks the nodes for the facts that it needs.

import { SwarmError, sleep } from "../../base/index.ts";
import { type ServiceSpec, UpdateOrder } from "../../gen/skep/v1/specs.ts";
import {
  awaitRecentWrites,
  awaitsFirstStart,
  changeOfService,
  type DataValidation,
  NodeFacts,
  onlyReads,
  validateDataChange,
} from "../../manager/control/index.ts";
import { type CopiesQuery, effectiveUpdateConfig, httpRoutes } from "../../model/index.ts";
import type { LeaderCall } from "../call.ts";

/** Time that a request waits for the first task of another stack that mounts the same directory. */
const firstStartWaitMs = 12_000;
const pollMs = 250;

/** @throws SwarmError with the code `stack-busy` if the result depends on a task that is still starting */
export async function withNodeFacts<T>(call: LeaderCall, validate: (facts: NodeFacts) => T | Promise<T>): Promise<T> {
  const { node, clock } = call.shared.modules;
  const { view } = call.control;
  // A manager that no longer leads reaches no node, and its write fails in any case.
  const list = async (query: CopiesQuery) => (await node.leading()?.volumes?.list(query)) ?? [];
  for (const endMs = clock.monotonic() + firstStartWaitMs; ;) {
    const askedAtMs = clock.now();
    const facts = new NodeFacts(view);
    const result = await facts.settle({ list }, clock, () => validate(facts));
    // `undecided` has the services whose first task will show whether they write a directory. Wait, then validate
    // again.
    const [service, directory] = [...facts.undecided].find(([each]) => awaitsFirstStart(view, each, askedAtMs)) ?? [];
    if (service === undefined) return result;
    do {
      if (clock.monotonic() >= endMs) throw stillStartingError(service.name, directory);
      await sleep(clock, pollMs, call.request.closed());
    } while (awaitsFirstStart(view, service, clock.now()));
  }
}

function stillStartingError(service: string, directory = ""): SwarmError {
  const text = `${service} is still starting, so Skep cannot tell yet whether it writes the directory ${directory}. A read-only mount does not have to wait`;
  return new SwarmError("FailedPrecondition", text, { code: "stack-busy" });
}

export function learnRecentWrites(
  { control, shared, request }: LeaderCall,
  specs: readonly ServiceSpec[],
): Promise<void> {
  const { node, clock } = shared.modules;
  return awaitRecentWrites(control.view, specs, { volumes: node.leading()?.volumes, clock }, request.closed());
}

/** Validates the create, the update or the rollback of one service. */
export async function validateServiceData(
  call: LeaderCall,
  spec: ServiceSpec,
  before?: ServiceSpec,
  isRollback = false,
): Promise<DataValidation> {
  const { view } = call.control;
  if (before) await learnRecentWrites(call, [before]);
  const change = changeOfService(view, spec, before, isRollback);
  const wouldStartFirst =
    httpRoutes.textIn(spec) !== undefined ||
    effectiveUpdateConfig(spec, isRollback, true).order === UpdateOrder.START_FIRST;
  return withNodeFacts(call, (facts) => ({
    findings: validateDataChange(view, change, facts),
    // The new tasks may start before the old ones stop if those only read their writable directories.
    mayOverlap: wouldStartFirst && before !== undefined && onlyReads(view, before, spec, facts),
    searched: facts.searchedDirectories,
  }));
}
