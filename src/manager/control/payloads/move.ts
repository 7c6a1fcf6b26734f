// Gives services a new spec that names the current version of a secret or config. The updater replaces their tasks.

import type { Service, UpdateStatus } from "../../../gen/skep/v1/objects.js";
import { type ContainerSpec, ServiceSpec } from "../../../gen/skep/v1/specs.js";
import { isJob, type PayloadKind, referencesOf } from "../../../model/index.js";
import { specOf, type Transaction, type View } from "../../../store/index.js";
import { putSpec } from "../update.js";
import { usersOf } from "./users.js";
import { findCurrent, versionsOf } from "./versions.js";

/** Bounds of one transaction. They leave room for the services' rows in an entry of the log. */
const movedMax = 200;
const movedBytesMax = 600_000;

export interface Move {
  readonly kind: PayloadKind;
  readonly name: string;
  /** Names of services that stay as they are. */
  readonly except: ReadonlySet<string>;
  /** Present if the move is a rollback. */
  readonly status?: UpdateStatus;
}

/** The services that still name an old version. */
export function usersBehind(view: View, { kind, name, except }: Move): readonly Service[] {
  return usersOf(view, kind, versionsOf(view, kind, name).slice(1)).filter((service) => !except.has(service.name));
}

/** Moves as many services as fit beside `takenBytes`. A job does not run again: its next tasks get the new version. */
export function moveUsers(tx: Transaction, move: Move, takenBytes = 0): void {
  const { id } = findCurrent(tx, move.kind, move.name);
  let bytes = takenBytes;
  for (const service of usersBehind(tx, move).slice(0, movedMax)) {
    const before = specOf(tx, service);
    const size = ServiceSpec.encode(before).len;
    if (bytes > 0 && bytes + size > movedBytesMax) return;
    bytes += size;
    const task = before.task?.container && { ...before.task, container: withVersion(before.task.container, move, id) };
    putSpec(tx, service, before, { ...before, task }, isJob(before) ? undefined : move.status);
  }
}

function withVersion(container: ContainerSpec, { kind, name }: Move, id: string): ContainerSpec {
  const references = referencesOf(container, kind).map((each) => (each.name === name ? { ...each, id } : each));
  if (kind === "secret") return { ...container, secrets: references };
  const { privileges, configs } = container;
  const credential = privileges?.credentialSpec;
  const isCredential = credential && configs.some((each) => each.name === name && each.id === credential.config);
  return {
    ...container,
    configs: references,
    privileges: isCredential ? { ...privileges, credentialSpec: { ...credential, config: id } } : privileges,
  };
}
