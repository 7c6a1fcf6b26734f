// A package of Skep that is ready to be sent to a host.
import { createHash } from "node:crypto";
import type { Build, PackageKind } from "./installation.ts";

export interface Package {
  readonly name: string;
  readonly kind: PackageKind;
  readonly bytes: Uint8Array;
  readonly sha256: string;
  /** Set if it is known without unpacking. */
  readonly build?: Build;
}

/** A package that is read only if a host needs it. */
export interface Offer {
  readonly kind: PackageKind;
  readonly arch: string;
  load(): Promise<Package>;
}

/**
 * A package has 40 to 65 MB.
 * @limit Requests: size of a Skep package sent to a host
 */
export const packageBytesMax = 256 * 1024 * 1024;

/** The timeout for uploading and installing Skep on a host. It is enough for a package at 300 kbit/s. */
export const transferMs = 30 * 60_000;

export function packageOf(name: string, kind: PackageKind, bytes: Uint8Array): Package {
  return { name, kind, bytes, sha256: createHash("sha256").update(bytes).digest("hex") };
}
