// How a node reads its firewall's rules, and keeps its copy of them. test/e2e/networks has the real programs.

import { describe, expect, onTestFinished, test } from "vitest";
import { copyText } from "../../../src/worker/network/input-rules/copy.ts";
import { firewalldRulesIn } from "../../../src/worker/network/input-rules/firewalld.ts";
import { PortGuard } from "../../../src/worker/network/input-rules/guard.ts";
import {
  type KeptPort,
  type PublishedPort,
  portsToKeep,
  stillKept,
} from "../../../src/worker/network/input-rules/kept-ports.ts";
import { ufwChainsIn, ufwRulesIn } from "../../../src/worker/network/input-rules/ufw.ts";
import { portsWithoutRule, verdictOn } from "../../../src/worker/network/input-rules/verdicts.ts";
import { VirtualClock } from "../../simulator/index.ts";

/** A rule without `-A` is one of the user's. */
function listing(rules: readonly string[], policy = "DROP"): string {
  return [
    `-P INPUT ${policy}`,
    ...["before-input", "user-input", "logging-deny", "not-local", "user-limit"].map((name) => `-N ufw-${name}`),
    "-N mine",
    "-A INPUT -p udp -m udp --dport 4789 -j ACCEPT",
    "-A INPUT -j ufw-before-input",
    "-A ufw-before-input -i lo -j ACCEPT",
    "-A ufw-before-input -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT",
    "-A ufw-before-input -m conntrack --ctstate INVALID -j DROP",
    "-A ufw-before-input -p icmp -m icmp --icmp-type 8 -j ACCEPT",
    "-A ufw-before-input -j ufw-not-local",
    "-A ufw-before-input -j ufw-user-input",
    '-A ufw-logging-deny -m limit --limit 3/min --limit-burst 10 -j LOG --log-prefix "[UFW -j ACCEPT] "',
    "-A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN",
    "-A ufw-not-local -m limit --limit 3/min --limit-burst 10 -j ufw-logging-deny",
    "-A ufw-not-local -j DROP",
    "-A ufw-user-limit -j REJECT --reject-with icmp-port-unreachable",
    ...rules.map((rule) => (rule.startsWith("-A") ? rule : `-A ufw-user-input ${rule}`)),
  ].join("\n");
}

const rulesOf = (...rules: readonly string[]) => ufwRulesIn(listing(rules), "-P INPUT DROP");
const allow = "-p tcp -m tcp --dport 80 -j ACCEPT";
const deny = "-p tcp -m tcp --dport 80 -j DROP";
const limit =
  "-p tcp -m tcp --dport 80 -m conntrack --ctstate NEW -m recent --update --seconds 30 --hitcount 6 --name DEFAULT --mask 255.255.255.255 --rsource -j ufw-user-limit";
const http = { protocol: "tcp", number: 80, serviceId: "web", isHostPort: false } as const;

