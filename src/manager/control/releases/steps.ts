// Carries out the steps of a rollback, with the checks of a user's own request.

import { type Clock, newId, type Random, SwarmError, wallTime } from "../../../base/index.ts";
import type { Service } from "../../../gen/skep/v1/objects.ts";
import type { RollbackStep } from "../../../gen/skep/v1/releases.ts";
import { PayloadSpec, type ServiceSpec } from "../../../gen/skep/v1/specs.ts";
import { deepEqual, isJob, isStopped, type PayloadKind, stackOf, withoutStop, withStop } from "../../../model/index.ts";
import { isDataStep, nameKey, revisionOf, type Transaction } from "../../../store/index.ts";
import { checkNetworksExist, createNetwork } from "../networks/networks.ts";
import { outdatedServices, updateServices } from "../payloads/move.ts";
import { isRevokedVersion, withoutRevoked } from "../payloads/revocations.ts";
import { versionsOf } from "../payloads/versions.ts";
import { removedNetworksOf, withCurrentNetworks } from "../projects/networks.ts";
import type { Forgotten } from "../projects/room.ts";
import { checkTaskCapacity } from "../services/capacity.ts";
import { removeService } from "../services/remove.ts";
import { createService } from "../services/services.ts";
import { putRevision } from "../updates/revisions.ts";
import { returnToRevision, updateService } from "../updates/update.ts";
import { restoredSpec } from "./specs.ts";
import { Stack } from "./stack.ts";

