// Keeps the file that packaging/skep.socket loads at a boot, before the engine starts any container.

import { rename, rm, writeFile } from "node:fs/promises";
import { bootText } from "../host-ports/rules.ts";
import type { HostPorts } from "../host-ports/tables.ts";

export class BootRules {
  readonly #path: string;
  #saved: string | undefined;
  #last: Promise<void> = Promise.resolve();

  constructor(dataDir: string) {
    this.#path = `${dataDir}/boot.nft`;
  }

  /**
   * Writes in the background, because a bad disk must not hold up the network. The next call retries a failed write.
   */
  save(ports: HostPorts | undefined): void {
    const text = ports ? bootText(ports) : "";
    if (text === this.#saved) return;
    this.#saved = text;
    this.#last = this.#last
      .then(() => this.#write(text))
      .catch(() => {
        this.#saved = undefined;
      });
  }

  async #write(text: string): Promise<void> {
    if (text === "") return await rm(this.#path, { force: true });
    await writeFile(`${this.#path}.new`, text, { mode: 0o600, flush: true });
    await rename(`${this.#path}.new`, this.#path);
  }
}