describe("the verdict on 80/tcp", () => {
  test.each<[readonly string[], boolean, string]>([
    [[], false, "ipv4_0_INPUT"],
    [[allow], true, "meta l4proto { tcp } th dport { 80 } accept"],
    [[deny, allow], false, "th dport { 80 } drop"],
    [["-p udp -m udp --dport 80 -j ACCEPT"], false, "meta l4proto { udp } th"],
    [["-p tcp -m multiport --dports 22,70:90 -j ACCEPT"], true, "th dport { 22, 70-90 } accept"],
    [["-p tcp -m tcp ! --dport 80 -j ACCEPT"], false, "th dport != { 80 } accept"],
    [[`-s 192.0.2.0/24 ${allow}`], false, "ip saddr 192.0.2.0/24 accept"],
    [["-s 192.0.2.7/32 -j DROP", allow], true, "ip saddr 192.0.2.7/32 drop"],
    [[`! -s 192.0.2.7/32 ${deny}`, allow], false, "ip saddr != 192.0.2.7/32 drop"],
    [["-i wg+ -j ACCEPT"], false, 'iifname "wg*" accept'],
    [[`-p tcp -m tcp --dport 80 -m comment --comment "\\'dapp_a -j DROP\\'" -j ACCEPT`], true, "{ 80 } accept"],
    [[limit, allow], true, "update @recent_ipv4 { ip saddr limit rate over 10/minute burst 5 packets } jump"],
    [["-p tcp -m tcp ! --tcp-flags FIN,SYN,RST,ACK SYN -j DROP", allow], true, "accept"],
    [["-g mine", allow], false, "  return"],
    [["-j mine", "-A mine -s 192.0.2.7/32 -j RETURN", "-A mine -j DROP", allow], false, "192.0.2.7/32 return"],
  ])("with %j is %s", (lines, isOpen, copied) => {
    const rules = rulesOf(...lines);
    expect(verdictOn(rules.ipv4, http)).toEqual({ isOpen, skipped: [] });
    expect(copyText(rules, [http], [])).toContain(copied);
  });

  test("follows the policy, and no rule of INPUT that is not ufw's", () => {
    expect(verdictOn(ufwChainsIn(listing([], "ACCEPT"), "ipv4"), http).isOpen).toBe(true);
    expect(verdictOn(rulesOf().ipv4, { protocol: "udp", number: 4789 }).isOpen).toBe(false);
  });

  test.each([
    "-m set --match-set friends src -j ACCEPT",
    "-m set ! --match-set friends src -j DROP",
    "-m socket -j ACCEPT",
    "-p tcp -m tcp --dport 80 -j NFQUEUE --queue-num 1",
    "-s 10.0.0.0/255.0.255.0 -j ACCEPT",
    '-i a";flush -j ACCEPT',
    "-m other",
    limit.replace("30", "60"),
  ])("leaves out and names the rule %s", (rule) => {
    for (const [rest, isOpen] of [[[], false] as const, [[allow], true] as const]) {
      const rules = rulesOf(rule, ...rest);
      expect(verdictOn(rules.ipv4, http)).toEqual({ isOpen, skipped: [`-A ufw-user-input ${rule}`] });
      const copied = /_user_input \{\n(.*?)^ {2}\}/ms.exec(copyText(rules, [http], []))?.[1]?.trim();
      expect(copied).toBe(isOpen ? "meta l4proto { tcp } th dport { 80 } accept" : "");
    }
  });

  test("names no rule that its clients never reach", () => {
    const unknown = "-m set --match-set bad src -j DROP";
    for (const lines of [[allow, unknown], [`-p tcp -m tcp --dport 22 ${unknown}`]])
      expect(verdictOn(rulesOf(...lines).ipv4, http).skipped).toEqual([]);
  });
});

test("the ports without a rule are those that are neither allowed nor named", () => {
  const rules = rulesOf(allow, "-s 192.0.2.7/32 -p tcp -m multiport --dports 81,65535 -j ACCEPT", "-p udp -j ACCEPT");
  expect(portsWithoutRule(rules)).toEqual(["1-79/tcp", "82-65534/tcp", "1-65535/sctp"]);
});

