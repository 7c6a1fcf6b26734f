// The rules for what the daemons know: the state of a node, and the managers' view of all nodes.
import { plural } from "../../../base/index.ts";
import { managerErrorOf, type Node, type Problem, type SystemStatus } from "../../../docker/index.ts";
import { repeatsProblem } from "../../problems.ts";
import { type CheckResult, type Diagnostic, failure, ok, orOk, warning } from "../diagnostic.ts";
import { type Host, hasFailed, type SkepFacts } from "../facts.ts";
import { checkAdminSocket } from "./admin-sockets.ts";
import { problemFindings } from "./problems.ts";

const readLog = "Read the daemon's log on that host: journalctl -u skep";
const readyText = "The node is Ready, and reports no errors";

export function daemon(
  { skep, hasCertificates }: Pick<Host, "skep" | "hasCertificates">,
  daemons: readonly SkepFacts[],
): readonly CheckResult[] {
  if (!hasFailed(skep)) return memberResults(skep, listAmong(daemons, skep)?.Problems);
  if (skep.isAbsent && hasCertificates) {
    const message = "The host is a swarm node, but its Skep daemon is not running";
    return [failure("daemon-down", message, `Run: systemctl start skep.socket skep. ${readLog}`)];
  }
  if (skep.isAbsent) return [ok("Skep is not running on this host")];
  return [failure("daemon-silent", `Skep is not responding: ${skep.error}`, `Run the check as root. ${readLog}`)];
}

/** The first status that includes the leader's list of problems. With `own`, only that daemon's swarm counts. */
function listAmong(daemons: readonly SkepFacts[], own?: SkepFacts): SystemStatus | undefined {
  const swarmId = own?.status.Swarm?.ID ?? own?.status.Member?.ClusterID;
  const related = own ? daemons.filter(({ status }) => status.Swarm?.ID === swarmId) : daemons;
  return related.find(({ status }) => status.Problems)?.status;
}

/** The findings that the daemon reports about itself. `listed`: the leader's problems, which are not repeated here. */
function memberResults({ status, info, nodes }: SkepFacts, listed?: readonly Problem[]): readonly CheckResult[] {
  const { Node: node, Swarm, Member } = status;
  const problems: CheckResult[] = [];
  if (node.State === "locked") problems.push(failure("locked", "The node is locked", "Run: skep swarm unlock"));
  if (node.State === "error" || node.State === "pending") {
    const message = `The node is not active in its swarm: ${info.Swarm.Error || node.State}`;
    problems.push(failure("not-active", message, readLog));
  }
  // `Swarm` is a manager's view of the swarm, and `Member` is a worker's.
  if (Swarm !== undefined && Swarm.Leader === undefined) {
    problems.push(
      failure(
        "no-leader",
        "The swarm has no leader",
        "Restore quorum by bringing more than half of the managers online",
      ),
    );
  }
  if (Member !== undefined && Member.Leader === undefined) {
    const remedy = `Check that the managers are running at ${Member.Managers.join(", ")}. If one has a new address, run 'skep swarm join' with that address`;
    problems.push(failure("no-session", "The node is not connected to a manager", remedy));
  }
  // A node knows its network warnings before its manager does, so the lists of both are merged.
  const network = [
    ...new Set([...(node.NetworkWarnings ?? []), ...warningsOf(nodes.find(({ ID }) => ID === node.NodeID))]),
  ];
  const isListed = (text: string) =>
    listed?.some(({ Object: { ID }, Message }) => ID === node.NodeID && Message.includes(text));
  problems.push(...network.filter((text) => !isListed(text)).map(networkFault));
  for (const text of status.Warnings.filter((each) => !network.includes(each) && !repeatsProblem(each, listed ?? []))) {
    problems.push(warning("status-warning", text, "For details on this warning, run: skep system status"));
  }
  if (Swarm?.Leader !== undefined && listed === undefined) {
    const message = "The leader did not return its list of problems, so services were not checked";
    problems.push(warning("problems-unknown", message, "Try again, or run: skep top"));
  }
  if (Swarm?.Managers.Total === 2 && listed === undefined) {
    const message = "With two managers, the swarm loses quorum if either one fails";
    problems.push(warning("two-managers", message, "Promote a third node, or demote one manager"));
  }
  const memberRole = node.IsManager ? "as a manager" : "as a worker";
  const role = node.State === "inactive" ? "outside a swarm" : memberRole;
  const size = Swarm === undefined ? "" : ` of ${plural(Swarm.Nodes.Total, "node")}`;
  return orOk(problems, `Skep ${node.Version} runs ${role}${size}`);
}

