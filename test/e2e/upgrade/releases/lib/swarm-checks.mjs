// Helpers that the checks of several releases share.
import fs from "node:fs";
import path from "node:path";
import { each, fixture, lost } from "./checks.mjs";
import { addresses, askWith, base64, until } from "./hosts.mjs";
import { targetOf } from "./outside.mjs";
import { without, withoutTokens } from "./state.mjs";

/** Repeats a check until it finds nothing, and gives its last findings. */
export const soon = (findings, withinMs = 180_000) =>
  until("it holds", withinMs, async () => (await findings()).length === 0, 300).then(() => [], findings);
/** The request must be refused, for a reason that names this word. */
export const refused = (what, word, request) =>
  request.then(
    () => [`${what} was not refused`],
    ({ message }) =>
      message
        .split(/: (?:[45]\d\d )?/)
        .slice(1)
        .join()
        .includes(word)
        ? []
        : [`${what}: ${message}`],
  );
/**
 * What a swarm at work keeps. Its tasks change, because an engine in memory lost its containers, and they decide
 * whether the present revision is good. A schedule may be due by now, and so may backups and their checks.
 */
export const steady = (state) => ({
  ...without(state, ["tasks", "jobs"]),
  services: each(state.services, (row) => without(row, ["JobStatus"])),
  history: each(state.history, (row) => ({
    ...row,
    Revisions: row.Revisions.map((revision) => without(revision, revision.Current ? ["LastGood"] : [])),
  })),
  volumes: each(state.volumes, ({ Home, Stale, Split, Loss: _loss, ...rest }) => ({
    ...rest,
    Home: Home?.ID,
    Stale: Stale?.map(({ Node }) => Node.ID),
    Split: Split?.map(({ ID }) => ID),
  })),
  backups: {
    ...state.backups,
    records: each(state.backups.records, (row) =>
      without(row, ["Last", "CheckedAt", "RestoreTestedAt", "Answered", "Error"]),
    ),
  },
});
/**
 * The same for 0.1 to 0.4, whose swarms have schedules and updates under way. A schedule that is
 * not paused may be due by now, which adds runs after the stored ones. A failed move is tried again, and the backup of
 * the state is due each day.
 */
export const steadyWithJobs = (state) => ({
  ...without(state, ["tasks", "addresses"]),
  move: without(state.move ?? {}, ["Services", "Nodes"]),
  services: each(state.services, (row) => without(row, ["UpdateStatus", "JobStatus"])),
  jobs: each(state.jobs, (job) => ({
    ...(job.Paused ? job : without(job, ["NextRunAt", "LastRun", "LastSuccessAt"])),
    Runs: job.Runs.toReversed(),
  })),
  volumes: each(state.volumes, ({ Home, Failure: _failure, ...rest }) => ({
    ...rest,
    Home: Home ? without(Home, ["State"]) : null,
  })),
  backups: {
    ...state.backups,
    records: each(state.backups?.records, (row) => without(row, ["Last", "CheckedAt", "Answered", "Error"])),
  },
});
/** A node shows its zone only while it has overlay networks. */
export const steadyWithoutZones = (state) => ({
  ...steady(state),
  nodes: each(state.nodes, (row) => without(row, ["Zone"])),
});
/** A restored swarm has one manager, and writes nothing to the target. */
export const restored = (state, steadyOf = steady) => {
  const kept = without(withoutTokens(steadyOf(state)), ["nodes"]);
  return {
    ...kept,
    images: each(kept.images, (row) => without(row, ["Copies"])),
    backups: { ...kept.backups, State: kept.backups.State?.replace("on", "suspended") },
  };
};

/** Restores the fixture's NAME.backup on m1. */
export async function restoreFile(hosts, name, key) {
  if (key) fs.writeFileSync(path.join(hosts.directory, "key"), key);
  const flags = [...addresses, ...(key ? ["--key-file", "key"] : [])];
  await hosts.skep("m1", "system", "restore", ...flags, path.join(fixture, `${name}.backup`));
  await leads(hosts);
}

