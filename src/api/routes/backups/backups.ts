// /skep/v1/backups: the target, the list and the runs of the scheduled backups. Docker has no such calls.

import { atMost, childController, messageOf, wallTime } from "../../../base/index.ts";
import {
  type BackupList,
  type BackupRequests,
  type BackupSetupLine,
  type BackupStatus,
  type BackupTargetUse,
  timeText,
  type UnsavedData,
} from "../../../docker/index.ts";
import { nameKey, volumeUsers } from "../../../manager/control/index.ts";
import {
  checkedRecoveryKey,
  defaultScheduleFault,
  hiddenValue,
  isCheckoutId,
  nodeName,
  parseBackupTarget,
  parseCopyName,
  type SetupRequest,
  type SetupStep,
  stateId,
  type TargetProbe,
  verifyModes,
} from "../../../model/index.ts";
import { backsUpVolumes } from "../../access/deployer-rules.ts";
import type { LeaderCall } from "../../call.ts";
import { readBody } from "../../decode/body.ts";
import { type ApiResponse, bytesOf, done, jsonText } from "../../http.ts";
import { seesHost, seesService } from "../../redact/sight.ts";
import { atLeader, type Route, streamAtLeader } from "../../route.ts";
import { invalid } from "../../texts.ts";
import { leaderPart } from "../../to-leader.ts";

export const scheduledBackupRoutes: readonly Route[] = [
  atLeader("GET", "/skep/v1/backups", ["read", "backups", "view"], list),
  streamAtLeader("POST", "/skep/v1/backups/init", ["set-up", "backups", "admin"], setUp),
  atLeader("POST", "/skep/v1/backups/update", ["update", "backups", "admin"], update),
  atLeader("POST", "/skep/v1/backups/off", ["turn-off", "backups", "admin"], turnOff),
  atLeader("POST", "/skep/v1/backups/run", ["run-job", "backups", "deploy", backsUpVolumes], run),
];

/** Timeout for a node to list its volumes for `backup ls`. */
const listTimeoutMs = 3_000;
const stepRepeatMs = 500;

async function list(call: LeaderCall): Promise<ApiResponse> {
  const { control, query, rights, shared } = call;
  const names = query.get("names") === "" ? undefined : splitNames(call, query.get("names"));
  const insight = await shared.modules.insight();
  const homeless = names ? [] : await volumesWithoutService(call);
  const { Target, Backups, Unsaved, ...rest } = insight.backups(control.view, shared.modules.clock.now(), names);
  const answer: BackupList = {
    ...rest,
    ...(Target !== undefined && seesHost(rights) && { Target }),
    // The backup of the swarm's state is always in the list, so it is removed for a caller with a limited view.
    Backups: Backups.filter(({ Name }) => Name !== stateId || !shared.isLimited).map((status) =>
      asSeenBy(call, withProgress(call, status)),
    ),
    ...(Unsaved && { Unsaved: [...Unsaved, ...homeless] }),
  };
  return jsonText(JSON.stringify(answer));
}

/** Splits a list of backups at its commas. The path of a directory may have commas of its own. */
function splitNames({ control }: LeaderCall, text: string): readonly string[] {
  const ids = [...control.view.table("backup").all()].map(({ id }) => id);
  return [...text.split(","), ...ids.filter((id) => id.includes(",") && `,${text},`.includes(`,${id},`))];
}

function withProgress({ shared }: LeaderCall, status: BackupStatus): BackupStatus {
  const progress = shared.modules.node.leading()?.backups?.progressOf(status.Name);
  if (progress === undefined) return status;
  return {
    ...status,
    Progress: {
      Step: progress.step,
      DoneBytes: progress.doneBytes,
      TotalBytes: progress.totalBytes,
      Request: progress.request,
    },
  };
}

/** Redacts a status. The error of a run may quote the service's dump. The other errors are about the target alone. */
function asSeenBy({ rights, control: { view } }: LeaderCall, status: BackupStatus): BackupStatus {
  if (seesHost(rights)) return status;
  const [service] = view.table("service").by("name", nameKey(status.Service ?? ""));
  return {
    ...status,
    ...(status.Error && !(service && seesService(rights, view, service)) && { Error: hiddenValue }),
    ...(status.CheckError && { CheckError: hiddenValue }),
    ...(status.RestoreTestError && { RestoreTestError: hiddenValue }),
    ...(status.RestoreTestObstacle && { RestoreTestObstacle: hiddenValue }),
    ...(status.CleanupError && { CleanupError: hiddenValue }),
  };
}

