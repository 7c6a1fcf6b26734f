// Decides whether a caller gets a certificate, and for which role, from its credential. Pure.

import { SwarmError } from "../../base/index.ts";
import type { Cluster, JoinTokens, Node } from "../../gen/skep/v1/objects.ts";
import { NodeRole } from "../../gen/skep/v1/specs.ts";

/** Docker's response to a wrong token. */
export const invalidTokenMessage = "A valid join token is necessary to join this cluster";

/** The caller's proof: a valid certificate, the key of an expired one, or a token, which may be any text. */
export type Credential =
  | { readonly kind: "certificate"; readonly nodeId: string }
  | { readonly kind: "expired"; readonly nodeId: string; readonly fingerprint: string }
  | { readonly kind: "token"; readonly token: string };

export type CertificateGrant =
  | { readonly kind: "join"; readonly role: NodeRole }
  | { readonly kind: "renew"; readonly nodeId: string; readonly role: NodeRole };

export interface GrantContext {
  readonly cluster: Cluster;
  nodeById(id: string): Node | undefined;
  sameSecret(a: string, b: string): boolean;
}

/** Decides which certificate a caller gets (CA1). Throws the refusal. */
export function grantFor(credential: Credential, context: GrantContext): CertificateGrant {
  switch (credential.kind) {
    case "certificate":
      return renewal(memberById(credential.nodeId, context));
    case "expired":
      return renewal(requireLatestCertificate(memberById(credential.nodeId, context), credential.fingerprint));
    case "token":
      return { kind: "join", role: roleOfToken(credential.token, context) };
    default:
      return credential satisfies never;
  }
}

function renewal(node: Node): CertificateGrant {
  return { kind: "renew", nodeId: node.id, role: node.role };
}

function memberById(nodeId: string, context: GrantContext): Node {
  const node = context.nodeById(nodeId);
  if (node === undefined || context.cluster.removedNodes.some((removed) => removed.nodeId === nodeId)) {
    throw new SwarmError("PermissionDenied", `Permission denied: node ${nodeId} was removed from swarm`);
  }
  return node;
}

/** Only the last certificate counts: an older one may have been copied from a backup long ago. */
function requireLatestCertificate(node: Node, fingerprint: string): Node {
  if (node.certificate?.fingerprint === fingerprint) return node;
  throw new SwarmError(
    "PermissionDenied",
    `Permission denied: the expired certificate is not the latest certificate of node ${node.id}`,
  );
}

/** The role that a join token gives. Both tokens are always compared, in constant time each. */
function roleOfToken(token: string, context: GrantContext): NodeRole {
  const tokens: JoinTokens = context.cluster.rootCa?.joinTokens ?? { worker: "", manager: "" };
  const isWorker = tokens.worker !== "" && context.sameSecret(token, tokens.worker);
  const isManager = tokens.manager !== "" && context.sameSecret(token, tokens.manager);
  if (isWorker) return NodeRole.WORKER;
  if (isManager) return NodeRole.MANAGER;
  throw new SwarmError("InvalidArgument", invalidTokenMessage);
}
