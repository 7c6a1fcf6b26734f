// This host's WireGuard device and its key. The private key exists only in this process and in the device.

import { messageOf } from "../../../base/index.js";
import type { OverlayAbility } from "../../../gen/skep/v1/objects.js";
import { optional, type Plan } from "../batch.js";
import type { Change } from "../kernel.js";
import {
  addDevice,
  hasTraces,
  listPeers,
  listRules,
  removeDevice,
  removeTunnel,
  setTunnel,
  type TunnelListings,
  tunnelOf,
} from "../tunnel/commands.js";
import { isKey, type Tunnel, tunnelName } from "../tunnel/tables.js";
import { execute, firstLine, output } from "./programs.js";

export class WireGuard {
  #keys: { readonly private: string; readonly public: string } | undefined;
  /** False: another program, such as wireguard-go, provides the device. */
  #isOurs = true;

  /** Keeps the key of an existing device, so a restart of the daemon interrupts no traffic. Never rejects. */
  async probe(): Promise<Pick<OverlayAbility, "wireguardKey" | "encryptionMissing">> {
    try {
      const current = await execute({ command: ["wg", "show", tunnelName, "private-key"] });
      if (current.code < 0) throw new Error(`the program wg (wireguard-tools) does not work here: ${current.stderr}`);
      if (current.code > 0) await tryDevice();
      this.#isOurs = current.code > 0 || (await isInKernel());
      const key = isKey(current.stdout.trim()) ? current.stdout : await output({ command: ["wg", "genkey"] });
      this.#keys = { private: key.trim(), public: (await output({ command: ["wg", "pubkey"], input: key })).trim() };
      return { wireguardKey: this.#keys.public };
    } catch (error) {
      return { encryptionMissing: messageOf(error) };
    }
  }

  async read(host: Pick<TunnelListings, "links" | "filter">): Promise<Tunnel | undefined> {
    if (!hasTraces(host)) return undefined;
    const [rules, dump] = await Promise.all([output(listRules), this.#keys ? output(listPeers) : ""]);
    return tunnelOf({ ...host, rules, dump }, this.#keys?.public ?? "");
  }

  /** Adds the tunnel's commands to the other commands. The tunnel comes before its ports, and goes after them. */
  around(others: Plan, changes: readonly Change[]): Plan {
    const change = changes.find((each) => each.kind === "tunnel");
    if (!change) return others;
    if (!change.tunnel) return [...others, ...removeTunnel(this.#isOurs)];
    return [...(this.#keys ? setTunnel(change.tunnel, this.#keys.private) : []), ...others];
  }
}

async function tryDevice(): Promise<void> {
  const { code, stderr } = await execute(addDevice);
  if (code !== 0) throw new Error(`the kernel makes no WireGuard device: ${firstLine(stderr)}`);
  await execute(removeDevice);
}

async function isInKernel(): Promise<boolean> {
  const listed = await output(optional({ command: ["ip", "-o", "link", "show", "type", "wireguard"] }));
  return listed.includes(` ${tunnelName}:`);
}
