// The shapes of the /skep/v1 routes. `npm run docs` turns these types and their comments into OpenAPI.
//
// A new route needs one entry, whose comment is its summary. `query` and `headers` are its parameters, `body` is the
// request, `answer` the JSON of a success, and `lines` the JSON of each line of a stream. `status` is 200 if absent.
// A feature can keep its entries in a file of its own, as operations/drill.ts does.

import type * as api from "../../src/docker/index.ts";
import type * as migration from "../../src/migration/docker/index.ts";
import type { backupModes } from "../../src/model/index.ts";

/** Stands for a body that is not JSON. */
type Bytes = Uint8Array;
type Empty = Record<string, never>;

interface Filtered {
  /** A JSON object that maps filter names to lists of values, as in Docker's API. */
  filters?: string;
}
interface DryRun {
  /** Returns the usual response without changing anything. */
  dryRun?: boolean;
}
interface TerminalSize {
  /** Rows of the terminal. */
  h?: number;
  /** Columns of the terminal. */
  w?: number;
}
interface AtOffset {
  /** The number of bytes already sent, which makes retries idempotent. */
  offset: number;
}
type SnapshotChoice = {
  /** A snapshot ID, or a prefix of one. */
  snapshot?: string;
  /** The latest snapshot up to this time, as a Unix timestamp. */
  at?: number;
};
type SnapshotRestore = SnapshotChoice &
  OnNode & {
    /** Restores into a new volume with this name instead. */
    as?: string;
  };
interface OnNode {
  /** The id or name of a node. */
  node?: string;
}
interface UnlockKey {
  /** The key that encrypts the backup. */
  "Skep-Unlock-Key"?: string;
}
interface ImageName {
  /** With a tag or a digest. */
  name: string;
}
interface ForStack {
  /** The stack that owns the image. */
  stack?: string;
}
interface OfBlob extends ForStack, AtOffset {
  /** The digest of the uncompressed content. */
  digest: string;
  /** The uncompressed size in bytes, if known. A larger upload is rejected. */
  size?: number;
}
type ConfirmedRestore = SnapshotRestore & {
  /** Confirms that the volume's home node, which is down or removed, is powered off. */
  homeIsOff?: boolean;
  /** Deletes the existing files before the download. */
  overwrite?: boolean;
  /** Sets aside any existing files under the volume's name. */
  replace?: boolean;
  /** Fails unless the nodes confirm that the data is lost. */
  ifLost?: boolean;
  /** For a restore with `ifLost`: the snapshot has the kind `standby`. */
  standby?: boolean;
  /** For a restore with `ifLost`: a JSON list of `SNAPSHOT:VOLUME`. All are restored onto one node, or none is. */
  with?: string;
  /** `as` names an existing volume or directory, whose data is replaced. */
  into?: boolean;
};
interface Early {
  /** Waits for a concurrent request to deliver the bytes before the offset. */
  early?: boolean;
}
type Input = { query: AtOffset & Early; body: Bytes; answer: { Offset: number } };
type Rebalance = {
  body: {
    /** Defaults to all services. */
    Services?: string[];
  };
  answer: api.PlannedRebalance;
};
type Rotate = {
  query: DryRun & {
    /** Services that the caller updates itself, separated by commas. */
    except?: string;
  };
  body: {
    /** In base64. */
    Data: string;
  } & Partial<Pick<api.Payload["Spec"], "Labels" | "Templating">>;
  answer: api.Rotation;
};
type Pruned = { answer: { VersionsDeleted: string[] } };

interface PastQuery {
  /** Seconds since 1970. The response then has the mean and the peak of each period. */
  since?: string;
  /** Seconds since 1970. The default is now. */
  until?: string;
  /** The most periods, from 32 to 1,500. The default is 360. */
  points?: number;
}

