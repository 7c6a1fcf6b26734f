/** Encryption at rest. Only the same key decrypts the data, and only if no bit has changed. */
export interface Sealer {
  seal(bytes: Uint8Array): Uint8Array;
  /** Throws when the key is wrong or the bytes have changed. */
  open(bytes: Uint8Array): Uint8Array;
}

/** Encrypts nothing, for tests. */
export const noopSealer: Sealer = { seal: (bytes) => bytes, open: (bytes) => bytes };
