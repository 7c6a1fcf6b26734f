// For each kind of problem, a change of the store that causes it. A kind without a row fails a test.
// A feature can keep its rows in a file of its own in the directory rows.

import { wallTime } from "../../../src/base/index.ts";
import { BackupRecord } from "../../../src/gen/skep/v1/backup_record.ts";
import { AcmeAccount, SiteCertificate } from "../../../src/gen/skep/v1/certificates.ts";
import { Image } from "../../../src/gen/skep/v1/images.ts";
import { Login } from "../../../src/gen/skep/v1/login.ts";
import { Outbox } from "../../../src/gen/skep/v1/notifications.ts";
import {
  Cluster,
  Node,
  NodeState,
  Payload,
  Service,
  TaskState,
  UpdateState,
  WaitStage,
} from "../../../src/gen/skep/v1/objects.ts";
import { Project } from "../../../src/gen/skep/v1/projects.ts";
import { Protection } from "../../../src/gen/skep/v1/protection.ts";
import { type DeepPartial, MountType } from "../../../src/gen/skep/v1/specs.ts";
import { Standby } from "../../../src/gen/skep/v1/standby.ts";
import { HomeCopyState, Volume } from "../../../src/gen/skep/v1/volume.ts";
import type { ManagerStatus } from "../../../src/manager/control/index.ts";
import type { problemKinds } from "../../../src/manager/insight/index.ts";
import { type ProxyFacts, portConflictWarning } from "../../../src/model/index.ts";
import type { Transaction } from "../../../src/store/index.ts";
import { workerId } from "../../api/fixture.ts";
import { copiesWith } from "../../support/copies.ts";
import { loneCertificate } from "../../support/lone-certificate.ts";
import { aService, aTask, putService, type ServiceOptions, type TaskOptions } from "../../support/memory.ts";

type Kinds = typeof problemKinds;
type KindName = { [Type in keyof Kinds]: keyof Kinds[Type] }[keyof Kinds];

/** The service web has one task, which runs on the worker h2. */
export interface Scene {
  readonly tx: Transaction;
  readonly nowMs: number;
  readonly managers: Map<string, ManagerStatus>;
}

export interface SceneWithProxies extends Scene {
  /** The worker's proxy serves every site. */
  readonly proxies: { -readonly [Key in keyof ProxyFacts]: ProxyFacts[Key] };
}

export interface Row {
  /** A part of the problem's message. */
  readonly says: string;
  /** How long the problem takes to appear. */
  readonly afterMs?: number;
  readonly cause: (scene: SceneWithProxies) => void;
}

export type Rows = Partial<Record<KindName, Row>>;

const withoutIssuer = await loneCertificate("shop.test");