export interface Operations {
  /** Downloads a backup of the swarm's state from this manager. */
  "GET /backup": { headers: UnlockKey; answer: Bytes };
  /** Creates a swarm from a state backup, and returns the node's ID. */
  "POST /restore": {
    query: { listenAddr?: string; advertiseAddr?: string; dataPathAddr?: string; drill?: boolean };
    headers: UnlockKey;
    body: Bytes;
    answer: string;
  };
  /** Restores a swarm from the latest state backup in a backup target. The node must be in no swarm, or a worker without a manager. */
  "POST /restore-from-target": {
    query: SnapshotChoice & {
      listenAddr?: string;
      advertiseAddr?: string;
      dataPathAddr?: string;
      drill?: boolean;
      /** Marks the original swarm as replaced, as a restore on one of its workers always does. */
      replace?: boolean;
    };
    headers: UnlockKey;
    body: { Target: string; Env?: Record<string, string>; RecoveryKey: string };
    answer: api.RestoredSwarm;
  };
  /** Returns the node and manager counts that `/info` reports. */
  "GET /cluster": { answer: Pick<api.SwarmInfo, "Nodes" | "Managers" | "Cluster"> };
  /** Shows the health of this node and of its swarm. */
  "GET /status": { answer: api.SystemStatus };
  /** Lists the swarm's current problems, with suggested fixes. */
  "GET /problems": { query: api.ProblemFilter; answer: api.ProblemList };
  /** Sends a test alert to the webhook, and pings the external monitor. */
  "POST /notify/test": { answer: api.NotifyTest };
  /** Streams a summary of every object in the cluster, followed by changes. The dashboards use it. */
  "GET /overview": { lines: api.OverviewLine };
  /**
   * Lists what happened in the swarm, oldest entry first. `since` and `until` are seconds since 1970, and `tail` keeps
   * the newest entries. The keys of `filters` are kind, severity, type, service, stack, node and volume.
   */
  "GET /journal": { query: { since?: string; until?: string; tail?: number; filters?: string }; answer: api.Journal };
  /** Streams the audit trail, oldest record first. Each batch ends with a cursor. */
  "GET /audit": {
    query: Filtered & {
      /** A Unix timestamp. */
      since?: string;
      until?: string;
      /** Only the last records that match. */
      tail?: number;
      /** Only the records after this cursor. */
      after?: number;
      follow?: boolean;
    };
    lines: api.AuditLine;
  };
  /** Lists the `skep.` labels that the leader supports. */
  "GET /labels": {
    answer: {
      Name: string;
      On: "service" | "container";
      Values: string;
      Default: string;
      Help: string;
      NeedsUpgrade?: true;
    }[];
  };

  /** Shows the caller's name and permissions. */
  "GET /access/whoami": { answer: api.Identity };
  /** Lists the credentials. */
  "GET /access": { answer: api.AccessCredential[] };
  /** Issues a credential (a client certificate) for the given public key. */
  "POST /access/create": {
    body: Pick<api.AccessCredential, "Name" | "Role"> &
      Partial<Pick<api.AccessRights, "Stacks" | "Grants">> & {
        /** In PEM. */
        PublicKey: string;
        /** Nanoseconds. */
        ExpiresIn?: number;
        /** HOST or HOST:PORT, at which the client reaches the managers. */
        Addresses?: string[];
      };
    answer: api.CreatedCredential;
    status: 201;
  };
  /** Changes the grants and stacks of a deployer. */
  "POST /access/{id}/update": { body: api.CredentialUpdate; answer: api.AccessCredential };
  /** Revokes a credential. */
  "DELETE /access/{id}": { status: 204 };

  /** Reports whether one service, the services of a stack or all services have converged. */
  "GET /convergence": { query: { service?: string; stack?: string }; answer: api.Convergence[] };
  /** Explains the state of a service, including why tasks are pending or failing. */
  "GET /services/{id}/explain": {
    query: {
      /** Adds the last output of failed tasks, if the caller manages the service. */
      output?: boolean;
    };
    answer: api.Explanation;
  };
  /** Shows what creating or updating a service would do, without applying it. */
  "POST /services/plan": {
    body: Omit<api.PlanRequest, "Spec" | "FinalSpec"> & { Spec?: api.ServiceSpec; FinalSpec?: api.ServiceSpec };
    answer: api.Plan;
  };
  /** Shows the combined effect of updating and removing several services, without applying it. */
  "POST /stacks/plan": {
    body: Omit<api.StackPlanRequest, "Services"> & {
      Services: (Omit<api.StackPlanService, "Spec" | "FinalSpec"> & {
        Spec?: api.ServiceSpec;
        FinalSpec?: api.ServiceSpec;
      })[];
    };
    answer: api.StackPlan;
  };
  /** Lists the retained revisions of a service. */
  "GET /services/{id}/history": { answer: api.ServiceHistory };
  /** Rolls a service back to the given revision. */
  "POST /services/{id}/rollback": {
    query: {
      /** The number of the revision. */
      to: number;
      /** The version that the caller last read, to detect conflicting writes. */
      version?: number;
    };
    answer: { Warnings: readonly string[] | null };
  };
  /** Promotes the canaries of a service, so that its update continues. */
  "POST /services/{id}/promote": { answer: Empty };
  /** Pauses the update of a service. */
  "POST /services/{id}/pause": { answer: Empty };
  /** Resumes the update of a service. */
  "POST /services/{id}/resume": { answer: Empty };