function warningsOf(node: Node | undefined): readonly string[] {
  if (node === undefined || node.Status.State === "down") return [];
  return node.Description.Overlay?.Warnings ?? [];
}

function networkFault(text: string): CheckResult {
  return failure(
    "network-warning",
    text,
    "Follow this text. 'Node warnings' in docs/guides/networks.md has more for each",
  );
}

/** The leader's problems, and a line for each node that has none and was not asked. */
export function swarmFindings(daemons: readonly SkepFacts[]): readonly Diagnostic[] {
  const status = listAmong(daemons);
  if (status?.Problems === undefined) return nodeFindings(daemons);
  const named = new Set([
    ...status.Problems.map(({ Object: { ID } }) => ID),
    ...daemons.map((each) => each.status.Node.NodeID),
  ]);
  // If the list of problems was truncated, a node that it does not name may still have some, so none is called fine.
  const nodes = status.ProblemsLeftOut ? [] : (daemons.find((each) => each.status === status)?.nodes ?? []);
  const on = (Host: string, result: CheckResult): Diagnostic => ({ Host, Check: "swarm", ...result });
  return [
    ...nodes
      .filter(({ ID, Status }) => !named.has(ID) && Status.State === "ready")
      .map(({ ID, Description }) => on(Description.Hostname || ID, ok(readyText))),
    ...problemFindings(status),
    ...(status.AdminSockets ?? [])
      .filter(({ IsIntended }) => IsIntended)
      .map((each) => on(status.Node.Hostname, checkAdminSocket(each))),
  ];
}

/** Without the leader's list: what the first manager among `daemons` knows of each node. */
function nodeFindings(daemons: readonly SkepFacts[]): readonly Diagnostic[] {
  const asked = new Map(daemons.map((each) => [each.status.Node.NodeID, each]));
  const nodes = daemons.find((each) => each.nodes.length > 0)?.nodes ?? [];
  const ofNodes = nodes.flatMap((node) => {
    const own = asked.get(node.ID);
    const reported = own === undefined ? [] : memberResults(own).map(({ Message }) => Message);
    const Host = node.Description.Hostname || node.ID;
    const results = nodeResults(node, Host).filter(({ Message }) => !reported.includes(Message));
    const all = own === undefined ? orOk(results, readyText) : results;
    return all.map((result) => ({ Host, Check: "swarm" as const, ...result }));
  });
  const status = daemons.find((each) => each.status.AdminSockets)?.status;
  const ofSockets = (status?.AdminSockets ?? []).map(checkAdminSocket);
  return [
    ...ofNodes,
    ...ofSockets.map((result) => ({ Host: status?.Node.Hostname ?? "", Check: "swarm" as const, ...result })),
  ];
}

function nodeResults(node: Node, name: string): readonly CheckResult[] {
  const { Status, ManagerStatus, Description } = node;
  if (Status.State !== "ready") {
    const message = `The node is ${Status.State}${Status.Message ? `: ${Status.Message}` : ""}`;
    const remedy = `Start its daemon and its engine. If the host is permanently lost, run: skep node rm ${node.ID}`;
    return [failure("node-not-ready", message, remedy)];
  }
  const problems = warningsOf(node).map(networkFault);
  const { Missing, Notices = [] } = Description.Overlay ?? {};
  if (Missing) {
    const remedy = "Run 'skep doctor' on that host to see what to install or change, and then restart its daemon";
    problems.push(failure("no-overlay", `The node cannot use overlay networks: ${Missing}`, remedy));
  }
  if (ManagerStatus?.Reachability === "unreachable") {
    const message = `The manager is unreachable${managerErrorOf(node) ? `: ${managerErrorOf(node)}` : ""}`;
    problems.push(
      failure("manager-unreachable", message, `Open ${ManagerStatus.Addr}/tcp to the managers. ${readLog}`),
    );
  }
  // @compat 0.10
  const drain = `Drain the node once: skep node update --availability drain ${name}`;
  return [...problems, ...Notices.map((notice) => warning("legacy-bridge", notice, drain))];
}
