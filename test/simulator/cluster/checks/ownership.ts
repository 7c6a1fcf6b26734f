// Checks that only the listed parts write each field (docs/internals/architecture.md, "Who writes what"). Pure. The
// table shares no code with the parts that it checks.

import { type Service, type Task, TaskState, UpdateState } from "../../../../src/gen/skep/v1/objects.ts";
import { deepEqual, stateText } from "../../../../src/model/index.ts";
import type { RowChange, TableName } from "../../../../src/store/index.ts";

type Owners = Readonly<Record<string, readonly string[]>>;

const orchestrators = ["orchestrator", "reaper", "enforcer"];

/** Table → who creates rows, who deletes them, and who changes each field. A field that is not listed never changes. */
const owners: Readonly<
  Record<
    TableName,
    { readonly creates: readonly string[]; readonly deletes: readonly string[]; readonly fields: Owners }
  >
> = {
  cluster: {
    creates: [],
    deletes: [],
    // Control asks for new tokens and the CA makes them, in one transaction through control's writer.
    fields: {
      spec: ["control", "roles"],
      rootCa: ["ca", "control"],
      unlockKey: ["control"],
      removedNodes: ["control", "ca"],
      removedRaftIds: ["roles", "members"],
      level: ["roles"],
      exceptions: ["roles", "safeguards"],
      moveIn: ["control"],
      isDrill: ["control"],
      isFillingProtection: ["roles", "control"],
      accessCa: ["control"],
      backups: ["backups"],
    },
  },
  node: {
    creates: ["ca"],
    deletes: ["control"],
    fields: {
      spec: ["control", "members"],
      specVersion: ["control", "members"],
      drainingSince: ["control"],
      description: ["dispatcher"],
      addressing: ["dispatcher"],
      namesakes: ["dispatcher"],
      zoneIndex: ["zones"],
      warnings: ["warnings"],
      status: ["dispatcher"],
      role: ["roles"],
      certificate: ["ca"],
      manager: ["roles", "members"],
    },
  },
  service: {
    creates: ["control"],
    deletes: ["control"],
    fields: {
      name: ["control"],
      specVersion: ["control", "orchestrator"],
      revision: ["control", "orchestrator"],
      previousRevision: ["control", "orchestrator"],
      lastGoodRevision: ["control", "orchestrator"],
      lastRevision: ["control"],
      imported: ["control"],
      confinement: ["control"],
      maintenance: ["control"],
      rolledBack: ["control", "orchestrator"],
      endpoint: ["allocator"],
      hidden: ["allocator"],
      errorWarning: ["warnings"],
      updateStatus: ["orchestrator", "control", "traffic"],
      rebalance: ["rebalancer", "control", "orchestrator"],
      jobStatus: ["control", "orchestrator", "cron"],
      schedule: ["control", "cron"],
      notes: ["cron", "rebalancer", "control", "orchestrator", "autoscaler", "traffic"],
      stoppedAt: ["control"],
      restartedFrom: ["control"],
      restartedTo: ["control"],
      scaledFrom: ["control"],
      isPlaceholder: ["control"],
      awaitedPoint: ["control", "backups"],
      ownPoints: ["control", "backups"],
      onlyReadVersion: ["control"],
      autoscaledReplicas: ["autoscaler", "control", "orchestrator"],
    },
  },
  revision: { creates: ["control"], deletes: ["control", ...orchestrators], fields: {} },
  task: {
    // Control makes the completed tasks of an imported service, and ends restart delays during a move.
    creates: [...orchestrators, "control"],
    deletes: [...orchestrators, "control"],
    fields: {
      nodeId: ["scheduler"],
      status: ["allocator", "scheduler", "dispatcher", "control", "enforcer", "orchestrator", "backups"],
      startHold: ["backups"],
      desiredState: orchestrators,
      neverStarted: orchestrators,
      restart: [...orchestrators, "control"],
      stopReason: orchestrators,
      stopOverride: ["control"],
      outage: orchestrators,
      replacement: ["orchestrator"],
      wait: ["allocator", "scheduler", "orchestrator"],
      filledFolders: ["scheduler"],
      ownerTaskId: ["scheduler"],
      groupEpoch: ["scheduler"],
      localFolders: ["scheduler"],
      identity: ["scheduler"],
      assignedGeneric: ["scheduler"],
      networkIds: ["allocator"],
    },
  },
  // Control marks a network as removed. Its row is deleted when nothing is left in it.
  network: {
    creates: ["control", "roles"],
    deletes: ["allocator"],
    fields: { removedAt: ["control"], allocation: ["allocator"], hiddenPortsGiven: ["allocator"] },
  },
  secret: {
    creates: ["control"],
    deletes: ["control", "versions"],
    fields: {
      spec: ["control"],
      number: ["control"],
      removedAt: ["control"],
      rotatedBy: ["control"],
      isKeptForReleases: ["control"],
    },
  },
  outbox: {
    creates: ["notifier"],
    deletes: ["notifier"],
    fields: {
      secret: ["notifier"],
      alerts: ["notifier"],
      notifyFailure: ["notifier"],
      monitorFailure: ["notifier"],
      outageEndedAt: ["notifier"],
    },
  },
  login: {
    creates: ["control"],
    deletes: ["control"],
    fields: {
      helper: ["control"],
      refreshMs: ["control"],
      username: ["control", "logins"],
      secret: ["control", "logins"],
      failure: ["control", "logins"],
    },
  },
  image: {
    creates: ["control"],
    deletes: ["control", "images"],
    fields: {
      stack: [],
      platforms: [],
      manifests: [],
      blobs: [],
      tags: ["control"],
      holders: ["images"],
      faults: ["control", "images"],
      isReady: ["images"],
      backupSnapshot: ["backups"],
      unusedSince: ["control", "images"],
    },
  },
  release: {
    creates: ["control"],
    deletes: ["control"],
    fields: {
      result: ["control"],
      error: ["control"],
      services: ["control"],
      changed: ["control"],
      unsent: ["control"],
      precedesRefusal: ["control"],
      awaitsStart: ["control"],
      pending: ["control"],
      // The transaction that records a restore also ends its step of a rollback.
      points: ["control", "backups", "mover"],
      isKept: ["control"],
      previous: ["control"],
      files: ["control"],
    },
  },
  mountedFolder: {
    creates: ["control"],
    deletes: ["control"],
    fields: { isOnlyRead: ["control", "backups"], isChanged: ["control", "backups"] },
  },
  replicaCopies: {
    creates: ["scheduler", "control", "mover", "backups"],
    deletes: ["scheduler", "control"],
    fields: {
      copies: ["scheduler", "control", "mover", "backups"],
      mountedAt: ["scheduler"],
    },
  },
  revocation: { creates: ["control"], deletes: ["control"], fields: { digests: ["control"] } },
  erasure: {
    creates: ["control"],
    deletes: ["control"],
    fields: {
      parts: ["control"],
      nodeIds: ["control"],
      hasErasedBackups: ["control"],
      isWaiting: ["control"],
      errors: ["control"],
    },
  },
  stackUsage: {
    creates: ["usage"],
    deletes: ["usage", "control"],
    fields: { figures: ["usage"], days: ["usage"], isFull: ["usage"] },
  },
  tombstone: { creates: ["control"], deletes: ["control"], fields: {} },
  standby: {
    creates: ["mover", "control"],
    deletes: ["mover", "control"],
    fields: {
      home: ["mover", "control"],
      pool: ["mover", "control"],
      epoch: ["mover", "control"],
      lease: ["mover", "control"],
      failoverFault: ["mover"],
      nodeId: ["mover", "control"],
      isComplete: ["mover", "control"],
      former: ["mover", "control"],
      volumes: ["mover", "control"],
      fault: ["mover", "control"],
    },
  },
  leftFolders: { creates: ["control"], deletes: ["control"], fields: {} },
  leftGuards: { creates: ["control"], deletes: ["control"], fields: { routes: ["control"] } },
  protection: {
    creates: ["control"],
    deletes: ["control"],
    fields: {
      stack: ["control"],
      service: ["control"],
      password: ["control"],
      allow: ["control"],
      auth: ["control"],
      signIn: ["control"],
      isInMaintenance: ["control"],
    },
  },
  stack: {
    creates: ["control"],
    deletes: ["control"],
    fields: {
      auto: ["control"],
      preview: ["control"],
      previewNodes: ["control", "scheduler"],
      removedBy: ["control"],
      holdReason: ["control"],
    },
  },
  project: {
    creates: ["control"],
    deletes: ["control"],
    fields: {
      builds: ["control"],
      sent: ["control"],
      accepted: ["control"],
      hadDefaults: ["control"],
      declared: ["control"],
      externalVolumes: ["control"],
      removedServices: ["control"],
      hostnames: ["control"],
      removedNetworks: ["control"],
      files: ["control"],
      consents: ["control", "dispatcher"],
    },
  },
  // A failed deploy hands its lock over to a rollback.
  stackLock: {
    creates: ["control"],
    deletes: ["control"],
    fields: {
      token: ["control"],
      origin: ["control"],
      release: ["control"],
      deploy: ["control"],
      rollback: ["control", "mover"],
      since: ["control"],
      declared: ["control"],
    },
  },
  acmeAccount: {
    creates: ["certificates"],
    deletes: [],
    fields: { settings: ["certificates"], generation: ["certificates"] },
  },
  certificate: {
    creates: ["certificates", "control"],
    deletes: ["certificates", "control"],
    fields: {
      issued: ["certificates", "control"],
      order: ["certificates"],
      dnsSecret: ["certificates"],
      failure: ["certificates", "control"],
      skipsCheck: ["certificates", "control"],
    },
  },
  config: {
    creates: ["control"],
    deletes: ["control", "versions"],
    fields: {
      spec: ["control"],
      number: ["control"],
      removedAt: ["control"],
      rotatedBy: ["control"],
      isKeptForReleases: ["control"],
    },
  },
  volume: {
    creates: ["scheduler", "mover", "control", "dispatcher", "backups"],
    deletes: ["control", "scheduler", "mover", "dispatcher", "backups"],
    fields: {
      provisionalHome: ["control", "mover", "backups"],
      copy: ["scheduler", "mover", "control", "dispatcher"],
      lostCopy: ["scheduler", "mover", "control"],
      arrival: ["mover"],
      oldCopies: ["mover"],
      restoredHostnames: ["mover"],
      pool: ["mover"],
      anonymous: ["dispatcher", "control"],
      convertedTo: ["control"],
      stack: ["control"],
      keptAt: ["dispatcher", "control", "mover"],
      staleWrites: ["scheduler", "mover"],
      home: ["scheduler", "mover", "control", "dispatcher"],
      copies: ["scheduler", "mover", "control", "dispatcher"],
      move: ["scheduler", "mover", "control"],
      failure: ["mover", "control"],
      service: ["scheduler"],
      slot: ["scheduler"],
      successor: ["scheduler", "mover", "control"],
      hostname: ["scheduler", "mover", "control", "dispatcher"],
      isUnverified: ["scheduler", "control"],
      warning: ["scheduler", "mover", "control", "dispatcher"],
    },
  },
  // A move passes the source on, a restore raises the generation, and a revocation requests a run.
  backup: {
    creates: ["backups", "mover", "control"],
    deletes: ["backups"],
    fields: {
      generation: ["backups", "mover"],
      source: ["backups", "mover"],
      isRestored: ["backups", "mover"],
      isUnconfirmed: ["backups", "mover"],
      loss: ["backups", "mover"],
      cleanup: ["backups"],
      formerKeep: ["backups"],
      isStoppedByDeployer: ["backups", "control"],
      restored: ["mover"],
      restoredSnapshot: ["backups", "mover"],
      last: ["backups"],
      handledUntil: ["backups"],
      failure: ["backups"],
      check: ["backups"],
      number: ["backups"],
      isPrepared: ["backups"],
      nodeKeyId: ["backups"],
      requested: ["backups", "mover", "control", "ca"],
      revocationRequest: ["backups", "control", "ca"],
      answered: ["backups"],
      wantsConfirmation: ["backups"],
      wantsRestoreTest: ["backups"],
      wantsCheck: ["backups"],
      labels: ["backups"],
      forgetFailure: ["backups"],
      stack: ["backups"],
      followsErasure: ["backups"],
      size: ["backups"],
    },
  },
  journal: { creates: ["control"], deletes: ["control"], fields: { value: ["control"] } },
  credential: { creates: ["control"], deletes: ["control"], fields: { rights: ["control"], expiresAt: ["control"] } },
  audit: {
    creates: ["control", "mover", "backups"],
    deletes: [],
    fields: { count: ["control", "mover", "backups"], records: ["control", "mover", "backups"] },
  },
  journalEvent: {
    creates: ["journal"],
    deletes: ["journal", "control"],
    fields: { firstMs: ["journal"], lastMs: ["journal"], count: ["journal"] },
  },
  // Whoever deletes a task notes its node, and control deletes the note with the service's tombstone.
  journalMark: {
    creates: ["journal", "roles", "control", ...orchestrators],
    deletes: ["journal", "control"],
    fields: {
      state: ["journal", "control", ...orchestrators],
      version: ["journal"],
      began: ["journal"],
      head: ["journal"],
    },
  },
  request: { creates: [], deletes: [], fields: {} },
  address: {
    creates: ["allocator"],
    deletes: ["allocator"],
    fields: { owner: ["allocator"], endedAt: ["allocator"], endedOn: ["allocator"] },
  },
  attachment: {
    creates: ["dispatcher"],
    deletes: ["dispatcher", "allocator"],
    fields: { spec: ["dispatcher"], refusal: ["allocator"] },
  },
};