  /** Creates an exec instance in a task. `id` is SERVICE or SERVICE.SLOT. */
  "POST /services/{id}/exec": {
    query: TerminalSize & {
      /** As with `docker exec`, the command is not killed when its client disconnects or its input is cut. */
      outlivesClient?: boolean;
      /** A name for the log, which Skep does not verify. */
      by?: string;
    };
    body: {
      Cmd: string[];
      Env?: string[];
      User?: string;
      WorkingDir?: string;
      AttachStdin?: boolean;
      Tty?: boolean;
      Detach?: boolean;
    };
    answer: {
      ID: string;
      /** The output ends once the command has started. */
      Detached?: boolean;
      TaskID: string;
      /** Whether the input may come through `stream`. */
      CanStream?: boolean;
    };
    status: 201;
  };
  /** Starts the command. The response is an exec stream. */
  "POST /exec/{id}/start": { answer: Bytes };
  /** Sends a chunk of the command's stdin. */
  "POST /exec/{id}/input": Input;
  /** Streams a request body of any length to the command's stdin, and then closes stdin. */
  "POST /exec/{id}/stream": { body: Bytes; status: 200 };
  /** Closes the command's stdin. */
  "POST /exec/{id}/close": { status: 200 };
  /** Resizes the command's TTY. */
  "POST /exec/{id}/resize": { query: TerminalSize };

  /** Lists the routes of all sites. */
  "GET /sites": { answer: api.SiteRoute[] };

  /** Lists the scheduled jobs. */
  "GET /jobs": { answer: api.ScheduledJob[] };
  /** Shows a scheduled job with its runs. */
  "GET /jobs/{id}": { answer: api.JobHistory };
  /** Runs a scheduled job now, and returns the number of the run. */
  "POST /jobs/{id}/run": {
    query: {
      /** Stops a run that is still in progress. */
      replace?: boolean;
    };
    answer: { Number: number };
  };
  /** Pauses the schedule of a job. */
  "POST /jobs/{id}/pause": { answer: Empty };
  /** Resumes the schedule of a job. */
  "POST /jobs/{id}/resume": { answer: Empty };

  /** Shows what draining the node would do. */
  "GET /nodes/{id}/drain-plan": { answer: api.DrainPlan };
  /** Shows what must still happen before the node's host can be switched off. */
  "GET /nodes/{id}/drain": { answer: api.DrainStatus };
  /** Shows what updating the node would do. */
  "POST /nodes/{id}/plan": { body: api.NodeSpec; answer: api.DrainPlan };
  /** Lists the rebalance status of services. */
  "GET /rebalance": { answer: api.RebalanceStatus[] };
  /** Starts a rebalance, and returns its plan. */
  "POST /rebalance": Rebalance;
  /** Shows which tasks a rebalance would move. */
  "POST /rebalance/plan": Rebalance;

  /** Shows the current resource usage of all tasks, or of the tasks of one service or node. */
  "GET /usage": { query: OnNode & { service?: string }; answer: api.Usage };
  /** Shows the totals of all stacks in a calendar month, or those of some stacks with their days. */
  "GET /usage/months": {
    query: {
      /** `YYYY-MM`, `last`, or by default `this`. */
      month?: string;
      stack?: readonly string[];
    };
    answer: api.MonthlyUsage;
  };
  /** Lists the services, sites or nodes that have a usage history, also removed ones, and the gaps of a period. */
  "GET /usage/history": {
    query: Pick<PastQuery, "since" | "until"> & {
      type: "service" | "site" | "node";
      /** JSON, such as `{"name": ["shop_web"]}`. */
      filters?: string;
    };
    answer: api.PastObjects;
  };
  /** Shows a node's resource usage over the last hour, or with `since` over up to 30 days. */
  "GET /nodes/{id}/usage": { query: PastQuery; answer: api.UsageHistory | api.PastNodeUsage };
  /** Shows a service's resource usage over the last hour, or with `since` over up to 30 days. */
  "GET /services/{id}/usage": { query: PastQuery; answer: api.UsageHistory | api.PastUsage };
  /** Shows HTTP request statistics for a service's sites over the last hour, or with `since` over up to 30 days. */
  "GET /services/{id}/requests": { query: PastQuery; answer: api.SiteHistory | api.PastSiteHistory };
  /** Shows a task's resource usage over the last hour. */
  "GET /tasks/{id}/usage": { answer: api.UsageHistory };