export const rows = {
  "most-nodes-silent": {
    says: "2 of 3 nodes stopped responding at the same time: h2, h3.",
    cause(scene) {
      const status = { state: NodeState.DOWN, since: wallTime(scene.nowMs), isMassFailure: true };
      changeWorker(scene, { status });
      scene.tx.put("node", Node.fromPartial({ id: "third", description: { hostname: "h3" }, status }));
    },
  },
  "two-managers": {
    says: "Two managers are worse than one",
    cause: ({ managers }) =>
      managers.set(workerId, { addr: "10.0.0.2:2377", leader: false, reachability: "reachable" }),
  },
  "data-at-risk": {
    says: "web would start without data",
    cause(scene) {
      const { tx } = scene;
      const spec = { ...tx.cluster?.spec, dataPolicy: undefined };
      tx.put("cluster", Cluster.fromPartial({ ...tx.cluster, spec, exceptions: { preferServices: ["web"] } }));
      putWeb(scene, withData({}));
    },
  },
  "migration-unfinished": { says: "A migration from Docker Swarm is in progress", cause: beginMigration },
  "migration-conflict": {
    says: "On h2, Docker runs web too.",
    cause(scene) {
      beginMigration(scene);
      describeWorker(scene, { dockerSwarm: { conflicts: [{ service: "web", message: "Docker runs web too." }] } });
    },
  },
  "node-not-ready": {
    says: "h2 is down. Status: heartbeat failure.",
    cause: (scene) => changeWorker(scene, { status: { state: NodeState.DOWN, message: "heartbeat failure" } }),
  },
  "node-suspended": {
    says: "h2 cannot accept new tasks: engine does not answer.",
    cause: (scene) =>
      changeWorker(scene, { status: { state: NodeState.READY, suspended: true, message: "engine does not answer" } }),
  },
  "node-duplicated": {
    says: "the swarm uses the host at 10.0.0.2, and refuses the host at 10.0.0.9.",
    cause: (scene) =>
      changeWorker(scene, {
        status: { state: NodeState.READY, addr: "10.0.0.2", duplicate: { addr: "10.0.0.9", since: { seconds: 1 } } },
      }),
  },
  "disk-unusable": {
    says: "h2 cannot accept new tasks, because Skep's directory /var/lib/skep is full.",
    cause(scene) {
      const diskFault = { message: "Skep's directory /var/lib/skep is full", isOnlyReason: true };
      const message = `disk unusable: ${diskFault.message}`;
      changeWorker(scene, { status: { state: NodeState.READY, suspended: true, diskFault, message } });
    },
  },
  "disk-pressure": {
    says: "h2 has the lowest priority for new tasks, because the engine's directory /d is running out of space.",
    cause(scene) {
      const diskPressure = { message: "the engine's directory /d is running out of space" };
      changeWorker(scene, { status: { state: NodeState.READY, diskPressure } });
    },
  },
  "notify-failing": {
    says: "Notifications cannot be delivered to the webhook in secret hook: it responded with status 500.",
    cause: (scene) => failWebhook(scene, "notify"),
  },
  "monitor-failing": {
    says: "Heartbeats cannot be delivered to the monitor in secret hook: it responded with status 500.",
    cause: (scene) => failWebhook(scene, "monitor"),
  },
  "clock-skew": {
    says: "The clock of h2 is 24 hours behind",
    cause: (scene) => changeWorker(scene, { status: { state: NodeState.READY, clockSkew: { offsetMs: -86_400_000 } } }),
  },
  "manager-unreachable": {
    says: "The manager h2 is unreachable.",
    cause: ({ managers }) =>
      managers.set(workerId, { addr: "10.0.0.2:2377", leader: false, reachability: "unreachable" }),
  },
  "manager-broken": {
    says: "The manager on h2 is not running: damaged log.",
    cause: (scene) => describeWorker(scene, { managerError: "damaged log" }),
  },
  "network-warning": {
    says: "The network on h2 has a problem: no answer from h1.",
    cause: (scene) => describeWorker(scene, { overlay: { warnings: { texts: ["no answer from h1"] } } }),
  },
  "port-conflict": {
    says: "On h2, another program is using port 5000/tcp. Connections to it do not reach web.",
    cause(scene) {
      const [web] = scene.tx.table("service").all();
      const change: DeepPartial<Service> = { ...web, endpoint: { ports: [{ publishedPort: 5000 }] } };
      scene.tx.put("service", Service.fromPartial(change));
      const texts = [portConflictWarning("5000/tcp", "0.0.0.0")];
      describeWorker(scene, { overlay: { warnings: { texts, causes: [{ conflictingPort: "5000/tcp" }] } } });
    },
  },
  "firewall-bypassed": {
    says: "On h2, port 5432/tcp of web is open to everyone, although ufw does not allow that.",
    cause: (scene) =>
      describeWorker(scene, { overlay: { firewall: { keptPorts: [{ port: "5432/tcp", serviceId: "s1" }] } } }),
  },
  "no-overlay": {
    says: "h2 cannot join overlay networks: no vxlan.",
    cause: (scene) => describeWorker(scene, { overlay: { missing: "no vxlan" } }),
  },
  "legacy-bridge": {
    says: "On h2, the bridge is old.",
    cause: (scene) => describeWorker(scene, { overlay: { warnings: { notices: ["the bridge is old"] } } }),
  },
  "node-certificate-expiring": {
    says: "The certificate of h2 expires at",
    cause: (scene) => changeWorker(scene, { certificate: { notAfter: wallTime(scene.nowMs + 3_600_000) } }),
  },
  "tasks-failing": {
    says: "web: 0 of 1 task running, 1 failing. web.1 failed on h2: task: non-zero exit (1).",
    cause: failTask,
  },
  "tasks-exiting": {
    says: "web.1 keeps exiting with code 0 and restarting.",
    cause(scene) {
      for (const id of ["t2", "t3"]) putTask(scene, { id, state: "COMPLETE", desired: "SHUTDOWN" });
      putTask(scene, { task: { restart: { backoffMs: 10_000 } } });
    },
  },
  "tasks-unschedulable": {
    says: "web.1 has been waiting: no suitable node.",
    cause: (scene) => putWaitingTask(scene, "no suitable node"),
  },
  "data-unavailable": {
    says: "web.1 has been waiting: waiting for its data.",
    cause(scene) {
      putData(scene, { home: "gone", hostname: "h9" });
      putWaitingTask(scene, "waiting for its data");
    },
  },
  "replicas-missing": {
    says: "web: 0 of 1 task running, 1 waiting. web.1 has been waiting:",
    afterMs: 61_000,
    cause: (scene) => putTask(scene, { state: "PREPARING" }),
  },
  "tasks-unhealthy": {
    says: "web: 0 of 1 task running. web.1 on h2 is unhealthy and receiving no traffic: port 80 refuses connections.",
    cause(scene) {
      const { status } = aTask({ state: "RUNNING", atMs: scene.nowMs });
      const fault = { err: "unhealthy: port 80 refuses connections", container: { health: "unhealthy" } };
      putTask(scene, { task: { status: { ...status, ...fault } } });
    },
  },
  "probe-unavailable": {
    says: "web.1 on h2 is not being probed: the native addon cannot be loaded.",
    cause(scene) {
      const { status } = aTask({ state: "RUNNING", atMs: scene.nowMs });
      const fault = { err: "health unknown: the native addon cannot be loaded", container: { health: "unknown" } };
      putTask(scene, { task: { status: { ...status, ...fault } } });
    },
  },
  "port-closed": {
    says: "web.1 does not respond on the published target port 80/tcp. The program listens on 3000/tcp",
    cause(scene) {
      const { status } = aTask({ state: "RUNNING", atMs: scene.nowMs - 61_000 });
      const container = { closedPorts: { ports: ["80/tcp"], listening: ["3000/tcp"] } };
      putTask(scene, { task: { status: { ...status, container } } });
    },
  },
  "tasks-not-stopping": {
    says: "web.2 on h2 was told to stop, but is still running.",
    afterMs: 71_000,
    cause: (scene) => putTask(scene, { id: "t2", slot: 2, desired: "REMOVE" }),
  },
  "update-paused": {
    says: "The update of web is paused: a task failed.",
    cause: (scene) => changeWeb(scene, { updateStatus: { state: UpdateState.PAUSED, message: "a task failed" } }),
  },
  "update-rolled-back": {
    says: "The last update of web failed and was rolled back",
    cause: (scene) =>
      changeWeb(scene, { updateStatus: { state: UpdateState.ROLLBACK_COMPLETED }, rolledBack: { isAutomatic: true } }),
  },
  "canary-without-traffic": {
    says: "web: The canaries are waiting for traffic.",
    cause: (scene) =>
      changeWeb(scene, {
        updateStatus: { state: UpdateState.UPDATING, canary: { wanted: 1, running: 1 } },
        notes: [
          {
            feature: "canary",
            kind: "warning",
            reason: "no-traffic",
            message: "The canaries are waiting for traffic.",
          },
        ],
      }),
  },
  "job-failed": {
    says: "The job web has failed.",
    cause(scene) {
      const value = { maxConcurrent: 1, totalCompletions: 1 };
      putWeb(scene, { restart: "NONE", spec: { mode: { $case: "replicatedJob", value } } });
      failTask(scene);
    },
  },
  "service-warning": {
    says: "web: The load is high.",
    cause: (scene) =>
      changeWeb(scene, {
        notes: [{ feature: "autoscale", kind: "warning", reason: "no-room", message: "The load is high." }],
      }),
  },
  "admin-socket": {
    says: "web.1 on h2 holds an admin socket",
    cause(scene) {
      const mounts = [{ type: MountType.BIND, source: "/var/run/docker.sock", target: "/s" }];
      putWeb(scene, { spec: { task: { container: { image: "web", mounts } } } });
    },
  },
  "volume-lost": {
    says: "The volume data of web is missing on h2.",
    cause: (scene) => putData(scene, { copy: { state: HomeCopyState.MISSING } }),
  },
  "volume-left-behind": {
    says: "web.1 started without its data.",
    cause: (scene) => putData(scene, { warning: { message: "web.1 started without its data", at: wallTime(1_000) } }),
  },
  "data-split": {
    says: "The replicas of web write separate copies of the volume data, on h2, h3.",
    cause(scene) {
      scene.tx.put("node", Node.fromPartial({ id: "third", description: { hostname: "h3" } }));
      putWeb(scene, { ...withData({}), replicas: 2 });
      putTask(scene, { id: "t2", slot: 2, nodeId: "third" });
    },
  },
  "data-shared": {
    says: "both write the volume data.",
    cause(scene) {
      const inStack = (stack: string) => withData({ "com.docker.stack.namespace": stack });
      putWeb(scene, inStack("shop"));
      putService(scene.tx, aService({ id: "s2", name: "staging_web", ...inStack("staging") }));
    },
  },
  "data-unsaved": {
    says: "No backup covers everything that web writes to /srv/db, because it is a bind mount without a home node.",
    cause(scene) {
      scene.tx.put("cluster", Cluster.fromPartial({ ...scene.tx.cluster, backups: { target: "/mnt/backups" } }));
      const mounts = [{ type: MountType.BIND, source: "/srv/db", target: "/data" }];
      putWeb(scene, { spec: { task: { container: { image: "web", mounts } } } });
    },
  },
  "volume-split": {
    says: "Former replicas or other containers wrote their own copies of the volume data on h3.",
    cause(scene) {
      scene.tx.put("node", Node.fromPartial({ id: "third", description: { hostname: "h3" } }));
      putData(scene, { copies: copiesWith({ stale: ["third"], split: ["third"] }) });
    },
  },
  "volume-move-failed": {
    says: "The volume data cannot be moved: no room.",
    cause: (scene) => putData(scene, { failure: { message: "no room", count: 1, at: wallTime(1_000) } }),
  },
  "volume-pool": {
    says: "needs attention, because the pool shop is running out of space.",
    cause: (scene) => putData(scene, { pool: { name: "shop", fault: "the pool shop is running out of space" } }),
  },
  "volume-standby": {
    says: "The volume data on h2 has no standby: the swarm has no other node.",
    cause(scene) {
      putData(scene, {});
      const row = { id: "standby", home: workerId, volumes: ["data"], fault: "the swarm has no other node" };
      scene.tx.put("standby", Standby.fromPartial(row));
    },
  },
  "volume-anonymous": {
    says: "/data/sub",
    cause(scene) {
      const mounts = [dataMount, { type: MountType.VOLUME, source: "", target: "/data/sub" }];
      // A single replica would retain it.
      const mode = { $case: "replicated", value: { replicas: 2 } } as const;
      putWeb(scene, { spec: { mode, task: { container: { image: "web", mounts } } } });
    },
  },
  "certificate-wrong-dns": failedOrder("dns"),
  "certificate-port-closed": failedOrder("port"),
  "certificate-rate-limited": failedOrder("rate-limit"),
  "certificate-failed": failedOrder("refused"),
  "certificate-expiring": {
    says: "The certificate of shop.test expires in 3 days.",
    cause(scene) {
      const day = (days: number) => wallTime(scene.nowMs + days * 86_400_000);
      putSite(scene, { issued: { notBefore: day(-87), notAfter: day(3.5) } });
    },
  },
  "certificate-incomplete": {
    says: "The certificate of shop.test is missing its intermediate certificate",
    cause(scene) {
      const spec = { annotations: { name: "tls" }, data: Buffer.from(withoutIssuer) };
      scene.tx.put("secret", Payload.fromPartial({ id: "tls", number: 1, spec }));
      const labels = { "skep.http": "shop.test:80", "skep.http.certificate": "tls" };
      putWeb(scene, { spec: { annotations: { name: "web", labels }, sites: { certificate: "tls" } } });
    },
  },
  "site-not-served": {
    says: "http://shop.test is not working: no node can run the proxy.",
    cause(scene) {
      putPlainSite(scene);
      scene.proxies.proxyNodes = () => [];
    },
  },
  "site-in-maintenance": {
    says: "http://shop.test is not working: it shows the maintenance page.",
    cause(scene) {
      putPlainSite(scene);
      scene.tx.put("protection", Protection.fromPartial({ id: "shop.test", isInMaintenance: true }));
    },
  },
  "site-route-closed": {
    says: "shop.test/admin returns 404, because admin protected it with skep.http.password, and web does not.",
    cause(scene) {
      putPlainSite(scene);
      const row = { id: "shop.test/admin", service: "admin", password: { value: "gone" } };
      scene.tx.put("protection", Protection.fromPartial(row));
    },
  },
  "site-unreachable": {
    says: "http://shop.test is not working: the proxy on h2 cannot connect to the tasks of web.",
    afterMs: 10_000,
    cause(scene) {
      putPlainSite(scene);
      putTask(scene, { task: { status: { state: TaskState.RUNNING, appliedAt: wallTime(scene.nowMs) } } });
      scene.proxies.statesOf = (_, nodes) =>
        nodes.map((node) => ({ node, state: "serving", fault: "", reach: "unreachable" }));
    },
  },
  "site-errors": {
    says: "http://shop.test is not working: the last requests to web all got a 5xx or no response.",
    cause(scene) {
      putPlainSite(scene);
      scene.proxies.requests = { ...scene.proxies.requests, failedInARow: () => 3 };
    },
  },
  "site-port-closed": {
    says: "does not respond on port 3000/tcp of skep.http. The program listens only on 127.0.0.1:3000/tcp",
    afterMs: 20_000,
    cause(scene) {
      putPlainSite(scene);
      const container = { closedPorts: { ports: ["3000/tcp"], listening: ["127.0.0.1:3000/tcp"] } };
      putTask(scene, { task: { status: { state: TaskState.STARTING, appliedAt: wallTime(scene.nowMs), container } } });
    },
  },
  "proxy-failed": {
    says: "The proxy on h2 is failing: install haproxy",
    cause(scene) {
      changeWorker(scene, { spec: { annotations: { labels: { changed: "yes" } } } });
      scene.proxies.faultOf = (id) => (id === workerId ? "install haproxy" : "");
    },
  },
  "proxy-at-limit": {
    says: "The proxy on h2 has reached its limit of 568 connections",
    cause({ proxies }) {
      proxies.reachedLimitOf = (id) => (id === workerId ? { count: 568, isStreams: false } : undefined);
    },
  },
  "backup-failed": {
    says: "The backup of volume data failed. It has never been backed up.",
    cause: (scene) => putBackup(scene, "data", { failure: { message: "no space", count: 1 } }),
  },
  "backup-late": {
    says: "The backup of volume data is overdue",
    cause: (scene) => putBackup(scene, "data", { handledUntil: wallTime(scene.nowMs - 27 * 3_600_000) }),
  },
  "backup-unconfirmed": {
    says: "Volume data no longer holds the same data set as its latest backup.",
    cause: (scene) => putBackup(scene, "data", { isUnconfirmed: true }),
  },
  "backup-turned-off": {
    says: "because a deployer has changed the backup labels of",
    cause: (scene) => putBackup(scene, "data", { isStoppedByDeployer: true }),
  },
  "backup-data-lost": {
    says: "Volume data may have lost its data: its data shrank by 99 %.",
    cause: (scene) => putBackup(scene, "data", { isUnconfirmed: true, loss: { beforeBytes: 100_000, bytes: 1_000 } }),
  },
  "backups-suspended": {
    says: "Backups are suspended.",
    cause: ({ tx }) => tx.put("cluster", Cluster.fromPartial({ ...tx.cluster, backups: { isSuspended: true } })),
  },
  "backup-of-state-failed": {
    says: "The backup of the swarm's state failed.",
    cause: (scene) => putBackup(scene, "@state", { failure: { message: "no space", count: 1 } }),
  },
  "backup-of-files-failed": {
    says: "The project files at /srv/shop/site have disappeared from their node",
    cause(scene) {
      putBackup(scene, "@files:shop", { failure: { message: "gone", count: 1, vanishedPaths: ["/srv/shop/site"] } });
      scene.tx.put("project", Project.fromPartial({ id: "shop", declared: { paths: ["/srv/shop/site"] } }));
      const mounts = [{ type: MountType.BIND, source: "/srv/shop/site", target: "/www", readOnly: true }];
      const annotations = { name: "web", labels: { "com.docker.stack.namespace": "shop" } };
      putWeb(scene, { spec: { annotations, task: { container: { image: "web", mounts } } } });
      describeWorker(scene, { level: 9 });
    },
  },
  "backup-check-failed": {
    says: "The backups of volume data failed their integrity check.",
    cause: (scene) => putBackup(scene, "data", { check: { failure: "damaged" } }),
  },
  "backup-restore-test-failed": {
    says: "The backup of volume data failed its restore test.",
    cause: (scene) => putBackup(scene, "data", { check: { restoreTest: { failure: "differs" } } }),
  },
  "backup-cleanup-failed": {
    says: "Old backups of volume data could not be removed.",
    cause: (scene) => putBackup(scene, "data", { forgetFailure: "forbidden" }),
  },
  "image-lost": {
    says: "No manager has the image of service web.",
    cause: (scene) => putImage(scene, { holders: [] }),
  },
  "image-not-copied": {
    says: "The manager h2 is missing the image of service web: its disk is full.",
    cause: (scene) => putImage(scene, { holders: ["another"], faults: { [workerId]: "its disk is full" } }),
  },
  "login-failed": {
    says: "The login for ghcr.io could not be refreshed.",
    cause: ({ tx }) => tx.put("login", Login.fromPartial({ id: "ghcr.io", helper: "pass", failure: "locked" })),
  },
} satisfies Rows;