interface StepModules {
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Tries all steps on a draft, and returns them in an order that works: a service may need a port that a later step frees.
 * @throws the refusal of a step that works in no order
 */
export function trySteps<T extends RollbackStep>(
  draft: Transaction,
  stack: string,
  steps: readonly T[],
  modules: StepModules,
): readonly T[] {
  const done: T[] = [];
  const mayBeStopped = new Stack(draft, stack).services.values().some(isStopped);
  for (let left = steps; left.length > 0;) {
    const refusals = new Map<T, SwarmError>();
    for (const step of left) {
      try {
        applyStep(draft, stack, step, modules, mayBeStopped);
        done.push(step);
        // The allocator will take back the ports that the service no longer asks for.
        const [updated] = step.action === "update" ? draft.table("service").by("name", nameKey(step.name)) : [];
        if (updated) draft.put("service", { ...updated, endpoint: undefined });
      } catch (error) {
        if (!(error instanceof SwarmError) || error.kind === "PermissionDenied") throw error;
        refusals.set(step, new SwarmError("FailedPrecondition", `${refusalText(step, error)}. Nothing was changed.`));
      }
    }
    const [first] = refusals.values();
    // No step of this round has worked, so another round would not help.
    if (first && refusals.size === left.length) throw first;
    left = [...refusals.keys()];
  }
  return done;
}

export function refusalText({ action, kind, name }: RollbackStep, { message }: SwarmError): string {
  return `cannot ${action} ${kind} ${name}: ${message.replace(/^rpc error: code = \w+ desc = /, "")}`;
}

/** `mayBeStopped` false: no service of the stack is stopped, which spares a walk of the stack for each step. */
export function applyStep(
  tx: Transaction,
  stack: string,
  step: RollbackStep,
  modules: StepModules,
  mayBeStopped = true,
): Forgotten {
  // The restore of a volume takes longer than a transaction, so `DataRollbacks` carries it out.
  if (isDataStep(step)) return [];
  if (step.kind === "secret" || step.kind === "config") restorePayload(tx, new Stack(tx, stack), step.kind, step);
  else if (step.action === "remove") {
    const service = memberNamed(tx, stack, step.name);
    if (service?.id === step.id && !service.isPlaceholder) return removeService(tx, service);
  } else if (step.action === "start") {
    const service = tx.table("service").get(step.id);
    const started = service && withoutStop(service, storedSpecOf(tx, service), modules.clock.now());
    if (started) tx.put("service", { ...started, specVersion: tx.version + 1 });
  } else restore(tx, stack, step, modules, mayBeStopped);
  return [];
}

function memberNamed(tx: Transaction, stack: string, name: string): Service | undefined {
  return [...tx.table("service").by("name", nameKey(name))].find(
    (each) => each.name === name && !each.oneOffOf && stackOf(storedSpecOf(tx, each)) === stack,
  );
}

const storedSpecOf = (tx: Transaction, { id, revision }: Service): ServiceSpec => revisionOf(tx, id, revision).spec;

function restore(
  tx: Transaction,
  stack: string,
  step: RollbackStep,
  modules: StepModules,
  mayBeStopped: boolean,
): void {
  const member = memberNamed(tx, stack, step.name);
  // A placeholder is a service without replicas that only owns a one-off run. It is removed below, to free its name.
  const service = member?.isPlaceholder ? undefined : member;
  // A rollback starts nothing, so a user can stop a harmful release and go back before the next start.
  const staysStopped = !step.starts && (service ? isStopped(service) : mayBeStopped && new Stack(tx, stack).isStopped);
  const stored = tx.table("revision").get(step.id)?.spec;
  if (!stored || (step.action === "update" && !service)) throw new SwarmError("NotFound", "it was removed");
  // `compose down` has removed the stack's networks, and `up` has created only those that the newer file has.
  for (const { spec, ...network } of removedNetworksOf(tx, withCurrentNetworks(tx, stored)))
    if (spec) createNetwork(tx, newId(modules.random), { ...network, spec });
  const released = withCurrentNetworks(tx, stored);
  if (member?.isPlaceholder) removeService(tx, member);
  const spec = withoutRevoked(tx, restoredSpec(tx, released, service && storedSpecOf(tx, service), step.keepsReplicas));
  const nowMs = modules.clock.now();
  checkNetworksExist(tx, spec);
  if (service && step.action === "update") returnToSpec(tx, service, spec, nowMs);
  else createService(tx, newId(modules.random), spec, wallTime(nowMs), { isRollback: true });
  const [row] = tx.table("service").by("name", nameKey(step.name));
  if (row && staysStopped && !isStopped(row)) tx.put("service", withStop(row, spec, nowMs));
  if (row && step.starts) tx.put("service", withoutStop(row, spec, nowMs));
}

function returnToSpec(tx: Transaction, service: Service, spec: ServiceSpec, nowMs: number): void {
  const present = storedSpecOf(tx, service);
  // A job has no rollback, and an update does not run a job that has a schedule. An update refuses another mode.
  if (isJob(spec) || spec.mode?.$case !== present.mode?.$case) {
    const options = { rollback: false, registryAuthFrom: "spec", bindsAuthToRegistry: true, nowMs } as const;
    return updateService(tx, service.id, service.meta?.version ?? 0, spec, options);
  }
  checkTaskCapacity(tx, spec, present);
  // An earlier revision with this very spec is reused. Otherwise the spec gets a new number.
  const stored = [...tx.table("revision").by("service", service.id)].find(
    (each) => each.number !== service.revision && deepEqual(each.spec, spec),
  );
  const number = stored?.number ?? service.lastRevision + 1;
  if (stored === undefined) putRevision(tx, service.id, number, spec);
  returnToRevision(tx, { ...service, lastRevision: Math.max(number, service.lastRevision) }, number, wallTime(nowMs));
}

/**
 * Makes an old version of a secret or config the current one. Services of other stacks that use it are updated at once,
 * as they were in the deploy.
 */
function restorePayload(tx: Transaction, stack: Stack, kind: PayloadKind, { id, name }: RollbackStep): void {
  const [current] = versionsOf(tx, kind, name);
  const version = tx.table(kind).get(id);
  if (!version || (version.removedAt && !version.isKeptForReleases))
    throw new SwarmError("NotFound", "a user has removed the version that this release used");
  if (kind === "secret" && isRevokedVersion(tx, { id, name }))
    throw new SwarmError("FailedPrecondition", "a rotation has replaced that value, so deploy the current one first");
  const spec = PayloadSpec.fromPartial({ ...version.spec, annotations: (current ?? version).spec?.annotations });
  const number = (current ?? version).number + 1;
  tx.put(kind, { ...version, spec, number, removedAt: undefined, isKeptForReleases: undefined });
  const rollout = { kind, name, except: new Set(stack.services.keys()) };
  while (outdatedServices(tx, rollout).length > 0) updateServices(tx, rollout);
}
