// The cluster itself: its spec and tokens, and the requests that make a node part of it.

import { millis, readIssuer, SwarmError, wallTime } from "../base/index.ts";
import type { Cluster, RootCa } from "../gen/skep/v1/objects.ts";
import type { ClusterSpec } from "../gen/skep/v1/specs.ts";
import {
  clusterName,
  defaultAddressPool,
  defaultDataPathPort,
  defaultSubnetSize,
  heartbeatMsOf,
  settingOf,
} from "../model/index.ts";
import {
  computed,
  count,
  custom,
  duration,
  flag,
  type Labels,
  map,
  object,
  objects,
  omitEmptyText,
  omitZeroCount,
  optionalInt,
  skepOnly,
  smallCount,
  struct,
  text,
  texts,
  writeOnlyText,
} from "./fields.ts";
import { encodeBase64 } from "./json/base64.ts";
import { Reader } from "./json/reader.ts";
import { sortedMapOrEmpty } from "./json/write.ts";
import { meta, type TLSInfo, tlsInfo } from "./meta.ts";
import type { NodeAvailability } from "./node.ts";
import { decode, encode, type JsonOf, table } from "./table.ts";
import { driver } from "./task-spec.ts";

const orchestration = table("swarm.OrchestrationConfig", {
  TaskHistoryRetentionLimit: optionalInt("taskHistoryRetentionLimit"),
});

const raftConfig = table("swarm.RaftConfig", {
  SnapshotInterval: omitZeroCount("snapshotInterval"),
  KeepOldSnapshots: custom(
    "keepOldSnapshots",
    "*int",
    (from, name): number | undefined => from.optionalCount(name),
    (kept): number | null | undefined => kept ?? 0,
  ),
  LogEntriesForSlowFollowers: omitZeroCount("logEntriesForSlowFollowers"),
  ElectionTick: smallCount("electionTick", { shown: true }),
  HeartbeatTick: smallCount("heartbeatTick", { shown: true }),
});

const dispatcherConfig = table("swarm.DispatcherConfig", { HeartbeatPeriod: duration("heartbeatPeriod") });

const externalCa = table("swarm.ExternalCA", {
  Protocol: custom("protocol", "string", decodeProtocol, (protocol) => protocol),
  URL: text("url", { shown: true }),
  Options: map("options"),
  CACert: text("caCert", { shown: true, since: "1.30" }),
});
export type ExternalCA = JsonOf<typeof externalCa>;

const caConfig = table("swarm.CAConfig", {
  NodeCertExpiry: duration("nodeCertExpiry"),
  ExternalCAs: objects("externalCas", externalCa),
  /** As PEM. Certificate and key can be sent, but are never shown. */
  SigningCACert: writeOnlyText("signingCaCert", { since: "1.30" }),
  SigningCAKey: writeOnlyText("signingCaKey", { since: "1.30" }),
  ForceRotate: count("forceRotate", { since: "1.30" }),
});
export type CAConfig = JsonOf<typeof caConfig>;

const taskDefaults = table("swarm.TaskDefaults", { LogDriver: object("logDriver", driver) });
const encryption = table("swarm.EncryptionConfig", {
  AutoLockManagers: flag("autoLockManagers", { shown: true, since: "1.25" }),
});

const acmeDns = table("skep.ACMEDNS", {
  Domains: texts("domains"),
  /** The provider and the name of the secret with its token, as in `cloudflare:dns-token`. */
  Secret: text("secret"),
});

const acmeConfig = table("skep.ACMEConfig", {
  Directory: text("directory"),
  Email: text("email"),
  CACert: text("caCert"),
  EABSecret: omitEmptyText("eabSecret"),
  DNS: object("dns", acmeDns),
});