function putPlainSite(scene: Scene): void {
  const annotations = { name: "web", labels: { "skep.http": "http://shop.test:3000" } };
  putWeb(scene, { spec: { annotations, sites: { certificate: "" } } });
}

function putImage(scene: Scene, row: DeepPartial<Image>): void {
  const id = `skep.internal/web@sha256:${"0".repeat(64)}`;
  putWeb(scene, { spec: { task: { container: { image: id } } } });
  scene.tx.put("image", Image.fromPartial({ id, isReady: true, ...row }));
}

function failedOrder(fault: string): Row {
  return {
    says: "The site shop.test could not get a certificate: the reason.",
    cause: (scene) => putSite(scene, { failure: { fault, message: "the reason", waitMs: 5_000 } }),
  };
}

function putSite(scene: Scene, certificate: DeepPartial<SiteCertificate>): void {
  putWeb(scene, { spec: { annotations: { name: "web", labels: { "skep.http": "shop.test:80" } }, sites: {} } });
  scene.tx.put("acmeAccount", AcmeAccount.fromPartial({ id: "account" }));
  scene.tx.put("certificate", SiteCertificate.fromPartial({ id: "shop.test", ...certificate }));
}

function putBackup(scene: Scene, id: string, record: DeepPartial<BackupRecord>): void {
  const { tx } = scene;
  putData(scene, {});
  tx.put("cluster", Cluster.fromPartial({ ...tx.cluster, backups: { target: "/mnt/backups", savesCheckouts: true } }));
  tx.put("backup", BackupRecord.fromPartial({ ...record, id }));
}

