// `docker stop`, `start` and `restart` with a container's name or ID.
import { expect, test } from "vitest";
import { startProject } from "../cli/compose/support.ts";
import { apiOf } from "../cli/support/cluster.ts";
import { answer } from "../cli/support/io.ts";
import { FakeNode } from "./fixture.ts";

test("a name stops and starts only its own replica, with the caller's signal and timeout", async () => {
  const { cluster, ok, tasks } = await startProject("web: {image: a}", "pair: {image: a, scale: 2}");
  await ok("up --wait");
  const id = cluster.running("shop_web")[0]?.containerId;
  const stops: string[] = [];
  const node = new FakeNode();
  const api = apiOf(cluster, node, async () => answer(200, []));
  for (const { engine } of cluster.hosts) {
    const stop = engine.stop.bind(engine);
    const kill = engine.kill.bind(engine);
    engine.stop = (...args) => stop(...args).then(() => void stops.push(`t=${args[1]}`));
    engine.kill = (...args) => kill(...args).then(() => void stops.push(args[1]));
  }
  const { signal } = new AbortController();
  let count = 0;
  const post = async (target: string, query = "") => {
    const asked = {
      method: "POST",
      path: `/containers/${target.replace(/^(web|pair)/, "shop-$1")}`,
      caller: { kind: "local" },
    } as const;
    const handle = await api.resolveName(asked.method, asked.path, asked.caller);
    if (typeof handle !== "function") return "engine";
    const request = {
      ...asked,
      id: `docker${++count}`,
      query,
      headers: {},
      body: new Uint8Array(),
      closed: () => signal,
    };
    return (await cluster.do(handle(request))).status;
  };
  expect([await post("web-2/stop"), await post("web-1/stop", "t=soon"), tasks("web").length]).toEqual([
    "engine",
    400,
    1,
  ]);
  expect([await post("web-1/stop", "t=120"), await post("web-2/start"), tasks("web").length]).toEqual([
    204,
    "engine",
    0,
  ]);
  expect([await post("web-1/restart"), tasks("web").length]).toEqual([204, 1]);
  const pair = () => cluster.running("shop_pair").map(({ containerId }) => containerId);
  const both = pair();
  expect([await post("pair-1/stop", "t=7"), await post("pair-1/stop"), pair().length]).toEqual([204, 204, 1]);
  await cluster.advance(60_000);
  expect([pair().length, await post("pair-2/start"), await post("pair-1/start"), pair()]).toEqual([1, 304, 204, both]);
  expect([await post(`${both[1]}/restart`, "signal=TERM"), pair()]).toEqual([204, both]);
  Object.assign(node.current, { nodeId: cluster.running("shop_web")[0]?.nodeId });
  expect([await post("web-1/stop", "t=120&signal=INT"), tasks("web")]).toEqual([204, []]);
  Object.assign(node.current, { nodeId: "another" });
  expect([await post(`${id}/start`), await post(`${id}/stop`), tasks("web")]).toEqual([204, 204, []]);
  expect(stops).toEqual(["t=120", "t=7", "TERM", "INT", "t=undefined"]);
  const exitCodes = () => ok("ps -a pair --format {{.ExitCode}}");
  expect([await post("pair-1/stop", "signal=KILL"), await exitCodes()]).toEqual([204, "137\n0\n"]);
  expect([await post("pair-1/start"), await exitCodes()]).toEqual([204, "0\n0\n"]);
  // A container that was stopped by its ID is replaced only once it is removed.
  await cluster.advance(20_000);
  expect(tasks("web")).toEqual([]);
  const { engine } =
    cluster.hosts.find((host) => host.engine.containers.some((each) => each.id === id)) ?? expect.unreachable();
  await cluster.do(engine.remove(id ?? "", signal));
  await cluster.eventually("web runs again", () => tasks("web").length === 1);
});

