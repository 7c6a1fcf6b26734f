// The build puts this file into a chunk of its own, which only a manager that signs a certificate loads.

import "reflect-metadata";

export type * from "@peculiar/x509";
// The package is CommonJS, so the bundler needs each name.
export {
  AuthorityKeyIdentifierExtension,
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  KeyUsageFlags,
  KeyUsagesExtension,
  Pkcs10CertificateRequest,
  SubjectAlternativeNameExtension,
  SubjectKeyIdentifierExtension,
  X509Certificate,
  X509CertificateGenerator,
} from "@peculiar/x509";
