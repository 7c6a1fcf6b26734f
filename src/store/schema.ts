// The tables of the store and their indexes. Every look-up by another key than the id uses one of these indexes, or
// scans.

import type { Credential } from "../gen/skep/v1/access.ts";
import type { AuditPage } from "../gen/skep/v1/audit.ts";
import type { BackupRecord } from "../gen/skep/v1/backup_record.ts";
import type { AcmeAccount, SiteCertificate } from "../gen/skep/v1/certificates.ts";
import type { Erasure } from "../gen/skep/v1/erasure.ts";
import type { Image } from "../gen/skep/v1/images.ts";
import type { JournalEvent, JournalMark } from "../gen/skep/v1/journal.ts";
import type { Login } from "../gen/skep/v1/login.ts";
import type { JournalEntry } from "../gen/skep/v1/move_in.ts";
import type { Outbox } from "../gen/skep/v1/notifications.ts";
import type {
  Address,
  Attachment,
  Cluster,
  Network,
  Node,
  Payload,
  Request,
  Revision,
  Revocation,
  Service,
  Task,
} from "../gen/skep/v1/objects.ts";
import type { Project } from "../gen/skep/v1/projects.ts";
import type { Protection } from "../gen/skep/v1/protection.ts";
import type { LeftGuards, Release, StackLock, StackRecord } from "../gen/skep/v1/releases.ts";
import type { Standby } from "../gen/skep/v1/standby.ts";
import type { Tombstone } from "../gen/skep/v1/tombstone.ts";
import type { StackUsage } from "../gen/skep/v1/usage.ts";

import {
  type LeftFolders,
  type MountedFolder,
  MovePhase,
  type ReplicaCopies,
  type Volume,
} from "../gen/skep/v1/volume.ts";
import {
  groupKeyOf,
  isBindDirectory,
  isOrBecomesManager,
  nodesToProtect,
  payloadKinds,
  payloadName,
  referencesOf,
  sidecarIn,
  stackOf,
} from "../model/index.ts";
import { dataKeys, pathKeys, portKeys, siteKeys, traitKeys } from "./index-keys.ts";

/** Row type per table. */
export interface Rows {
  cluster: Cluster;
  node: Node;
  service: Service;
  revision: Revision;
  task: Task;
  network: Network;
  request: Request;
  address: Address;
  secret: Payload;
  config: Payload;
  revocation: Revocation;
  attachment: Attachment;
  login: Login;
  image: Image;
  release: Release;
  stackLock: StackLock;
  stack: StackRecord;
  project: Project;
  standby: Standby;
  leftFolders: LeftFolders;
  mountedFolder: MountedFolder;
  replicaCopies: ReplicaCopies;
  leftGuards: LeftGuards;
  protection: Protection;
  outbox: Outbox;
  acmeAccount: AcmeAccount;
  certificate: SiteCertificate;
  volume: Volume;
  backup: BackupRecord;
  journal: JournalEntry;
  audit: AuditPage;
  journalEvent: JournalEvent;
  journalMark: JournalMark;
  tombstone: Tombstone;
  erasure: Erasure;
  stackUsage: StackUsage;
  credential: Credential;
}

export type TableName = keyof Rows;
export type AnyRow = Rows[TableName];

