// What the checks of 0.1 and 0.2 share.
import { check, expected, lost } from "../lib/checks.mjs";
import { addressesOf, until } from "../lib/hosts.mjs";
import { read } from "../lib/state.mjs";
import { soon, steadyWithJobs } from "../lib/swarm-checks.mjs";

export const servicesOf = async (hosts) =>
  Object.fromEntries((await hosts.ask("m1", "GET", "/v1.47/services?status=true")).map((row) => [row.Spec.Name, row]));

/** Asks x1, which must be running, to join the swarm of these nodes. */
export function join(hosts, names, JoinToken) {
  const [own, manager] = ["x1", "m1"].map(addressesOf(names));
  const body = { ListenAddr: own, AdvertiseAddr: own, RemoteAddrs: [manager], JoinToken };
  return hosts.call("x1", "POST", "/v1.47/swarm/join", body);
}

/** `running`: the number of tasks of some services. */
export async function checkWorkGoesOn(hosts, state, names, running) {
  await check("all nodes are Ready, and one manager leads", () =>
    soon(async () => {
      const nodes = await hosts.ask("m1", "GET", "/v1.47/nodes");
      const ready = nodes.filter(({ Status }) => Status.State === "ready");
      const leaders = nodes.filter(({ ManagerStatus }) => ManagerStatus?.Leader);
      return expected("the Ready nodes and the leaders", [ready.length, leaders.length], [names.length, 1]);
    }),
  );
  await check("the objects and the histories of specs are as they were", async () =>
    lost(steadyWithJobs(state), steadyWithJobs(await read(hosts, "m1"))),
  );
  await check("what has to run runs; what was done is not done again", () =>
    soon(async () => {
      const now = await servicesOf(hosts);
      const iterationIn = (services, name) => services[name].JobStatus.JobIteration.Index;
      return [
        ...Object.entries(running).flatMap(([name, count]) =>
          expected(name, now[name].ServiceStatus.RunningTasks, count),
        ),
        ...Object.entries({ batch: 5, sweep: 2 }).flatMap(([name, done]) =>
          expected(
            name,
            [iterationIn(now, name), now[name].ServiceStatus.CompletedTasks],
            [iterationIn(state.services, name), done],
          ),
        ),
      ];
    }),
  );
}

/** x1 must be running. */
export function checkChanges(hosts, state, names) {
  const list = () => servicesOf(hosts);
  return check(
    "an update, a rollback to an old spec, a scale, a create and a join with the stored token work",
    async () => {
      const web = (await list()).web;
      await hosts.ask("m3", "POST", `/v1.47/services/${web.ID}/update?version=${web.Version.Index}`, {
        ...web.Spec,
        Labels: { ...web.Spec.Labels, checked: "1" },
      });
      const [oldest] = state.history.web.Revisions.toSorted((a, b) => a.Number - b.Number);
      await hosts.ask("m1", "POST", `/skep/v1/services/web/rollback?to=${oldest.Number}`);
      const { Image } = (await list()).web.Spec.TaskTemplate.ContainerSpec;
      const none = (await list()).none;
      await hosts.ask("m2", "POST", `/v1.47/services/${none.ID}/update?version=${none.Version.Index}`, {
        ...none.Spec,
        Mode: { Replicated: { Replicas: 1 } },
      });
      await hosts.ask("m1", "POST", "/v1.47/services/create", {
        Name: "fresh",
        TaskTemplate: { ContainerSpec: { Image: "x:1" } },
        Mode: { Replicated: { Replicas: 1 } },
      });
      const { status } = await join(hosts, names, state.swarm.JoinTokens.Worker);
      await until("fresh runs", 120_000, async () => (await list()).fresh.ServiceStatus.RunningTasks === 1);
      return [
        ...expected("the status of the join", status, 200),
        ...(Image.endsWith("/web:1") ? [] : [`rolled back to ${Image}`]),
      ];
    },
  );
}
