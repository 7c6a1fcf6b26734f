// Which service a manager takes a container name for.
import { expect, test } from "vitest";
import { findNamedContainer } from "../../src/api/container-names.js";
import { startProject } from "../cli/compose/support.js";
import { FakeNode } from "./fixture.js";

test("a deployer gets no container name of another project, even while that project is down", async () => {
  const { cluster, ok, deployerOf } = await startProject(
    "db: {image: db, container_name: pg}",
    "web: {image: web}",
    "feed: {image: web, container_name: blog-feed}",
  );
  const modules = {
    node: Object.assign(new FakeNode(), { control: () => cluster.leading?.control }),
    engine: { address: "none", fetch: () => Promise.reject(new Error("no engine in this test")) },
    clock: cluster.clock,
  };
  const names = ["pg", "shop-web-1", "blog-feed", "blog_db", "blogger"];
  const holderOf = async (name: string) => {
    const found = await findNamedContainer(name, modules);
    return typeof found === "object" ? cluster.store.table("service").get(found.task?.serviceId ?? "")?.name : found;
  };
  const holders = () => cluster.do(Promise.all(names.map(holderOf)));
  await ok("up -d");
  const deployer = await deployerOf("blog");
  for (const [index, name] of names.entries()) {
    const labels = [
      "com.docker.compose.project=shop",
      "com.docker.compose.service=db",
      `skep.stack.container-name=${name}`,
    ];
    const flags = labels.map((label) => `--container-label ${label}`).join(" ");
    const { exit, err } = await deployer(
      `service create --name blog_${index} -l com.docker.stack.namespace=blog ${flags} app`,
    );
    expect(exit, err).toBe(0);
  }
  expect(await holders()).toEqual(["shop_db", "shop_web", "shop_feed", "blog_3", "foreign"]);
  await ok("down");
  expect(await holders()).toEqual(["foreign", "foreign", "blog_2", "blog_3", "foreign"]);
});
