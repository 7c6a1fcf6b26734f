// The first two messages of WireGuard's handshake, as https://www.wireguard.com/protocol/ defines them. A valid response
// proves that the holder of a key listens at an address. No session follows, so no data depends on this code.

import { createCipheriv, createHash, createHmac, type KeyObject, randomBytes } from "node:crypto";
import { blake2s } from "@noble/hashes/blake2.js";
import { agree, privateKeyOf, publicBytesOf } from "./keys.ts";

export interface Handshake {
  readonly initiation: Buffer;
  readonly isResponse: (message: Buffer) => boolean;
}

/** The key with which any node tests the holder of `publicKey`. It need not be secret: its peer has no allowed IPs. */
function scoutSecretOf(publicKey: string): KeyObject {
  return privateKeyOf(hash("skep scout", publicKey));
}

export function scoutKeyOf(publicKey: string): string {
  return publicBytesOf(scoutSecretOf(publicKey)).toString("base64");
}

export function scoutHandshake(publicKey: string, nowMs: number): Handshake {
  const peer = Buffer.from(publicKey, "base64");
  const own = scoutSecretOf(publicKey);
  const ephemeral = privateKeyOf(randomBytes(32));
  const ephemeralBytes = publicBytesOf(ephemeral);
  const index = randomBytes(4);

  let chain = hash("Noise_IKpsk2_25519_ChaChaPoly_BLAKE2s");
  let transcript = hash(hash(hash(chain, "WireGuard v1 zx2c4 Jason@zx2c4.com"), peer), ephemeralBytes);
  [chain] = derive(chain, ephemeralBytes);
  const sealWith = (secret: KeyObject, plain: Buffer): Buffer => {
    const [next, key] = derive(chain, agree(secret, peer));
    const sealed = seal(key, plain, transcript);
    chain = next;
    transcript = hash(transcript, sealed);
    return sealed;
  };
  const fields = [ephemeralBytes, sealWith(ephemeral, publicBytesOf(own)), sealWith(own, tai64n(nowMs))];
  const body = Buffer.concat([Buffer.of(1, 0, 0, 0), index, ...fields]);

  const isResponse = (message: Buffer): boolean => {
    if (message.length !== 92 || message[0] !== 2 || !message.subarray(8, 12).equals(index)) return false;
    const theirs = message.subarray(12, 44);
    const mixed = [theirs, agree(ephemeral, theirs), agree(own, theirs)].reduce((key, it) => derive(key, it)[0], chain);
    const noPresharedKey = Buffer.alloc(32);
    const [, salt, key] = derive(mixed, noPresharedKey);
    return seal(key, Buffer.alloc(0), hash(hash(transcript, theirs), salt)).equals(message.subarray(44, 60));
  };
  return { isResponse, initiation: Buffer.concat([body, mac(hash("mac1----", peer), body), Buffer.alloc(16)]) };
}

function hash(...parts: readonly (Buffer | string)[]): Buffer {
  return parts.reduce((state, part) => state.update(part), createHash("blake2s256")).digest();
}

function derive(key: Buffer, input: Buffer): readonly [Buffer, Buffer, Buffer] {
  const hmac = (secret: Buffer, ...parts: Buffer[]): Buffer =>
    createHmac("blake2s256", secret).update(Buffer.concat(parts)).digest();
  const root = hmac(key, input);
  const first = hmac(root, Buffer.of(1));
  const second = hmac(root, first, Buffer.of(2));
  return [first, second, hmac(root, second, Buffer.of(3))];
}

function seal(key: Buffer, plain: Buffer, transcript: Buffer): Buffer {
  const cipher = createCipheriv("chacha20-poly1305", key, Buffer.alloc(12), { authTagLength: 16 });
  cipher.setAAD(transcript, { plaintextLength: plain.length });
  return Buffer.concat([cipher.update(plain), cipher.final(), cipher.getAuthTag()]);
}

function tai64n(ms: number): Buffer {
  const bytes = Buffer.alloc(12);
  bytes.writeBigUInt64BE(0x4000_0000_0000_000an + BigInt(Math.floor(ms / 1_000)));
  bytes.writeUInt32BE(Math.floor(ms % 1_000) * 1_000_000, 8);
  return bytes;
}

/** Node has BLAKE2s only without a key. */
function mac(key: Buffer, message: Buffer): Uint8Array {
  return blake2s(message, { key, dkLen: 16 });
}