/** The writes of `part` that belong to another part. */
export function foreignWrites(part: string, change: RowChange): readonly string[] {
  const { table, row, previous } = change;
  const own = owners[table];
  if (row === undefined) return requireOwner(own.deletes, part, `deleted a ${table}`);
  if (previous === undefined)
    return [...requireOwner(own.creates, part, `made a ${table}`), ...creationViolations(part, change)];
  const fields = changedFields(row, previous).flatMap((field) =>
    requireOwner(own.fields[field] ?? [], part, `changed ${table}.${field}`),
  );
  return [...fields, ...transitionViolations(part, change)];
}

/** The names of the fields in which two rows differ, without those that the store sets. */
export function changedFields(row: object, previous: object): readonly string[] {
  const before = new Map(Object.entries(previous));
  const names = new Set([...Object.keys(row), ...before.keys()]);
  const after = new Map(Object.entries(row));
  return [...names].filter((name) => name !== "meta" && !deepEqual(after.get(name), before.get(name)));
}

function requireOwner(allowed: readonly string[], part: string, what: string): readonly string[] {
  return allowed.includes(part) ? [] : [`${part} ${what}`];
}

function creationViolations(part: string, change: RowChange): readonly string[] {
  if (change.table !== "task" || !change.row) return [];
  const state = observedState(change.row);
  if (part === "control") return state === TaskState.COMPLETE ? [] : ["control made a task"];
  return state === TaskState.NEW ? [] : [`a task was made ${stateText(state)}`];
}

