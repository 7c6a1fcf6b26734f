// Signs a certificate for a root: through the root's external CAs, otherwise with the root's own key.

import { type Log, SwarmError } from "../../base/index.ts";
import type { Cluster, RootCa } from "../../gen/skep/v1/objects.ts";
import type { ExternalCa } from "../../gen/skep/v1/specs.ts";
import { trustedRoots } from "../../model/index.ts";
import type { IssuedCertificate, KeyPair, Pki, SigningRoot } from "./pki.ts";
import type { CertificateProfile } from "./profile.ts";

/** A root with everything that signs for it. */
export interface Authority extends SigningRoot {
  readonly externals: readonly ExternalCa[];
  /** All trusted roots, as a bundle. */
  readonly roots: string;
}

export interface SignerModules {
  readonly pki: Pki;
  readonly log?: Log;
  /** This manager's certificate, which it shows to an external CA; undefined: it has no valid certificate. */
  readonly ownCertificate?: () => KeyPair | undefined;
}

export class Signer {
  readonly #modules: SignerModules;
  /** The URL that answered last. It is asked first, so that a dead server delays only one request. */
  #workingUrl = "";

  constructor(modules: SignerModules) {
    this.#modules = modules;
  }

  async sign(authority: Authority, csr: string, profile: CertificateProfile): Promise<IssuedCertificate> {
    const { pki, log, ownCertificate } = this.#modules;
    const { certificate: root, roots, externals } = authority;
    const rank = ({ url }: ExternalCa): number => (url === this.#workingUrl ? 0 : 1);
    const failures: string[] = [];
    for (const external of externals.toSorted((a, b) => rank(a) - rank(b))) {
      try {
        const issued = await pki.issueExternally({ external, root, roots, client: ownCertificate?.() }, csr, profile);
        this.#workingUrl = external.url;
        return issued;
      } catch (error) {
        if (!(error instanceof SwarmError) || error.kind !== "Unavailable") throw error;
        failures.push(error.message);
      }
    }
    const reason = failures.join("; ");
    if (authority.key === "") throw new SwarmError("Unavailable", reason || "no external CA is configured for it");
    // @log The node still got its certificate.
    if (reason !== "") log?.warn("all external CAs failed: signing with the local root key", { reason });
    return pki.issue(authority, csr, profile);
  }
}

/** The CA that signs for the cluster now. */
export function authorityOf(rootCa: RootCa, cluster: Cluster | undefined): Authority {
  const { certificate, key } = rootCa;
  const externals = externalsOf(certificate, cluster?.spec?.ca?.externalCas ?? []);
  return { certificate, key, externals, roots: trustedRoots(rootCa) };
}

export function externalsOf(root: string, all: readonly ExternalCa[]): readonly ExternalCa[] {
  return all.filter(({ caCert }) => caCert === root);
}
