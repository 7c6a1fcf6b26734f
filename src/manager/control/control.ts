// The control API, which validates users' requests and writes the desired state to the store. One instance lasts for
// one term of leadership, and has a part for each kind of object.

import { type Log, newId, type Random } from "../../base/index.ts";
import type { Rights } from "../../gen/skep/v1/access.ts";
import { MigrationControl } from "../../migration/control/index.ts";
import { type DiskContents, type ProxyFacts } from "../../model/index.ts";
import type { Batch, Store, Turns, View, Writer, WriterModules } from "../../store/index.ts";
import { guardedFor } from "./access/confinement/guard.ts";
import { Credentials, type CredentialsModules } from "./access/credentials.ts";
import { Trail } from "./audit/trail.ts";
import { Certificates } from "./certificates/certificates.ts";
import { type CertificateAuthority, ClusterControl } from "./cluster/cluster.ts";
import { Webhooks, type WebhooksModules } from "./cluster/webhooks.ts";
import { Images } from "./images.ts";
import { Jobs } from "./jobs.ts";
import { Logins, type LoginsModules } from "./logins/logins.ts";
import { Networks } from "./networks/networks.ts";
import type { HandOverUsage } from "./nodes/demotion.ts";
import type { ManagerStatuses } from "./nodes/manager-statuses.ts";
import { Nodes } from "./nodes/nodes.ts";
import { Payloads } from "./payloads/payloads.ts";
import { Rotations } from "./payloads/rotations.ts";
import { Projects } from "./projects/projects.ts";
import { Releases } from "./releases/releases.ts";
import { RequestHooks } from "./requests/hooks.ts";
import { confirmLeaderOnError, type Guard, Writes } from "./requests/write.ts";
import { Rebalances } from "./services/rebalances.ts";
import { Services } from "./services/services.ts";
import { Stacks } from "./services/stacks.ts";
import { Maintenance } from "./sites/maintenance.ts";
import { History } from "./updates/history.ts";
import { Rollouts } from "./updates/rollouts.ts";
import { VolumeRecords } from "./volumes/records.ts";

export interface ControlOptions {
  /** Aborts when this leadership ends. */
  readonly signal: AbortSignal;
}

export interface ControlModules
  extends Pick<LoginsModules, "askCredentialHelper">,
    Pick<CredentialsModules, "accessPki">,
    Pick<WebhooksModules, "callWebhook">,
    WriterModules {
  readonly random: Random;
  /** Absent: this manager does not lead. */
  readonly log?: Log;
  readonly ca: CertificateAuthority;
  /** Absent: the caller is an admin. */
  readonly guard?: Guard;
  readonly managerStatuses: ManagerStatuses;
  /** Absent: this manager does not lead. */
  readonly proxies?: () => ProxyFacts | undefined;
  /** Absent: this manager does not lead. */
  readonly diskContentsOf?: (nodeId: string) => DiskContents;
  /** Absent: this manager does not lead. */
  readonly time?: { readonly offsetMs: number };
  readonly handOver?: HandOverUsage;
  /** Resolves once a majority has confirmed that the store is up to date. Absent: there is no other manager. */
  readonly readIndex?: () => Promise<unknown>;
  /** Present if this control shares its requests with another control of the same term. */
  readonly hooks?: RequestHooks;
}

export class Control {
  readonly services: Services;
  readonly certificates: Certificates;
  readonly maintenance: Maintenance;
  readonly credentials: Credentials;
  readonly history: History;
  readonly rollouts: Rollouts;
  readonly images: Images;
  readonly jobs: Jobs;
  readonly logins: Logins;
  readonly migration: MigrationControl;
  readonly nodes: Nodes;
  readonly networks: Networks;
  readonly payloads: Payloads;
  readonly projects: Projects;
  readonly rebalances: Rebalances;
  readonly releases: Releases;
  readonly stacks: Stacks;
  readonly rotations: Rotations;
  readonly volumeRecords: VolumeRecords;
  readonly cluster: ClusterControl;
  readonly trail: Trail;
  readonly webhooks: Webhooks;
  readonly hooks: RequestHooks;
  readonly managerStatuses: ManagerStatuses;
  /** Aborts when this leadership ends, and everything made for this control ends with it. */
  readonly signal: AbortSignal;
  readonly #modules: ControlModules;

