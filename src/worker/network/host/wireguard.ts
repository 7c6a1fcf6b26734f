// This host's WireGuard device and its key. The kernel makes the device, or else wireguard-go.

import { findPrograms } from "../../../base/host/index.ts";
import { messageOf } from "../../../base/index.ts";
import type { OverlayAbility } from "../../../gen/skep/v1/objects.ts";
import { type Batch, optional, type Plan } from "../batch.ts";
import type { Change } from "../kernel.ts";
import {
  addDevice,
  hasTraces,
  listPeers,
  listRouting,
  listRules,
  removeDevice,
  removeTunnel,
  setTunnel,
  startUserspaceDevice,
  type TunnelListings,
  tunnelOf,
} from "../tunnel/commands.ts";
import { keyPairOf } from "../tunnel/keys.ts";
import { hasMtuRule, listMtuRoutes } from "../tunnel/mtu-routes.ts";
import { isKey } from "../tunnel/peers.ts";
import { type Tunnel, tunnelName } from "../tunnel/tables.ts";
import { execute, firstLine, output } from "./programs.ts";
import type { TunnelFiles } from "./tunnel-files.ts";

export class WireGuard {
  readonly #files: TunnelFiles | undefined;
  #keys: { readonly private: string; readonly public: string } | undefined;
  /** The call that makes the device. Undefined: only another program can. */
  #add: Batch | undefined = addDevice;

  constructor(files: TunnelFiles | undefined) {
    this.#files = files;
  }

  /** Keeps the saved key, or else that of an existing device, so no restart interrupts traffic. Never rejects. */
  async probe(): Promise<Pick<OverlayAbility, "wireguardKey" | "encryptionMissing">> {
    try {
      const current = await execute({ command: ["wg", "show", tunnelName, "private-key"] });
      if (current.code < 0) throw new Error(`the program wg (wireguard-tools) does not work here: ${current.stderr}`);
      this.#add = await wayToAdd(current.code === 0);
      const known = [(await this.#files?.loadKey()) ?? "", current.stdout].find((text) => isKey(text.trim()));
      this.#keys = keyPairOf(known?.trim());
      void this.#files?.saveKey(this.#keys.private);
      return { wireguardKey: this.#keys.public };
    } catch (error) {
      return { encryptionMissing: messageOf(error) };
    }
  }

  async read(host: Pick<TunnelListings, "links" | "filter">): Promise<Tunnel | undefined> {
    // The host's devices and firewall rules show nothing of a tunnel, so no further program needs to run.
    if (!hasTraces(host)) return undefined;
    const [rules, dump, routing] = await Promise.all([
      output(listRules),
      this.#keys ? output(listPeers) : "",
      output(listRouting),
    ]);
    const mtuRoutes = hasMtuRule(routing) ? await output(listMtuRoutes) : "";
    return tunnelOf({ ...host, rules, dump, routing, mtuRoutes }, this.#keys?.public ?? "");
  }

  /** Adds the tunnel's commands. It is set up before the VXLAN devices that use it, and removed after them. */
  around(others: Plan, changes: readonly Change[]): Plan {
    const change = changes.find((each) => each.kind === "tunnel");
    if (!change) return others;
    const { from, tunnel } = change;
    if (!tunnel) return [...others, ...removeTunnel(from, this.#add !== undefined)];
    return [...(this.#keys ? setTunnel(from, tunnel, this.#keys.private, this.#add ?? addDevice) : []), ...others];
  }
}

/** Rejects if there is no device, and no way to make one. */
async function wayToAdd(exists: boolean): Promise<Batch | undefined> {
  // Without a device, creating one tests the kernel. An existing device shows whether the kernel has made it.
  const tried = exists ? undefined : await execute(addDevice);
  if (tried?.code === 0) await execute(removeDevice);
  if (tried ? tried.code === 0 : await isInKernel()) return addDevice;
  if ((await findPrograms("wireguard-go")).length > 0) return startUserspaceDevice;
  // Another program has made the device. Skep can use it, but could not create it again.
  if (!tried) return undefined;
  throw new Error(
    `the kernel cannot create a WireGuard device, and wireguard-go is not installed: ${firstLine(tried.stderr)}`,
  );
}

async function isInKernel(): Promise<boolean> {
  const listed = await output(optional({ command: ["ip", "-o", "link", "show", "type", "wireguard"] }));
  return listed.includes(` ${tunnelName}:`);
}
