// A route of the API: where it is answered, and what it declares about itself.

import type { Permission } from "../model/index.ts";
import type { DeployerRule } from "./access/deployer-rules.ts";
import type { Call, HandlerResult, LeaderCall } from "./call.ts";
import type { ApiResponse } from "./http.ts";
import type { Rule } from "./redact/json-rules.ts";

export type ObjectKind =
  | "service"
  | "task"
  | "node"
  | "secret"
  | "config"
  | "network"
  | "volume"
  | "backups"
  | "stack"
  | "registry"
  | "site"
  | "image"
  | "credential"
  | "move"
  | "swarm"
  | "join tokens"
  | "unlock key"
  | "audit trail"
  | "container"
  | "engine";

/** Each action with its words in the change log, which follow the object. An action without words is not logged. */
export const actions = {
  read: undefined,
  plan: undefined,
  /** Continues an exec or a restore, whose start was logged. */
  stream: undefined,
  /** The engine gets the request, and Skep does not know its effect. */
  pass: undefined,
  /** Writes the journal of a migration. */
  record: undefined,
  /** Takes, renews or frees the lock of a stack. The deploy between them is logged. */
  lock: undefined,
  deploy: "deploy started",
  "cancel-deploy": "deploy cancelled",
  begin: "from Docker's swarm begun",
  end: "from Docker's swarm ended",
  import: "imported",
  switch: "switched",
  reveal: "read",
  create: "created",
  update: "changed",
  remove: "removed",
  erase: "erasure requested",
  revoke: "revoked",
  rollback: "rolled back",
  "run-job": "run requested",
  "pause-schedule": "schedule paused",
  "resume-schedule": "schedule resumed",
  stop: "stopped",
  start: "started",
  restart: "restarted",
  signal: "signalled",
  promote: "promoted",
  pause: "paused",
  resume: "resumed",
  rotate: "rotated",
  retry: "certificate requested",
  "maintenance-on": "maintenance begun",
  "maintenance-off": "maintenance ended",
  prune: "pruned",
  convert: "conversion requested",
  exec: "exec requested",
  run: "command in a new task requested",
  "port-forward": "port-forward requested",
  backup: "backup requested",
  restore: "restore requested",
  export: "export requested",
  "export-secrets": "export with secrets requested",
  "set-up": "setup requested",
  "turn-off": "turned off",
  "end-drill": "drill ended",
  init: "initialized",
  join: "joined",
  leave: "left",
  unlock: "unlocked",
  login: "login stored",
  logout: "login removed",
  "test-webhooks": "webhooks tested",
  forget: "forgotten",
  dismiss: "warning dismissed",
  move: "move requested",
  rebalance: "rebalance requested",
  "cancel-move": "move cancelled",
  "remove-copies": "copy removed",
  "prune-volumes": "volumes pruned",
} as const;

export type Action = keyof typeof actions;

/** Empty: the action is not logged. The audit trail stores a migration under the name of its command. */
export function logTextOf({ action, object }: Omit<Declaration, "permission">): string {
  const words = actions[action];
  return words === undefined ? "" : `${object === "move" ? "migration" : object} ${words}`;
}

export interface Declaration {
  readonly action: Action;
  readonly object: ObjectKind;
  readonly permission: Permission;
}

interface Declared extends Declaration {
  readonly method: string;
  /** `{id}` stands for any one segment. */
  readonly path: string;
  /** Replaces the declaration for an admin, whose response has keys that the other roles do not get. */
  readonly forAdmins?: Declaration;
  /** Absent: every role may call the route, or only an admin. */
  readonly deployerRule?: DeployerRule | undefined;
}

/**
 * How the engine's response is shown to a caller that is not an admin. Without a redaction, such a caller is refused.
 * `nothing`: the response has no secrets, and may be a stream.
 */
type Redaction = Rule | "nothing";

export interface LocalRoute extends Declared {
  readonly where: "here";
  readonly handle: (call: Call) => HandlerResult | Promise<HandlerResult>;
  /** The handler reads the body itself, as a stream: `request.upload`. An `endless` body may rest for any time. */
  readonly upload?: true | "endless";
  /** The handler leaves the change to the engine, or to a route of the leader that logs it. */
  readonly delegates?: true;
  /** For the requests that the handler passes to the engine. */
  readonly redact?: Redaction;
}

export interface LeaderRoute extends Declared {
  readonly where: "leader";
  readonly handle: (call: LeaderCall) => HandlerResult | Promise<HandlerResult>;
  /** Checks the request, or adds facts that only this node knows, before the request goes to the leader. */
  readonly prepare?: (call: Call) => Call | Promise<Call>;
  /** Changes a response on its way to the client, whichever node gave it. */
  readonly finish?: (answer: ApiResponse) => ApiResponse;
}

/** An admin's request passes to the engine as bytes. */
export interface EngineRoute extends Declared {
  readonly where: "engine";
  readonly redact?: Redaction;
}

export type Route = LocalRoute | LeaderRoute | EngineRoute;

/** A deployer has every other permission only for its own stacks, so such a route must name its rule. */
type Unconfined = readonly [Action, ObjectKind, "view" | "admin"];
type Declares = Unconfined | readonly [Action, ObjectKind, Exclude<Permission, Unconfined[2]>, DeployerRule];

export function here(
  method: string,
  path: string,
  [action, object, permission, deployerRule]: Declares,
  handle: LocalRoute["handle"],
): LocalRoute {
  return { where: "here", method, path, action, object, permission, deployerRule, handle };
}

export function atLeader(
  method: string,
  path: string,
  [action, object, permission, deployerRule]: Declares,
  handle: LeaderRoute["handle"],
): LeaderRoute {
  return { where: "leader", method, path, action, object, permission, deployerRule, handle };
}

export function atEngine(method: string, path: string, [action, object, permission]: Unconfined): EngineRoute {
  return { where: "engine", method, path, action, object, permission };
}

/** A read of the engine that every role may make. */
export function engineRead(path: string, object: ObjectKind, redact: Redaction): EngineRoute {
  return { ...atEngine("GET", path, ["read", object, "view"]), redact };
}

/** For a request that has an effect and a streamed response. */
export function streamAtLeader(...route: Parameters<typeof atLeader>): LeaderRoute {
  return {
    ...atLeader(...route),
    prepare: (call) => ({ ...call, request: { ...call.request, needsOwnStream: true } }),
  };
}

export function delegating(...route: Parameters<typeof here>): LocalRoute {
  return { ...here(...route), delegates: true };
}
