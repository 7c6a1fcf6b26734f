// The flags of `skep swarm upgrade`.
import { list, toggle } from "../../../flags/basic.js";
import type { FlagValues } from "../../../flags/flag.js";
import { duration } from "../../../flags/quantities.js";
import { installFlags } from "../../../machines/install.js";
import { sshFlags } from "../../../machines/nodes.js";

export const upgradeFlags = {
  "allow-downgrade": toggle("Accept a release that is older than a node's"),
  plan: toggle("Show what would happen, without doing it"),
  release: installFlags.release,
  skip: list("Leave a node as it is", { offers: { names: ["node"] } }),
  ...sshFlags,
  timeout: duration("Time for each node to come back (ns|us|ms|s|m|h)", { shown: "2m" }),
  yes: toggle("Accept the warnings without asking", { short: "y" }),
};

export type UpgradeFlags = FlagValues<typeof upgradeFlags>;
