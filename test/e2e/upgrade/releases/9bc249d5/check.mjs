// Uses the swarm of 0.3: two managers and two workers, killed at rest. It has homes, schedules, autoscaling, canaries,
// credentials and the audit trail. From December 2036, the check expects the credentials to be refused as expired.
import { finish, manifestOf, opened } from "../lib/checks.mjs";
import { checkPlainSwarm } from "./lib.mjs";

const sockets = { proxy: { Role: "viewer", Stacks: [] }, shop_bot: { Role: "deployer", Stacks: ["shop"] } };

await opened(1, "plain.tar.gz", ["m1", "m2"], (hosts) => checkPlainSwarm(hosts, manifestOf("plain"), { sockets }));

finish();
