// Faults that users have reported in the project rights of other products.

import { expect, test } from "vitest";
import { startAgency } from "./agency.ts";

test("rights outlast the containers, and neither a grant, a short ID nor a pattern opens another stack", async () => {
  const { cluster, ok, skep, get } = await startAgency();
  const more = 'report: {image: job, deploy: {mode: replicated-job, labels: {skep.cron: "* * * * *"}}}';
  await ok("admin", "blog up -d");
  await ok("admin", "access create --env --role viewer --stack shop --stack blo-* --grant logs client");
  await ok("admin", "access update --grant-add network=blog_default freelancer");
  // https://github.com/portainer/portainer/issues/2728
  for (const line of ["shop up -d", "shop down", "shop up -d"]) await ok("admin", line, { more });
  await cluster.advance(70_000);
  // https://github.com/portainer/portainer/issues/8508
  expect((await ok("client", "stack ls --format {{.Name}}")).out).toBe("shop\n");
  // https://github.com/portainer/portainer/issues/3259
  expect(await get("client", "/containers/json")).toContain("shop_web");
  await ok("freelancer", "service update -d --force shop_web");
  // https://github.com/Dokploy/dokploy/issues/4764
  expect((await ok("client", "job ls")).out).toContain("shop_report");
  await ok("client", "service logs shop_report");
  // https://github.com/kubesphere/kubesphere/issues/5508
  expect((await ok("client", "config inspect --pretty shop_page")).out).toMatch(/Data:\s*\[hidden by role\]/);
  // https://github.com/portainer/portainer/issues/1165 and https://github.com/hashicorp/nomad/pull/25089
  const period = `since=1&until=${Math.floor(cluster.clock.now() / 1000)}`;
  expect((await get("client", `/events?${period}`)).match(/"(shop|blog)_web"/g)).toContain('"shop_web"');
  expect(await get("client", `/events?${period}`)).not.toContain("blog");
  // https://github.com/portainer/portainer/issues/11903
  expect([...new Set((await get("client", "/images/json")).match(/\w+-image/g))]).toEqual(["shop-image"]);
  // https://github.com/portainer/portainer/issues/3454
  expect((await ok("freelancer", "network inspect -v blog_default")).out).not.toMatch(/blog_(web|db)/);
  expect((await skep("freelancer", "stack rm blog")).err).toContain("permission denied");
  // https://github.com/othorizon/easy-agent-team/issues/8
  const short = (await ok("admin", "service ls -q --filter name=blog_web")).out.slice(0, 6);
  expect((await skep("freelancer", `service rm ${short}`)).err).toContain(`service ${short} not found`);
  expect(await get("client", "/skep/v1/releases?stack=blog")).not.toContain("Number");
  // https://github.com/hashicorp/nomad/pull/6442
  expect(await get("client", "/skep/v1/convergence?stack=shop&service=blog_web")).toContain("not found");
});
