// A plan: the operations of a command with their reasons, and its warnings and refusals.

import type { StackNetwork, StackVolume } from "../../../compose/index.ts";
import type { ServiceSpec } from "../../../docker/index.ts";
import type { PlannedMount } from "../prepare/mounts/describe.ts";
import type { StackObject } from "../read/removal-snapshot.ts";
import type { RecordChange } from "../record.ts";
import type { Trial } from "./draft.ts";
import { type PayloadChange } from "./facts.ts";

export interface Findings {
  readonly warnings: readonly string[];
  /** With any of these, nothing is applied. The command reports the first. */
  readonly refusals: readonly string[];
}

export interface ProjectPlan extends Findings {
  readonly name: string;
  /** In the order in which they are applied. A service also waits for its dependencies. */
  readonly operations: readonly Operation[];
  /** The IDs of the secrets and configs that exist already, by `payloadKey`. */
  readonly payloadIds?: ReadonlyMap<string, string>;
  /**
   * Whether to take a restore point, a backup of the data, if the leader finds that the deploy may migrate that data.
   */
  readonly takesPoint?: boolean;
}

export type Operation = { readonly name: string; readonly reasons: readonly string[] } & (
  | { readonly type: "record"; readonly change: RecordChange }
  | ({ readonly type: "create network" } & StackNetwork)
  | ({ readonly type: "create volume" } & StackVolume)
  | ({ readonly type: "payload" } & PayloadChange)
  | {
      readonly type: "remove service";
      readonly id: string;
      /**
       * Set if services are removed in order, a group (*wave*) at a time. The service's tasks then stop before the next
       * wave is removed, and its retained anonymous volumes are released.
       */
      readonly wave?: number;
      /** Present: its routes pass to other services, so it is not removed first. */
      readonly succession?: Succession | undefined;
    }
  | {
      readonly type: "leave service";
      /** The services that it requires. Absent: the file does not have it. */
      readonly after?: readonly string[];
    }
  | ServiceOperation
  | ({ readonly type: "remove object" } & StackObject)
  | { readonly type: "remove preview" }
  | {
      readonly type: "delete volumes";
      /** The named volumes. Undefined: all that the stack has created. */
      readonly only: readonly string[] | undefined;
    }
);

export interface Succession {
  /** The services that take over the orphan's routes. */
  readonly successors: readonly string[];
  /** The services that must not be sent while the orphan exists. */
  readonly rivals: readonly string[];
}

/** Creates, updates, replaces or keeps one service. `Trial` has its new spec and the leader's dry run of it. */
export interface ServiceOperation extends Trial {
  readonly type: "service";
  /**
   * The state in which the command leaves the service: `stopped` is for `compose create`, and `one-off` for the task of
   * `compose run`. The deploy waits only for `running`, but every service waits for its own dependencies.
   */
  readonly goal: "running" | "stopped" | "one-off";
  /** For the goal `one-off`: the spec of that task. */
  readonly oneOffSpec?: ServiceSpec;
  /** The service is created with new anonymous volumes. */
  readonly renewsVolumes?: boolean;
  /** The replicas do not come from the file, so automatic deploys keep them. */
  readonly isScaledManually: boolean;
  readonly mounts: readonly PlannedMount[];
  /** A node has kept its own version of one of its project files. */
  readonly hasConflict?: boolean;
  /** The variables whose values a printed plan hides. */
  readonly hiddenVariables: ReadonlySet<string> | undefined;
}

/** The part of an operation that decides when it is sent. */
export type DeployedChange = Pick<ServiceOperation, "name" | "action" | "spec" | "present" | "dependencies" | "after"> &
  Partial<Pick<ServiceOperation, "goal">>;

export function operationsOf<Type extends Operation["type"]>(
  { operations }: Pick<ProjectPlan, "operations">,
  type: Type,
): Extract<Operation, { type: Type }>[] {
  return operations.filter((each): each is Extract<Operation, { type: Type }> => each.type === type);
}

export const serviceOperations = (plan: Pick<ProjectPlan, "operations">) => operationsOf(plan, "service");

export function changesServices(plan: ProjectPlan): boolean {
  return (
    serviceOperations(plan).some(({ action }) => action !== "keep") || operationsOf(plan, "remove service").length > 0
  );
}
