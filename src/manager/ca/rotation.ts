// Decides the steps of a root rotation (CA6). Pure.
//
// 1. A user names the next root. Nodes trust it beside the current root.
// 2. Every node trusts the next root. It becomes the current root, and nodes renew their certificates.
// 3. Every node has a certificate from the current root. Nodes stop trusting the retired root.

import type { Random } from "../../base/index.ts";
import { rpcError } from "../../base/index.ts";
import type { Node, RootCa, RootRotation, TlsInfo } from "../../gen/skep/v1/objects.ts";
import { deepEqual } from "../../model/index.ts";
import type { Pki, SigningRoot } from "./pki.ts";
import { newTokens } from "./rotate.ts";

export type RotationStep = "switch" | "drop retired";

/** Begins a rotation (step 1). Naming the current root instead only sets its key, and cancels a pending next root. */
export function withWantedRoot(rootCa: RootCa, { certificate, key }: SigningRoot): RootCa {
  if (certificate === rootCa.certificate) return withRotation({ ...rootCa, key }, noNext);
  return withRotation(rootCa, { nextCertificate: certificate, nextKey: key });
}

/** @limit Nodes: former root CAs that are trusted until every node has a new certificate; a further rotation is refused */
const retiredMax = 16;

export function checkRoomToRetire({ rotation }: RootCa): void {
  if ((rotation?.retired.length ?? 0) < retiredMax) return;
  throw rpcError(
    "FailedPrecondition",
    `${retiredMax} rotations of the root CA are unfinished: wait until every node has a certificate from the current root`,
  );
}

/** The step for which all nodes are ready. */
export function dueStep({ certificate, rotation }: RootCa, nodes: readonly Node[], pki: Pki): RotationStep | undefined {
  if (rotation === undefined) return undefined;
  const all = (isReady: (tls: TlsInfo) => boolean): boolean =>
    nodes.every(({ description }) => description?.tlsInfo !== undefined && isReady(description.tlsInfo));
  const { nextCertificate, retired } = rotation;
  if (nextCertificate !== "" && all(({ trustRoot }) => trustRoot.includes(nextCertificate))) return "switch";
  const issuerKey = Buffer.from(pki.issuerOf(certificate).publicKey);
  // A node lists the signing root first once it knows of the switch. Until then, it may still accept a late
  // certificate from a retired root.
  const isRenewed = (tls: TlsInfo): boolean =>
    tls.trustRoot.startsWith(certificate) && deepEqual(tls.certIssuerPublicKey, issuerKey);
  return retired.length > 0 && all(isRenewed) ? "drop retired" : undefined;
}

/** Steps 2 and 3. Join tokens name their root, so the switch replaces them. */
export function afterStep(
  rootCa: RootCa,
  step: RotationStep,
  { pki, random }: { readonly pki: Pki; readonly random: Random },
): RootCa {
  if (step === "drop retired" || rootCa.rotation === undefined) return withRotation(rootCa, { retired: [] });
  const { nextCertificate: certificate, nextKey: key } = rootCa.rotation;
  const retired = [rootCa.certificate, ...rootCa.rotation.retired.filter((each) => each !== certificate)];
  const digest = pki.digest(certificate);
  const switched = { ...rootCa, certificate, key, digest, joinTokens: newTokens(digest, random) };
  return withRotation(switched, { ...noNext, retired });
}

const noNext = { nextCertificate: "", nextKey: "" };

function withRotation(rootCa: RootCa, change: Partial<RootRotation>): RootCa {
  const rotation = { ...noNext, retired: [], ...rootCa.rotation, ...change };
  const isOver = rotation.nextCertificate === "" && rotation.retired.length === 0;
  return { ...rootCa, rotation: isOver ? undefined : rotation };
}
