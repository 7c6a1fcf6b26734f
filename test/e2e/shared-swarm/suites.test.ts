// These suites damage no host, so they take turns on one swarm. Select one with `vitest -t NAME`.

import { afterAll } from "vitest";
import "./anonymous-volume.js";
import "./compose-starts.js";
import "./compose-tools.js";
import "./deployer.js";
import "./directory-owner.js";
import "./drain-wait.js";
import "./front-door.js";
import "./host-access.js";
import "./link-local-firewall.js";
import "./retained-logs.js";
import "./oom-kills.js";
import { endSharedSwarm } from "./swarm.js";
import "./viewer.js";

afterAll(endSharedSwarm);
