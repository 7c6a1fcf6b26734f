// Turns restic's exit codes and error output into errors that name the remedy.

import { type ErrorCode, type ErrorKind, SwarmError, truncate, tryParseJson } from "../base/index.ts";
import type { Repository } from "../gen/skep/v1/transfer.ts";
import { fieldOf } from "./tags.ts";

export type Cause =
  | "noRepository"
  | "noBucket"
  | "incomplete"
  | "crowded"
  | "throttled"
  | "undeleted"
  | "locked"
  | "wrongPassword"
  | "noSnapshot"
  | "localFull"
  | "full"
  | "capped"
  | "hostKey"
  | "denied"
  | "refused"
  | "certificate"
  | "damaged"
  | "unread"
  | "unreachable"
  | "failing";

const detailLengthMax = 300;
const exitCauses: Readonly<Record<number, Cause>> = {
  3: "incomplete",
  10: "noRepository",
  11: "locked",
  12: "wrongPassword",
};

/** Before 0.19, restic says this and still exits with 0. */
const undeleted = /^unable to remove .* from the repository/;

/** The first cause that fits a line wins. */
const patterns: readonly (readonly [Cause, RegExp])[] = [
  ["wrongPassword", /wrong password or no key found/],
  ["locked", /repository is already locked/],
  ["noBucket", /bucket does not exist|NoSuchBucket/i],
  ["undeleted", undeleted],
  ["localFull", /restic-temp-pack.*(no space left|quota exceeded)/i],
  ["capped", /(download|bandwidth|egress|transaction)[^:]{0,40}(cap|limit|quota)[ _](exceeded|reached)/i],
  [
    "full",
    /no space left|quota|insufficient storage|storage ?full|minimum free drive|storage[ _]cap[ _]exceeded|\(507\)/i,
  ],
  ["hostKey", /host key verification failed|no matching host key/i],
  // The response to a HEAD request has no body that could name its reason.
  ["denied", /Stat: Access Denied/],
  [
    "refused",
    /access ?denied|access key|signature we calculated|token has expired|unauthorized|forbidden|permission denied|read-only file system|load key "/i,
  ],
  [
    "throttled",
    /slow ?down|reduce your (concurrent )?request rate|too many requests|service (is )?unavailable|bad gateway|gateway time-?out|\((429|50[234])\)/i,
  ],
  ["certificate", /x509:|tls: /],
  [
    "unreachable",
    /connection (refused|reset|timed out|closed|lost)|no such host|no route to host|network is unreachable|i\/o timeout|timeout awaiting|could not resolve|server misbehaving|dial tcp/i,
  ],
  ["noSnapshot", /no matching ID found|failed to (find|load) snapshot.*(not exist|no such file)/],
  [
    "damaged",
    /ciphertext verification failed|invalid data returned|wrong data returned|too short|<data\/\w+>.*(not exist|no such file|range is not)|unexpected file size/i,
  ],
  // A read that failed for any other reason. restic then also calls the repository damaged.
  ["unread", /^Load\(<.*\) failed: (?!.*(not exist|no such file|context canceled))/],
  [
    "damaged",
    /repository contains errors|(is|could be) damaged|not found in (index|repository|the repository index)|contains \d+ errors/i,
  ],
  ["failing", /returned error, retrying/],
];

/** The error codes by which the leader recognizes these causes when a node reports a failure. */
const codes: Readonly<Partial<Record<Cause, ErrorCode>>> = {
  damaged: "bad-backup",
  noSnapshot: "bad-backup",
  noRepository: "bad-backup",
  wrongPassword: "bad-backup",
  capped: "download-cap",
};

const wordings: Readonly<Record<Cause, readonly [ErrorKind, (place: string) => string]>> = {
  noRepository: ["NotFound", (place) => `there is no backup repository at ${place}`],
  noBucket: ["FailedPrecondition", (place) => `the bucket of ${place} does not exist: create it, or correct its name`],
  incomplete: ["Unknown", (place) => `restic could not read every file for ${place}`],
  crowded: ["Aborted", () => "restic's cache was deleted because this host is low on space: try again"],
  throttled: [
    "DeadlineExceeded",
    (place) => `the backup target is overloaded, or is rate-limiting requests for ${place}`,
  ],
  undeleted: ["FailedPrecondition", (place) => `the backup target refuses deletions in ${place}`],
  locked: [
    "Aborted",
    (place) => `another restic process has locked ${place}: try again later (a stale lock expires after 30 minutes)`,
  ],
  wrongPassword: ["PermissionDenied", (place) => `the recovery key does not open ${place}`],
  noSnapshot: ["NotFound", (place) => `the snapshot is not in ${place}`],
  localFull: ["ResourceExhausted", () => "restic ran out of disk space on this host"],
  full: ["ResourceExhausted", (place) => `the backup target is full: free some space for ${place}`],
  capped: [
    "DeadlineExceeded",
    (place) =>
      `the account of ${place} has reached its download or transaction cap: raise the cap, or wait until it resets`,
  ],
  denied: [
    "FailedPrecondition",
    (place) =>
      `the backup target rejected the credentials or denied access to ${place}, as it also does at a download cap`,
  ],
  unread: ["Unknown", (place) => `the backup target failed a download from ${place}`],
  hostKey: ["FailedPrecondition", (place) => `the server of ${place} does not have the key in SFTP_HOST_KEY`],
  refused: ["FailedPrecondition", (place) => `the backup target rejected the credentials or denied access to ${place}`],
  certificate: ["FailedPrecondition", (place) => `TLS to ${place} failed: for a private CA, set TLS_CA_CERT`],
  damaged: [
    "FailedPrecondition",
    (place) =>
      `the repository ${place} is damaged: other snapshots may be intact; run 'restic check' for repair instructions`,
  ],
  unreachable: ["DeadlineExceeded", (place) => `the backup target is unreachable at ${place}`],
  failing: ["DeadlineExceeded", (place) => `the backup target keeps failing requests for ${place}, and may be full`],
};

