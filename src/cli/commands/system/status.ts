// `skep system status`: the health of the cluster and of the asked node, in a few lines.

import { escapeControls, listSome, plural } from "../../../base/index.ts";
import type {
  DataSummary,
  LocalNodeStatus,
  MemberStatus,
  SwarmStatusSummary,
  SystemStatus,
  TasksSummary,
} from "../../../docker/index.ts";
import { noArguments, verb } from "../../command.ts";
import { inspectFormat } from "../../flags/shared.ts";
import { problemLine, repeatsProblem, withoutParts } from "../../problems.ts";
import { humanDuration, parseTimeMs, shortId } from "../../words.ts";
import { renderOne } from "../render-one.ts";

export const status = verb({
  name: "status",
  use: "[OPTIONS]",
  about: "Show the health of the cluster and of this node",
  details: "To see what happened earlier, run 'skep system history'.",
  examples: [
    { about: "List current problems with suggested fixes", command: "skep system status" },
    { about: "Print the status as JSON", command: "skep system status --format json" },
  ],
  args: noArguments,
  flags: { format: inspectFormat },
  async run({ flags, client, io }) {
    const answer = await client.get<SystemStatus>("/skep/v1/status");
    const text = flags.format === undefined ? statusText(answer, io.now()) : renderOne(flags.format, answer);
    io.stdout.write(text);
  },
});

/** @limit Logs and dashboards: problems in the text of `system status` */
const problemsShown = 20;

export function statusText(status: SystemStatus, nowMs: number): string {
  const { Problems = [], ProblemsLeftOut = 0 } = status;
  const distinct = withoutParts(Problems);
  const shown = distinct.slice(0, problemsShown);
  const more = distinct.length + ProblemsLeftOut - shown.length;
  // The node's own warnings are left out if they repeat a problem that is shown, or that another problem sums up.
  const covered = Problems.filter((each) => shown.includes(each) || !distinct.includes(each));
  const own = status.Warnings.filter((each) => !repeatsProblem(each, covered));
  // On a replaced manager, `backup init` would take the target from the live swarm.
  const isSuspended = Problems.some(({ Kind }) => Kind === "backups-suspended");
  const lines = [
    `swarm   ${placeText(status)}`,
    ...(status.Swarm?.Managers.Unreachable ?? []).map(
      ({ Hostname, Addr, Since }) =>
        `        manager ${Hostname} (${Addr}) unreachable${Since === undefined ? "" : ` since ${Since}`}`,
    ),
    ...(status.Tasks === undefined ? [] : [`tasks   ${tasksText(status.Tasks, nowMs)}${staleText(status)}`]),
    ...(status.Data === undefined ? [] : [`data    ${dataText(status.Data)}${staleText(status)}`]),
    ...(status.Data?.BackupsOn === false && !isSuspended
      ? ["        backups are off: run 'skep backup init TARGET' to enable them"]
      : []),
    `this node   ${nodeText(status.Node)}`,
    ...problemsLine(status, own.length),
    ...own.map((warning) => `WARNING: ${warning}`),
    ...shown.map((problem) => escapeControls(problemLine(problem, nowMs))),
    ...(more > 0 ? [`… and ${plural(more, "more problem")}: run 'skep top' to see them all.`] : []),
  ];
  return `${lines.join("\n")}\n`;
}

/** Without the leader's list the line gives no number. A node outside of a swarm has no line. */
function problemsLine(
  { Swarm, Member, Problems, ProblemsLeftOut = 0 }: SystemStatus,
  warnings: number,
): readonly string[] {
  const own = warnings === 0 ? "" : ` · ${plural(warnings, "other warning")}`;
  if (Problems !== undefined)
    return [`health  ${plural(withoutParts(Problems).length + ProblemsLeftOut, "problem")} in the swarm${own}`];
  if (Member !== undefined) return ["health  unknown on a worker: run this command on a manager"];
  if (Swarm === undefined) return [];
  const cause = Swarm.Leader ? "the leader is not responding" : "there is no leader";
  return [`health  unknown: ${cause}`];
}