  /** Lists the versions of a secret. */
  "GET /secrets/{id}/history": { answer: api.PayloadVersion[] };
  /** Stores a new version of a secret, and updates the services that use it. */
  "POST /secrets/{id}/rotate": Rotate;
  /** Rolls a secret back to its previous version. */
  "POST /secrets/{id}/rollback": { answer: api.Rotation };
  /** Removes the old, unused versions of a secret. */
  "POST /secrets/{id}/prune": Pruned;
  /** Lists the versions of a config. */
  "GET /configs/{id}/history": { answer: api.PayloadVersion[] };
  /** Stores a new version of a config, and updates the services that use it. */
  "POST /configs/{id}/rotate": Rotate;
  /** Rolls a config back to its previous version. */
  "POST /configs/{id}/rollback": { answer: api.Rotation };
  /** Removes the old, unused versions of a config. */
  "POST /configs/{id}/prune": Pruned;

  /**
   * Retries a failed certificate order now. `force` skips the preflight check of the domain name, and `renew` replaces
   * a certificate that is still valid.
   */
  "POST /sites/{id}/retry": { query: { force?: boolean; renew?: boolean }; answer: Empty };
  /** Lists the latest backups, and the data that is not backed up. */
  "GET /backups": {
    query: {
      /** Only these volumes, or `@state`, separated by commas. */
      names?: string;
    };
    answer: api.BackupList;
  };
  /**
   * Tests a backup target and saves it. The response is a stream of JSON lines. A dry run only reports how the target
   * is being used.
   */
  "POST /backups/init": { query: DryRun; body: api.BackupSetup; answer: api.BackupSetupLine };
  /** Configures the default schedule, backup verification, and the backups of checkouts. */
  "POST /backups/update": { body: api.BackupUpdate; status: 200 };
  /** Disables backups, and removes the target's settings and keys from the swarm. */
  "POST /backups/off": { status: 200 };
  /** Requests backups, which run asynchronously. */
  "POST /backups/run": { body: api.BackupRunRequest; answer: api.BackupRequests };

  /** Lists the images stored on the managers. */
  "GET /images": { query: Partial<ImageName>; answer: api.StoredImage[] };
  /** Returns the digest and platforms of a stored image, as Docker's `/distribution` does for a registry. */
  "GET /images/distribution": { query: ImageName; answer: api.DistributionInspect };
  /** Returns the platforms of the nodes that satisfy the constraints. Fails if the caller may not push. */
  "POST /images/platforms": {
    query: ForStack;
    body: { Constraints?: string[] };
    answer: {
      Platforms: string[];
    };
  };
  /** Returns the configs and layers that the caller must upload, identified by their uncompressed digests. */
  "POST /images/missing": { query: ForStack; body: { Digests: string[] }; answer: { Digests: string[] } };
  /**
   * Reports whether any node's engine has an image. `unknown` means that a node could not tell, or may be able to pull
   * it with the swarm's registry login. With `TaggedFor`, a service's ID, `present` means that the image's tag names
   * its digest on each node of that service.
   */
  "POST /images/presence": {
    query: ForStack;
    body: { Image: string; TaggedFor?: string };
    answer: { Presence: "present" | "absent" | "unknown" };
  };
  /**
   * Reports, for images of the stack's services, what their tags name on those services' nodes, and whether a user has
   * moved them since. The default is all images that they have now. `ImageID` is absent if a node did not tell.
   */
  "POST /images/tags": {
    query: ForStack;
    body: { Images?: { Service: string; Image: string }[] };
    answer: {
      Images: {
        Service: string;
        Image: string;
        Nodes: { Hostname: string; ImageID?: string; Digests: string[]; Moved: boolean }[];
      }[];
    };
  };
  /**
   * Lends registry logins to the stack's pulls for 30 seconds, without storing them. A request with the same `ID` renews
   * the loan, or ends it if `Logins` is empty. It takes the place of a stored login.
   */
  "POST /images/logins": {
    query: ForStack;
    body: { ID: string; Logins?: { Image: string; Auth: string }[] };
    answer: Record<string, never>;
  };
  /** Uploads the next chunk of a gzip-compressed config or layer. The caller chooses the upload ID. */
  "POST /uploads/{id}/input": {
    query: OfBlob &
      Early & {
        /** Also completes the upload. Unless `Stored` is true, close it as usual. */
        last?: boolean;
      };
    body: Bytes;
    answer: { Offset: number; Stored?: boolean };
  };
  /** Completes an upload. Repeat the request until `Stored` is true. */
  "POST /uploads/{id}/close": { query: OfBlob; answer: { Stored: boolean } };
  /** Creates an image from uploaded configs and layers. Services can use it once it is listed as ready. */
  "POST /images/create": { query: ForStack; body: api.ImageCreateRequest; status: 201; answer: { ID: string } };
  /** Removes the stored images that no service revision references. */
  "POST /images/prune": { query: ForStack; answer: { ImagesDeleted: string[] } };

