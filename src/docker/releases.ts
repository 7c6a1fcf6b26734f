// /skep/v1/stacks/{name}: history, lock and rollback. Docker has no such calls.

import type { Preview } from "../gen/skep/v1/releases.ts";
import type { ReleaseResult } from "../model/index.ts";
import { timeText } from "./json/write.ts";
import type { StackDeclaration } from "./projects.ts";
import type { ServiceSpec } from "./service-spec.ts";

export interface StackHistory extends StackState {
  /** Newest first. */
  readonly Releases: readonly StackRelease[];
  readonly Services: readonly ServiceRelease[];
  /** What was changed without a deploy since the last release. */
  readonly Differences: readonly { readonly Name: string; readonly Changes: readonly string[] }[];
  /** If the last deploy has failed: the services that it did not get to create, each with its dependencies. */
  readonly Uncreated?: readonly { readonly Name: string; readonly After: readonly string[] }[];
  /** Where a rollback goes by default. Absent: no earlier release has converged. */
  readonly RollbackTo?: number;
  /** The deploy or rollback that holds the stack's lock, for people. */
  readonly LockedBy?: string;
}

/** An entry of GET /skep/v1/releases. */
export interface StackReleases extends Omit<StackHistory, "Releases"> {
  readonly Name: string;
  /** Newest first. */
  readonly Releases: readonly DatedRelease[];
}

export interface DatedRelease extends StackRelease {
  /** When it got its result. Absent: it is under way, or the journal does not have the result. */
  readonly EndedAt?: string;
}

/** What is special about a stack. */
export interface StackState {
  readonly Hold?: StackHold;
  readonly Preview?: StackPreview;
}

/** An entry of GET /skep/v1/stacks. */
export interface NamedStackState extends StackState {
  readonly Name: string;
}

/** The leader removes such a stack with its volumes. */
export interface StackPreview {
  readonly ExpiresAt: string;
  /** The preview has ended, and some of it is left. */
  readonly Removing?: true;
  /** What the removal has long been waiting for. */
  readonly Obstacle?: string;
}

/** A person has intervened, so a deploy with `--auto` is refused. Only a stack that gets such deploys shows it. */
export interface StackHold {
  /** For people, such as `alice rolled it back to release 11`. */
  readonly Reason: string;
}

/** Where a release comes from. All of it is the user's text. */
export interface ReleaseSource {
  readonly Commit?: string;
  readonly Subject?: string;
  /** The checkout had changes that were not committed. */
  readonly Dirty?: boolean;
  readonly Message?: string;
}

export interface StackRelease extends ReleaseSource {
  readonly Number: number;
  readonly CreatedAt: string;
  /** Absent: the release is the state that the next deploy found. */
  readonly Author?: string;
  readonly Result: ReleaseResult;
  readonly Error?: string;
  /** The services have the specs of this release, apart from the differences. */
  readonly Current: boolean;
  /** The services that it created, updated or removed. */
  readonly Changed: readonly string[];
  /** Present for a rollback. */
  readonly RollbackTo?: number;
  /** The data as it was before this release. A rollback to an earlier release can restore it. */
  readonly RestorePoints?: readonly RestorePointInfo[];
}

export interface RestorePointInfo {
  readonly Volume: string;
  /** `taking`: the deploy waits. `uploading`: the node has a consistent copy. */
  readonly State: "taking" | "uploading" | "saved" | "failed";
  readonly Time?: string;
  /** The ID of the backup. */
  readonly Snapshot?: string;
  /** For a rollback: the set-aside copy with the data that it has replaced. */
  readonly Copy?: string;
  readonly Error?: string;
}

export interface ServiceRelease {
  readonly ID: string;
  readonly Name: string;
  /** The release that has the service's spec. 0: no release has it. */
  readonly Release: number;
  /** The newest deploy that changed the service to exactly its present spec. */
  readonly SentBy?: number;
  /** A job without a schedule, or a service that has run to its end. A rollback does not run it. */
  readonly RunsOnce: boolean;
  /** `compose run` created it to own its task, so it belongs to no release. */
  readonly Placeholder?: boolean;
  /** The services that it depends on, by name. */
  readonly After?: readonly string[];
  /** The running tasks, by their release. */
  readonly Running: readonly { readonly Release: number; readonly Tasks: number }[];
}

export interface StackLockResponse {
  /** The deploy adds `?lock=TOKEN` to its requests. Absent with `Skipped` or `Held`. */
  readonly Token?: string;
  /** Why the command has nothing to do. There is no lock then. */
  readonly Skipped?: string;
  /** Why an automatic run must fail. There is no lock then, and the stack shows its hold from now on. */
  readonly Held?: string;
  /** Repeats the request, because the CLI of 0.10 checks that the leader has applied it. @compat 0.10 */
  readonly Auto?: number;
  /** The stack is a preview. */
  readonly Preview?: true;
  /** The deploy must announce its services even if it changes none, because its release ends a hold. */
  readonly NeedsRelease?: true;
  /** The service of this stack in whose container the client runs. */
  readonly ClientService?: string;
  /** For an automatic deploy: a user has deployed another commit, which the deploy's own commit must contain. */
  readonly ManualRelease?: { readonly Author: string; readonly Commit: string };
}

