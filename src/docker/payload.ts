// Secrets and configs. Both have the same fields, but the data of a secret is never shown.

import { SwarmError } from "../base/index.ts";
import type { Payload as PayloadRow } from "../gen/skep/v1/objects.ts";
import type { PayloadSpec as SpecModel } from "../gen/skep/v1/specs.ts";
import { annotations } from "./annotations.ts";
import { computed, custom, nested, object } from "./fields.ts";
import { decodeBase64, encodeBase64 } from "./json/base64.ts";
import type { Reader } from "./json/reader.ts";
import { meta } from "./meta.ts";
import { decode, encode, type JsonOf, table } from "./table.ts";
import { driver } from "./task-spec.ts";

const templating = object("templating", driver);
/** Go skips line breaks in base64, and the command `base64` writes them. */
const readData = (from: Reader, name: string): Buffer => decodeBase64(from.text(name).replace(/[\r\n]/g, ""));

const secretSpec = table("swarm.SecretSpec", {
  Annotations: annotations,
  Data: custom("data", "bytes", readData, (): string | undefined => undefined),
  Driver: custom("", "*swarm.Driver", rejectDriver, (): JsonOf<typeof driver> | undefined => undefined),
  Templating: templating,
});

const configSpec = table("swarm.ConfigSpec", {
  Annotations: annotations,
  Data: custom("data", "bytes", readData, encodeBase64),
  Templating: templating,
});

const noSpec: SpecModel = { annotations: undefined, data: Buffer.alloc(0), templating: undefined };
const head = { ID: computed("string", ({ id }: PayloadRow) => id), Meta: meta };

export const secret = table("swarm.Secret", {
  ...head,
  Spec: nested(secretSpec, ({ spec }: PayloadRow) => spec ?? noSpec),
});

export const config = table("swarm.Config", {
  ...head,
  Spec: nested(configSpec, ({ spec }: PayloadRow) => spec ?? noSpec),
});

export type PayloadKind = "secret" | "config";
/** A secret or a config. */
export type Payload = JsonOf<typeof secret>;

export function encodePayload(kind: PayloadKind, row: PayloadRow): Payload {
  return kind === "secret" ? encode(secret, row) : encode(config, row);
}

export function decodePayloadSpec(kind: PayloadKind, from: Reader): SpecModel {
  return kind === "secret" ? decode(secretSpec, from) : decode(configSpec, from);
}

function rejectDriver(from: Reader, name: string): undefined {
  if (!from.object(name)?.text("Name")) return;
  throw new SwarmError(
    "Unimplemented",
    "secret drivers are not supported: create the secret from a file or from STDIN",
  );
}

/** The response of /skep/v1/{secrets|configs}/{id}/rotate and …/rollback. */
export interface Rotation {
  /** The current version. */
  readonly ID: string;
  readonly Number: number;
  /** False: the current version had this content already. */
  readonly Changed: boolean;
  /** The user who made that version current outside a deploy, if its stack gets automatic deploys. */
  readonly RotatedBy?: string;
  /** Only in a dry run: a rotation has replaced this value of a secret, so no deploy may bring it back. */
  readonly Revoked?: boolean;
  /** The services that get the version. A job does not run again. */
  readonly Services: readonly { readonly ID: string; readonly Name: string; readonly Job?: boolean }[];
}

/** One entry of /skep/v1/{secrets|configs}/{id}/history. The current version comes first. */
export interface PayloadVersion {
  readonly ID: string;
  readonly Number: number;
  readonly CreatedAt: string;
  /** Names of the services whose spec has this version. */
  readonly Services: readonly string[];
  /** A rotation has replaced this value of a secret. */
  readonly Revoked?: true;
}
