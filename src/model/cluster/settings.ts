// The swarm's settings that have a default. A value that a user has set always wins.
//
// Three defaults, the *safeguards*, are stricter than in earlier versions, and could cut traffic or stop a task of an
// upgraded swarm. So individual nodes and services keep the earlier value until that cannot happen.
// `manager/safeguards/exceptions.ts` decides which.

import type { BackupSettings, SafeguardExceptions } from "../../gen/skep/v1/objects.ts";
import type { ClusterSpec } from "../../gen/skep/v1/specs.ts";

/** The parts of the cluster that settings depend on. */
export interface SwarmSettings {
  readonly spec?: Partial<ClusterSpec> | undefined;
  readonly backups?: Partial<BackupSettings> | undefined;
  readonly level?: number | undefined;
  readonly exceptions?: SafeguardExceptions | undefined;
}

interface Setting {
  readonly default: string;
  readonly stored: (swarm: SwarmSettings) => string | undefined;
  /** The default of earlier versions, and the name of the swarm's list of nodes or services that still get it. */
  readonly exception?: { readonly value: string; readonly list: Exclude<keyof SafeguardExceptions, "_unknownFields"> };
}

const settings = {
  "acme-dns-wait": { default: "on", stored: ({ spec }) => spec?.acmeDnsWait },
  checkouts: { default: "on", stored: ({ backups }) => (backups?.savesCheckouts === false ? "off" : undefined) },
  "data-policy": {
    default: "follow",
    stored: ({ spec }) => spec?.dataPolicy,
    exception: { value: "prefer", list: "preferServices" },
  },
  "early-warnings": { default: "on", stored: ({ spec }) => spec?.earlyWarnings },
  "log-retention": { default: "7d", stored: ({ spec }) => spec?.logRetention },
  "pull-backoff": { default: "on", stored: ({ spec }) => spec?.pullBackoff },
  "site-connections": {
    default: "auto",
    stored: ({ spec }) => spec?.siteConnections,
    exception: { value: "max", list: "unlimitedNodeIds" },
  },
  "traffic-encryption": {
    default: "strict",
    stored: ({ spec }) => spec?.trafficEncryption,
    exception: { value: "auto", list: "fallbackNodeIds" },
  },
} as const satisfies Readonly<Record<string, Setting>>;

/** The first level of the stored format at which every swarm has the same defaults. */
export const safeguardsLevel = 11;

/** The value of a setting in this swarm. `subject` is the id of a node or the name of a service, which may be an exception. */
export function settingOf(name: keyof typeof settings, swarm: SwarmSettings = {}, subject?: string): string {
  const { stored, exception, default: usual }: Setting = settings[name];
  const isException =
    exception && (awaitsSafeguards(swarm) || (subject && swarm.exceptions?.[exception.list].includes(subject)));
  return stored(swarm) || (isException ? exception.value : usual);
}

/**
 * Whether the data is from a swarm without the safeguards, and its format has not been raised yet. Until then a manager of
 * 0.10 may lead again, and what the nodes are told must not change with each election.
 */
export function awaitsSafeguards({ level, spec }: SwarmSettings = {}): boolean {
  return (level || safeguardsLevel) < safeguardsLevel && spec?.defaults !== "0.10";
}

/** Whether backups are set up, and include the paths that projects mount from a checkout on a node. */
export function savesCheckouts(swarm: SwarmSettings | undefined): boolean {
  return swarm?.backups !== undefined && settingOf("checkouts", swarm) === "on";
}
