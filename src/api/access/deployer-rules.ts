// The authorization rules for the role `deployer`, who may manage only some stacks. Each route with the permission
// deploy, logs or exec names one rule.
//
// The control API checks each write again. The rules here also cover requests that write nothing, and responses that
// would reveal another stack's objects.

import { isKind } from "../../base/index.ts";
import { decodeService, type Reader } from "../../docker/index.ts";
import { NodeState, type Service } from "../../gen/skep/v1/objects.ts";
import type { ServiceSpec } from "../../gen/skep/v1/specs.ts";
import {
  type Deployer,
  findCurrent,
  findNetwork,
  findService,
  findSite,
  findTask,
  revisionId,
  servicesUsing,
  specOf,
  taskSpecOf,
  type View,
  versionsOf,
} from "../../manager/control/index.ts";
import {
  isCheckoutId,
  isOnNode,
  type PayloadKind,
  payloadName,
  permissionDenied,
  stackOf,
  stateId,
} from "../../model/index.ts";
import type { LeaderCall } from "../call.ts";
import { readBody } from "../decode/body.ts";
import { limited } from "../limited/limit.ts";
import type { MountingSpecs } from "./existing-volumes.ts";

export interface DeployerRule {
  /** Throws PermissionDenied. It passes over an object that does not exist, so that the handler answers. */
  readonly check?: (deployer: Deployer, call: LeaderCall) => void;
  /**
   * The specs whose volumes the request gives access to: those that are `stored`, and those that it has `asked` for.
   */
  readonly specs?: (call: LeaderCall) => MountingSpecs;
}

// The next four rules are empty. Each only records where the check of its routes happens instead.

/** The control API checks the new row. */
export const checkedInWrite: DeployerRule = {};
/** The handler leaves out the objects of others. */
export const filteredByHandler: DeployerRule = {};
/** The handler asks a route of the leader that has a rule. It passes only an admin's request to the engine. */
export const delegated: DeployerRule = {};
/** The handler accepts only the caller that created the exec. */
export const ownExecOnly: DeployerRule = {};

export const createsService: DeployerRule = { specs: (call) => ({ stored: [], asked: specInBody(call) }) };

export const changesService: DeployerRule = { check: (deployer, call) => requireService(deployer, call, call.id) };

/** The request starts new tasks with the stored spec. */
export const startsTasks: DeployerRule = {
  ...changesService,
  specs: (call) => specsOf(call, serviceNamed(call.control.view, call.id), undefined),
};

export const readsService: DeployerRule = {
  check(deployer, { id }) {
    const service = serviceNamed(deployer.view, id);
    if (service) deployer.requireStack(`service ${service.name}`, stackOf(specOf(deployer.view, service)));
  },
};

export const readsTask: DeployerRule = {
  check(deployer, { id }) {
    const { view } = deployer;
    const task = ifFound(() => findTask(view, id));
    if (task === undefined) return;
    const service = view.table("service").get(task.serviceId);
    deployer.requireStack(`task ${task.id}`, stackOf(service ? specOf(view, service) : taskSpecOf(view, task)));
  },
};

/** The name of a service has no dot, so the rest of `{id}` is the slot. */
const execService = ({ control, id }: LeaderCall) => serviceNamed(control.view, id.split(".", 1)[0] ?? "");

export const runsCommand: DeployerRule = {
  check(deployer, call) {
    requireVisible(call, (view) => findService(view, call.id.split(".", 1)[0] ?? ""));
    const service = execService(call);
    if (service === undefined) return;
    deployer.requireService(service);
    for (const spec of runningSpecs(deployer.view, service)) deployer.requireRunning(spec);
  },
  specs(call) {
    const service = execService(call);
    return { stored: service ? runningSpecs(call.control.view, service) : [] };
  },
};

export const updatesService: DeployerRule = {
  ...changesService,
  specs(call) {
    const service = serviceNamed(call.control.view, call.id);
    const isRollback = call.query.get("rollback") === "previous";
    const asked = isRollback ? revisionSpec(call, service, service?.previousRevision) : specInBody(call);
    return specsOf(call, service, asked);
  },
};

export const rollsServiceBack: DeployerRule = {
  ...changesService,
  specs(call) {
    const service = serviceNamed(call.control.view, call.id);
    return specsOf(call, service, revisionSpec(call, service, Number(call.query.get("to"))));
  },
};

export const plansService: DeployerRule = {
  check: (deployer, call) => requirePlan(deployer, call, readBody(call.request, "PlanRequest")),
  specs: (call) => specsOfPlan(call, readBody(call.request, "PlanRequest")),
};

export const plansStack: DeployerRule = {
  check(deployer, call) {
    const body = readBody(call.request, "StackPlanRequest");
    for (const input of body.texts("Remove")) requireService(deployer, call, input);
    for (const each of body.objects("Services")) requirePlan(deployer, call, each);
  },
  specs(call) {
    const all = readBody(call.request, "StackPlanRequest")
      .objects("Services")
      .map((each) => specsOfPlan(call, each));
    return { stored: all.flatMap(({ stored }) => stored), asked: all.flatMap(({ asked }) => asked ?? []) };
  },
};