  constructor(options: ControlOptions, modules: ControlModules) {
    const { managerStatuses, hooks = new RequestHooks() } = modules;
    const parts = { ...modules, writes: new Writes({ ...modules, hooks }) };
    this.signal = options.signal;
    this.managerStatuses = managerStatuses;
    this.services = new Services(parts);
    this.certificates = new Certificates(parts);
    this.maintenance = new Maintenance(parts);
    this.credentials = new Credentials(parts);
    this.history = new History(parts);
    this.images = new Images(parts);
    this.jobs = new Jobs(parts);
    this.rollouts = new Rollouts(parts);
    this.logins = new Logins(parts);
    this.migration = new MigrationControl(parts);
    this.nodes = new Nodes(parts, managerStatuses);
    this.networks = new Networks(parts);
    this.payloads = new Payloads(parts);
    this.projects = new Projects(parts);
    this.rebalances = new Rebalances(parts);
    this.releases = new Releases(parts);
    this.stacks = new Stacks(parts);
    this.rotations = new Rotations(parts);
    this.volumeRecords = new VolumeRecords(parts);
    this.cluster = new ClusterControl(parts);
    this.trail = new Trail(parts);
    this.webhooks = new Webhooks(parts);
    this.hooks = hooks;
    this.#modules = { ...modules, hooks };
  }

  /** The same control for one request of a deployer. Each write is checked against these rights (C6). */
  forDeployer(rights: Rights, credentialId = ""): Control {
    return new Control(
      { signal: this.signal },
      { ...this.#modules, guard: (tx) => guardedFor(rights, credentialId, tx) },
    );
  }

  /** A control that reads another view in place of the store, and can neither write nor watch. */
  readingOnly(view: View): Control {
    const { store, writer } = this.#modules;
    return new Control(
      { signal: this.signal },
      {
        ...this.#modules,
        store: Object.assign(Object.create(view) as Store, { turns: store.turns }),
        writer: { term: writer.term } as Writer,
        diskContentsOf: () => ({ disks: [] }),
      },
    );
  }

  /** The applied state. Synchronous: read everything for one answer without an await in between. */
  get view(): View {
    return this.#modules.store;
  }

  /** Converts a time of this manager's clock to that of most nodes, which the history has. */
  swarmTime(ms = this.#modules.clock.now()): number {
    return ms + (this.#modules.time?.offsetMs ?? 0);
  }

  /** For a reader of many rows. It pins the view, or else sees changes between its turns. */
  get turns(): Turns {
    return this.#modules.store.turns;
  }

  /** What the nodes have reported about their sites. */
  proxies(): ProxyFacts | undefined {
    return this.#modules.proxies?.();
  }

  /** What a node has reported about its disks. */
  diskContentsOf(nodeId: string): DiskContents | undefined {
    return this.#modules.diskContentsOf?.(nodeId);
  }

  /** Everything committed from now on in the tables that users see. */
  watch(signal: AbortSignal): AsyncIterable<Batch> {
    return this.#modules.store.watch(
      { tables: ["service", "node", "network", "secret", "config", "volume"] },
      AbortSignal.any([signal, this.signal]),
    );
  }

  /** Runs a user's request that changes the swarm. It is never refused because this leader has old rows. */
  change<T>(request: () => Promise<T> | T): Promise<T> {
    return confirmLeaderOnError(request, async () => {
      const [round] = await Promise.allSettled([this.#modules.readIndex?.()]);
      return round.status === "fulfilled" && !this.signal.aborted;
    });
  }

  /** An id for a request that came without one. */
  requestId(): string {
    return newId(this.#modules.random);
  }
}