/** The body of POST /skep/v1/stacks/{id}/restore-point-plan. */
export interface RestorePointRequest {
  /** The services that the deploy sends, if they may be jobs or get a new image. */
  readonly Sent?: readonly {
    /** Needs only the name, labels, mode, networks, image, command, environment and mounts. */
    readonly Spec: ServiceSpec;
    /** More than a restart. */
    readonly Changed?: boolean;
    readonly NewImage?: boolean;
  }[];
}

export interface RestorePointPlan {
  readonly Volumes: readonly string[];
}

export interface DeployStartResponse {
  /** Absent: the swarm has neither backups nor pools. False: a manager is too old to store restore points. */
  readonly TakesPoints?: boolean;
}

export interface DeployStartRequest {
  readonly NoRestorePoint?: boolean;
  /** The services of the Compose file. `Pending`: the deploy will create or update it. */
  readonly Services: readonly {
    readonly Name: string;
    readonly After?: readonly string[];
    readonly Pending?: boolean;
    /** The tag of its image now names another image. */
    readonly MovedTag?: boolean;
  }[];
}

export interface DeployEndRequest {
  /** Absent: the deploy did not wait, so the leader finds the result. */
  readonly Result?: "converged" | "failed";
  /** The deploy ends with an error that says nothing about a release, such as a failed build. */
  readonly Aborted?: boolean;
  /** Why the client has held this automatic deploy. The stack shows it until a deploy succeeds. */
  readonly Held?: string;
  /** By path: the `Files` that the deployed services already had. Their directories get them. */
  readonly KeptFiles?: Readonly<Record<string, string>>;
}

export interface StackRollbackRequest {
  /** Absent: the last release that worked. */
  readonly To?: number;
  /**
   * No user has chosen `To`, which is also the case without it. Such a rollback only undoes a
   * failed release, and otherwise fails with the code `needs-confirmation`.
   */
  readonly Unconfirmed?: boolean;
  /** Services that stay as they are. */
  readonly Except?: readonly string[];
  /** Also returns services to their earlier volumes, opens protected sites, or stops tasks that no node can replace. */
  readonly Force?: boolean;
  /** Overrides only these refusals: `data` or `room`. */
  readonly Allow?: readonly string[];
  /** Also restores the release's data from its restore points. */
  readonly Data?: boolean;
  readonly Message?: string;
}

export interface StackRollback {
  readonly To: number;
  /** The rollback's own release. Absent: this is a plan, or there are no steps. */
  readonly Release?: number;
  readonly Steps: readonly {
    /** `create`, `update`, `remove` or `restore` */
    readonly Action: string;
    /** `service`, `secret`, `config` or `volume` */
    readonly Kind: string;
    readonly Name: string;
    readonly Changes: readonly string[];
    /** For a volume: the writes after this time are discarded. */
    readonly Time?: string;
  }[];
  /** The stack gets automatic deploys, which the rollback holds back. */
  readonly Holds?: true;
  /** What the rollback does not undo, in whole sentences. */
  readonly Warnings: readonly string[];
}

/** The body of POST /skep/v1/stacks/{id}/lock. */
export interface StackLockRequest extends ReleaseSource {
  /** The deploy covers only some services of its file, so it ends no hold. */
  readonly Partial?: boolean;
  /** The holder is `compose run`. It makes no release, and a service that it creates without replicas is a placeholder. */
  readonly Run?: boolean;
  /** The project's record gets it when the deploy starts, or ends without a failure. */
  readonly Declared?: StackDeclaration;
  /** The holder removes the stack. */
  readonly Removal?: boolean;
  /** The number of the CI's run. The highest number wins, and a held stack is refused. */
  readonly Auto?: number;
  /** Nanoseconds. It makes a new name a preview, and each deploy of a preview needs it. */
  readonly ExpiresIn?: number;
  /** The client's hostname, by which the leader finds a client that runs in one of the stack's containers. */
  readonly Hostname?: string;
}

export function encodeStackState({
  preview,
  hold,
}: {
  readonly preview?: Preview;
  readonly hold?: string;
}): StackState {
  if (preview === undefined) return hold ? { Hold: { Reason: hold } } : {};
  const { expiresAt, removal } = preview;
  return {
    Preview: {
      ExpiresAt: timeText(expiresAt),
      ...(removal && { Removing: true }),
      ...(removal?.obstacle && { Obstacle: removal.obstacle }),
    },
  };
}