/** Restores a swarm from the fixture's backup target on m1. */
export async function restoreTarget(hosts, swarm, recoveryKey, ...flags) {
  fs.writeFileSync(path.join(hosts.directory, "recovery.key"), recoveryKey);
  const keys = ["--env-file", "keys.env", "--recovery-key-file", "recovery.key"];
  await hosts.skep("m1", "system", "restore", ...addresses, ...flags, ...keys, targetOf(swarm));
  await leads(hosts);
}

/** No call shows a secret, but a rehearsed rotation says whether the content would change. */
export async function otherSecrets(hosts, contents = {}) {
  const found = [];
  for (const [name, data] of Object.entries(contents)) {
    const changes = async (to) =>
      (await hosts.ask("m1", "POST", `/skep/v1/secrets/${name}/rotate?dryRun=true`, { Data: base64(to) })).Changed;
    if ((await changes(data)) || !(await changes("something else")))
      found.push(`the secret ${name} has another content`);
  }
  return found;
}

/** The leader reads each layer and config of these images from its disk, and names those that it lacks. */
export async function lackingBlobs(hosts, stored) {
  const { Digests } = await hosts.ask("m1", "POST", "/skep/v1/images/missing", {
    Digests: [...new Set(stored.flatMap(({ digests }) => digests))],
  });
  return Digests.map((digest) => `the leader lacks ${digest}`);
}
export const hasImages = (hosts) =>
  until(
    "the manager has the images",
    90_000,
    async () =>
      (await hosts.ask("m1", "GET", "/skep/v1/images")).every(({ Copies }) => Copies.some(({ Complete }) => Complete)),
    200,
  );

/** Each credential has its rights until its day, and is then refused as expired. */
export async function otherRights({ state, files }, manager) {
  const found = [];
  await until(
    "credentials are judged",
    60_000,
    async () => !(await askWith(files.boss, manager, "GET", "/_ping")).refused?.startsWith("5"),
  );
  for (const [name, file] of Object.entries(files)) {
    const row = state.credentials[name];
    const answer = await askWith(file, manager, "GET", "/skep/v1/access/whoami");
    const refusal = row === undefined ? "revoked" : Date.parse(row.ExpiresAt) <= Date.now() ? "expired" : undefined;
    if (refusal === undefined && answer.refused === undefined)
      found.push(...lost({ [name]: without(row, ["ID", "CreatedAt"]) }, { [name]: answer }));
    else if (refusal === undefined || !answer.refused?.includes(refusal))
      found.push(`${name} (${refusal ?? "valid"}): ${JSON.stringify(answer)}`);
  }
  return found;
}

/** Starts the manager alone, with its clock this long after the recording. A worker that starts later has the same clock. */
export async function startAfter(hosts, { endedMs }, laterMs) {
  const shiftMs = endedMs + laterMs - Date.now();
  Object.assign(process.env, {
    NODE_OPTIONS: `--require ${JSON.stringify(path.join(fixture, "clock.cjs"))}`,
    FIXTURE_CLOCK_SHIFT_MS: shiftMs,
  });
  await hosts.start("m1");
  await leads(hosts);
  const { At } = await hosts.ask("m1", "GET", "/skep/v1/problems");
  if (Math.abs(Date.parse(At) - Date.now() - shiftMs) > 300_000)
    throw new Error(`clock.cjs does not reach the daemon, whose time is ${At}`);
}

/** A restore from a file suspends the credentials. */
export async function resumeCredentials(hosts) {
  for (const { Name } of await hosts.ask("m1", "GET", "/skep/v1/access"))
    await hosts.skep("m1", "access", "update", "--resume", Name);
}

export const leads = (hosts) =>
  until(
    "a manager leads",
    90_000,
    async () =>
      (await hosts.ask("m1", "GET", "/v1.47/nodes")).some(({ ManagerStatus }) => ManagerStatus?.Leader) &&
      (await hosts.ask("m1", "GET", "/skep/v1/problems")),
  );

export const succeeds = (command) =>
  command.then(
    () => true,
    () => false,
  );