export const swarmSpec = table("swarm.Spec", {
  Annotations: custom(
    "annotations",
    "@swarm.Annotations",
    (from): ClusterSpec["annotations"] => ({ name: from.text("Name") || clusterName, labels: from.textMap("Labels") }),
    (value): { readonly Name?: string; readonly Labels: Labels | null } => ({
      Name: value?.name ?? clusterName,
      Labels: sortedMapOrEmpty(value?.labels),
    }),
    { embeds: true },
  ),
  Orchestration: struct("orchestration", orchestration),
  Raft: struct("raft", raftConfig),
  Dispatcher: struct("dispatcher", dispatcherConfig),
  CAConfig: struct("ca", caConfig),
  TaskDefaults: struct("taskDefaults", taskDefaults),
  EncryptionConfig: struct("encryption", encryption),
  ACME: object("acme", acmeConfig, skepOnly),
  /** An update that repeats the default stores it only with the parameter `explicitDataPolicy=true`. */
  DataPolicy: omitEmptyText("dataPolicy", skepOnly),
  Rebalance: omitEmptyText("rebalance", skepOnly),
  /** The addresses and subnets whose forwarding headers the sites keep. An update without the field keeps the list. */
  TrustedProxies: custom("trustedProxies", "[]string", readSubnets, subnetsOf, skepOnly),
  /** The addresses and subnets that send the PROXY protocol. An update without the field keeps the list. */
  ProxyProtocol: custom("proxyProtocol", "[]string", readSubnets, subnetsOf, skepOnly),
  /** Which traffic between nodes is encrypted: `auto`, `strict`, `always` or `off`. */
  TrafficEncryption: omitEmptyText("trafficEncryption", skepOnly),
  /** `80%` or `off`. */
  DiskLimit: omitEmptyText("diskLimit", skepOnly),
  /** Whether nodes space out the failing pulls that count against a rate limit: `on` or `off`. */
  PullBackoff: omitEmptyText("pullBackoff", skepOnly),
  /** How many clients the proxy of a small host accepts: `auto`, which follows its memory, or `max`. */
  SiteConnections: omitEmptyText("siteConnections", skepOnly),
  /** How long nodes keep the logs of stopped containers, and failed and slow requests: `12h`, `7d` or `off`. */
  LogRetention: omitEmptyText("logRetention", skepOnly),
  /** Whether the trends of hosts and sites are reported as problems: `on` or `off`. */
  EarlyWarnings: omitEmptyText("earlyWarnings", skepOnly),
  /** Whether a first DNS-01 order waits for its record to spread: `on` or `off`. */
  ACMEDNSWait: omitEmptyText("acmeDnsWait", skepOnly),
  /** The names of secrets. An update without the field keeps the name, and an empty name turns the webhook off. */
  NotifySecret: omitEmptyText("notifySecret", skepOnly),
  MonitorSecret: omitEmptyText("monitorSecret", skepOnly),
});
export type SwarmSpec = JsonOf<typeof swarmSpec>;

/** `present`: the swarm that is updated; absent in an init. */
export function decodeSwarmSpec(from: Reader | undefined, present?: CurrentSwarm): ClusterSpec {
  const defaults = from?.text("Defaults");
  // A manager of 0.10 shows the stored value, and its clients send that back. @compat 0.10
  if (defaults && defaults !== present?.stored?.defaults)
    throw new SwarmError(
      "InvalidArgument",
      "Defaults is no longer a setting, because every swarm has all safeguards: remove it",
    );
  return present ? decodeUpdate(from ?? Reader.none, present) : decode(swarmSpec, from ?? Reader.none);
}

interface CurrentSwarm {
  readonly stored: ClusterSpec | undefined;
  /** The version of the swarm's stored format, on which the default data policy depends. */
  readonly level?: number | undefined;
  readonly nodes: number;
  /** The user has named the data policy, so it is stored even if it equals the default. */
  readonly isPolicyExplicit?: boolean;
}

/**
 * Decodes an update of the swarm. Ansible and the Python SDK send only the settings that their user named. So a missing
 * number or duration keeps its stored value, and so do a missing CAConfig and missing TaskDefaults. Docker resets them.
 */
