// The cluster's own settings, its join tokens and its unlock key.

import { rpcError, SwarmError } from "../../../base/index.ts";
import type { RootCa } from "../../../gen/skep/v1/objects.ts";
import { CaConfig, type ClusterSpec } from "../../../gen/skep/v1/specs.ts";
import { deepEqual, validateCluster } from "../../../model/index.ts";
import {
  checkAccountBinding,
  checkDnsToken,
  requireAllFieldsWritable,
  type Transaction,
  type View,
} from "../../../store/index.ts";
import { checkWildcardsKept } from "../certificates/wildcards.ts";
import { outOfSequence } from "../requests/version.ts";
import type { Writes } from "../requests/write.ts";
import { checkWebhookSecrets } from "./webhooks.ts";

export interface TokenRotation {
  readonly worker: boolean;
  readonly manager: boolean;
  /** Whether to replace the key that locks managers. */
  readonly unlockKey?: boolean;
}

interface CaSettings {
  /** Absent: the root stays. */
  readonly rootCa?: RootCa;
  readonly config: CaConfig | undefined;
}

/** The part of the certificate authority that the control API needs. Only the CA writes tokens. */
export interface CertificateAuthority {
  /** The root and the settings that a user's CAConfig leads to. It may ask external CAs, and writes nothing. */
  settingsFor(asked: CaConfig): Promise<CaSettings>;
  /** Gives the chosen join tokens new secrets, in the caller's transaction. */
  rotateTokens(tx: Transaction, which: TokenRotation): void;
  /**
   * Draws, replaces or drops the unlock key, in the caller's transaction. The cluster's spec and `rotate` decide which.
   */
  reconcileUnlockKey(tx: Transaction, rotate: boolean): void;
  /** The current unlock key as users see it; "" while managers are not locked. Secret. */
  unlockKey(): string;
}

interface ClusterModules {
  readonly store: View;
  readonly writes: Writes;
  readonly ca: CertificateAuthority;
}

export class ClusterControl {
  readonly #store: View;
  readonly #writes: Writes;
  readonly #ca: CertificateAuthority;

  constructor(modules: ClusterModules) {
    this.#store = modules.store;
    this.#writes = modules.writes;
    this.#ca = modules.ca;
  }

  async endDrill(requestId: string): Promise<void> {
    await this.#writes.once(requestId, (tx) => {
      if (!tx.cluster?.isDrill) throw new SwarmError("FailedPrecondition", "this swarm is not a recovery drill");
      tx.put("cluster", { ...tx.cluster, isDrill: undefined });
      return "";
    });
  }

  /** Replaces the whole spec, and rotates tokens and the root if asked to. */
  async update(requestId: string, version: number, asked: ClusterSpec, rotate: TokenRotation): Promise<void> {
    validateCluster(asked);
    // A repeated request has an old version. It must get its first answer, so only the write refuses the version.
    const isCurrent = this.#store.cluster?.meta?.version === version;
    const settings = isCurrent ? await this.#settingsFor(asked.ca) : undefined;
    await this.#writes.once(requestId, (tx) => {
      const { cluster } = tx;
      if (cluster === undefined) throw rpcError("NotFound", "no cluster");
      if (settings === undefined || cluster.meta?.version !== version) throw outOfSequence();
      const spec = withoutEmptyWebhooks(asked);
      checkWebhookSecrets(tx, spec);
      checkAccountBinding(tx, spec);
      requireAllFieldsWritable(tx, "cluster", { ...cluster, spec });
      checkDnsToken(tx, spec);
      checkWildcardsKept(tx, spec);
      const { rootCa = cluster.rootCa, config } = settings;
      tx.put("cluster", { ...cluster, rootCa, spec: { ...spec, ca: config } });
      if (rotate.worker || rotate.manager) this.#ca.rotateTokens(tx, rotate);
      this.#ca.reconcileUnlockKey(tx, rotate.unlockKey ?? false);
      return "";
    });
  }

  async #settingsFor(asked: CaConfig | undefined): Promise<CaSettings> {
    if (deepEqual(asked, this.#store.cluster?.spec?.ca)) return { config: asked };
    return this.#ca.settingsFor(asked ?? CaConfig.fromPartial({}));
  }

  /** `SWMKEY-1-…`, or "" while managers are not locked. */
  unlockKey(): string {
    return this.#ca.unlockKey();
  }
}

/** Drops empty webhooks. An empty name turns a webhook off. */
function withoutEmptyWebhooks({ notifySecret, monitorSecret, ...spec }: ClusterSpec): ClusterSpec {
  return { ...spec, ...(notifySecret && { notifySecret }), ...(monitorSecret && { monitorSecret }) };
}
