// Turns a user's CAConfig into the root and the settings to store. It follows Docker's rules for `swarm ca`.

import { invariant, rpcError } from "../../base/index.ts";
import type { RootCa } from "../../gen/skep/v1/objects.ts";
import { CaConfig, type ExternalCa } from "../../gen/skep/v1/specs.ts";
import { certificatesIn, deepEqual, trustedRoots } from "../../model/index.ts";
import { type View } from "../../store/index.ts";
import type { Pki, SigningRoot } from "./pki.ts";
import { rootValidity } from "./profile.ts";
import { checkRoomToRetire, withWantedRoot } from "./rotation.ts";
import { type Authority, externalsOf } from "./signer.ts";
import { type VerifyModules, verifyAuthority } from "./verify-authority.ts";

/**
 * Each rotation that starts before the last rotation has ended adds a root.
 * @limit Nodes: root CAs in overlapping rotations
 */
const trustedRootsMax = 5;

export interface CaSettings {
  readonly rootCa: RootCa;
  readonly config: CaConfig;
}

/** Writes nothing. The result is right only for the version of the cluster row that `view` has at the call. */
export async function settingsFor(view: View, asked: CaConfig, modules: VerifyModules): Promise<CaSettings> {
  const { cluster } = view;
  invariant(cluster?.rootCa !== undefined, "a leader's cluster has a root");
  const before = { rootCa: cluster.rootCa, config: cluster.spec?.ca ?? CaConfig.fromPartial({}) };
  const wanted = await wantedRoot(asked, before.config, modules);
  const rootCa = wanted ? withWantedRoot(before.rootCa, wanted) : before.rootCa;
  const given = storedConfig(asked, wanted?.certificate ?? rootCa.certificate, modules.pki);
  const externalCas = [...given.externalCas, ...externalCasStillNeeded(before, { rootCa, config: given })];
  const after = {
    rootCa,
    config: { ...given, externalCas, forceRotate: asked.forceRotate || before.config.forceRotate },
  };
  if (wanted && wanted.certificate !== rootCa.certificate) {
    checkNextRoot(wanted.certificate, before.rootCa, modules.pki);
    checkRoomToRetire(before.rootCa);
  }
  for (const which of ["current", "next"] as const) {
    const authority = authorityIn(after, which);
    // A CA that stays the same is not tried. So other settings can change while an external CA is down.
    if (authority === undefined || deepEqual(authority, authorityIn(before, which))) continue;
    await verifyAuthority({ ...authority, roots: trustedRoots(rootCa) }, which, modules);
  }
  return after;
}

/** The config without the root and its key, which the spec never holds. An external CA without a root gets `root`. */
export function storedConfig(asked: CaConfig, root: string, pki: Pki): CaConfig {
  const externalCas = asked.externalCas.map((external) => {
    const caCert = external.caCert === "" ? root : pki.canonical(external.caCert);
    if (caCert === undefined) throw rpcError("InvalidArgument", "ExternalCAs: CACert is not a PEM certificate");
    return { ...external, caCert };
  });
  return { ...asked, externalCas, signingCaCert: "", signingCaKey: "" };
}

/** The root that the user sent, if any. */
export function givenRoot(
  { signingCaCert, signingCaKey }: CaConfig,
  { pki, clock }: VerifyModules,
): SigningRoot | undefined {
  return signingCaCert === ""
    ? undefined
    : pki.readRoot({ certificate: signingCaCert, key: signingCaKey }, clock.now());
}

/** The root that an update asks for. A ForceRotate of 0 asks for none, because a partial spec leaves it out. */
async function wantedRoot(asked: CaConfig, stored: CaConfig, modules: VerifyModules): Promise<SigningRoot | undefined> {
  const given = givenRoot(asked, modules);
  if (given || asked.forceRotate === 0 || asked.forceRotate === stored.forceRotate) return given;
  return modules.pki.createRoot(rootValidity(modules.clock.now()));
}

/** The stored external CAs that must stay because the current root, whose key the swarm lacks, has no other signer. */
function externalCasStillNeeded(before: CaSettings, { rootCa, config }: CaSettings): readonly ExternalCa[] {
  // Clients replace the whole list when they name the next root. But the current root signs until the switch.
  const isLost = rootCa.key === "" && externalsOf(rootCa.certificate, config.externalCas).length === 0;
  return isLost && rootCa.rotation?.nextCertificate ? externalsOf(rootCa.certificate, before.config.externalCas) : [];
}

function authorityIn({ rootCa, config }: CaSettings, which: "current" | "next"): Omit<Authority, "roots"> | undefined {
  const { nextCertificate = "", nextKey = "" } = rootCa.rotation ?? {};
  const { certificate, key } = which === "current" ? rootCa : { certificate: nextCertificate, key: nextKey };
  return certificate === "" ? undefined : { certificate, key, externals: externalsOf(certificate, config.externalCas) };
}

function checkNextRoot(next: string, rootCa: RootCa, pki: Pki): void {
  const others = certificatesIn(trustedRoots(rootCa)).filter((root) => root !== next);
  const { publicKey } = pki.issuerOf(next);
  if (others.some((root) => deepEqual(pki.issuerOf(root).publicKey, publicKey))) {
    throw rpcError(
      "InvalidArgument",
      "Cannot update to a cert with an identical key: generate a new key for the new root",
    );
  }
  if (others.length >= trustedRootsMax) {
    throw rpcError(
      "FailedPrecondition",
      `nodes already trust ${trustedRootsMax} root certificates: wait for the current rotation to finish`,
    );
  }
}
