import { expect, onTestFinished, test } from "vitest";
import { silentLog } from "../../../src/base/index.ts";
import { AlternateAddresses } from "../../../src/daemon/connection/alternate-addresses.ts";
import { MembershipRecord } from "../../../src/daemon/storage/membership-record.ts";
import { ManagerPeer } from "../../../src/gen/skep/v1/dispatcher.ts";
import { VirtualClock } from "../../simulator/index.ts";

const advertised = "172.31.0.1:2377";
const joined = "203.0.113.1:2377";
const listed = "10.0.0.1:2377";

test("a node keeps each address at which it has reached a manager, and takes no other node for that manager", async () => {
  const addresses = { listenAddr: "", advertiseAddr: "", dataPathAddr: "", managers: [advertised] };
  const record = new MembershipRecord(
    { setMembership: async () => {} },
    { format: 1, clusterId: "c", nodeId: "w", ...addresses },
  );
  /** Starts the daemon among hosts that answer with these node ids. Returns the address that it dials in the end. */
  async function dialledAmong(hosts: Readonly<Record<string, string>>, session?: string): Promise<string> {
    const clock = new VirtualClock();
    const alternateAddresses = new Map<string, string>();
    const over = new AbortController();
    onTestFinished(() => over.abort());
    const facts = { managerAt: async (addr: string) => hosts[addr], tunnelHostsOf: () => [], isConnected: () => false };
    const found = new AlternateAddresses({ clock, log: silentLog, record, alternateAddresses, ...facts });
    const addrs: readonly string[] = [listed];
    const manager = ManagerPeer.fromPartial({ nodeId: "m", addr: advertised, other: { addrs } });
    if (session) found.follow([manager], session, false);
    found.run(over.signal).catch(() => undefined);
    await clock.advance(6_000);
    return alternateAddresses.get(advertised) ?? advertised;
  }

  // The first daemon ends before it has found out whose address that of the join is.
  expect(await dialledAmong({}, joined)).toBe(advertised);
  expect(await dialledAmong({ [advertised]: "another", [joined]: "m" })).toBe(joined);
  expect(await dialledAmong({ [listed]: "m" })).toBe(listed);
  expect(await dialledAmong({ [advertised]: "m", [listed]: "m" })).toBe(advertised);
  expect(await dialledAmong({ [joined]: "m" })).toBe(joined);
});
