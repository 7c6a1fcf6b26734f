// Docker's `stack deploy --prune` removes a renamed service before it creates the successor.
import { expect, test } from "vitest";
import type { Service } from "../../../src/docker/index.ts";
import { SimCluster } from "../../simulator/cluster/index.ts";
import { clientsOf } from "../sites/support.ts";
import { addImageVolumes } from "./image-volumes.ts";

const inStack = { "com.docker.stack.namespace": "shop" };
const filters = encodeURIComponent(JSON.stringify({ label: { "com.docker.stack.namespace=shop": true } }));

async function start(image: string) {
  const cluster = await SimCluster.start({ hosts: 1 });
  const images = { "db:1": { "/d": [] }, "db:2": { "/d": [] }, "filled:1": { "/d": ["own"] }, "web:1": {} };
  const { containersOf } = await addImageVolumes(cluster, images);
  const { askAsDocker } = clientsOf(cluster);
  const list = async () => (await askAsDocker("GET", `/services?filters=${filters}`)).json as readonly Service[];
  const specOf = (name: string, Image: string, labels: object = {}, Mounts: readonly object[] = []) => ({
    Name: `shop_${name}`,
    Labels: { ...inStack, "com.docker.stack.image": Image, ...labels },
    TaskTemplate: { ContainerSpec: { Image, Mounts } },
  });
  /** Sends the requests of Docker's CLI, and returns the services that were accepted. */
  const deploy = async (file: Readonly<Record<string, string>>) => {
    for (const { ID, Spec } of await list())
      if (!(Spec.Name.slice("shop_".length) in file)) await askAsDocker("DELETE", `/services/${ID}`);
    const present = await list();
    const accepted: string[] = [];
    for (const [name, each] of Object.entries(file)) {
      const old = present.find(({ Spec }) => Spec.Name === `shop_${name}`);
      const path = old ? `/services/${old.ID}/update?version=${old.Version.Index}` : "/services/create";
      if ((await askAsDocker("POST", path, specOf(name, each))).isOk) accepted.push(name);
    }
    await cluster.advance(10_000);
    return accepted;
  };
  const create = async (labels: object, mounts?: readonly object[]) => {
    const answer = await askAsDocker("POST", "/services/create", specOf("new", image, labels, mounts));
    await cluster.advance(10_000);
    return answer;
  };
  await deploy({ old: image });
  containersOf("shop_old")[0]?.write("/d/rows");
  await cluster.advance(60_000);
  return { deploy, create, askAsDocker, filesOf: (name: string) => containersOf(`shop_${name}`)[0]?.files() };
}

test.each([
  ["db:1", "db:1"],
  ["db:1", "db:2"],
  ["filled:1", "filled:1"],
])("a rename from %s to %s is refused each time, and the old name has the files", async (image, next) => {
  const { deploy, filesOf } = await start(image);
  for (const _ of ["first", "again"]) expect(await deploy({ web: "web:1", new: next })).toEqual(["web"]);
  await deploy({ old: image });
  expect(filesOf("old")).toContain("/d/rows");
  expect(await deploy({ old: image, second: image })).toEqual(["old", "second"]);
});

test("the refusal names the volume that gives the files to the new service", async () => {
  const { deploy, create, filesOf } = await start("db:1");
  await deploy({ new: "db:1" });
  const [, Source] = /mount the volume (\S+) at \/d/.exec(JSON.stringify((await create({})).json)) ?? [];
  await create({}, [{ Type: "volume", Source, Target: "/d" }]);
  expect(filesOf("new")).toEqual(["/d/rows"]);
});

test("skep.data=prefer accepts the loss", async () => {
  const { deploy, create, filesOf } = await start("db:1");
  await deploy({ new: "db:1" });
  await create({ "skep.data": "prefer" });
  expect(filesOf("new")).toEqual([]);
});

test.each([
  ["service rm", []],
  ["stack rm", ["services", "networks", "secrets", "configs"]],
])("after docker %s, another service may run the image", async (_, lists) => {
  const { deploy, askAsDocker } = await start("db:1");
  for (const list of lists) await askAsDocker("GET", `/${list}?filters=${filters}`);
  await askAsDocker("DELETE", "/services/shop_old");
  expect(await deploy({ new: "db:1" })).toEqual(["new"]);
});
