// Tests at startup whether this host has the programs and the kernel features that overlay networks need.

import { balanceText, interfaceText } from "../balancer/rules.ts";
import type { Batch } from "../batch.ts";
import { firewallText, isolationText } from "../firewall.ts";
import { defaultUdpPort } from "../tables.ts";
import { execute, firstLine } from "./programs.ts";

/** The device that a trial makes. It uses the last VXLAN network id, which no network gets. */
const probeLink = "skprobe";
const probeVni = 16_777_215;

/** Rejects with one sentence that says what is missing. The node's session waits, so the trials run at the same time. */
export async function runTrials(): Promise<void> {
  const outcomes = await Promise.allSettled(trials.map((trial) => trial()));
  for (const outcome of outcomes) if (outcome.status === "rejected") throw outcome.reason;
}

/** Call it after `runTrials`. The kernel needs longer for this than for all trials. Never rejects. */
export async function removeTrialDevice(): Promise<void> {
  await execute({ command: ["ip", "link", "del", probeLink] });
}

const trials: readonly (() => Promise<void>)[] = [
  async () => {
    const kind = `type vxlan id ${probeVni} dstport ${defaultUdpPort} nolearning proxy`;
    const add = () => execute({ command: ["ip", "link", "add", probeLink, ...kind.split(" ")] });
    if ((await add()).code === 0) return;
    await runs(["ip", "-V"], "the program ip (iproute2)");
    // A daemon that was killed during its trials has left the device.
    await removeTrialDevice();
    const added = await add();
    if (added.code !== 0) throw new Error(`the kernel cannot create a VXLAN device: ${firstLine(added.stderr)}`);
  },
  () => runs(["bridge", "-V"], "the program bridge (iproute2)"),
  () => runs(["iptables", "-w", "5", "-S", "INPUT"], "the program iptables"),
  () => runs(["nsenter", "--net=/proc/self/ns/net", "true"], "the program nsenter (util-linux)"),
  async () => {
    // The kernel checks these rules without applying them.
    const tried = await execute({
      command: ["nft", "-c", "-f", "-"],
      input: [
        firewallText({ udpPort: defaultUdpPort, peers: new Set(), ports: new Set() }),
        isolationText({ subnet: "10.0.0.0/24", balancers: new Set() }),
        balanceText(undefined, { frontends: new Map([["tcp/80", ["10.0.0.2:80", "10.0.0.3:80"]]]), lost: new Set() }),
        interfaceText("lo"),
      ].join(""),
    });
    if (tried.code === 0) return;
    await runs(["nft", "--version"], "the program nft (nftables) 1.0 or newer");
    throw new Error(`nft rejects the rules that overlay networks need: ${firstLine(tried.stderr)}`);
  },
];

async function runs(command: Batch["command"], what: string): Promise<void> {
  const { code, stderr } = await execute({ command });
  if (code !== 0) throw new Error(`${what} does not work here: ${firstLine(stderr)}`);
}
