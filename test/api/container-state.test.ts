// `docker stop`, `start` and `restart` with a container's name or ID.
import { expect, test } from "vitest";
import { startProject } from "../cli/compose/support.js";
import { apiOf } from "../cli/support/cluster.js";
import { answer } from "../cli/support/io.js";
import { FakeNode } from "./fixture.js";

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
  expect([await post("pair-1/stop"), tasks("pair").length]).toEqual([409, 2]);
  Object.assign(node.current, { nodeId: cluster.running("shop_web")[0]?.nodeId });
  expect([await post("web-1/stop", "t=120&signal=INT"), tasks("web")]).toEqual([204, []]);
  expect([await post(`${id}/start`), await post(`${id}/stop`), tasks("web")]).toEqual([204, 204, []]);
  expect(stops).toEqual(["t=120", "INT", "t=undefined"]);
});