  /** Lists the registry logins, without their credentials. */
  "GET /registries": { answer: api.RegistryLogin[] };
  /** Stores a registry login: a username and password, or a credential helper. */
  "POST /registries/login": {
    body: Pick<api.RegistryLogin, "Registry"> &
      Partial<Pick<api.RegistryLogin, "Helper" | "Refresh">> & {
        Username?: string;
        Password?: string;
        NoVerify?: boolean;
      };
  };
  /** Removes a registry login. */
  "POST /registries/logout": { body: Pick<api.RegistryLogin, "Registry"> };

  /** Lists the swarm-scoped networks. Node-local networks are omitted. */
  "GET /networks": { query: Filtered; answer: api.Network[] };
  /** Shows a swarm-scoped network. */
  "GET /networks/{id}": { query: OnNode & { verbose?: boolean; status?: boolean }; answer: api.Network };
  /** Creates a swarm-scoped network. */
  "POST /networks/create": { body: api.NetworkCreateRequest; answer: { Id: string; Warning: string }; status: 201 };
  /** Removes a swarm-scoped network. */
  "DELETE /networks/{id}": { status: 204 };
  /** Removes unused swarm-scoped networks. */
  "POST /networks/prune": { query: Filtered; answer: { NetworksDeleted: string[] } };

