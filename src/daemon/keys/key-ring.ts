// The keys of this node, shared by its identity and its manager. A worker has none.

import { lockedText } from "../../api/index.ts";
import { SwarmError } from "../../base/index.ts";
import type { KeyAtRest } from "../identity/index.ts";
import { keyFilePath, NodeKeys, type NodeKeysModules } from "./node-keys.ts";

/** The node is locked: it needs its unlock key before it can be a member again. */
export class NodeLockedError extends SwarmError {
  constructor() {
    super("Unavailable", lockedText);
  }
}

export class KeyRing implements KeyAtRest {
  readonly #modules: NodeKeysModules;
  #keys: NodeKeys | undefined;

  constructor(keys: NodeKeys | undefined, modules: NodeKeysModules) {
    this.#keys = keys;
    this.#modules = modules;
  }

  /**
   * Opens the keys on disk. Rejects with NodeLockedError when an unlock key is needed and none is given, and with
   * Unauthenticated when it is the wrong one.
   */
  static async open(unlockKey: Uint8Array | undefined, modules: NodeKeysModules): Promise<KeyRing> {
    const loaded = await NodeKeys.load(modules);
    if (!loaded?.isLocked) return new KeyRing(loaded, modules);
    if (unlockKey === undefined) throw new NodeLockedError();
    return new KeyRing(loaded.unlock(unlockKey), modules);
  }

  /** Undefined on a worker. */
  get keys(): NodeKeys | undefined {
    return this.#keys;
  }

  /** The manager's keys. Without them its log cannot be read. */
  get managerKeys(): NodeKeys {
    if (this.#keys) return this.#keys;
    throw new SwarmError("FailedPrecondition", `${keyFilePath} is missing: restore it from a backup`);
  }

  /**
   * Makes new keys for a new manager, which are on disk when this resolves. With an unlock key they are locked from the
   * beginning.
   */
  async create(unlockKey: Uint8Array | undefined): Promise<void> {
    this.#keys = await NodeKeys.create(unlockKey, this.#modules);
  }

  /**
   * Called before the node stops being a manager. `rewriteKey` writes its TLS key unencrypted. After that the file with
   * the keys is not needed and can be removed.
   */
  async discardKeys(rewriteKey: () => Promise<void>): Promise<void> {
    const keys = this.#keys;
    if (!keys?.areLockedAtRest) return void (this.#keys = undefined);
    this.#keys = undefined;
    try {
      await rewriteKey();
    } catch (error) {
      this.#keys = keys;
      throw error;
    }
  }

  /** The TLS key as it is stored on disk: encrypted with autolock, and otherwise unchanged. `reveal` undoes it. */
  protect(pem: string): string {
    return this.#keys?.protect(pem) ?? pem;
  }

  reveal(pem: string): string {
    return this.#keys?.reveal(pem) ?? pem;
  }

  /** False if the stored TLS key must be written again, because autolock was turned on or off. */
  isInCurrentForm(pem: string): boolean {
    return this.#keys?.isInCurrentForm(pem) ?? true;
  }
}
