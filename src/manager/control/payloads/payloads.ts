// Secrets or configs: create, update, remove, prune.

import { newId, rpcError, wallTime } from "../../../base/index.ts";
import type { Payload } from "../../../gen/skep/v1/objects.ts";
import { PayloadSpec } from "../../../gen/skep/v1/specs.ts";
import {
  type PayloadKind,
  payloadKinds,
  payloadName,
  settingUsing,
  stackOf,
  validatePayload,
} from "../../../model/index.ts";
import { type Transaction } from "../../../store/index.ts";
import { deployerOf } from "../access/confinement/guard.ts";
import { certificateUsers } from "../certificates/users.ts";
import { checkPreviewObject } from "../previews/rules.ts";
import { keptTwinOf, staysForReleases } from "../projects/payloads.ts";
import { recordConfig } from "../projects/record.ts";
import { outOfSequence } from "../requests/version.ts";
import type { PartModules } from "../requests/write.ts";
import { sitePayloadUsers } from "../sites/sites.ts";
import { admitCreated, keepRevocations, keepRevocationsOfRemoved } from "./revocations.ts";
import { servicesKeeping, servicesNeeding, unusedAmong } from "./users.ts";
import { findPayload, versionsOf } from "./versions.ts";

/**
 * The data of all secrets and configs together. Every manager holds it in memory.
 * @limit Secrets: total size of all secrets and configs
 */
const payloadsBytesMax = 256 * 1024 * 1024;

export class Payloads {
  readonly #modules: PartModules;

  constructor(modules: PartModules) {
    this.#modules = modules;
  }

  /** Returns the new id. */
  async create(requestId: string, kind: PayloadKind, spec: PayloadSpec): Promise<string> {
    validatePayload(kind, spec);
    const row = { id: newId(this.#modules.random), meta: undefined, spec, number: 1 };
    return this.#modules.writes.once(requestId, (tx) => createPayload(tx, kind, row));
  }

  /** Changes the labels. The request may repeat the data, as `docker stack deploy` does. */
  async update(
    requestId: string,
    kind: PayloadKind,
    input: string,
    version: number,
    asked: PayloadSpec,
  ): Promise<void> {
    await this.#modules.writes.once(requestId, (tx) => {
      const row = findPayload(tx, kind, input);
      if (asked.annotations?.name !== payloadName(row) || (asked.data.length > 0 && !hasData(row, asked.data))) {
        const hint =
          row.number > 1 ? `: ${payloadName(row)} was rotated, so send its current content or rotate it again` : "";
        throw rpcError("InvalidArgument", `only updates to Labels are allowed${hint}`);
      }
      if (version !== row.meta?.version) throw outOfSequence();
      checkPreviewObject(tx, kind, payloadName(row), stackOf(asked));
      const updated = { ...row, spec: PayloadSpec.fromPartial({ ...row.spec, annotations: asked.annotations }) };
      tx.put(kind, updated);
      if (kind === "config") recordConfig(tx, row, updated);
      return "";
    });
  }

