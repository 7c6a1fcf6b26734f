import { expect, test } from "vitest";
import { users } from "../../../worker/sites/support.js";
import { accepted, inStack, refused, service, twoStacks } from "./swarm.js";

const site = (stack: string, route: string, labels = {}) => ({
  ...service(`${stack}_site`),
  Labels: { ...inStack(stack), "skep.http": route, ...labels },
});

test("a deployer closes and reads only the sites of its own stacks", async () => {
  const { create, deployer, store } = await twoStacks();
  await create("service", site("one", "a.test:80,shared.test:80"));
  await create("service", site("two", "b.test:80,shared.test/two:80"));
  const one = await deployer(["one"], "site=*.test");
  for (const request of [
    "POST b.test/maintenance",
    "DELETE b.test/maintenance",
    "POST shared.test/maintenance",
    "GET logs?site=b.test",
  ])
    expect(await one(request.replace(" ", " /skep/v1/sites/"))).toMatchObject(refused("stack"));
  expect(store.table("protection").size).toBe(0);
  expect(await one("POST /skep/v1/sites/a.test/maintenance")).toMatchObject(accepted);
});

test.each([
  ["secret", "skep.http.password"],
  ["config", "skep.http.maintenance-page"],
] as const)("a deployer can neither use nor replace the %s of another stack's site", async (kind, label) => {
  const { create, deployer } = await twoStacks();
  const payload = { Name: "two_users", Labels: inStack("two"), Data: btoa(users.ann) };
  await create(kind, payload);
  const one = await deployer(["one"], "site=a.test");
  const two = await deployer(["two"]);
  const using = site("one", "a.test:80", { [label]: "two_users" });
  expect(await one("POST /services/create", using)).toMatchObject(refused(`${kind}=two_users`));
  await create("service", using);
  expect(await two(`POST /skep/v1/${kind}s/two_users/rotate`, { ...payload, Data: btoa(users.bob) })).toMatchObject(
    refused("one_site"),
  );
});
