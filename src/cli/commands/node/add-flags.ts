// The flags of `skep node add`.
import { oneOf, text, toggle } from "../../flags/basic.js";
import type { FlagValues } from "../../flags/flag.js";
import { availabilities } from "../../flags/swarm.js";
import { installFlags } from "../../machines/install.js";

export const addFlags = {
  "advertise-addr": text('Advertised address of the new nodes (format: "<ip|interface>")'),
  availability: oneOf(availabilities, 'Availability of the nodes ("active", "pause", "drain")', { shown: '"active"' }),
  "data-path-addr": text('Address or interface to use for data path traffic (format: "<ip|interface>")'),
  ...installFlags,
  role: oneOf(["worker", "manager"], 'Role of the nodes ("worker", "manager")', { shown: '"worker"' }),
  "skip-checks": toggle("Skip the 'skep doctor' preflight checks"),
};

export type AddFlags = FlagValues<typeof addFlags>;