/** A manager without a leader learns nothing about tasks. */
function staleText({ Swarm }: SystemStatus): string {
  return Swarm !== undefined && Swarm.Leader === undefined ? " · as last known" : "";
}

function placeText({ Swarm, Member, Node }: SystemStatus): string {
  if (Swarm !== undefined) return swarmText(Swarm);
  if (Member !== undefined) return memberText(Member);
  if (Node.State === "locked")
    return "this node is locked, and cannot start containers until you run 'skep swarm unlock'";
  return `this node is not part of a swarm (${Node.State})`;
}

function memberText({ ClusterID, Managers, Leader }: MemberStatus): string {
  const leader = Leader === undefined ? "not connected to its leader" : `connected to its leader ${Leader}`;
  return `${shortId(ClusterID)} · worker, ${leader} · ${plural(Managers.length, "manager")} (${Managers.join(", ")})`;
}

function swarmText({ ID, Nodes, Managers, Leader, Raft }: SwarmStatusSummary): string {
  const raft = [
    Leader === undefined ? "no leader" : `leader ${Leader.Hostname}`,
    ...(Raft === undefined ? [] : [`term ${Raft.Term}`, `${formatCount(Raft.LastIndex)} entries`]),
    ...(Raft === undefined || Raft.SnapshotIndex === 0 ? [] : [`snapshot at ${formatCount(Raft.SnapshotIndex)}`]),
  ];
  const down = Nodes.Down === 0 ? "" : `, ${Nodes.Down} down`;
  return `${shortId(ID)} · ${plural(Managers.Total, "manager")} (${raft.join(", ")}) · ${plural(Nodes.Total, "node")}${down}`;
}

const stages: Readonly<Record<string, string>> = { node: "on their nodes", restart: "until they are restarted" };

function tasksText({ Running, Pending, Failing, FailingSince, Waiting }: TasksSummary, nowMs: number): string {
  const waiting = Waiting.map(
    ({ Stage, Count, OldestSince }) =>
      `${Count} ${stages[Stage] ?? `in the ${Stage}`}, oldest ${humanDuration(nowMs - parseTimeMs(OldestSince)).toLowerCase()}`,
  );
  const pending = `${Pending} pending${waiting.length === 0 ? "" : ` (${waiting.join("; ")})`}`;
  const since =
    FailingSince === undefined ? "" : ` (oldest ${humanDuration(nowMs - parseTimeMs(FailingSince)).toLowerCase()})`;
  return `${Running} running · ${pending} · ${Failing} failing${since}`;
}

const atRiskShown = 10;

function dataText({ Volumes, Moving, Problems, AtRisk }: DataSummary): string {
  const risk = AtRisk.length === 0 ? [] : [`at risk: ${listSome(AtRisk, atRiskShown)}`];
  return [plural(Volumes, "volume"), `${Moving} moving`, plural(Problems, "problem"), ...risk].join(" · ");
}

function nodeText(node: LocalNodeStatus): string {
  const roles = [...(node.IsManager ? ["manager"] : []), ...(node.IsWorker ? ["worker"] : [])].join(" and ");
  const { Engine, CertificateExpiry, Network = [] } = node;
  const answers = Engine.AnswerMs === undefined ? "" : ` responds in ${Math.round(Engine.AnswerMs)} ms`;
  const engine =
    Engine.Error === undefined
      ? `engine ${Engine.Version ?? ""}${answers}`
      : `engine at ${Engine.Address} is not responding: ${Engine.Error}`;
  return [
    node.Hostname,
    ...(roles === "" ? [] : [roles]),
    engine,
    ...(CertificateExpiry === undefined ? [] : [`certificate valid until ${CertificateExpiry.slice(0, 10)}`]),
    ...(Network.length === 0 ? [] : [Network.map(({ Name, Error }) => `${Name} ${Error ?? "ok"}`).join(", ")]),
  ].join(" · ");
}

/** Formats 12408 as 12,408. */
function formatCount(number: number): string {
  return String(number).replace(/\B(?=(\d{3})+$)/g, ",");
}