/** Checks how a row changed. Rules that depend on more than the field's name. */
function transitionViolations(part: string, change: RowChange): readonly string[] {
  if (change.table === "task" && change.row && change.previous)
    return taskTransitions(part, change.row, change.previous);
  if (change.table === "service" && change.row && change.previous)
    return serviceTransitions(part, change.row, change.previous);
  return [];
}

function taskTransitions(part: string, row: Task, previous: Task): readonly string[] {
  const wrong: string[] = [];
  const from = observedState(previous);
  const to = observedState(row);
  const isOnNode = from >= TaskState.ASSIGNED || previous.nodeId !== "";
  if (!deepEqual(row.status, previous.status) && !mayTransition(part, { from, to, isOnNode })) {
    wrong.push(`${part} moved a task from ${stateText(from)} to ${stateText(to)}`);
  }
  if (row.wait && !deepEqual(row.wait, previous.wait) && part !== (to === TaskState.NEW ? "allocator" : "scheduler")) {
    wrong.push(`${part} said why a task waits in ${stateText(to)}`);
  }
  return wrong;
}

interface Transition {
  readonly from: TaskState;
  readonly to: TaskState;
  /** Whether the task has a node: from the scheduler or, in a global service, from the beginning. */
  readonly isOnNode: boolean;
}

