import { expect, test } from "vitest";
import { users } from "../../../worker/sites/support.ts";
import { accepted, inStack, missing, refused, service, twoStacks } from "./swarm.ts";

const site = (stack: string, route: string, labels = {}) => ({
  ...service(`${stack}_site`),
  Labels: { ...inStack(stack), "skep.http": route, ...labels },
});

test("a deployer closes and reads only the sites of its own stacks", async () => {
  const { create, deployer, store } = await twoStacks();
  await create("service", site("one", "a.test:80,shared.test:80"));
  await create("service", site("two", "b.test:80,shared.test/two:80"));
  const one = await deployer(["one"], "site=*.test");
  for (const request of ["POST b.test/maintenance", "DELETE b.test/maintenance", "GET logs?site=b.test"])
    expect(await one(request.replace(" ", " /skep/v1/sites/"))).toMatchObject(missing);
  expect(await one("POST /skep/v1/sites/shared.test/maintenance")).toMatchObject(refused("stack"));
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
    refused("is in use by service [hidden by role]"),
  );
});

test("a deployer gets neither the DNS token nor a record outside its grants", async () => {
  const { admin, create, deployer, store } = await twoStacks();
  const token = { Name: "one_token", Labels: inStack("one"), Data: btoa("x".repeat(40)) };
  const SecretID = await create("secret", token);
  const ACME = { DNS: { Domains: ["shop.test"], Secret: "cloudflare:one_token" } };
  const update = `POST /swarm/update?version=${store.cluster?.meta?.version}`;
  const one = await deployer(["one"], "site=a.shop.test", "site=a.b.shop.test", "secret=one_token");
  expect(await one(update, { ACME })).toMatchObject(refused("admin"));
  expect(await admin(update, { ACME })).toMatchObject(accepted);
  const reader = service("one_reader", { Secrets: [{ SecretID, SecretName: "one_token", File: { Name: "t" } }] });
  expect(await one("POST /services/create", reader)).toMatchObject(refused("DNS token of the swarm, needs the role"));
  const rotated = { ...token, Data: btoa("y".repeat(40)) };
  expect(await one("POST /skep/v1/secrets/one_token/rotate", rotated)).toMatchObject(refused("the DNS token"));
  const deep = site("one", "a.b.shop.test:80");
  expect(await one("POST /services/create", deep)).toMatchObject(refused("the grant site=*.b.shop.test"));
  expect(await one("POST /services/create", site("one", "a.shop.test:80"))).toMatchObject(accepted);
  const wide = await deployer(["two"], "site=*.shop.test");
  expect(await wide("POST /services/create", site("two", "a.b.shop.test:80"))).toMatchObject(accepted);
});