/** Index names per table. */
export interface Indexes {
  cluster: never;
  node: "hostname" | "manager" | "raft";
  /** Names are unique without regard to case: look them up through `nameKey`. */
  service: "name" | "mesh" | "port" | "oneOffOf";
  /**
   * `group`: see `groupKeyOf`. `owner`: the service that a sidecar names, through `nameKey`. `data`, `site` and `port`:
   * see index-keys.ts. `payload`: the id of a secret or config. `trait`: see `traitKeys`.
   * `servicesBy` finds services through these indexes.
   */
  revision: "service" | "group" | "owner" | "stack" | "data" | "site" | "port" | "payload" | "trait";
  task: "service" | "node" | "slot" | "revision";
  /** As with services; networks that were removed are not in it. */
  network: "name" | "mesh";
  request: never;
  /** `owner`: the id of the task, service, node or attachment that has the address. */
  address: "network" | "owner";
  /** All versions with this name, through `nameKey`. Versions that were removed are not in it. */
  secret: "name";
  config: "name";
  attachment: "node";
  login: never;
  image: "repository";
  release: "stack";
  stackLock: never;
  stack: never;
  project: never;
  revocation: never;
  /** `home`, `node`: the id of the sending and of the receiving node. */
  standby: "home" | "node";
  leftFolders: never;
  mountedFolder: never;
  replicaCopies: never;
  leftGuards: never;
  protection: never;
  outbox: never;
  acmeAccount: never;
  certificate: never;
  /**
   * `home`: a node's id. `move`: the id of a move that is under way. `service`: the name of its service, and of each
   * service with anonymous volumes below it. `path`: see index-keys.ts. `switching`: the home, during that phase of a move.
   * `pool`: `any`, for each row that has one. `keptFrom`: each anonymous volume whose files it has yet to take over.
   */
  volume: "home" | "move" | "keeper" | "keptFrom" | "protected" | "service" | "path" | "switching" | "pruned" | "pool";
  backup: never;
  journal: never;
  audit: never;
  journalEvent: "kind" | "object";
  journalMark: "isProblem";
  tombstone: never;
  erasure: never;
  /** `stack`: "/" for the rows of the swarm. */
  stackUsage: "month" | "stack";
  credential: never;
}

/** One index of a table. */
export interface IndexRule<Row> {
  /** The key or the keys of a row; "" keeps it out of the index. */
  readonly key: (row: Row) => string | readonly string[];
  /** Whether two versions of a row certainly have the same key. This is cheaper than making both keys. */
  readonly same: (a: Row, b: Row) => boolean;
}

type RulesOf<T extends TableName> = Readonly<Record<Indexes[T], IndexRule<Rows[T]>>>;