export class ResticFailure extends SwarmError {
  readonly reason: Cause;

  constructor(reason: Cause, repository: Repository, detail = "") {
    const [kind, wording] = wordings[reason];
    const code = codes[reason];
    super(
      kind,
      `${wording(placeOf(repository))}${detail === "" ? "" : ` (${shown(detail, repository)})`}`,
      code && { code },
    );
    this.reason = reason;
  }
}

export function hasFailedWith(error: unknown, reason: Cause): boolean {
  return error instanceof ResticFailure && error.reason === reason;
}

/** As restic takes it with `--repo`. */
export function placeOf({ url, name }: Pick<Repository, "url" | "name">): string {
  return `${url}/${name}`;
}

/** One line of restic's error output. */
export interface Complaint {
  readonly text: string;
  /** The request that restic will repeat. */
  readonly retried: string | undefined;
  /** restic goes on without a file that it should save, restore or delete. */
  readonly skipsFile: boolean;
}

export function parseComplaint(line: string): Complaint {
  const json = line.startsWith("{") ? tryParseJson(line) : undefined;
  const message = fieldOf(json, "message") ?? fieldOf(fieldOf(json, "error"), "message");
  const text = typeof message === "string" ? message : line;
  const retried = json === undefined ? /^(.{1,200}?) returned error, retrying/.exec(text)?.[1] : undefined;
  return { text, retried, skipsFile: fieldOf(json, "message_type") === "error" || undeleted.test(text) };
}

/** Before 0.20, `restic snapshots` leaves out what it cannot read, and exits with 0. A snapshot may also just be gone. */
export function omitsSnapshots(line: string): boolean {
  return /^(could not load snapshots|Ignoring ")/.test(line) && causeOf(parseComplaint(line)) !== "noSnapshot";
}

export function causeOf({ text }: Complaint): Cause | undefined {
  return patterns.find(([, each]) => each.test(withoutNames(text)))?.[0];
}

/** Blanks URLs and paths, because a bucket, a volume or a file may be called `quota` or `forbidden`. */
function withoutNames(line: string): string {
  return line.replace(/(?<=^|[\s"])(\w+:)*\/(?!\S*restic-temp-pack)\S+/g, "/");
}

/** `code` is undefined if restic did not end by itself. */
export function failureOf(repository: Repository, code: number | undefined, lines: readonly string[]): SwarmError {
  const byCode = exitCauses[code ?? 0];
  // For a lock, the output is searched too, so that the error can quote restic's line about who holds it.
  if (byCode !== undefined && byCode !== "locked") return new ResticFailure(byCode, repository);
  // A request that failed once may have succeeded later, so restic's last words count first.
  for (const some of [lines.filter((line) => !line.includes("returned error, retrying")), lines]) {
    for (const [cause, pattern] of patterns) {
      const line = some.findLast((each) => pattern.test(withoutNames(each)));
      if (line === undefined) continue;
      // A staging path is on this host, so it is the local disk that is full, and not the target.
      const isLocal = cause === "full" && /\.skep-staging-/.test(line);
      return new ResticFailure(isLocal ? "localFull" : cause, repository, line);
    }
  }
  const last = lines.findLast((line) => line.startsWith("Fatal")) ?? lines.at(-1) ?? `exit code ${code}`;
  return new SwarmError("Unknown", `restic failed on ${placeOf(repository)}: ${shown(last, repository)}`);
}

/** Cleans restic's text. A server may repeat a key in its answer, and a file's name may have control characters. */
function shown(text: string, { env, password }: Repository): string {
  // Every variable of the target counts as a secret and is masked, except for harmless settings such as the region.
  const secrets = [
    password,
    ...Object.entries(env).flatMap(([key, value]) => (/REGION|NO_PROXY|COMPRESSION|SIZE|ROLE/.test(key) ? [] : value)),
  ];
  const detail = secrets
    .filter((secret) => secret.length >= 4)
    .reduce((rest, secret) => rest.replaceAll(secret, "***"), text)
    .replace(/^Fatal: | returned error, retrying after [^:]*/g, "")
    .replace(/\s*Is there a repository at the following location.*/s, "")
    .trim()
    .replace(/[\p{Cc} ]+/gu, " ");
  return truncate(detail, detailLengthMax);
}