  /** Lists the volumes of all nodes. */
  "GET /volumes": {
    query: Filtered & {
      /** Asks the nodes only for the volumes with exactly these names. */
      name?: string[];
      /** Includes the size of each copy. */
      size?: boolean;
    };
    answer: api.SwarmVolumeList;
  };
  /** Lists each volume's home (the node that holds its data), without contacting any node. */
  "GET /volume-records": { answer: api.VolumeRecord[] };
  /** Shows a volume and its copies on all nodes. */
  "GET /volumes/{id}": { answer: api.SwarmVolume };
  /** Removes copies of a volume. */
  "DELETE /volumes/{id}": { query: OnNode & { force?: boolean; setAside?: boolean }; answer: api.VolumeRemoval };
  /** Removes unused copies of volumes. */
  "POST /volumes/prune": {
    query: Filtered & DryRun & { all?: boolean };
    body: {
      /** Limits the prune to these copies. */
      Copies?: { NodeID: string; Name: string }[];
    };
    answer: api.VolumeRemoval;
  };
  /** Lists the previews, and the stacks whose automatic deploys are on hold. */
  "GET /stacks": { answer: api.NamedStackState[] };
  /** Asks the leader to delete a preview and its volumes. The caller must hold the stack's lock. */
  "POST /stacks/{id}/remove": { query: { lock: string } };
  /** Lists the releases of a stack, and the release that each service runs. */
  "GET /stacks/{id}/history": { answer: api.StackHistory };
  /** Lists the releases of all stacks, or of those in `stack`, and when each release got its result. */
  "GET /releases": { query: { stack?: string[] }; answer: api.StackReleases[] };
  /** Acquires a stack's lock for 30 s. Returns 409 while another deploy holds it. */
  "POST /stacks/{id}/lock": { body: api.StackLockRequest; answer: api.StackLockResponse };
  /** Renews the lock for another 30 s. */
  "POST /stacks/{id}/renew": { query: { lock: string } };
  /** Declares the services of a deploy. Later service changes that carry `?lock=` are recorded as one release. */
  "POST /stacks/{id}/deploy": {
    query: { lock: string };
    body: api.DeployStartRequest;
    answer: api.DeployStartResponse;
  };
  /** Lists the volumes that a deploy would save in a restore point. */
  "POST /stacks/{id}/restore-point-plan": { body: api.RestorePointRequest; answer: api.RestorePointPlan };
  /** Unlocks the stack, and records the result of the release. */
  "POST /stacks/{id}/unlock": { query: { lock: string }; body: api.DeployEndRequest };
  /** Cancels a deploy or a rollback by revoking its lock. */
  "POST /stacks/{id}/cancel": { answer: { Cancelled: string } };
  /** Lists the nodes that still have a container of a removed service of the stack. `Nodes` limits it to these IDs. */
  "POST /stacks/{id}/leftovers": { body: { Nodes?: string[] }; answer: { Nodes: { ID: string; Hostname: string }[] } };
  /** Shows what a rollback would do. */
  "POST /stacks/{id}/rollback-plan": {
    query: { lock?: string };
    body: api.StackRollbackRequest;
    answer: api.StackRollback;
  };
  /**
   * Starts a rollback, which the leader performs asynchronously. When called with the lock of a failed deploy, it skips
   * databases that have already written data.
   */
  "POST /stacks/{id}/rollback": { query: { lock?: string }; body: api.StackRollbackRequest; answer: api.StackRollback };
  /** Returns what a project remembers between commands. It is empty for a user who may not deploy the stack. */
  "GET /stacks/{id}/record": {
    query: {
      /** The `DirectoryID` of the client's project directory, to find a project that was deployed from it under another name. */
      directory?: string;
    };
    answer: api.StackRecord;
  };
  /** Adds builds and answers to a project's record, or prepares it for the removal of its services. */
  "POST /stacks/{id}/record": { body: api.StackRecordRequest; answer: { Warnings: string[] } };
  /** Removes the volumes of a stack on all nodes, except those that a deploy has declared external. */
  "POST /stacks/{id}/volumes/prune": { answer: api.NodeVolumesReport[] };
  /** Removes the listed volumes of a stack, and its anonymous ones, except those that are external. */
  "POST /stacks/{id}/volumes/remove": { body: api.StackVolumesRequest; answer: api.NodeVolumesReport[] };
  /** Clears a volume's home, and returns the volume's previous record. */
  "POST /volumes/{id}/forget": {
    query: DryRun & {
      force?: boolean;
      /** The id of the home that the caller saw. */
      home?: string;
    };
    answer: api.VolumeRecord;
  };
  /** Dismisses the warning about a volume. */
  "POST /volumes/{id}/dismiss": { status: 200 };
  /**
   * Copies a bind-mounted directory into a new named volume for the services that mount it. `id` is the directory's
   * path. The response is a progress stream.
   */
  "POST /volumes/{id}/convert": { query: { name?: string }; answer: Bytes };
  /**
   * Shows how a deploy would affect persistent data. `Folders` maps each bind mount's path to the suffix that is
   * the same in every checkout.
   */
  "POST /stacks/{id}/data-plan": {
    body: { Services: api.ServiceSpec[]; Prune?: boolean; Folders?: Record<string, string> };
    answer: api.DataPlan;
  };
  /** Asks the nodes whether the given bind-mounted directories or volumes contain files. */
  "POST /folders/inspect": { body: { Names: string[] }; answer: api.FolderContent[] };
  /** Starts moving a volume to another node. */
  "POST /volumes/{id}/move": { query: Required<OnNode>; answer: api.MoveStarted };
  /** Shows the progress of a volume's move. */
  "GET /volumes/{id}/move": { answer: api.MoveStatus };
  /** Cancels the move of a volume. */
  "POST /volumes/{id}/move/cancel": { answer: Empty };
  /** Downloads a volume as a tar archive. The response is a progress stream. */
  "POST /volumes/{id}/backup": { query: OnNode & { mode?: (typeof backupModes)[number] }; answer: Bytes };
  /**
   * Starts restoring a volume from a tar archive. The response is a progress stream, which reports the ID to use with
   * `/restores/{id}`.
   */
  "POST /volumes/{id}/restore": {
    query: OnNode & {
      /** The size of the archive in bytes. */
      size?: number;
      /** Confirms that the volume's home node, which is down or removed, is powered off. */
      homeIsOff?: boolean;
      /** Allows a directory that has no home yet. */
      new?: boolean;
    };
    answer: Bytes;
  };
  /** Uploads a chunk of the tar archive for a volume restore. */
  "POST /restores/{id}/input": Input;
  /** Completes the upload of the archive. */
  "POST /restores/{id}/close": { query: AtOffset };

