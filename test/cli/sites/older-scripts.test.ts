// What scripts from before a site's safe defaults and its maintenance page rely on.

import { expect, test } from "vitest";
import { SimCluster } from "../../../src/sim/cluster/index.js";
import { clientsOf } from "./support.js";

async function start(flags = "") {
  const cluster = await SimCluster.start({ hosts: 1, isSilent: true });
  const clients = clientsOf(cluster);
  await clients.skep(`service create --no-resolve-image --name web --http http://a.test:80 ${flags}a`);
  return { cluster, ...clients };
}

test.each([
  ["", "paused"],
  ["--update-failure-action rollback ", "rollback_completed"],
])("Docker's CLI waits for a failed update of a site with '%s', and sees the state %s", async (flags, State) => {
  const { cluster, skep, askAsDocker } = await start(flags);
  await skep("service update --container-label-add skep.sim=exit=1@1s web");
  expect((await askAsDocker("GET", "/services/web")).json).toMatchObject({ UpdateStatus: { State } });
  const inspected = await askAsDocker("GET", "/services/web?insertDefaults=true");
  expect(inspected.json).toMatchObject({ UpdateStatus: { State: "rollback_completed" } });
  expect(cluster.running("web")).toHaveLength(1);
  await skep("service update --force web");
  await skep("service rollback web");
  expect((await askAsDocker("GET", "/services/web")).json).toMatchObject({
    UpdateStatus: { State: "rollback_completed" },
  });
});