function decodeUpdate(from: Reader, { stored, level, nodes, isPolicyExplicit }: CurrentSwarm): ClusterSpec {
  const asked = decode(swarmSpec, from);
  const { orchestration, raft, dispatcher, ca, dataPolicy } = asked;
  const periodMs = heartbeatMsOf(stored, nodes);
  // Other clients send the period back as it was shown. The default must stay unset then, so that it grows with the swarm.
  const isKept = dispatcher.heartbeatPeriod === undefined || millis(dispatcher.heartbeatPeriod) === periodMs;
  // Undefined if no period is stored.
  const keptPeriod = stored?.dispatcher?.heartbeatPeriod && wallTime(periodMs);
  // An upgraded swarm shows a policy without storing it, and clients send it back.
  const isPolicyEchoed = !isPolicyExplicit && dataPolicy === settingOf("data-policy", { spec: stored, level });
  return {
    ...asked,
    orchestration: {
      taskHistoryRetentionLimit:
        orchestration.taskHistoryRetentionLimit ?? stored?.orchestration?.taskHistoryRetentionLimit,
    },
    raft: {
      snapshotInterval: raft.snapshotInterval ?? stored?.raft?.snapshotInterval,
      keepOldSnapshots: raft.keepOldSnapshots ?? stored?.raft?.keepOldSnapshots,
      logEntriesForSlowFollowers: raft.logEntriesForSlowFollowers ?? stored?.raft?.logEntriesForSlowFollowers,
      electionTick: raft.electionTick || (stored?.raft?.electionTick ?? 0),
      heartbeatTick: raft.heartbeatTick || (stored?.raft?.heartbeatTick ?? 0),
    },
    dispatcher: isKept ? { heartbeatPeriod: keptPeriod } : dispatcher,
    ca: from.has("CAConfig") ? { ...ca, nodeCertExpiry: ca.nodeCertExpiry ?? stored?.ca?.nodeCertExpiry } : stored?.ca,
    taskDefaults: from.has("TaskDefaults") ? asked.taskDefaults : stored?.taskDefaults,
    dataPolicy: dataPolicy && !isPolicyEchoed ? dataPolicy : stored?.dataPolicy,
    defaults: stored?.defaults,
    rebalance: asked.rebalance || stored?.rebalance,
    proxyProtocol: from.has("ProxyProtocol") ? asked.proxyProtocol : stored?.proxyProtocol,
    trustedProxies: from.has("TrustedProxies") ? asked.trustedProxies : stored?.trustedProxies,
    trafficEncryption: asked.trafficEncryption || stored?.trafficEncryption,
    diskLimit: asked.diskLimit || stored?.diskLimit,
    pullBackoff: asked.pullBackoff || stored?.pullBackoff,
    siteConnections: asked.siteConnections || stored?.siteConnections,
    logRetention: asked.logRetention || stored?.logRetention,
    earlyWarnings: asked.earlyWarnings || stored?.earlyWarnings,
    acmeDnsWait: asked.acmeDnsWait || stored?.acmeDnsWait,
    notifySecret: from.has("NotifySecret") ? (asked.notifySecret ?? "") : stored?.notifySecret,
    monitorSecret: from.has("MonitorSecret") ? (asked.monitorSecret ?? "") : stored?.monitorSecret,
  };
}

/** The swarm in /info: the same as GET /swarm without the tokens. */
export const clusterInfo = table("swarm.ClusterInfo", {
  ID: computed("string", ({ id }: Cluster) => id),
  Meta: meta,
  Spec: struct("spec", swarmSpec),
  TLSInfo: computed("swarm.TLSInfo", ({ rootCa }: Cluster) => encodeRoot(rootCa), { table: tlsInfo }),
  RootRotationInProgress: computed("bool", ({ rootCa }: Cluster): boolean => rootCa?.rotation !== undefined),
  DefaultAddrPool: computed("[]string", ({ defaultAddressPool: pool }: Cluster): readonly string[] | null =>
    pool.length > 0 ? pool : defaultAddressPool,
  ),
  SubnetSize: computed("int", ({ subnetSize }: Cluster) => subnetSize || defaultSubnetSize),
  DataPathPort: computed("int", ({ dataPathPort }: Cluster) => dataPathPort || defaultDataPathPort),
});
export type ClusterInfo = JsonOf<typeof clusterInfo>;

