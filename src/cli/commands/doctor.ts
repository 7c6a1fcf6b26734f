// `skep doctor`: checks hosts and their swarm, and names a remedy for each finding. It changes nothing.
import { parseCidr } from "../../base/index.ts";
import type { Info, Node } from "../../docker/index.ts";
import { anyArguments, type Invocation, verb } from "../command.ts";
import { type Diagnostic, findingsText, hasFailure, summaryText } from "../doctor/diagnostic.ts";
import type { Target } from "../doctor/gather.ts";
import { CliError } from "../errors.ts";
import { listOf, text, toggle, uint } from "../flags/basic.ts";
import { flag } from "../flags/flag.ts";
import { listFormat } from "../flags/shared.ts";
import { type Listing, renderListing } from "../format.ts";
import { machineAt, machineOf } from "../machines/machine.ts";
import { givenUrl, machineOfNode, refuseUnknownNodes, sshFlags } from "../machines/nodes.ts";
import { requireSkep } from "../skep-only.ts";
import { compareNatural } from "../words.ts";

const flags = {
  all: toggle("Also check all other nodes of the swarm over SSH", { short: "a" }),
  "data-dir": text('Data directory of the Skep daemon (default "/var/lib/skep")'),
  "udp-port": uint("UDP port to check (default the swarm's, or 4789)"),
  "addr-pool": flag(listOf("list", subnet), "Address pool to check (default the swarm's, or 10.0.0.0/8)"),
  format: listFormat,
  "tcp-port": uint("TCP port to check (default the swarm's, or 2377)"),
  quiet: toggle("Only show warnings and failures", { short: "q" }),
  snapshots: toggle("Also measure a commit in a temporary pool, as the label skep.snapshots would make it"),
  ...sshFlags,
};

export const doctor = verb({
  name: "doctor",
  use: "[OPTIONS] [ssh://[USER@]HOST...]",
  about: "Check hosts and the swarm for problems, and suggest fixes",
  examples: [
    { about: "Check this host", command: "skep doctor" },
    { about: "Check all nodes and the network between them", command: "skep doctor --all" },
  ],
  args: anyArguments,
  anyEngine: true,
  flags,
  async run(invocation) {
    const { flags: given, io } = invocation;
    const show = (findings: readonly Diagnostic[]): string =>
      renderListing(listing, findings, { format: given.format, quiet: false });
    // A wrong template fails before the checks run.
    show([]);
    const findings = await check(invocation);
    const shown = findings.filter(({ Severity }) => !given.quiet || Severity !== "ok");
    const isTable = (given.format ?? "table") === "table";
    io.stdout.write(isTable ? findingsText(shown) + summaryText(findings) : show(shown));
    return hasFailure(findings) ? 1 : 0;
  },
});

async function check(invocation: Invocation<typeof flags>): Promise<readonly Diagnostic[]> {
  const { flags: given, args, client, io } = invocation;
  const dataDir = given["data-dir"];
  if (dataDir?.startsWith("/") === false) throw new CliError("--data-dir must be an absolute path");
  if (given.ssh !== undefined && !given.all) throw new CliError("--ssh needs --all");
  const options = {
    tcpPort: port("tcp-port", given["tcp-port"]),
    udpPort: port("udp-port", given["udp-port"]),
    pools: given["addr-pool"],
    dataDir,
    triesPool: given.snapshots,
  };
  const named = args.map((url) => ({ machine: machineAt(url, io) }));
  const { checkHosts, checkThroughApi } = await import("../doctor/index.ts");
  if (given.all) return await checkHosts([...(await allNodes(invocation)), ...named], options, io);
  if (named.length > 0) return await checkHosts(named, options, io);
  const machine = machineOf(client, io);
  return machine === undefined ? await checkThroughApi(client) : await checkHosts([{ machine }], options, io);
}

async function allNodes({ flags: given, client, io }: Invocation<typeof flags>): Promise<readonly Target[]> {
  await requireSkep(client, io);
  const [info, nodes] = await Promise.all([client.get<Info>("/info"), client.get<readonly Node[]>("/nodes")]);
  refuseUnknownNodes(nodes, given);
  const first = machineOf(client, io);
  const nameOf = ({ ID, Description }: Node): string => Description.Hostname || ID;
  return nodes
    .toSorted((a, b) => compareNatural(nameOf(a), nameOf(b)))
    .map((node) => {
      const asked = node.ID === info.Swarm.NodeID && givenUrl(node, given) === undefined ? first : undefined;
      return { machine: asked ?? machineOfNode(node, first, given, io), name: nameOf(node), nodeId: node.ID };
    });
}

function port(name: string, value: number | undefined): number | undefined {
  if (value === undefined || (value >= 1 && value <= 65_535)) return value;
  throw new CliError(`--${name} must be between 1 and 65535`);
}

function subnet(value: string): string {
  if (parseCidr(value)?.bits !== 32) throw new Error("expected an IPv4 subnet, such as 10.128.0.0/9");
  return value;
}

const fields = ["Host", "Check", "Severity", "Code", "Message", "Remedy"] as const;

const listing: Listing<Diagnostic> = {
  typeName: "*doctor.finding",
  headers: Object.fromEntries(fields.map((field) => [field, field.toUpperCase()])),
  table: fields.map((field) => `{{.${field}}}`).join("\t"),
  quiet: "{{.Code}}",
  columns: (finding) => Object.fromEntries(fields.map((field) => [field, () => finding[field] ?? ""])),
};
