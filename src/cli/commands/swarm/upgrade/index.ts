// `skep swarm upgrade`. Its code loads only when it runs: survey.ts looks at all hosts, order.ts decides, and run.ts acts.
import { noArguments, verb } from "../../../command.js";
import { upgradeFlags } from "./flags.js";

export const upgrade = verb({
  name: "upgrade",
  use: "[OPTIONS]",
  about: "Install a release of Skep on all nodes, one at a time",
  args: noArguments,
  flags: upgradeFlags,
  async run(invocation) {
    const { upgradeSwarm } = await import("./run.js");
    await upgradeSwarm(invocation.flags, invocation);
  },
});
