// What Skep concludes from restic's output, and from its silence.

import { expect, test } from "vitest";
import { managerRepository } from "../../src/model/index.ts";
import { failureOf, parseComplaint } from "../../src/restic/failures.ts";
import { type Lock, unlockMethod } from "../../src/restic/locks.ts";
import { parseSnapshots } from "../../src/restic/tags.ts";
import { type AbortReason, usualPatience, Watchdog } from "../../src/restic/watchdog.ts";
import { SeededRandom } from "../simulator/index.ts";
import { freshSeed } from "../support/seeds.ts";

const repository = managerRepository({ url: "s3:s/b", env: { AWS_ACCESS_KEY_ID: "KEYID" } }, "state", "password");
const retry = (reason: string): string => `Save(<data/1a>) returned error, retrying after 1.2s: ${reason}`;
const failedLoad = (reason: string): string => `Load(<data/1a>, 0, 0) failed: ${reason}`;
const hasErrors = "Fatal: repository contains errors";
const b2Cap = "Cannot download file, download bandwidth or transaction (Class B) cap exceeded.";

test.each([
  [[retry("client.PutObject: Storage backend has reached its minimum free drive threshold.")], "target is full"],
  [
    ["Fatal: The Access Key Id KEYID does not exist in our records."],
    "rejected the credentials or denied access to s3:s/b/state (The Access Key Id ***",
  ],
  [["write /v/a.skep-staging-1/tree.download/tree/f: no space left on device"], "disk space on this host"],
  [[retry("connection refused"), "Fatal: ciphertext verification failed"], "is damaged"],
  [[failedLoad(b2Cap), hasErrors], "has reached its download or transaction cap"],
  [[retry("client.PutObject: Transaction cap exceeded, see the Caps & Alerts page")], "transaction cap:"],
  [[retry("client.PutObject: Cannot upload files, storage cap exceeded.")], "target is full"],
  [["Fatal: unable to open config file: Stat: Access Denied."], "as it also does at a download cap"],
  [[failedLoad("The account is suspended"), hasErrors], "failed a download from s3:s/b/state (Load(<data/1a>"],
  [[failedLoad("The specified key does not exist."), hasErrors], "is damaged"],
  [["pack 1a: does not exist", hasErrors], "is damaged"],
  [["ignoring error for /tree/quota/forbidden.html: ciphertext verification failed"], "is damaged"],
  [['Fatal: Head "https://s/b/volume-quota/config": dial tcp: connection refused'], "is unreachable"],
  [["Fatal: something\u001b new"], "restic failed on s3:s/b/state: something new"],
])("%j becomes a clear message", (lines, text) => {
  expect(failureOf(repository, 1, lines).message).toContain(text);
});

test("the list of snapshots leaves out foreign and malformed entries", () => {
  const own = { id: "a".repeat(64), time: "2026-01-01T00:00:00.5Z", tags: ["skep=dump", "generation=3", "label:%=x"] };
  expect(parseSnapshots(JSON.stringify([own, { ...own, tags: null }]))).toMatchObject([
    { kind: "dump", generation: 3 },
  ]);
  const random = new SeededRandom(freshSeed(39));
  const values = [
    null,
    -1,
    1e30,
    "",
    "--help",
    [],
    [7],
    ["skep=dump", "generation=1e99"],
    {},
    { total_bytes_processed: -1 },
  ];
  for (let count = 0; count < 500; count++) {
    const entry = { ...own, [random.pick(["id", "time", "tags", "hostname", "summary"]) ?? ""]: random.pick(values) };
    for (const snapshot of parseSnapshots(JSON.stringify([entry, random.pick(values)])))
      expect(snapshot).toMatchObject({ id: own.id, generation: 3, bytes: 0, hostname: expect.any(String) });
  }
});

test("snapshots of one instant have the same order in every listing", () => {
  const twins = ["a", "b"].map((digit) => ({
    id: digit.repeat(64),
    time: "2026-01-01T00:00:00Z",
    tags: ["skep=dump", "generation=3"],
  }));
  const [first, second] = [twins, twins.toReversed()].map((list) => parseSnapshots(JSON.stringify(list)));
  expect(first).toHaveLength(2);
  expect(second).toEqual(first);
});

/** The first outcome within these seconds. */
function watch(watchdog: Watchdog, seconds: number, bytesPerSecond: number): AbortReason | undefined {
  for (let second = 1; second <= seconds; second++) {
    const outcome = watchdog.tick({ bytes: second * bytesPerSecond, processorMs: second });
    if (outcome) return outcome;
  }
  return undefined;
}

test("a slow target may take hours, and a silent one may not", () => {
  expect(watch(new Watchdog(usualPatience), 36_000, 10_000)).toBeUndefined();
  expect(watch(new Watchdog(usualPatience), 100, 300)).toBe("silent");
  expect(watch(new Watchdog(usualPatience), 90_000, 10_000)).toBe("long");
});

test("a dump may print nothing for longer than a target may be silent", () => {
  const watchdog = new Watchdog(usualPatience);
  watchdog.waitsForPeer(true);
  expect([watch(watchdog, 1_700, 0), watch(watchdog, 200, 0)]).toEqual([undefined, "peer"]);
});

test("a request may fail now and then, but not for 90 s", () => {
  const watchdog = new Watchdog(usualPatience);
  const fail = () => watchdog.complained(parseComplaint(retry("500")));
  fail();
  watchdog.complained(parseComplaint("Save(<data/1a>) operation successful after 1 retries"));
  watch(watchdog, 100, 1e6);
  expect(fail()).toBeUndefined();
  watch(watchdog, 91, 1e6);
  expect(fail()).toBe("failing");
});

test.each([
  ["Save(<data/1a>)", "client.PutObject: Please reduce your request rate."],
  ["Stat(<config/>)", "Stat: 503 Service Unavailable"],
  ["Save(<data/1a>)", "unexpected HTTP response (429): 429"],
  ["Load(<data/1a>, 0, 0)", "read: connection reset by peer"],
])("restic may repeat %s for ten minutes after: %s", (request, reason) => {
  const watchdog = new Watchdog(usualPatience);
  watchdog.complained(parseComplaint(`${request} returned error, retrying after 1s: ${reason}`));
  expect([watch(watchdog, 599, 0), watch(watchdog, 1, 0)]).toEqual([undefined, "failing"]);
});

const dead: Lock = { hostname: "h1", pid: 70, isExclusive: true };
const alive: Lock = { ...dead, pid: 71 };

test.each([
  ["its PID is free", [dead, alive], undefined, "plain"],
  ["another program has its PID", [dead, { ...alive, hostname: "h2" }], "nginx", "isolated"],
  ["a new restic has its PID", [dead], "restic", undefined],
  ["the host has another lock", [dead, alive], "nginx", undefined],
  ["another lock is unreadable", [dead, undefined], "nginx", undefined],
  ["others can still take a lock", [{ ...dead, isExclusive: false }], "nginx", undefined],
  ["the locks are those of other processes", [alive, { ...dead, hostname: "h2" }], undefined, undefined],
])("only the lock of a call from before the boot is removed, if %s", (_, locks, program, method) => {
  expect(unlockMethod(locks, { hostname: "h1", pids: new Map([[dead.pid, program]]) })).toBe(method);
});