describe("firewalld", () => {
  const is = (name: string, right: unknown, op = "==") => {
    const [protocol = "", field] = name.split(" ");
    const left = ["meta", "ct"].includes(protocol) ? { [protocol]: { key: field } } : { payload: { protocol, field } };
    return { match: { op, left, right } };
  };
  const accept = { accept: null };
  const reject = { reject: { type: "icmpx" } };
  const port = is("tcp dport", 80);
  type Rules = readonly (readonly object[])[];
  /** `inner`: the zone of eth1, if there is one. */
  const zonesOf = (outer: Rules, inner?: Rules) => {
    const chains: Readonly<Record<string, Rules>> = {
      base: [
        [is("ct state", { set: ["established", "related"] }), accept],
        [is("ct status", "dnat", "in"), accept],
        ...(inner ? [[is("meta iifname", "eth1"), { goto: { target: "inner" } }]] : []),
        [{ goto: { target: "outer" } }],
      ],
      outer: [...outer, [reject]],
      inner: [...(inner ?? []), [reject]],
    };
    const elem = [{ prefix: { addr: "192.0.2.0", len: 24 } }, { elem: { val: "198.51.100.7", timeout: 60 } }];
    const nftables = [
      { chain: { name: "base", type: "filter", hook: "input", policy: "accept" } },
      { set: { name: "some", elem } },
      { set: { name: "none" } },
      ...Object.entries(chains).flatMap(([chain, rules]) => rules.map((expr) => ({ rule: { chain, expr } }))),
    ];
    return firewalldRulesIn(JSON.stringify({ nftables }));
  };

  test.each<[Rules, boolean, string]>([
    [[], false, "drop"],
    [
      [
        [port, { log: {} }],
        [port, { "ct helper": "ftp" }],
      ],
      false,
      "drop",
    ],
    [[[is("ct state", { set: ["new", "untracked"] }), port, accept]], true, "{ tcp } th dport { 80 } accept"],
    [[[is("udp dport", { range: [70, 90] }), accept]], false, "{ udp } th dport { 70-90 } accept"],
    [[[is("ip saddr", "@some"), port, accept]], false, "ip saddr { 192.0.2.0/24, 198.51.100.7 } accept"],
    [
      [
        [is("ip saddr", "@none"), reject],
        [port, accept],
      ],
      true,
      "accept",
    ],
    [
      [
        [is("ip saddr", "@none", "!="), reject],
        [port, accept],
      ],
      false,
      "drop",
    ],
    [
      [
        [is("ip saddr", "192.0.2.7", "!="), port, reject],
        [port, accept],
      ],
      false,
      "ip saddr != 192.0.2.7 drop",
    ],
    [[[is("ip6 saddr", "2001:db8::7", "!="), accept]], false, "ip6 saddr != 2001:db8::7 accept"],
    [
      [
        [is("meta nfproto", "ipv6"), accept],
        [is("meta l4proto", "icmp"), accept],
      ],
      false,
      "drop",
    ],
    [[[{ reject: { type: "icmpv6" } }], [port, accept]], true, "accept"],
    [[[{ reject: { type: "icmp" } }], [port, accept]], false, "drop"],
    [[[port, { limit: { rate: 5, per: "minute", burst: 5 } }, accept]], true, "rate 5/minute burst 5 packets accept"],
  ])("with %j, 80/tcp is open: %s", (lines, isOpen, copied) => {
    const rules = zonesOf(lines);
    expect(verdictOn(rules.ipv4, http)).toEqual({ isOpen, skipped: [] });
    expect(copyText(rules, [http], [])).toContain(copied);
  });

  test.each([is("meta mark", 1), is("meta iifname", 'a";flush'), is("ip saddr", "@missing"), { quota: {} }])(
    "leaves out and names a rule with %j",
    (statement) => {
      const { ipv4 } = zonesOf([[statement, accept]]);
      expect(verdictOn(ipv4, http)).toEqual({ isOpen: false, skipped: [expect.stringContaining("in outer")] });
    },
  );

  test("an upgrade keeps a port open until every interface's zone allows it, or a new rule restricts it", () => {
    const open = [[port, accept]];
    const kept = portsToKeep(zonesOf(open, []), [http]);
    const after = [zonesOf(open, []), zonesOf([], open), zonesOf(open, open), zonesOf(open, [[port, reject]])];
    expect(after.map((rules) => stillKept(rules, kept).length)).toEqual([1, 1, 0, 0]);
  });
});

class Host {
  readonly clock = new VirtualClock();
  /** Undefined: ufw is disabled. */
  rules: readonly string[] | undefined = [];
  ports: readonly PublishedPort[] = [];
  file: readonly KeptPort[] | undefined;
  table: string | undefined;
  isBusy = false;
  /** Its unit is stopped, although ufw is enabled. */
  isStopped = false;
  bridges: Record<string, readonly string[]> = {};
  isMigrating = false;
  broken = "";
  guard!: PortGuard;
  #life = new AbortController();