function mayTransition(part: string, { from, to, isOnNode }: Transition): boolean {
  const isPlaced = from >= TaskState.ASSIGNED;
  switch (part) {
    case "allocator":
      return from === TaskState.NEW ? to === TaskState.PENDING : from === TaskState.PENDING && to === TaskState.NEW;
    case "scheduler":
      return (
        from === TaskState.PENDING &&
        (to === TaskState.PENDING || to === TaskState.ASSIGNED || to === TaskState.SHUTDOWN)
      );
    case "dispatcher":
      return isPlaced && to > TaskState.ASSIGNED;
    case "control":
      return isOnNode && to === TaskState.ORPHANED;
    case "orchestrator":
      return from === TaskState.PENDING && to === TaskState.REJECTED;
    case "backups":
      return from === TaskState.READY && to === TaskState.REJECTED;
    case "enforcer":
      return isOnNode && from <= TaskState.RUNNING && to === TaskState.REJECTED;
    default:
      return false;
  }
}

function serviceTransitions(part: string, row: Service, previous: Service): readonly string[] {
  const isSpecChanged = row.specVersion !== previous.specVersion;
  const isRollback = row.updateStatus?.state === UpdateState.ROLLBACK_STARTED;
  // A rollback that has no task to replace ends in the transaction that starts it.
  const isRolledBack =
    (previous.updateStatus?.state === UpdateState.UPDATING || previous.updateStatus?.canary !== undefined) &&
    row.updateStatus?.state === UpdateState.ROLLBACK_COMPLETED;
  if (part === "orchestrator" && isSpecChanged && !isRollback && !isRolledBack) {
    return ["orchestrator changed a service's spec outside an automatic rollback"];
  }
  const isStatusChanged = !deepEqual(row.updateStatus, previous.updateStatus);
  const isPromotion = !row.updateStatus?.canary && previous.updateStatus?.canary?.promoteAt !== undefined;
  const { cause, ...withoutCause } = row.updateStatus ?? {};
  const isCondemnation =
    cause !== undefined && row.updateStatus?.canary && deepEqual(withoutCause, previous.updateStatus);
  if (part === "traffic" && isStatusChanged && !isPromotion && !isCondemnation)
    return ["traffic wrote an update status that is no promotion by promote-after"];
  const isNewRollout = isSpecChanged && (row.updateStatus === undefined || isRollback || row.updateStatus.canary);
  if (part === "control" && isStatusChanged && !isNewRollout && !isSteered(row, previous)) {
    return ["control wrote an update status that is the updater's"];
  }
  return [];
}

/** `service promote`, `pause` or `resume`. */
function isSteered({ updateStatus: now }: Service, { updateStatus: before }: Service): boolean {
  const wasPaused = before?.state === UpdateState.PAUSED || before?.state === UpdateState.ROLLBACK_PAUSED;
  const runs = now?.state === UpdateState.UPDATING || now?.state === UpdateState.ROLLBACK_STARTED;
  return now?.isPausedByUser === true || (runs && (wasPaused || (before?.canary !== undefined && !now.canary)));
}

function observedState(task: Task): TaskState {
  return task.status?.state ?? TaskState.NEW;
}