  /** Lists the snapshots of a volume, or of the swarm's state (`@state`). The response is a progress stream. */
  "GET /backups/{id}/snapshots": { answer: Bytes };
  /** Shows which snapshot and node a restore would use. The response is a progress stream. */
  "POST /backups/{id}/plan": {
    query: ConfirmedRestore & {
      /** Plans the download of a dump, even if `skep.backup.load` could load it. */
      dump?: boolean;
    };
    answer: Bytes;
  };
  /** Restores a volume from the backup target. The response is a progress stream. */
  "POST /backups/{id}/restore": {
    query: ConfirmedRestore;
    answer: Bytes;
  };
  /** Downloads a volume's database dump from the backup target. The response is a progress stream. */
  "POST /backups/{id}/dump": { query: SnapshotChoice; answer: Bytes };
  /** Lists the files in a volume's backup. The response is a progress stream, whose bytes are a line of JSON for each. */
  "GET /backups/{id}/files": {
    query: SnapshotChoice & {
      /** A path from the root of the volume. */
      path?: string;
      /** What to list of a directory: `none`, `children` (the default) or `all`. */
      depth?: string;
    };
    answer: Bytes;
  };
  /** Downloads a file from a volume's backup, or a directory as a tar archive. The response is a progress stream. */
  "POST /backups/{id}/download": {
    query: SnapshotChoice & {
      /** A path from the root of the volume. */
      path?: string;
    };
    answer: Bytes;
  };
  /** Puts a file or directory of a volume's backup back in its place. The response is a progress stream. */
  "POST /backups/{id}/restore-path": {
    query: SnapshotChoice & {
      /** A path from the root of the volume. */
      path: string;
      /** Overwrites files that the volume has. */
      replace?: boolean;
      /** Only reports whether the volume has the path. */
      dryRun?: boolean;
    };
    answer: Bytes;
  };
  /** Lists the retained backup generations, which never expire. The response is a progress stream. */
  "GET /kept-backups": {
    query: {
      /** Only this volume, which need not exist in the swarm. */
      volume?: string;
    };
    answer: Bytes;
  };
  /** Deletes retained generations of a volume's backups. The response is a progress stream. */
  "POST /backups/{id}/forget": {
    query: {
      /** The generation numbers, separated by commas. */
      generations: string;
    };
    answer: Bytes;
  };
  /**
   * Lists the volumes whose data is lost, each with a restore plan or manual steps. The response is a progress stream.
   */
  "GET /lost-volumes": {
    query: {
      /** Waits for nodes that may have the data. */
      wait?: boolean;
    };
    answer: Bytes;
  };

  /** Shows the status of a migration from Docker Swarm. */
  "GET /move": { answer: migration.MigrationStatus };
  /** Starts a migration from Docker Swarm. */
  "POST /move/begin": { body: Pick<migration.MigrationStatus, "DockerClusterID">; answer: Empty };
  /** Ends the migration. */
  "POST /move/end": { answer: Empty };
  /** Imports a Docker Swarm service without starting its tasks. */
  "POST /move/services": { body: migration.ServiceImport; answer: { ID: string }; status: 201 };
  /** Starts or holds imported services, and opens or closes their ports. */
  "POST /move/switch": { body: migration.MigrationSwitch; answer: Empty };
  /** Returns the migration journal, or one of its entries. */
  "GET /move/journal": { query: { key?: string }; answer: migration.JournalEntry[] };
  /** Writes a journal entry. */
  "POST /move/journal/{id}": {
    query: {
      /** The version that the caller last read, to detect conflicting writes. */
      version?: number;
    };
    body: unknown;
    answer: Pick<migration.JournalEntry, "Version">;
  };
  /** Removes a journal entry. */
  "DELETE /move/journal/{id}": { answer: Empty };
}