  constructor(fields: Partial<Host> = {}) {
    Object.assign(this, fields);
    onTestFinished(() => this.#life.abort());
  }

  /** The ports that the copy filters. */
  get guarded(): string | undefined {
    return this.table && /nfproto ipv4 .* \{ (.*) \} fib/.exec(this.table)?.[1];
  }

  get kept(): readonly string[] | undefined {
    return this.guard.report?.keptPorts.map(({ port }) => port);
  }

  async start(): Promise<this> {
    this.#life.abort();
    this.#life = new AbortController();
    this.guard = new PortGuard({
      firewalls: {
        hasFirewalld: async () => false,
        ufwSetting: async () => (this.rules ? "enabled" : "disabled"),
        isUfwBusy: async () => this.isBusy,
        devicesOf: async (bridge) => this.bridges[bridge] ?? [],
        keptPorts: { load: async () => this.file, save: (list) => Object.assign(this, { file: list }) },
      },
      call: async ({ command: [program], input }) => {
        if (program === this.broken) throw new Error(`${program} failed`);
        if (program !== "nft") return program === "iptables" && !this.isStopped ? listing(this.rules ?? []) : "";
        if (input !== undefined) this.table = input.includes("chain") ? input : undefined;
        return this.table;
      },
      ports: () => this.ports,
      engineBridges: () => Object.keys(this.bridges),
      isEngineShared: () => this.isMigrating,
      changed: () => {},
      clock: this.clock,
    });
    this.guard.run(this.#life.signal).catch(() => undefined);
    return await this.change({});
  }

  async change(fields: Partial<Host>): Promise<this> {
    Object.assign(this, fields);
    await this.clock.advance(5_000);
    return this;
  }
}

describe("the guard", () => {
  test("has a new port before it opens, also after a boot", async () => {
    const host = await new Host().start();
    host.ports = [http];
    await host.guard.current();
    expect([host.guarded, host.kept]).toEqual(["80", []]);
    host.table = undefined;
    await host.start();
    expect([host.guarded, host.kept]).toEqual(["80", []]);
  });

  test("keeps the copy through a reload and while ufw cannot be read, and removes it with ufw", async () => {
    const host = await new Host({ file: [], ports: [http] }).start();
    expect((await host.change({ rules: undefined, isBusy: true })).guarded).toBe("80");
    expect((await host.change({ rules: [], isBusy: false, broken: "iptables" })).guarded).toBe("80");
    expect(host.guard.report?.faults).toEqual([
      expect.stringMatching(/cannot read the firewall's rules.*iptables failed/),
    ]);
    await host.change({ rules: undefined });
    expect([host.table, host.guard.report]).toEqual([undefined, undefined]);
  });

  test("keeps the copy through a restart of the firewall's unit, but not after its stop", async () => {
    const host = await new Host({ file: [], ports: [http] }).start();
    expect((await host.change({ isStopped: true })).guarded).toBe("80");
    await host.clock.advance(10_000);
    expect(host.table).toBeUndefined();
  });

  test("lets containers pass, but not a bridge that also has the host's interface", async () => {
    const bridges = { br0: ["eth0", "veth1"], "br-1": ["veth2"] };
    const host = await new Host({ file: [], ports: [http], bridges }).start();
    expect(host.table).toContain('iifname { "br-1", "docker0", "lo", "skep0" } accept');
  });

  test("keeps a port for SCTP until before.rules restricts it", async () => {
    const host = await new Host({ ports: [{ ...http, protocol: "sctp" }] }).start();
    expect(host.kept).toEqual(["80/sctp"]);
    await host.change({ rules: ["-A ufw-before-input -p sctp -m sctp --dport 80 -j DROP"] });
    expect([host.guarded, host.kept]).toEqual(["80", []]);
  });

  test("reports a copy that cannot be written, and repairs one that was deleted", async () => {
    const host = await new Host({ file: [], ports: [http], broken: "nft" }).start();
    expect(host.guard.report?.faults).toEqual([expect.stringContaining("cannot apply the firewall's rules")]);
    expect([(await host.change({ broken: "" })).guarded, host.guard.report?.faults]).toEqual(["80", []]);
    expect((await host.change({ table: undefined })).guarded).toBe("80");
  });

  test.each<[string, readonly string[], readonly string[], boolean]>([
    ["a rule for all", [], [allow], false],
    ["a rule for one client", [], [`-s 192.0.2.7/32 ${allow}`], false],
    ["a new deny", [`-s 192.0.2.7/32 ${allow}`], [`-s 192.0.2.7/32 ${allow}`, deny], false],
    ["a ban of one client", [], [`-s 192.0.2.7/32 ${deny}`], true],
    ["a deny for all but one client", [], [`! -s 192.0.2.7/32 ${deny}`], false],
    ["a rule for another port", [], [allow.replace("80", "22")], true],
    ["a deny from before the upgrade", [deny], [deny], true],
    ["an allow behind that deny", [deny], [deny, allow], true],
    ["a deleted rule", [deny], [], true],
  ])("after an upgrade, %s", async (_, before, after, staysKept) => {
    const host = await new Host({ rules: before, ports: [http] }).start();
    expect([host.table, host.kept]).toEqual([undefined, ["80/tcp"]]);
    await host.change({ rules: undefined });
    await host.change({ rules: after });
    await host.start();
    expect([host.guarded, host.kept]).toEqual(staysKept ? [undefined, ["80/tcp"]] : ["80", []]);
  });

  test("keeps no port for another service, or if ufw was enabled after the upgrade", async () => {
    const host = await new Host({ ports: [http] }).start();
    await host.change({ ports: [{ ...http, serviceId: "other" }] });
    expect([host.guarded, host.kept]).toEqual(["80", []]);
    const late = await new Host({ rules: undefined, ports: [http] }).start();
    expect([(await late.change({ rules: [] })).guarded, late.kept]).toEqual(["80", []]);
  });

  test("keeps a port that comes from Docker's swarm until it has a rule", async () => {
    const host = await new Host({ file: [], ports: [{ ...http, number: 81 }], isMigrating: true }).start();
    await host.change({ ports: [...host.ports, http] });
    expect([host.guarded, host.kept]).toEqual(["81", ["80/tcp"]]);
    expect([(await host.change({ rules: [deny] })).guarded, host.kept]).toEqual(["80, 81", []]);
  });
});
