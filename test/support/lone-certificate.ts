// A certificate that needs no openssl. It names its issuer's address, as those of public authorities do.

import "reflect-metadata";
import { KeyObject } from "node:crypto";
import {
  AuthorityInfoAccessExtension,
  SubjectAlternativeNameExtension,
  X509CertificateGenerator,
} from "@peculiar/x509";

/** The certificate and its key as PEM, without the certificate of its issuer. */
export async function loneCertificate(name: string): Promise<string> {
  const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
  const newKeys = () => crypto.subtle.generateKey(algorithm, true, ["sign", "verify"]);
  const [issuer, keys] = await Promise.all([newKeys(), newKeys()]);
  const certificate = await X509CertificateGenerator.create({
    subject: `CN=${name}`,
    issuer: "CN=issuer",
    notBefore: new Date("2020-01-01"),
    notAfter: new Date("2120-01-01"),
    signingAlgorithm: algorithm,
    publicKey: keys.publicKey,
    signingKey: issuer.privateKey,
    extensions: [
      new SubjectAlternativeNameExtension([{ type: "dns", value: name }]),
      new AuthorityInfoAccessExtension({ caIssuers: ["http://ca.test/"] }),
    ],
  });
  const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" });
  return `${certificate.toString("pem")}\n${key.toString()}`;
}