/** Only the nodes know the volumes of standalone containers. */
async function volumesWithoutService({ control: { view }, shared }: LeaderCall): Promise<readonly UnsavedData[]> {
  const answers = (await shared.modules.node.leading()?.volumes?.list({ withinMs: listTimeoutMs })) ?? [];
  const users = volumeUsers(view);
  return answers.flatMap(({ node, copies = [] }) =>
    copies
      .filter(({ name }) => !users.has(name) && !view.table("volume").get(name) && !parseCopyName(name))
      .map(({ name }) => ({
        Name: name,
        Services: [],
        Reason: `it has no home node: no service uses it on ${nodeName(node)}`,
      })),
  );
}

function setUp(call: LeaderCall): ApiResponse {
  const { request, query, shared } = call;
  const body = readBody(request, "BackupSetup");
  const asked: SetupRequest = {
    target: parseBackupTarget(body.text("Target"), body.textMap("Env")),
    recoveryKey: body.text("RecoveryKey") === "" ? undefined : checkedRecoveryKey(body.text("RecoveryKey")),
    takesOver: body.flag("TakeOver"),
  };
  const backups = leaderPart(call, "backups");
  const isTrial = query.flag("dryRun");
  async function* lines(): AsyncGenerator<Uint8Array, void, void> {
    const lifetime = childController(request.closed());
    let step: SetupStep = "opening";
    const onStep = (next: SetupStep): void => {
      step = next;
    };
    const work = isTrial
      ? backups.probeBackupTarget(asked, lifetime.signal).then(encodeUse)
      : backups.setUp(asked, onStep, lifetime.signal).then((Warnings) => (Warnings.length > 0 ? { Warnings } : {}));
    const outcome = work.then(
      (Result): BackupSetupLine => ({ Result }),
      (error: unknown): BackupSetupLine => ({ Error: messageOf(error) }),
    );
    try {
      for (let line: BackupSetupLine = { Step: step }; ;) {
        yield bytesOf(`${JSON.stringify(line)}\n`);
        if (!("Step" in line)) return;
        line = (await atMost(shared.modules.clock, stepRepeatMs, outcome)) ?? { Step: step };
      }
    } finally {
      lifetime.abort();
    }
  }
  const headers = { "Content-Type": "application/x-ndjson" };
  return { status: 200, headers, body: { kind: "stream", stream: lines() }, logFields: isTrial ? [] : [{}] };
}

function encodeUse({ use, hasKey, lastWrite }: TargetProbe): BackupTargetUse {
  const LastWrite = lastWrite && { At: timeText(wallTime(lastWrite.timeMs)), Hostname: lastWrite.hostname };
  return { Use: use, HasKey: hasKey, ...(LastWrite && { LastWrite }) };
}

async function update(call: LeaderCall): Promise<ApiResponse> {
  const body = readBody(call.request, "BackupUpdate");
  const text = body.text("Verify");
  const verify = verifyModes.find((each) => each === text);
  const savesCheckouts = body.optionalFlag("Checkouts");
  const schedule = body.has("Schedule") ? body.text("Schedule") : undefined;
  const fault = schedule === undefined ? undefined : defaultScheduleFault(schedule);
  if (fault) throw invalid(`Schedule must be a cron pattern such as "*/10 * * * *": ${fault}`);
  // `Verify` is either an unknown word, or is missing from a request that sets nothing else.
  if (verify === undefined && (text !== "" || (savesCheckouts ?? schedule) === undefined))
    throw invalid(`Verify must be one of ${verifyModes.join(", ")}`);
  await leaderPart(call, "backups").update(call.request.id, { verify, savesCheckouts, schedule });
  return done();
}

async function turnOff(call: LeaderCall): Promise<ApiResponse> {
  await leaderPart(call, "backups").turnOff(call.request.id);
  return done();
}

async function run(call: LeaderCall): Promise<ApiResponse> {
  const body = readBody(call.request, "BackupRunRequest");
  const request = {
    volumes: body.texts("Volumes"),
    confirms: body.flag("Accept"),
    checks: body.flag("Check"),
    testsRestore: body.flag("TestRestore"),
  };
  if (request.confirms && request.volumes.length === 0) throw invalid("--accept needs the names of the volumes");
  const numbers = await leaderPart(call, "backups").request(call.request.id, request);
  // A client that knows only volumes fails if any listed backup does.
  const listsFiles = body.flag("ListFiles") || request.volumes.length > 0;
  const answer: BackupRequests = [...numbers].flatMap(([Name, number]) =>
    listsFiles || !isCheckoutId(Name) ? { Name, Number: number } : [],
  );
  return { ...jsonText(JSON.stringify(answer)), logFields: [{ name: request.volumes.join(", ") || undefined }] };
}