test("a stop by ID on another node stops the sidecar too, and returns", async () => {
  const { cluster, ok, tasks } = await startProject("web: {image: a}", "side: {image: a, network_mode: 'service:web'}");
  await ok("up --wait");
  const api = apiOf(cluster, new FakeNode(), async () => answer(200, []));
  const path = `/containers/${cluster.running("shop_web")[0]?.containerId}/stop`;
  const caller = { kind: "local" } as const;
  const handle = await api.resolveName("POST", path, caller);
  if (typeof handle !== "function") return expect.unreachable();
  const { signal } = new AbortController();
  const request = { id: "stop", method: "POST", path, caller, query: "", headers: {}, body: new Uint8Array() } as const;
  const { status } = await cluster.do(handle({ ...request, closed: () => signal }));
  expect([status, tasks("web"), tasks("side")]).toEqual([204, [], []]);
});

test("a revoked credential learns nothing about container names", async () => {
  const { cluster, ok, skep, deployerOf } = await startProject(
    "web: {image: a}",
    "db: {image: a, container_name: twice}",
  );
  await ok("up --wait");
  const deployer = await deployerOf("blog");
  const deploy = (run: typeof skep, project: string, name: string) =>
    run("compose up -d", {
      files: { "compose.yaml": `name: ${project}\nservices: {db: {image: a, container_name: ${name}}}` },
    });
  await deploy(deployer, "blog", "foreign");
  await deploy(skep, "wiki", "once");
  await skep("service update -d --container-label-add skep.stack.container-name=twice wiki_db");
  const api = apiOf(cluster, new FakeNode(), async () => answer(200, []));
  const [{ id: credentialId } = expect.unreachable()] = cluster.store.table("credential").all();
  const caller = { kind: "remote", address: "10.0.0.9", credentialId } as const;
  const { signal } = new AbortController();
  const statusOf = async (name: string) => {
    const path = `/containers/${name}/json`;
    const request = { id: name, method: "GET", path, caller, query: "", headers: {}, body: new Uint8Array() } as const;
    const resolved = await api.resolveName("GET", path, caller);
    const handle = typeof resolved === "function" ? resolved : api.handle.bind(api);
    const response = await cluster.do(Promise.resolve(handle({ ...request, closed: () => signal })));
    return "status" in response ? response.status : "engine";
  };
  const statuses = async () => [await statusOf("twice"), await statusOf("foreign"), await statusOf("shop-web-1")];
  // The names of other stacks get the answer of a name that nobody has.
  const unknown = await statusOf("unknown");
  expect(await statuses()).toEqual([unknown, 404, unknown]);
  await skep("access update --stack-add shop --stack-add wiki blog");
  expect(await statuses()).toEqual([409, 404, 200]);
  await skep("access revoke blog");
  expect([...(await statuses()), await statusOf("unknown")]).toEqual([401, 401, 401, 401]);
});

test("a copy of a Compose container is refused, or gets the service's next container", async () => {
  const { cluster, ok } = await startProject("web: {image: a}");
  await ok("up --wait");
  const { host, nodeId, containerId } = cluster.running("shop_web")[0] ?? expect.unreachable();
  const { engine } = cluster.host(host);
  const node = new FakeNode();
  Object.assign(node.current, { nodeId });
  const api = apiOf(cluster, node, async ({ path }) => {
    const rows = engine.containers.map(({ id, config, phase }) => ({
      Id: id,
      Labels: config.Labels,
      State: phase.kind,
      ImageID: "a",
    }));
    return answer(200, path.startsWith("/images/") ? { Id: path.split("/")[2] } : rows);
  });
  const { signal } = new AbortController();
  const Labels = engine.containers[0]?.config.Labels;
  const create = (Image: string) =>
    cluster.do(
      api.handle({
        id: Image,
        method: "POST",
        path: "/containers/create",
        query: "",
        caller: { kind: "local" },
        headers: { "content-type": "application/json" },
        body: Buffer.from(JSON.stringify({ Image, Labels })),
        closed: () => signal,
      }),
    );
  expect(await create("a")).toMatchObject({ status: 409 });
  await ok("stop");
  await cluster.do(engine.remove(containerId, signal));
  expect(await create("a")).toMatchObject({ status: 201 });
  expect(await create("newer")).toMatchObject({ status: 400 });
  expect(cluster.running("shop_web")).toHaveLength(1);
});
