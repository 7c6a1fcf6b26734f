// Uses the swarm of 0.1: three managers and two workers, killed at rest.
import { finish, manifestOf, opened } from "../lib/checks.mjs";
import { checkChanges, checkWorkGoesOn } from "./lib.mjs";

const names = ["m1", "m2", "m3", "w1", "w2"];
const { state } = manifestOf("plain");

await opened(1, "plain.tar.gz", names, async (hosts) => {
  await checkWorkGoesOn(hosts, state, names, { web: 3, agent: 2, private: 1, stuck: 0 });
  await hosts.start("x1");
  await checkChanges(hosts, state, names);
});

finish();
