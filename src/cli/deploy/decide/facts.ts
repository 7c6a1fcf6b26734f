// The types of the input for a deploy's decisions, such as the snapshot of the stack's current objects. The code in
// `read/` and `prepare/` collects that input.

import type { StackNetwork, StackPayload, StackService } from "../../../compose/index.ts";
import type {
  Convergence,
  Network,
  Payload,
  Service,
  StackHistory,
  SwarmVolumeList,
  Task,
} from "../../../docker/index.ts";
import type { ChosenImage } from "../prepare/image-choice.ts";
import type { ProjectRecord } from "../record.ts";
import type { Deferred } from "./deferred.ts";
import type { Role } from "./select.ts";

/** A list that the deploy has no use for is empty. */
export interface Snapshot {
  /** The stack's services. */
  readonly members: readonly Service[];
  /** `stack deploy` reads it only for a stack without services. */
  readonly record: ProjectRecord | undefined;
  readonly networks: readonly Network[];
  /** The file's secrets and configs that exist, by `payloadKey`. */
  readonly payloads: ReadonlyMap<string, Payload>;
  readonly volumes: SwarmVolumeList;
  /** Docker Compose's containers of a project with this name, on the daemon's own host. */
  readonly composeContainers: readonly ComposeContainer[];
  /** The services of all Compose projects. */
  readonly composeServices: readonly Service[];
  /** Only with `--no-recreate`, which starts services as `start` does, and only for a stack with jobs. */
  readonly state: ProjectState | undefined;
}

/** What a start is based on. */
export interface ProjectState {
  readonly members: readonly Service[];
  readonly history: StackHistory;
  /** From the file, or else from the record of the last deploy. */
  readonly declared: ProjectRecord["services"];
  /** By service ID. This and the tasks are empty if no decision depends on them. */
  readonly convergences: ReadonlyMap<string, Convergence>;
  readonly tasks: readonly Task[];
}

export interface ComposeContainer {
  readonly State: string;
  readonly Labels: Readonly<Record<string, string>>;
  readonly Mounts?: readonly { readonly Name?: string; readonly Destination: string }[];
}

export interface Resources {
  readonly newNetworks: readonly StackNetwork[];
  readonly payloads: readonly PayloadChange[];
  /** The present IDs of secrets and configs, by `payloadKey`. */
  readonly ids: ReadonlyMap<string, string>;
}

export interface PayloadChange extends StackPayload {
  /** "rotate" gives a secret or config new content, and "relabel" only new labels. */
  readonly action: "create" | "rotate" | "relabel";
  /** The services that get the new version with their own update, so that they roll once. */
  readonly except: readonly string[];
  /** The other services that get the new version. */
  readonly others: readonly string[];
  /** The user who set the present content outside a deploy. */
  readonly rotatedBy?: string | undefined;
  /** Whether a rotation has replaced the content that the file has. */
  readonly isRevoked?: boolean | undefined;
}

/** A service with its final image and mounts. */
export interface Candidate extends StackService, ChosenImage {
  readonly role: Exclude<Role, "leave">;
  /** The service as it is in the swarm. Undefined: it is new. */
  readonly present: Service | undefined;
  /** The X-Registry-Auth header. Secret. */
  readonly auth: string | undefined;
  /** Changes of bookkeeping labels, which are sent only together with a real change. */
  readonly deferred?: Deferred | undefined;
}