export const rebalances: DeployerRule = {
  check(deployer, call) {
    for (const name of readBody(call.request, "RebalanceRequest").texts("Services"))
      requireService(deployer, call, name);
  },
};

export const removesNetwork: DeployerRule = {
  check(deployer, call) {
    requireVisible(call, (view) => findNetwork(view, call.id));
    const network = ifFound(() => findNetwork(deployer.view, call.id));
    if (network) deployer.requireNetwork(network, false);
  },
};

/** The rule for changing a secret or config. */
export function changesPayload(kind: PayloadKind): DeployerRule {
  // Without this rule, the response to an update or a rotation would tell whether a guess is the content.
  return {
    check(deployer, call) {
      requireVisible(call, (view) => findCurrent(view, kind, call.id));
      const row = ifFound(() => findCurrent(deployer.view, kind, call.id));
      if (row) deployer.requirePayload(kind, row);
    },
  };
}

/** The rule for a rotation. New content reaches the services that use it, and so their volumes. */
export function rotatesPayload(kind: PayloadKind): DeployerRule {
  return {
    ...changesPayload(kind),
    specs({ control: { view }, id, query, request }) {
      const isTrial = request.path.endsWith("/rotate") && query.flag("dryRun");
      const row = isTrial ? undefined : ifFound(() => findCurrent(view, kind, id));
      const users = row ? servicesUsing(view, kind, versionsOf(view, kind, payloadName(row))) : [];
      return { stored: users.map((service) => specOf(view, service)) };
    },
  };
}

/** The control API checks the rights to each service of the site. */
export const changesSite: DeployerRule = {
  check: (_, call) => requireVisible(call, (view) => findSite(view, call.id)),
};

export const changesVolume: DeployerRule = { check: (deployer, { id }) => deployer.requireVolume(id) };
export const movesVolume: DeployerRule = { check: (deployer, { id }) => deployer.requireVolumeGroup(id) };

/**
 * A deployer may back up only volumes that it names. The swarm's state and project files need an admin, as do `Accept`,
 * which changes what counts as the latest backup, and `Check`, which reads all backup data.
 */
export const backsUpVolumes: DeployerRule = {
  check(deployer, { request }) {
    const body = readBody(request, "BackupRunRequest");
    const names = body.texts("Volumes");
    if (
      names.length === 0 ||
      names.includes(stateId) ||
      names.some(isCheckoutId) ||
      body.flag("Accept") ||
      body.flag("Check")
    )
      throw permissionDenied(
        "backing up the swarm state, --accept and --check need the role admin",
        "needs-role-admin",
      );
    for (const name of names) deployer.requireVolumeGroup(name);
  },
};

export const prunesStackVolumes: DeployerRule = {
  check: (deployer, { id }) => deployer.requireOwnStack(id),
};

/** `FinalSpec`: the spec with the networks that do not exist yet. So a deploy is refused before it makes them. */
function requirePlan(deployer: Deployer, call: LeaderCall, body: Reader): void {
  const service = requireService(deployer, call, body.text("Service"));
  const final = body.object("FinalSpec");
  if (final) deployer.requireAsked(decodeService(final), service && specOf(deployer.view, service));
}

function specsOfPlan(call: LeaderCall, body: Reader): MountingSpecs {
  const asked = body.object("Spec");
  return specsOf(call, serviceNamed(call.control.view, body.text("Service")), asked && decodeService(asked));
}

/** To a limited credential, another stack's object is as missing as one that does not exist. `find` throws NotFound. */
function requireVisible(call: LeaderCall, find: (view: View) => unknown): void {
  const own = limited(call);
  if (own.shared.isLimited) find(own.control.view);
}

function requireService(deployer: Deployer, call: LeaderCall, input: string): Service | undefined {
  if (input !== "") requireVisible(call, (view) => findService(view, input));
  const service = serviceNamed(deployer.view, input);
  if (service) deployer.requireService(service);
  return service;
}

function serviceNamed(view: View, input: string): Service | undefined {
  return ifFound(() => findService(view, input));
}

/** The specs that may run. A task of an earlier spec may still run, with the rights of that spec. */
function runningSpecs(view: View, service: Service): readonly ServiceSpec[] {
  const tasks = [...view.table("task").by("service", service.id)].filter(
    (task) => isOnNode(task) && view.table("node").get(task.nodeId)?.status?.state !== NodeState.DOWN,
  );
  return [...new Set(tasks.map((task) => taskSpecOf(view, task)))];
}

function specsOf({ control }: LeaderCall, service: Service | undefined, asked: ServiceSpec | undefined): MountingSpecs {
  return { stored: service ? [specOf(control.view, service)] : [], asked };
}

function specInBody({ request }: LeaderCall): ServiceSpec {
  return decodeService(readBody(request, "ServiceSpec"));
}

function revisionSpec({ control }: LeaderCall, service: Service | undefined, number = 0): ServiceSpec | undefined {
  return service && control.view.table("revision").get(revisionId(service.id, number))?.spec;
}

function ifFound<T>(find: () => T): T | undefined {
  try {
    return find();
  } catch (error) {
    if (isKind(error, "NotFound")) return undefined;
    throw error;
  }
}