export function putWeb({ tx }: Scene, options: ServiceOptions = {}): void {
  const built = aService({ id: "s1", name: "web", ...options });
  const meta = tx.table("service").get("s1")?.meta;
  const revision = tx.table("revision").get(built.revision.id);
  putService(tx, {
    ...built,
    service: { ...built.service, meta },
    revision: { ...built.revision, meta: revision?.meta },
  });
}

export function putTask({ tx, nowMs }: Scene, options: TaskOptions = {}): void {
  const task = aTask({ id: "t1", serviceId: "s1", nodeId: workerId, state: "RUNNING", atMs: nowMs, ...options });
  tx.put("task", { ...task, meta: tx.table("task").get(task.id)?.meta });
}

export function changeWorker({ tx }: Scene, changes: DeepPartial<Node>): void {
  tx.put("node", Node.fromPartial({ ...tx.table("node").get(workerId), ...changes }));
}

export function describeWorker(scene: Scene, changes: DeepPartial<NonNullable<Node["description"]>>): void {
  changeWorker(scene, { description: { ...scene.tx.table("node").get(workerId)?.description, ...changes } });
}

export function changeWeb({ tx }: Scene, changes: DeepPartial<Service>): void {
  tx.put("service", Service.fromPartial({ ...tx.table("service").get("s1"), ...changes }));
}

