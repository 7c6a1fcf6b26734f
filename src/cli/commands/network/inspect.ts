// `skep network inspect`
import type { Network } from "../../../docker/index.js";
import { segment } from "../../client.js";
import { someArguments, verb } from "../../command.js";
import { toggle } from "../../flags/basic.js";
import { inspectFormat } from "../../flags/shared.js";
import { inspectEach } from "../inspect.js";
import { GoStruct } from "../typed.js";

export const inspect = verb({
  name: "inspect",
  use: "[OPTIONS] NETWORK [NETWORK...]",
  about: "Display detailed information on one or more networks",
  args: someArguments,
  offers: { names: ["network"] },
  flags: { format: inspectFormat, verbose: toggle("Verbose output for diagnostics", { short: "v" }) },
  async run({ flags, args, client, io }) {
    const query = { verbose: flags.verbose === true ? true : undefined };
    const fetch = (name: string): Promise<Network> => client.get<Network>(`/networks/${segment(name)}`, { query });
    const typed = (network: Network): GoStruct => new GoStruct("network.Inspect", { ...network });
    await inspectEach({ names: args, format: flags.format, fetch, typed }, io.stdout);
  },
});
