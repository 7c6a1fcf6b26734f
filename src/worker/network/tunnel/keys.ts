// WireGuard's keys, which are X25519 keys of 32 bytes.

import { createPrivateKey, createPublicKey, diffieHellman, generateKeyPairSync, type KeyObject } from "node:crypto";

/** Returns both keys in base64, as `wg` prints them. Without a private key, it generates one. */
export function keyPairOf(privateKey?: string): { readonly private: string; readonly public: string } {
  const secret = privateKey
    ? privateKeyOf(Buffer.from(privateKey, "base64"))
    : generateKeyPairSync("x25519").privateKey;
  const bytes = secret.export({ format: "der", type: "pkcs8" }).subarray(-32);
  return { private: bytes.toString("base64"), public: publicBytesOf(secret).toString("base64") };
}

/** The DER encodings of an X25519 key start with these bytes. */
const derPrefixes = { private: "302e020100300506032b656e04220420", public: "302a300506032b656e032100" };

export function privateKeyOf(bytes: Buffer): KeyObject {
  const key = Buffer.concat([Buffer.from(derPrefixes.private, "hex"), bytes]);
  return createPrivateKey({ key, format: "der", type: "pkcs8" });
}

export function publicBytesOf(secret: KeyObject): Buffer {
  return createPublicKey(secret).export({ format: "der", type: "spki" }).subarray(-32);
}

/** Throws for a public key of low order. */
export function agree(privateKey: KeyObject, publicBytes: Buffer): Buffer {
  const key = Buffer.concat([Buffer.from(derPrefixes.public, "hex"), publicBytes]);
  return diffieHellman({ privateKey, publicKey: createPublicKey({ key, format: "der", type: "spki" }) });
}