export function failTask(scene: Scene, err = "task: non-zero exit (1)"): void {
  const { status } = aTask({ state: "FAILED", atMs: scene.nowMs });
  putTask(scene, { desired: "SHUTDOWN", task: { status: { ...status, err } } });
}

function putWaitingTask(scene: Scene, reason: string): void {
  putTask(scene, { state: "PENDING", nodeId: "", task: { wait: { stage: WaitStage.SCHEDULER, reason } } });
}

function failWebhook({ tx }: Scene, kind: "notify" | "monitor"): void {
  tx.put("cluster", Cluster.fromPartial({ ...tx.cluster, spec: { ...tx.cluster?.spec, [`${kind}Secret`]: "hook" } }));
  tx.put("outbox", {
    ...Outbox.fromPartial({ id: "outbox" }),
    [`${kind}Failure`]: { reason: "it responded with status 500" },
  });
}

function beginMigration({ tx }: Scene): void {
  tx.put("cluster", Cluster.fromPartial({ ...tx.cluster, moveIn: {} }));
}

const dataMount = { type: MountType.VOLUME, source: "data", target: "/data" };

function withData(labels: Readonly<Record<string, string>>): ServiceOptions {
  const annotations = { name: "web", labels };
  return { spec: { annotations, task: { container: { image: "web", mounts: [dataMount] } } } };
}

function putData(scene: Scene, changes: DeepPartial<Volume>): void {
  putWeb(scene, withData({ "skep.data": "pin" }));
  scene.tx.put("volume", Volume.fromPartial({ id: "data", home: workerId, hostname: "h2", ...changes }));
}
