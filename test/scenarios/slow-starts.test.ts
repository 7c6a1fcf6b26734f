// Skep never stops a start that is working. Whole clusters on virtual time.

import { describe, expect, test } from "vitest";
import { UpdateState } from "../../src/gen/skep/v1/objects.js";
import { HealthConfig, UpdateFailureAction } from "../../src/gen/skep/v1/specs.js";
import { findService } from "../../src/manager/control/index.js";
import { convergenceWithWarnings } from "../../src/manager/insight/volumes/anonymous.js";
import { SimCluster, type SimServiceOptions } from "../../src/sim/cluster/index.js";
import { serviceSpec } from "../../src/sim/cluster/spec.js";

type Options = Partial<SimServiceOptions>;

const minute = 60_000;
const listening = (...ports: readonly number[]) => ({
  tcp: ports
    .map((port) => `   0: 00000000:${port.toString(16).toUpperCase().padStart(4, "0")} 00000000:0000 0A \n`)
    .join(""),
  udp: "",
});
const works = "use=0.015,64m";
const idles = "use=0.001,64m";
const withData = { volume: "repositories" };

/** A site whose next release opens only these ports, until `finish`. Gitea opens its SSH port first. */
async function upgrading(options: Options, sim: string, ports: readonly number[] = [22]) {
  const cluster = await SimCluster.start({ hosts: 1 });
  const host = cluster.host("w1");
  const first = { name: "git", image: "git:1", labels: { "skep.http": "http://git.test:3000" }, ...options };
  const deploy = (more: Options) =>
    cluster.do(cluster.user.update("git", () => ({ ...serviceSpec({ ...first, ...more }), update: undefined })));
  const finish = () => Object.assign(host, { sockets: listening(22, 3000) });
  finish();
  await cluster.do(cluster.user.create(first));
  await deploy({});
  await cluster.advance(8_000);
  host.sockets = listening(...ports);
  await deploy({ image: "git:2", sim });
  return { ...watching(cluster), host, finish };
}

function watching(cluster: SimCluster) {
  const service = () => findService(cluster.store, "git");
  return {
    cluster,
    message: () => service().updateStatus?.message,
    convergence: () => convergenceWithWarnings(cluster.store, service(), cluster.clock.now()),
    reaches: (state: keyof typeof UpdateState, withinMs?: number) =>
      cluster.eventually(state, () => service().updateStatus?.state === UpdateState[state], withinMs),
    async goesOn(forMs: number) {
      await cluster.advance(forMs);
      expect([service().updateStatus?.state, service().updateStatus?.failed]).toEqual([UpdateState.UPDATING, 0]);
    },
  };
}

test("an upgrade of data that works for 6 minutes behind an open side port finishes", async () => {
  const git = await upgrading(withData, works);
  await git.goesOn(4 * minute);
  expect(git.convergence()).toMatchObject({ State: "progressing", StartsWithData: true });
  expect(git.convergence().Warnings).toBeUndefined();
  await git.goesOn(2 * minute);
  expect(git.convergence()).toMatchObject({
    State: "failed",
    Error:
      "git.1 has been starting for over 5 minutes, and is not listening on 3000/tcp yet, only on 22/tcp. It may be migrating its data, so Skep does not interrupt it.",
  });
  git.finish();
  await git.reaches("COMPLETED");
  expect(
    git.cluster
      .tasks("git")
      .map(({ revision }) => revision)
      .sort((a, b) => a - b),
  ).toEqual([1, 3]);
  expect(git.convergence().State).toBe("converged");
});

test("a task without data that still works after 5 minutes fails", async () => {
  const git = await upgrading({}, works);
  await git.goesOn(5 * minute - 5_000);
  await git.reaches("ROLLBACK_COMPLETED", 15_000);
  expect(git.message()).toContain("did not listen on 3000/tcp within 300s, only on 22/tcp");
});

describe.each([[[22]], [[]]])("a task that is idle, with the open ports %j", (ports) => {
  test("fails after 20 s while its site is down", async () => {
    const git = await upgrading(withData, idles, ports);
    await git.goesOn(20_000);
    await git.reaches("ROLLBACK_STARTED", 6_000);
    expect(git.message()).toContain("did not listen on 3000/tcp and was idle for 20s");
  });

  test("fails after 90 s while the old task serves", async () => {
    const git = await upgrading({}, idles, ports);
    await git.goesOn(90_000);
    await git.reaches("ROLLBACK_COMPLETED", 10_000);
  });
});

test("a task with the right port on loopback is told to change its address, not its port", async () => {
  const git = await upgrading(withData, idles);
  git.host.sockets = { tcp: "   0: 0100007F:0BB8 00000000:0000 0A \n", udp: "" };
  await git.reaches("ROLLBACK_STARTED", minute);
  expect(git.message()).toMatch(/task git\.1 listens only on 127\.0\.0\.1:3000\/tcp: make it listen on 0\.0\.0\.0$/);
});

test("a task that waits for an answer of its database works, until the answer has come", async () => {
  const git = await upgrading(withData, idles);
  const connection = (times: string) =>
    `ESTAB 0 0 10.0.1.5:41000 10.0.1.2:5432\n\t cubic ${times} bytes_sent:900 bytes_received:700\n`;
  git.host.tcpInfo = connection("lastsnd:5000 lastrcv:5010 lastack:4960");
  await git.goesOn(2 * minute);
  git.host.tcpInfo = connection("lastsnd:5000 lastrcv:10 lastack:4960").replace("700", "750");
  await git.reaches("ROLLBACK_STARTED", 30_000);
});

test("a start goes on through a change of the leader and a restart of its agent", async () => {
  const git = await upgrading(withData, works);
  await git.goesOn(30_000);
  await git.cluster.restartManager();
  await git.cluster.do(git.host.stopDaemon());
  git.host.startDaemon();
  await git.goesOn(minute);
  git.finish();
  await git.reaches("COMPLETED");
});

test("an engine without counters stops no task with data for its ports", async () => {
  const git = await upgrading(withData, "");
  await git.goesOn(minute);
});

test.each([
  [withData, UpdateState.UPDATING],
  [{}, UpdateState.ROLLBACK_COMPLETED],
])("a healthcheck that allows a long start counts more than the update's deadline: %j", async (options, state) => {
  const cluster = await SimCluster.start({ hosts: 1 });
  const first = { name: "git", image: "git:1", ...options };
  await cluster.do(cluster.user.create(first));
  await cluster.advance(8_000);
  const spec = serviceSpec({ ...first, image: "git:2", sim: "health=good@60m" });
  const healthcheck = { ...HealthConfig.fromPartial({ retries: 1_000 }), test: ["CMD", "true"] };
  const task = spec.task?.container && { ...spec.task, container: { ...spec.task.container, healthcheck } };
  const update = spec.update && { ...spec.update, failureAction: UpdateFailureAction.ROLLBACK };
  await cluster.do(cluster.user.update("git", () => ({ ...spec, task, update })));
  await cluster.advance(10 * minute + 30_000);
  expect(findService(cluster.store, "git").updateStatus?.state).toBe(state);
  expect(watching(cluster).convergence().Reason === "slow-start").toBe(state === UpdateState.UPDATING);
});