  /**
   * Removes all versions (each rotation stores one under the same name). The id of an old version removes only that
   * version. A value stays, hidden, while the tasks of an unfinished update need it. Returns the names of their
   * services.
   */
  async remove(requestId: string, kind: PayloadKind, input: string): Promise<readonly string[]> {
    const removedAt = wallTime(this.#modules.clock.now());
    const keepers = await this.#modules.writes.once(requestId, (tx) => {
      const row = findPayload(tx, kind, input);
      const versions = versionsOf(tx, kind, payloadName(row));
      const removed = versions[0]?.id === row.id ? versions : [row];
      // `removed === versions` means that the whole secret or config goes, not just one old version.
      const setting = kind === "secret" && removed === versions && settingUsing(tx.cluster?.spec, payloadName(row));
      if (setting) {
        const remedy = `run 'skep swarm update --${setting}-secret ""' first`;
        throw rpcError("InvalidArgument", `secret '${payloadName(row)}' is in use by the swarm: ${remedy}`);
      }
      const named = { kind, name: payloadName(row) };
      const sites = removed === versions ? [...certificateUsers(tx, named), ...sitePayloadUsers(tx, named)] : [];
      const needing = [...servicesNeeding(tx, kind, removed), ...sites.map(({ service }) => service)];
      const users = [...new Set(needing.map(({ name }) => name))];
      if (users.length > 0) {
        const services = `service${users.length > 1 ? "s" : ""}: ${users.join(", ")}`;
        throw rpcError("InvalidArgument", `${kind} '${payloadName(row)}' is in use by the following ${services}`);
      }
      // Remembers the values that rotations have replaced, so that no stale Compose file brings one back.
      if (kind === "secret") (removed === versions ? keepRevocationsOfRemoved : keepRevocations)(tx, payloadName(row));
      const keeping = new Set(removed.flatMap((each) => removeVersion(tx, kind, { ...each, removedAt })));
      if (kind === "config" && removed === versions) recordConfig(tx, row, undefined);
      return [...keeping].join(" ");
    });
    return keepers === "" ? [] : keepers.split(" ");
  }

  /** Removes the old versions that are kept only for a rollback. Returns their ids. */
  async prune(requestId: string, kind: PayloadKind, input: string): Promise<readonly string[]> {
    const removed = await this.#modules.writes.once(requestId, (tx) => {
      const old = versionsOf(tx, kind, payloadName(findPayload(tx, kind, input))).slice(1);
      const ids = unusedAmong(tx, kind, old, { keepsRollback: false }).map(({ id }) => id);
      if (kind === "secret" && old[0]) keepRevocations(tx, payloadName(old[0]));
      for (const id of ids) tx.delete(kind, id);
      return ids.join(" ");
    });
    return removed === "" ? [] : removed.split(" ");
  }
}

/** Returns the id. */
export function createPayload(tx: Transaction, kind: PayloadKind, asked: Payload): string {
  const name = payloadName(asked);
  deployerOf(tx)?.requirePayloadLabel(kind, asked, undefined);
  checkPreviewObject(tx, kind, name, stackOf(asked.spec));
  if (versionsOf(tx, kind, name).length > 0) throw rpcError("AlreadyExists", `${kind} ${name} already exists`);
  // Refuses a deploy's value that a rotation had replaced before the secret was removed.
  if (kind === "secret") admitCreated(tx, asked);
  // After `compose down` and `up`, the same content gets its old ID, so the specs still match their release.
  const row = { ...asked, id: keptTwinOf(tx, kind, asked)?.id ?? asked.id };
  putVersion(tx, kind, row);
  if (kind === "config") recordConfig(tx, undefined, row);
  return row.id;
}

/** Deletes the row, or stores it as removed. Returns the services that keep it. */
function removeVersion(tx: Transaction, kind: PayloadKind, removed: Payload): readonly string[] {
  const keepers = servicesKeeping(tx, kind, removed);
  // `compose down` removed it, and a rollback to an earlier deploy (a release) of the project may need it.
  if (staysForReleases(tx, kind, removed)) tx.put(kind, { ...removed, isKeptForReleases: true });
  else if (keepers.length > 0) tx.put(kind, removed);
  else tx.delete(kind, removed.id);
  return keepers;
}

export function hasData({ spec }: Payload, data: Uint8Array): boolean {
  return spec !== undefined && Buffer.compare(spec.data, data) === 0;
}

/** Stores new data, if the managers have room for it. */
export function putVersion(tx: Transaction, kind: PayloadKind, row: Payload): void {
  tx.put(kind, row);
  let bytes = 0;
  for (const table of payloadKinds) for (const { spec } of tx.table(table).all()) bytes += spec?.data.length ?? 0;
  if (bytes <= payloadsBytesMax) return;
  throw rpcError(
    "FailedPrecondition",
    `the total size of all secrets and configs is limited to ${payloadsBytesMax} bytes: remove some that are not used`,
  );
}