export const indexRules: { readonly [T in TableName]: RulesOf<T> } = {
  cluster: {},
  node: {
    hostname: byField((node) => node.description?.hostname ?? ""),
    manager: byField((node) => (isOrBecomesManager(node) ? anyManager : "")),
    raft: byField((node) => (node.manager ? String(node.manager.raftId) : "")),
  },
  service: {
    name: { key: (service) => nameKey(service.name), same: (a, b) => a.name === b.name },
    mesh: byField((service) => (service.endpoint?.ports.length || service.hidden ? inMesh : "")),
    oneOffOf: byField((service) => service.oneOffOf ?? ""),
    port: { key: portKeys, same: (a, b) => a.endpoint === b.endpoint },
  },
  revision: {
    service: byField((revision) => revision.serviceId),
    group: byField(({ spec }) => (spec ? groupKeyOf(spec) : "")),
    owner: byField(({ spec }) => nameKey(sidecarIn(spec?.task?.container)?.owner ?? "")),
    stack: byField(({ spec }) => stackOf(spec) ?? ""),
    data: bySpec(dataKeys),
    site: bySpec(siteKeys),
    payload: bySpec(({ spec }) =>
      payloadKinds.flatMap((kind) => referencesOf(spec?.task?.container, kind).map(({ id }) => id)),
    ),
    trait: bySpec(traitKeys),
    port: bySpec(({ spec }) => portKeys(spec)),
  },
  task: {
    service: byField((task) => task.serviceId),
    node: byField((task) => task.nodeId),
    slot: {
      key: (task) => slotKey(task.serviceId, task.slot, task.nodeId),
      same: (a, b) => a.serviceId === b.serviceId && a.slot === b.slot && (a.slot > 0 || a.nodeId === b.nodeId),
    },
    revision: {
      key: (task) => revisionId(task.serviceId, task.revision),
      same: (a, b) => a.serviceId === b.serviceId && a.revision === b.revision,
    },
  },
  network: {
    name: {
      key: (network) => (network.removedAt ? "" : nameKey(network.name)),
      same: (a, b) => a.name === b.name && (a.removedAt === undefined) === (b.removedAt === undefined),
    },
    mesh: byField((network) => (network.spec?.ingress && !network.removedAt ? inMesh : "")),
  },
  request: {},
  address: {
    network: byField((address) => address.networkId),
    owner: byField((address) => address.owner?.value ?? ""),
  },
  secret: { name: byField((secret) => (secret.removedAt ? "" : nameKey(payloadName(secret)))) },
  config: { name: byField((config) => (config.removedAt ? "" : nameKey(payloadName(config)))) },
  revocation: {},
  attachment: { node: byField((attachment) => attachment.nodeId) },
  login: {},
  image: { repository: byField((image) => image.id.split("@", 1)[0] ?? "") },
  release: { stack: byField((release) => release.stack) },
  stackLock: {},
  stack: {},
  project: {},
  standby: { home: byField(({ home }) => home), node: byField(({ nodeId }) => nodeId) },
  leftFolders: {},
  mountedFolder: {},
  replicaCopies: {},
  leftGuards: {},
  protection: {},
  outbox: {},
  acmeAccount: {},
  certificate: {},
  volume: {
    home: byField((volume) => volume.home),
    move: byField((volume) => volume.move?.id ?? ""),
    protected: byField((volume) => (nodesToProtect(volume).length > 0 ? anyProtectedCopy : "")),
    switching: byField(({ home, move }) => (move?.phase === MovePhase.SWITCHING ? home : "")),
    pool: byField(({ pool }) => (pool ? "any" : "")),
    keeper: byField((volume) => volume.keptAt?.service ?? ""),
    keptFrom: { key: ({ keptAt }) => keptAt?.from ?? "", same: (a, b) => a.keptAt === b.keptAt },
    pruned: byField(({ keptAt }) => (keptAt?.prunedImage === undefined ? "" : keptAt.stack)),
    service: {
      key: ({ service, anonymous }) => [service, ...anonymous.map((each) => each.service)],
      same: (a, b) => a.service === b.service && a.anonymous.length + b.anonymous.length === 0,
    },
    path: { key: ({ id }) => (isBindDirectory(id) ? pathKeys(id) : ""), same: () => true },
  },
  backup: {},
  journal: {},
  audit: {},
  journalEvent: { kind: byField((event) => event.kind), object: byField((event) => event.objectId) },
  journalMark: { isProblem: byField((mark) => (mark.began ? "yes" : "")) },
  tombstone: {},
  erasure: {},
  stackUsage: { month: byField((row) => row.month), stack: byField((row) => row.stack || "/") },
  credential: {},
};

function byField<Row>(key: (row: Row) => string): IndexRule<Row> {
  return { key, same: (a, b) => key(a) === key(b) };
}

function bySpec(key: (revision: Revision) => readonly string[]): IndexRule<Revision> {
  return { key, same: (a, b) => a.spec === b.spec };
}

export const tableNames = Object.keys(indexRules) as readonly TableName[];

/**
 * The only key of the `protected` index of volumes. It finds those whose old copies have, or may have, newer writes.
 */
export const anyProtectedCopy = "protected";

/** The only key of the `manager` index of nodes. It finds nodes that are managers, or are being promoted or demoted. */
export const anyManager = "manager";

/**
 * The only key of the `mesh` indexes. It finds the ingress network, and the services that have received ingress ports.
 */
export const inMesh = "mesh";

/** Key of the `name` index of services. It ignores case, since two names that differ only in case clash. */
export function nameKey(name: string): string {
  return name.toLowerCase();
}

/** Key of the `slot` index of tasks: the slot of a replicated service, the node of a global one. */
export function slotKey(serviceId: string, slot: number, nodeId: string): string {
  return slot > 0 ? `${serviceId}/${slot}` : `${serviceId}/${nodeId}`;
}

/** The slot's key in the `slot` index of tasks. */
export function slotKeyOf({ serviceId, slot, nodeId }: Pick<Task, "serviceId" | "slot" | "nodeId">): string {
  return slotKey(serviceId, slot, nodeId);
}

/** Id of a revision row. */
export function revisionId(serviceId: string, number: number): string {
  return `${serviceId}.${number}`;
}