/** GET /swarm */
export interface Swarm extends ClusterInfo {
  readonly JoinTokens: JoinTokens;
}

/** Secrets: never in a log, an error or a list. */
export interface JoinTokens {
  readonly Worker: string;
  readonly Manager: string;
}

/** Encodes the cluster. It shows the data policy that is in effect, and the heartbeat period for this many nodes. */
export function encodeClusterInfo(cluster: Cluster, nodes: number): ClusterInfo {
  const dispatcher = { heartbeatPeriod: wallTime(heartbeatMsOf(cluster.spec, nodes)) };
  const dataPolicy = settingOf("data-policy", cluster);
  return encode(clusterInfo, { ...cluster, spec: cluster.spec && { ...cluster.spec, dispatcher, dataPolicy } });
}

/** Tokens included. */
export function encodeSwarm(cluster: Cluster, nodes: number): Swarm {
  const tokens = cluster.rootCa?.joinTokens;
  return {
    ...encodeClusterInfo(cluster, nodes),
    JoinTokens: { Worker: tokens?.worker ?? "", Manager: tokens?.manager ?? "" },
  };
}

/** POST /swarm/init; answers the node's id as a JSON string. */
export interface InitRequest {
  readonly ListenAddr: string;
  readonly AdvertiseAddr: string;
  /** Skep only. Applies if neither `AdvertiseAddr` nor the daemon's configuration has an address. */
  readonly FallbackAdvertiseAddr?: string;
  readonly DataPathAddr: string;
  readonly DataPathPort: number;
  readonly ForceNewCluster: boolean;
  readonly Spec: SwarmSpec;
  readonly AutoLockManagers: boolean;
  readonly Availability: NodeAvailability | "";
  readonly DefaultAddrPool: readonly string[] | null;
  readonly SubnetSize: number;
}

/** POST /swarm/join */
export interface JoinRequest {
  readonly ListenAddr: string;
  readonly AdvertiseAddr: string;
  readonly DataPathAddr: string;
  readonly RemoteAddrs: readonly string[] | null;
  readonly JoinToken: string;
  readonly Availability: NodeAvailability | "";
}

/** POST /swarm/unlock, and the response of GET /swarm/unlockkey. */
export interface UnlockKey {
  readonly UnlockKey: string;
}

function decodeProtocol(from: Reader, name: string): string {
  const protocol = from.text(name).toLowerCase();
  if (protocol === "cfssl") return protocol;
  throw new SwarmError("InvalidArgument", `invalid protocol: "${from.text(name)}"`);
}

function encodeRoot(root: RootCa | undefined): TLSInfo {
  if (root === undefined) return {};
  // Clients measure a rotation by the nodes whose issuer equals this issuer.
  const issuer = readIssuer(root.rotation?.nextCertificate || root.certificate);
  if (issuer === undefined) return { TrustRoot: root.certificate };
  return {
    TrustRoot: root.certificate,
    CertIssuerSubject: encodeBase64(issuer.subject),
    CertIssuerPublicKey: encodeBase64(issuer.publicKey),
  };
}

function readSubnets(from: Reader, name: string): ClusterSpec["trustedProxies"] {
  const subnets = from.texts(name);
  return subnets.length > 0 ? { subnets } : undefined;
}

function subnetsOf(value: ClusterSpec["trustedProxies"]): readonly string[] | undefined {
  return value?.subnets;
}
