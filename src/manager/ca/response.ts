// The response that a node gets with its new certificate.

import { wallTime } from "../../base/index.ts";
import type { IssueResponse } from "../../gen/skep/v1/ca.ts";
import type { RootCa } from "../../gen/skep/v1/objects.ts";
import type { NodeRole } from "../../gen/skep/v1/specs.ts";
import { trustedRoots } from "../../model/index.ts";
import type { IssuedCertificate } from "./pki.ts";

export function responseFor(given: {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly role: NodeRole;
  readonly issued: IssuedCertificate;
  readonly root: RootCa;
}): IssueResponse {
  const { nodeId, clusterId, role, issued, root } = given;
  return {
    nodeId,
    clusterId,
    role,
    certificate: issued.certificate,
    rootCertificate: trustedRoots(root),
    notAfter: wallTime(issued.notAfterMs),
  };
}
