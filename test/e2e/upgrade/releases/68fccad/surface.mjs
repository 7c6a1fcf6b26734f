// The routes and metrics of 0.2. Its swarm fills fields of networks and failures that the later swarms leave empty.
import { setTimeout as pause } from "node:timers/promises";
import { base64, until } from "../lib/hosts.mjs";
import {
  ask,
  docker,
  fixture,
  hosts,
  lacking,
  note,
  noteMetrics,
  noteMetricsOfProgram,
  opened,
  report,
} from "../lib/surface.mjs";

const daemons = ["m1", "m2", "m3", "w1", "w2"];

async function look() {
  const services = await docker("/services");
  const spec = (name) => services.find(({ Spec }) => Spec.Name === name).Spec;
  for (const route of ["cluster", "registries", "networks", "usage", "overview"]) await ask(`GET /${route}`);
  for (const at of ["m1", "w1"]) await ask("GET /status", { at });
  for (const { ID: id } of services)
    for (const what of ["explain", "history", "usage"]) await ask(`GET /services/{id}/${what}`, { id });
  for (const id of ["w1", "w2"])
    for (const what of ["drain-plan", "usage"]) await ask(`GET /nodes/{id}/${what}`, { id });
  for (const { ID: id } of (await docker("/tasks")).filter(({ Status }) => Status.State === "running").slice(0, 3))
    await ask("GET /tasks/{id}/usage", { id });
  await ask("GET /networks/{id}", { id: "back" });
  await ask("POST /services/{id}/exec", { id: "private", body: { Cmd: ["true"] } });
  const web = spec("web");
  const changed = {
    ...web,
    TaskTemplate: { ...web.TaskTemplate, ContainerSpec: { ...web.TaskTemplate.ContainerSpec, Image: "other:1" } },
  };
  for (const body of [{ Service: "web", Spec: changed }, { Spec: { ...spec("stuck"), Name: "new" } }])
    await ask("POST /services/plan", { body });
  await noteMetrics(daemons);
}
async function change() {
  for (const [kind, id] of [
    ["secrets", "password"],
    ["configs", "settings"],
  ]) {
    await ask(`GET /${kind}/{id}/history`, { id });
    await ask(`POST /${kind}/{id}/rotate`, { id, body: { Data: base64("new") } });
    await ask(`POST /${kind}/{id}/rollback`, { id });
    // No task holds a version of this one, so there is always one to prune.
    await hosts.ask("m1", "POST", `/v1.47/${kind}/create`, { Name: "spare", Data: base64("first") });
    for (const data of ["second", "third"])
      await ask(`POST /${kind}/{id}/rotate`, { id: "spare", body: { Data: base64(data) } });
    await ask(`POST /${kind}/{id}/prune`, { id: "spare" });
  }
  await ask("POST /registries/login", { body: { Registry: "new.test", Username: "a", Password: "b", NoVerify: true } });
  await ask("POST /registries/logout", { body: { Registry: "new.test" } });
  for (const Name of ["one", "two"]) await ask("POST /networks/create", { body: { Name, Labels: { surface: "" } } });
  await ask("DELETE /networks/{id}", { id: "one" });
  await ask("POST /networks/prune", { query: `?filters=${encodeURIComponent('{"label":["surface"]}')}` });
  await ask("POST /stacks/{id}/volumes/prune", { id: "none" });
  const { Revisions } = await ask("GET /services/{id}/history", { id: "none" });
  await ask("POST /services/{id}/rollback", {
    id: "none",
    query: `?to=${Math.min(...Revisions.map(({ Number }) => Number))}`,
  });
  await ask("GET /backup");
  // An embedded engine runs no command, so of these routes only their presence shows.
  for (const what of ["start", "input", "close", "resize"]) {
    const { text } = await hosts.call("m1", "POST", `/skep/v1/exec/none/${what}?offset=0&h=1&w=1`);
    if (!text.includes("page not found")) note("routes", `POST /skep/v1/exec/{id}/${what}`);
  }
  if (!(await hosts.call("m1", "POST", "/skep/v1/restore")).text.includes("page not found"))
    note("routes", "POST /skep/v1/restore");
}

await opened(fixture, "plain", daemons, async () => {
  const runs = ({ Spec, ServiceStatus }) =>
    !["web", "private"].includes(Spec.Name) || ServiceStatus.RunningTasks === ServiceStatus.DesiredTasks;
  await until("the swarm works", 180_000, async () => (await docker("/services?status=true")).every(runs), 500);
  await change();
  noteMetricsOfProgram();
  for (const end = performance.now() + 90_000; ; await pause(2000)) {
    await look();
    if (performance.now() > end || ["routes", "metrics"].flatMap(lacking).length === 0) break;
  }
});
report();
