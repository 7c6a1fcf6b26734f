// What the checks of 0.3 and 0.4 share.
import fs from "node:fs";
import path from "node:path";
import { check, expected, lost } from "../lib/checks.mjs";
import { addressOf, allBytes, askSocket, until } from "../lib/hosts.mjs";
import { read, without } from "../lib/state.mjs";
import { otherRights, otherSecrets, steadyWithJobs } from "../lib/swarm-checks.mjs";

/**
 * Uses a swarm whose two managers run. `sockets`: the rights of each service's socket. `removed`: the services to remove
 * before the workers start. `beforeChanges`: further checks of the swarm as it was stored.
 */
export async function checkPlainSwarm(hosts, manifest, { sockets, removed = [], beforeChanges }) {
  const plain = manifest.state;
  const get = (where) => hosts.ask("m1", "GET", where);
  const post = (where, body) => hosts.ask("m2", "POST", where, body);
  /** The running tasks of a service whose containers the engines have now, as `IMAGE@NODE`. */
  const running = async (name) => {
    const filters = encodeURIComponent(JSON.stringify({ label: [`com.docker.swarm.service.name=${name}`] }));
    const on = async (node) =>
      (await hosts.ask(node, "GET", `/v1.47/containers/json?filters=${filters}`)).map(
        ({ Image }) => `${Image}@${node}`,
      );
    return [...(await on("w1")), ...(await on("w2"))].sort((a, b) => (a < b ? -1 : 1)).join(" ");
  };
  const runs = (name, pattern) =>
    until(
      `${name} runs as ${pattern}`,
      60_000,
      async () => pattern.test(await running(name)) || Promise.reject(new Error(await running(name))),
    );
  const count = (image, tasks) => `(${image}@w. ?){${tasks}}`;
  // The workers start afterwards. Their engines have lost the canary's container, and that would end the update.
  await check("under a new leader the canary still waits, and is promoted", async () => {
    await until("a manager leads", 60_000, async () =>
      (await get("/v1.47/nodes")).some(({ ManagerStatus }) => ManagerStatus?.Leader),
    );
    const { UpdateStatus } = await get("/v1.47/services/trial");
    await post("/skep/v1/services/trial/promote");
    for (const name of removed) await hosts.ask("m2", "DELETE", `/v1.47/services/${name}`);
    return lost(plain.services.trial.UpdateStatus, UpdateStatus);
  });
  await Promise.all(["w1", "w2"].map((name) => hosts.start(name)));
  await check(
    "the tasks start again: on their homes, by their affinities, and as many as autoscaling chose",
    async () => {
      const homeOf = (name) => plain.volumes[name].Home.Hostname;
      for (const [name, volume] of [
        ["db", "rows"],
        ["near", "rows"],
        ["moved", "moved"],
        ["cache", "cache"],
        ["late", "late"],
      ])
        await runs(name, new RegExp(`^\\w+:1@${homeOf(volume)}$`));
      for (const name of ["shards", "apart"]) await runs(name, /^\w+:1@w1 \w+:1@w2$/);
      await runs("elastic", new RegExp(`^${count("app:1", 3)}$`));
      return expected("the service whose home is down runs", await running("lost"), "");
    },
  );
  await check(
    "specs, authors, homes, runs, credentials, the trail and the other objects are as they were",
    async () => {
      const was = { ...plain, services: without(plain.services, removed), history: without(plain.history, removed) };
      const is = await read(hosts, "m1");
      return [...lost(steadyWithJobs(was), steadyWithJobs(is)), ...(await otherSecrets(hosts, { password: allBytes }))];
    },
  );
  await beforeChanges?.();
  await check("the former homes are known to have stale copies", async () => {
    const found = [];
    for (const name of ["moved", "cache"]) {
      const { Copies } = await get(`/skep/v1/volumes/${name}`);
      found.push(
        ...expected(
          name,
          Copies.map(({ Node, Role }) => `${Role} ${Node.Hostname}`).filter((text) => !text.endsWith("x1")),
          ["home w2", "stale w1"],
        ),
      );
    }
    return found;
  });
  await check("the credentials have their rights; the revoked and the expired one are refused", () =>
    otherRights(manifest, "m2"),
  );
  await check("the sockets of tasks have their roles", async () => {
    const found = [];
    for (const [name, rights] of Object.entries(sockets)) {
      await runs(name, /^app:1@w1$/);
      const filters = encodeURIComponent(JSON.stringify({ label: [`com.docker.swarm.service.name=${String(name)}`] }));
      const [{ Id }] = await hosts.ask("w1", "GET", `/v1.47/containers/json?filters=${filters}`);
      const [{ Source }] = (await hosts.ask("w1", "GET", `/v1.47/containers/${Id}/json`)).HostConfig.Mounts;
      const socket = fs.statSync(Source).isDirectory() ? path.join(Source, "docker.sock") : Source;
      found.push(
        ...lost(
          { [name]: { Kind: "task", ...rights } },
          { [name]: await askSocket(socket, "GET", "/skep/v1/access/whoami") },
        ),
      );
    }
    return found;
  });
  await check("the promoted update ends; the paused update is resumed", async () => {
    await runs("trial", new RegExp(`^${count("app:2", 2)}$`));
    const state = async () => (await get("/v1.47/services/held")).UpdateStatus.State;
    const before = await state();
    await post("/skep/v1/services/held/resume");
    return [...expected("held", before, "paused"), ...((await state()) === "paused" ? ["held stays paused"] : [])];
  });
  await check("runs and records continue their numbers; a volume moves; a revision returns; a node joins", async () => {
    const { Number: number } = await post("/skep/v1/jobs/tick/run");
    await post("/skep/v1/volumes/rows/move?node=w2");
    await runs("db", /^db:1@w2$/);
    await post(
      `/skep/v1/services/shop_app/rollback?to=${Math.min(...plain.history.shop_app.Revisions.map(({ Number }) => Number))}`,
    );
    await runs("shop_app", /^app:1@w.$/);
    await hosts.start("x2");
    await hosts.ask("x2", "POST", "/v1.47/swarm/join", {
      ListenAddr: addressOf("x2"),
      AdvertiseAddr: addressOf("x2"),
      RemoteAddrs: [addressOf("m1")],
      JoinToken: plain.swarm.JoinTokens.Worker,
    });
    const { audit } = await read(hosts, "m1");
    const last = Object.values(audit).findLast(({ Action }) => Action === "run-job");
    return [
      ...expected("the run's number", number, plain.jobs.tick.LastRun.Number + 1),
      ...(last.ID in plain.audit ? ["the run has no record"] : []),
      ...lost(plain.audit, audit),
    ];
  });
}
